# An example: protects three etcd clusters from one host, which has the etcd-syncer package and Prometheus.
# See docs/3-operate/many-clusters.md.
- name: Protect the etcd clusters
  hosts: all
  remote_user: root
  gather_facts: false
  vars:
    # Each name has its flags for `etcd-syncer init`.
    configurations:
      orders:
        - --mode=replica
        - --source-endpoints=https://10.0.0.1:2379
        - --source-pki=/root/primary
        - --source-user=etcd-syncer
        - --source-password-file=/etc/etcd-syncer/password
        - --dest-endpoints=https://10.1.0.1:2379
        - --dest-pki=/root/standby
      patroni:
        - --mode=mirror
        - --source-endpoints=https://10.0.0.2:2379
        - --source-pki=/root/primary
        - --dest-endpoints=https://10.1.0.2:2379
        - --dest-pki=/root/standby
      traefik:
        - --source-endpoints=https://10.0.0.3:2379
        - --source-pki=/root/primary
        - --archive=s3://backups/traefik
        - --archive-recipient={{ archive_recipient }}

  tasks:
    - name: Write each configuration
      ansible.builtin.command:
        argv: "{{ ['etcd-syncer', 'init', '--json', '--issue-certificates', '--name=' + item]
          + configurations[item] + (['--dry-run'] if ansible_check_mode else []) }}"
      loop: "{{ configurations | list }}"
      check_mode: false
      register: init
      # Unlike `changed`, `files` also covers what a dry run would write.
      changed_when: init.rc == 0 and (init.stdout | from_json).files | length > 0

    - name: Start each service
      ansible.builtin.systemd:
        name: etcd-syncer@{{ item }}
        enabled: true
        state: started
        daemon_reload: true
      loop: "{{ configurations | list }}"

    - name: List the services for Prometheus
      ansible.builtin.copy:
        dest: /etc/prometheus/etcd-syncer.yml
        mode: "0644"
        content: |
          {% for result in init.results %}
          - targets: ["{{ (result.stdout | from_json).http_listen }}"]
            labels: {pair: "{{ result.item }}"}
          {% endfor %}

    - name: Wait until each could fail over or restore
      ansible.builtin.command: etcd-syncer status --all --json
      when: not ansible_check_mode
      register: status
      # 1 is a warning, such as that of an archive whose key has not been tested yet.
      until: status.rc in [0, 1] and status.stdout is not search('"can_[a-z_]+":.?"(no|unknown)"')
      retries: 60
      changed_when: false
      failed_when: status.rc not in [0, 1]
