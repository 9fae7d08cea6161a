# The base plus a ServiceMonitor. Requires the Prometheus operator's CRDs.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../base
  - service-monitor.yaml
