{{- if not (.Values.gateway).only }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "name" . }}
  labels: {{- include "labels" . | nindent 4 }}
data:
  config.yaml: |
    {{- include "config" . | nindent 4 }}
{{- if not .Values.tokenSecret }}
---
# The token is generated once and reused on upgrades. Without cluster access (`helm template`), every render
# generates a new token, which takes effect immediately.
{{- $name := printf "%s-operator" (include "name" .) }}
{{- $made := lookup "v1" "Secret" .Release.Namespace $name }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "labels" . | nindent 4 }}
data:
  token: {{ dig "data" "token" (randAlphaNum 48 | b64enc) ($made | default dict) }}
{{- end }}
{{- end }}
