# Install as /etc/etcd-syncer/gateway.yaml. Keys are flag names; see docs/2-set-up/clients.md#the-gateway.
# Copy `mode` and `checkpoint-prefix` from the service's configuration, if it sets them.
# For clusters without TLS, use http:// URLs and remove the certificate and key lines.
source-endpoints: [https://10.0.0.1:2379, https://10.0.0.2:2379, https://10.0.0.3:2379]
source-cacert: /etc/etcd-syncer/tls/source-ca.pem
source-cert: /etc/etcd-syncer/tls/source.pem
dest-endpoints: [https://10.1.0.1:2379, https://10.1.0.2:2379, https://10.1.0.3:2379]
dest-cacert: /etc/etcd-syncer/tls/dest-ca.pem
dest-cert: /etc/etcd-syncer/tls/dest.pem
# The unit gets copies of these through credentials.conf.
source-key: /etc/etcd-syncer/tls/source.key
dest-key: /etc/etcd-syncer/tls/dest.key
# The address for applications. Behind a load balancer, use 0.0.0.0 for this and the next.
listen-addr: 127.0.0.1:23790
metrics-addr: 127.0.0.1:9381
# Must match the unit's --data-dir, so that `status` finds the gateway.
data-dir: /var/lib/etcd-syncer-gateway
