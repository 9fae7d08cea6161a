{{/* What the replicating pods and the gateways have in common. */}}

{{- define "podSettings" -}}
automountServiceAccountToken: false
{{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" }}
{{- with get $.Values $field }}
{{ $field }}: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
{{- end }}

{{- define "containerSettings" -}}
image: {{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end }}

{{/* Takes the name of the Secret. */}}
{{- define "passwordVariables" -}}
{{- range $variable, $key := dict "SOURCE" "source" "DEST" "destination" }}
- name: ETCD_SYNCER_{{ $variable }}_PASSWORD
  valueFrom:
    secretKeyRef:
      name: {{ $ }}
      key: {{ $key }}
      # A cluster without auth needs no password.
      optional: true
{{- end }}
{{- end }}
