# Keys are flag names; see docs/reference/generated/options.md. Set your own endpoints in an overlay.
# The standby must be a new, empty cluster. If it is managed, holds other data or gets only some keys, set `mode: mirror`,
# `check-interval: 6h` and `compact-standby: true`. See docs/1-learn/concepts.md#choose-a-mode.
mode: replica
source-endpoints: [https://source-etcd-client:2379]
source-cacert: /tls/source/ca.crt
source-cert: /tls/source/tls.crt
source-key: /tls/source/tls.key
listen-peer-urls: [https://0.0.0.0:2390]
peer-trusted-ca-file: /tls/peer/ca.crt
peer-cert-file: /tls/peer/tls.crt
peer-key-file: /tls/peer/tls.key
# If the standby has another peer CA, also set standby-peer-trusted-ca-file, standby-peer-cert-file and standby-peer-key-file.
# Use the same value as the source's members. Without it, any certificate from the peer CA is accepted as a member.
# peer-cert-allowed-cn: [etcd-peer]
dest-endpoints: [https://destination-etcd-client:2379]
dest-cacert: /tls/destination/ca.crt
dest-cert: /tls/destination/tls.crt
dest-key: /tls/destination/tls.key
# Two instances. The passive one follows the active one through its HTTP port, using the admin token.
ha: true
# Kubernetes restarts a pod whatever its exit code. After a promotion, the pod stays up to watch the old source.
after-promote: true
join: true
# Keep a day of writes, so that `undo` can take back a bad one.
history-retention: 24h
check-interval: 24h
# The volume holds the log, a history of up to the same size, the state and the snapshots.
log-max-size: 8GiB
http-listen: 0.0.0.0:9380
http-cert-file: /tls/peer/tls.crt
http-key-file: /tls/peer/tls.key
http-server-ca-file: /tls/peer/ca.crt
http-token-file: /operator/token
