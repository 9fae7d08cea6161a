# Gives each pod a stable name for the learner's peer URL: etcd-syncer-0.etcd-syncer-peer.<namespace>.svc.
# That name is the pod's own address, so it serves the virtual members' ports too.
# Members outside this Kubernetes cluster need an external address for each pod instead (deploy/kubernetes/README.md).
apiVersion: v1
kind: Service
metadata:
  name: etcd-syncer-peer
spec:
  clusterIP: None
  # The source's members must reach the pod before it can become ready.
  publishNotReadyAddresses: true
  ports:
    - name: peer
      port: 2390
      targetPort: peer
---
apiVersion: v1
kind: Service
metadata:
  name: etcd-syncer
  labels:
    app.kubernetes.io/component: metrics
spec:
  publishNotReadyAddresses: true
  ports:
    - name: http
      port: 9380
      targetPort: http
