# Without TLS, three values are enough: helm install etcd-syncer deploy/helm/etcd-syncer \
#   --set source=http://10.0.0.1:2379 --set destination=http://standby-etcd:2379 --set advertise=10.0.9.9
# docs/kubernetes.md has the values for the other sources and for replica mode.

# How the source is read: raft, watch or zookeeper. Empty: `config.source`, or else raft.
sourceKind: ''
# How the standby is written: mirror or replica. Empty: `config.mode`, or else mirror.
mode: ''

# Client URLs of the source; several as a list. For ZooKeeper, the quorum ports of all servers: [zk1:2888, zk2:2888, zk3:2888].
source: ''
# Client URLs of the destination. Optional in replica mode, where only `check` and `probe` use them.
destination: ''
# Raft source: the name or address at which the source's members reach a pod on port 2390. $(POD_NAME) stands for the pod's name,
# which several pods need. Empty: the pods' own names, for a source in this Kubernetes cluster.
advertise: ''

zookeeper:
  # Client ports, [zk1:2181], for `check` and `probe`. If `source` is empty, replication uses them too, with one pod only.
  clientEndpoints: []

# Replica mode.
standby:
  # Peer URLs of the standby's n real members. The pod serves n + 1 virtual members, on ports 2480 and up.
  peers: []
  # The name or address at which the real members reach those ports. It becomes part of their --initial-cluster and cannot be changed
  # later. Empty: the Service NAME-standby-peer, for a standby in this Kubernetes cluster.
  advertise: ''
  # Makes that Service a load balancer, for a standby outside this Kubernetes cluster.
  loadBalancer:
    enabled: false
    annotations: {}

# Any other option, by its flag (docs/options.md): `dest-prefix: copy/`. It overrides what the chart sets.
config: {}

# Build it from deploy/Dockerfile, and push it to a registry that your nodes reach.
image:
  repository: etcd-syncer
  # Empty: the version of the chart.
  tag: ''
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The number of pods. One is active, and another takes over if it fails. At most 1 in replica mode, and with ZooKeeper's client ports only.
replicas: 1

# Memory limit; Node.js gets five eighths of it for its heap. The mapped state file need not fit: see docs/performance.md.
memoryMiB: 1024
cpu: 500m
# Volume of each replica. The raft log may take two fifths of it: a snapshot and the state lie beside it.
storageGiB: 20
# Empty: the default class.
storageClass: ''
nodeSelector: {}
tolerations: []

# Secret with the keys `source` and `destination`: the passwords of `source-user` and `dest-user` in `config`.
passwordsSecret: ''
# Secret with the key `token`, 16 bytes or more, for whoever may promote and repair. Empty: one is made.
tokenSecret: ''
# Secrets for files that `config` names, each at /secrets/NAME: `http-client-ca-file: /secrets/operators/ca.crt`.
secrets: []

# Each side has a secret with ca.crt, tls.crt and tls.key: name one of yours, or an issuer of cert-manager that makes it, as
# `issuer: {name: etcd-ca, kind: ClusterIssuer}`. Neither: that side goes without certificates of ours.
tls:
  # For `source`; the common name is the user where the source takes users by certificate.
  source:
    secret: ''
    issuer: {}
    commonName: etcd-syncer
    # false: the secret has ca.crt only.
    clientCertificate: true
  destination:
    secret: ''
    issuer: {}
    commonName: etcd-syncer
    clientCertificate: true
  # For the HTTP port. With the raft source also for the source's members, in both directions, so it must be signed by their peer CA.
  peer:
    secret: ''
    issuer: {}
    commonName: etcd-syncer
    # Members refuse a certificate that does not name the address that they see us come from. The pods' names are in it; add what
    # a gateway makes of them, as the addresses of the nodes for a source outside of this Kubernetes cluster.
    names: []
    addresses: []
  # Replica mode: the same for the standby's members, if `standby.peers` are https URLs. Without it, `peer` serves both clusters.
  standbyPeer:
    secret: ''
    issuer: {}
    commonName: etcd-syncer
    names: []
    addresses: []
# As members look up the name of a pod's address.
clusterDomain: cluster.local

# Raft source: a Service of type LoadBalancer for each pod, for a source that cannot reach the pods. `advertise` is its address.
loadBalancer:
  enabled: false
  # $(POD_NAME) works here, too: `external-dns.alpha.kubernetes.io/hostname: $(POD_NAME).standby.example`.
  annotations: {}

# Without TLS, the peer ports do not authenticate their clients.
networkPolicy:
  # Creates the policy. Setting `members` does so too.
  enabled: false
  # Raft source: the source's members, which may reach port 2390, as `from` of a NetworkPolicy: [{ipBlock: {cidr: 10.0.0.0/24}}].
  members: []
  # Replica mode: the standby's members, which may reach the virtual members. Empty: the same as `members`.
  standbyMembers: []
  # Clients that may reach the HTTP port, besides the pods themselves.
  clients:
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: monitoring
  # Outgoing ports: the client and peer ports of both clusters. The ports of ZooKeeper and of `standby.peers` are added to them.
  etcdPorts: [2379, 2380]

monitoring:
  # ServiceMonitor and PrometheusRule, for the Prometheus operator.
  enabled: false
  # By which your Prometheus selects them: `release: kube-prometheus-stack`.
  labels: {}
  # Where whoever is on call reads docs/ of this version, as https://git.example/etcd-syncer/docs. Each alert then links to its
  # section by `runbook_url`.
  docsUrl: ''
  # A ConfigMap that Grafana's sidecar finds by this label. One release is enough: the dashboard has them all.
  dashboard: true
  dashboardLabels:
    grafana_dashboard: '1'
