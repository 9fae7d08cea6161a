{{- if and (gt (int .Values.replicas) 1) (not (.Values.gateway).only) }}
# Evict one pod at a time, so that another can take over. A pod that is not ready does not block a node drain.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "name" . }}
  labels: {{- include "labels" . | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "selector" . | nindent 6 }}
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
{{- end }}
