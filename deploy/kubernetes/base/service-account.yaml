apiVersion: v1
kind: ServiceAccount
metadata:
  name: etcd-syncer
# etcd-syncer does not use the Kubernetes API.
automountServiceAccountToken: false
