# Evict one pod at a time, so that another can take over. A pod that is not ready does not block a node drain.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: etcd-syncer
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: etcd-syncer
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
