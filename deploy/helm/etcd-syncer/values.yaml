# Without TLS the first three do: helm install etcd-syncer deploy/helm/etcd-syncer \
#   --set source=http://10.0.0.1:2379 --set destination=http://standby-etcd:2379 --set advertise=10.0.9.9

# Client URLs of the cluster that is followed, and of the one that is written; several as a list.
source: ''
destination: ''
# Name or address by which the members of the source reach a replica on port 2390, where they dial it. $(POD_NAME) stands for
# the pod's name, which several replicas need. Empty: the pods' own names, for a source in this Kubernetes cluster.
advertise: ''

# Any other option, by its flag (docs/options.md): `dest-prefix: copy/`. It goes before what the chart sets.
config: {}

# Build it from deploy/Dockerfile, and push it to a registry that your nodes reach.
image:
  repository: etcd-syncer
  # Empty: the version of the chart.
  tag: ''
  pullPolicy: IfNotPresent
imagePullSecrets: []

# One writes; with more, the others follow it, and one of them takes over when it is gone.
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
  # For the members of the source, in both directions, and for our HTTP port. Its CA has to be that of the members.
  peer:
    secret: ''
    issuer: {}
    commonName: etcd-syncer
    # Members refuse a certificate that does not name the address that they see us come from. The pods' names are in it; add what
    # a gateway makes of them, as the addresses of the nodes for a source outside of this Kubernetes cluster.
    names: []
    addresses: []
# As members look up the name of a pod's address.
clusterDomain: cluster.local

# A service of type LoadBalancer for each replica, for a source that does not reach the pods; `advertise` is its address.
loadBalancer:
  enabled: false
  # $(POD_NAME) works here, too: `external-dns.alpha.kubernetes.io/hostname: $(POD_NAME).standby.example`.
  annotations: {}

# Whoever reaches port 2390 speaks as a member of the source, unless `tls.peer` is there.
networkPolicy:
  # Who may, as `from` of a NetworkPolicy: [{ipBlock: {cidr: 10.0.0.0/24}}]. Empty: no policy is made.
  members: []
  # Who may reach the HTTP port, beside the replicas.
  clients:
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: monitoring
  # Client and peer ports of both clusters.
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
