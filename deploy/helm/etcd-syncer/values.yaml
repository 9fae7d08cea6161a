# A new installation needs `source`, and either `networkPolicy.members` or `tls.peer`.
# A standby also needs `mode` and `destination`, and an archive needs `archive`.
# See docs/2-set-up/helm.md for an example, and docs/1-learn/concepts.md#choose-a-mode for the sources and modes.

# How the source is read: raft, watch or zookeeper. Defaults to raft.
sourceKind: ''
# How the standby is written: replica or mirror. A new standby with the raft source must set it.
# Otherwise it defaults to mirror.
mode: ''

# The source's client URL, or a list of them. For ZooKeeper, the quorum ports of all servers: [zk1:2888, zk2:2888, zk3:2888].
source: ''
# Client URLs of the destination. In replica mode, a new, empty cluster, which etcd-syncer adopts as the standby.
destination: ''
# Raft source: the host name or address at which the source's members reach a pod on port 2390. With several pods, include
# $(POD_NAME), which expands to the pod's name. Defaults to the pod's DNS name, for a source in this Kubernetes cluster.
# With an adopted standby, both clusters use it, on ports 2390 to 2402 (see `config.virtual-member-ports`). The standby stores it.
advertise: ''

zookeeper:
  # Client ports, [zk1:2181], for `check` and `probe`. If `source` is empty, replication uses them too, with one pod only.
  clientEndpoints: []

# Replica mode with a manual standby, whose --initial-cluster lists the virtual members. An adopted standby needs none of this.
standby:
  # Peer URLs of the standby's n real members. The pods share at least n + 1 virtual members, on ports 2480 and up.
  # Setting this selects a manual standby, unless `config.virtual-member-ports` is set too. `destination` is then optional.
  peers: []
  # The host name or address at which the real members reach those ports. It becomes part of their --initial-cluster and cannot
  # be changed later. Defaults to the Service NAME-standby-peer, for a standby in this Kubernetes cluster. With several pods, it
  # must contain $(POD_NAME), and defaults to each pod's own name.
  advertise: ''
  # Makes that Service a load balancer, for a standby outside this Kubernetes cluster. With several pods, use `loadBalancer`.
  loadBalancer:
    enabled: false
    annotations: {}

# Manual standby: ports for `etcd-syncer switchover` and `failback`. See "Switch over" in docs/3-operate/move.md.
switchover:
  # The number of the source's voting members, n. The pods then share at least n + 1 more ports, 2580 and up, and there can be at
  # most n + 1 pods. 0 disables switchovers.
  sourceMembers: 0
  # The host name or address at which the source's members reach those ports. Defaults to the Service NAME-switchover, for a
  # source in this Kubernetes cluster. With several pods, it must contain $(POD_NAME), and defaults to `advertise`.
  advertise: ''
  # Makes that Service a load balancer, for a source outside this Kubernetes cluster. Needs `switchover.advertise`. With several
  # pods, use `loadBalancer`.
  loadBalancer:
    enabled: false
    annotations: {}

# A continuous archive of the source, with or without a standby. See docs/2-set-up/archive.md. Its other options, such as
# `archive-retention`, go under `config`.
archive:
  # s3://BUCKET/PREFIX.
  url: ''
  # The store's address, unless it is Amazon's.
  endpoint: ''
  # Public keys from `age-keygen`. Keep the private keys outside this Kubernetes cluster.
  recipients: []
  # Name of a Secret whose keys become environment variables: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and optionally AWS_REGION.
  # For a private CA, list its Secret under `secrets`, and add the key AWS_CA_BUNDLE with the value /secrets/NAME/ca.crt.
  credentialsSecret: ''
  # To use an IAM role instead of that Secret, such as `eks.amazonaws.com/role-arn: arn:aws:iam::123456789012:role/etcd-archive`.
  serviceAccountAnnotations: {}
  # Instead of `url`: an existing PersistentVolumeClaim, which becomes the archive's folder. Several pods need ReadWriteMany.
  volumeClaim: ''

# How long each pod keeps an etcd source's writes for `history`, `undo` and `restore`. See docs/4-recover/undo.md.
# Defaults to 24h with the raft source or an archive. 0 keeps none.
# A history adds 512 MiB to the memory limit, for the process that makes bases and for one such command. It may use another two
# fifths of `storageGiB` plus four snapshots, and the commands put their temporary files on that volume too.
historyRetention: ''

# Any other option, by flag name, such as `dest-prefix: copy/`. Overrides what the chart sets. See docs/reference/generated/options.md.
# The chart schedules checks (`check-interval`), and compacts a mirror's standby if it has no other keys (`compact-standby`).
# The options of a promotion go here too, such as `lease-grace: 180s`. See docs/reference/generated/options.md#rules.
config: {}

# Build the image from deploy/Dockerfile, and push it to a registry that your nodes can reach.
image:
  repository: etcd-syncer
  # Defaults to the chart's appVersion.
  tag: ''
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The number of pods. One is active, and another takes over if it fails. Must be at most 1 without a standby, or if ZooKeeper
# is read through its client ports. With a manual standby, choose it before you create the standby, which stores each pod's address.
replicas: 1

# Stops replication, but keeps the pods with their volumes and addresses. Use it to `kubectl exec` the commands that need a
# stopped service, such as `etcd-syncer adopt` and `etcd-syncer leave`.
maintenance: false

# Memory limit. The Node.js heap gets five eighths of it. The memory-mapped state file does not have to fit. See docs/2-set-up/sizing.md.
memoryMiB: 1024
cpu: 500m
# Volume size per pod. The local log may use two fifths of it; the rest is for the state and a snapshot.
storageGiB: 20
# Defaults to the cluster's default storage class.
storageClass: ''
nodeSelector: {}
tolerations: []

# Name of a Secret with the passwords of `config.source-user` and `config.dest-user`, under the keys `source` and `destination`.
passwordsSecret: ''
# Name of a Secret with the admin token (at least 16 bytes) under the key `token`. If empty, the chart generates one.
tokenSecret: ''
# Extra Secrets to mount at /secrets/NAME, for use in `config`: `http-client-ca-file: /secrets/operators/ca.crt`.
secrets: []

# For each connection, set either `secret`, an existing Secret with ca.crt, tls.crt and tls.key, or `issuer`, a cert-manager
# issuer such as {name: etcd-ca, kind: ClusterIssuer}. With neither, no certificate is mounted for that connection.
tls:
  # Client connections to the source. If it authenticates by certificate, commonName is the etcd user.
  source:
    secret: ''
    issuer: {}
    commonName: etcd-syncer
    # Set to false if the Secret contains only ca.crt.
    clientCertificate: true
  destination:
    secret: ''
    issuer: {}
    commonName: etcd-syncer
    clientCertificate: true
  # The HTTP port and, with the raft source, peer connections in both directions. In that case the source's peer CA must sign it.
  peer:
    secret: ''
    issuer: {}
    commonName: etcd-syncer
    # Extra names and IP addresses for the certificate; the pods' names are already included. etcd rejects a peer certificate
    # that does not name the address the connection comes from. Behind NAT, add the addresses of the gateway or the nodes.
    names: []
    addresses: []
  # Replica mode: peer connections to the standby, if its peer URLs are https. If unset, `peer` is used for both clusters.
  standbyPeer:
    secret: ''
    issuer: {}
    commonName: etcd-syncer
    names: []
    addresses: []
# The cluster's DNS domain, as it appears in reverse lookups of pod addresses.
clusterDomain: cluster.local

# Raft source: a Service of type LoadBalancer for each pod, for members that cannot reach the pods. `advertise` is its address.
loadBalancer:
  enabled: false
  # $(POD_NAME) is expanded here too: `external-dns.alpha.kubernetes.io/hostname: $(POD_NAME).standby.example`.
  annotations: {}

# Gateways give applications one address that follows the primary: NAME-gateway:2379. See docs/2-set-up/clients.md#the-gateway. They use the endpoints,
# client certificates, logins, image, placement and storage class from above.
gateway:
  enabled: false
  # Installs the gateways and nothing else, for the site at which etcd-syncer does not replicate.
  only: false
  replicas: 2
  # Options for the gateways alone, such as `max-connections`, or a `source-user` with fewer permissions. Overrides `config`.
  config: {}
  # Replaces `passwordsSecret` for the gateways.
  passwordsSecret: ''
  # Memory limit, which includes the kernel's socket buffers.
  memoryMiB: 512
  cpu: 250m
  # Volume size per pod. A gateway stores a few kilobytes.
  storageGiB: 1
  # Makes the Service a load balancer, for applications outside this Kubernetes cluster.
  loadBalancer:
    enabled: false
    annotations: {}

# Without TLS, the peer ports do not authenticate their clients, so a new installation needs `members` or `tls.peer`.
networkPolicy:
  # Creates a NetworkPolicy. Setting `members` also creates it.
  enabled: false
  # Raft source: the source's members, which may reach port 2390, as `from` of a NetworkPolicy: [{ipBlock: {cidr: 10.0.0.0/24}}].
  members: []
  # Replica mode: the standby's members, which may reach the virtual members. Defaults to `members`.
  standbyMembers: []
  # Applications that may reach the gateways. Required if there are gateways and a policy. Setting it creates the gateways' policy.
  gatewayClients: []
  # Clients that may reach the HTTP port, besides the pods themselves.
  clients:
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: monitoring
  # Allowed egress ports: the client and peer ports of both clusters. Those of the endpoints, `standby.peers` and the archive are added.
  etcdPorts: [2379, 2380]

monitoring:
  # Creates a ServiceMonitor and a PrometheusRule for the Prometheus operator.
  enabled: false
  # Labels that your Prometheus selects them by, such as `release: kube-prometheus-stack`.
  labels: {}
  # The URL at which you host docs/ for this version, such as https://git.example/etcd-syncer/docs. If set, each alert gets a
  # `runbook_url` annotation.
  docsUrl: ''
  # Creates a dashboard ConfigMap, which Grafana's sidecar finds by `dashboardLabels`. One dashboard covers all releases.
  dashboard: true
  dashboardLabels:
    grafana_dashboard: '1'
