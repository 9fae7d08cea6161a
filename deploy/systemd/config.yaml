# Install as /etc/etcd-syncer/config.yaml. Keys are flag names; see docs/reference/generated/options.md.
# For a cluster without TLS, use http:// URLs and remove its certificate and key lines.
# For replica mode, add `mode: replica`, and open ports 2390 to 2402 to both clusters. If they have
# different peer CAs, see "Issue them yourself" in docs/2-set-up/security.md.
source-endpoints: [https://10.0.0.1:2379, https://10.0.0.2:2379, https://10.0.0.3:2379]
source-cacert: /etc/etcd-syncer/tls/source-ca.pem
source-cert: /etc/etcd-syncer/tls/source.pem
listen-peer-urls: [https://0.0.0.0:2390]
# The learner's peer URL. The source's members must be able to reach it.
initial-advertise-peer-urls: [https://10.1.0.9:2390]
peer-trusted-ca-file: /etc/etcd-syncer/tls/peer-ca.pem
peer-cert-file: /etc/etcd-syncer/tls/peer.pem
dest-endpoints: [https://10.1.0.1:2379]
dest-cacert: /etc/etcd-syncer/tls/dest-ca.pem
dest-cert: /etc/etcd-syncer/tls/dest.pem
# These paths are for commands that you run as root. The service gets copies through certificates.conf.
source-key: /etc/etcd-syncer/tls/source.key
peer-key-file: /etc/etcd-syncer/tls/peer.key
dest-key: /etc/etcd-syncer/tls/dest.key
# Must match the unit's --data-dir, so that `status`, `promote`, `leave` and `auth` find the service's data.
data-dir: /var/lib/etcd-syncer
# Keep the source's writes, so that a bad one can be undone. See docs/4-recover/undo.md.
# history-retention: 24h
# Stay up after a promotion, to save the writes that only the old source has, and to report if it accepts more.
after-promote: true
# The token for admin requests over HTTP. The service gets a copy through operators.conf.
http-token-file: /etc/etcd-syncer/http-token
# With `ha: true`, use an address that the other instances can reach.
http-listen: 127.0.0.1:9380
