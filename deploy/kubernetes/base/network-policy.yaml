# The peer ports carry raft traffic, so only the members of both clusters should reach them. The first rule admits
# pods named etcd and namespaces labeled etcd-syncer/source. Add the members' addresses in an overlay
# (deploy/kubernetes/README.md); this is required for a cluster outside this Kubernetes cluster.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: etcd-syncer
spec:
  # An empty selector would isolate every pod in the namespace.
  podSelector:
    matchLabels:
      app.kubernetes.io/name: etcd-syncer
  policyTypes: [Ingress, Egress]
  ingress:
    - ports:
        - port: peer
        # The virtual members.
        - { port: 2391, endPort: 2402 }
      from:
        # Uses matchExpressions, because kustomize would overwrite matchLabels with its own labels.
        - podSelector:
            matchExpressions:
              - { key: app.kubernetes.io/name, operator: In, values: [etcd] }
        - namespaceSelector:
            matchLabels:
              etcd-syncer/source: 'true'
        # The other instance.
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: etcd-syncer
    - ports:
        - port: http
      from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
        # The other instance.
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: etcd-syncer
  egress:
    # DNS.
    - ports:
        - port: 53
          protocol: UDP
        - port: 53
          protocol: TCP
    # etcd's client and peer ports.
    - ports:
        - port: 2379
        - port: 2380
    # The instances reach each other at their advertised addresses, which may be external.
    - ports:
        - { port: 2390, endPort: 2402 }
    - ports:
        - port: http
      to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: etcd-syncer
