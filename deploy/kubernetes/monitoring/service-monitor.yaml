apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: etcd-syncer
  labels:
    app.kubernetes.io/name: etcd-syncer
spec:
  # Prometheus names the job after the Service. The alerts expect etcd-syncer.
  selector:
    matchLabels:
      app.kubernetes.io/name: etcd-syncer
      app.kubernetes.io/component: metrics
  endpoints:
    - port: http
      scheme: https
      # The certificate names the pods, but Prometheus scrapes them by IP address.
      tlsConfig:
        insecureSkipVerify: true
      path: /metrics
      interval: 15s
