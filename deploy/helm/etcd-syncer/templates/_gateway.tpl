{{/* `gateway`, with the defaults that `helm upgrade --reuse-values` leaves out. As YAML for `fromYaml`. */}}
{{- define "gateway" -}}
{{- $defaults := dict "replicas" 2 "memoryMiB" 512 "cpu" "250m" "storageGiB" 1 }}
{{- mergeOverwrite $defaults (.Values.gateway | default dict) | toYaml }}
{{- end }}

{{- define "hasGateway" -}}
{{ if or (.Values.gateway).enabled (.Values.gateway).only }}true{{ end }}
{{- end }}

{{/* With the chart's name, the selectors of the replicating pods would match the gateways too. */}}
{{- define "gatewaySelector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}-gateway
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "gatewayLabels" -}}
{{ merge (include "gatewaySelector" . | fromYaml) (include "labels" . | fromYaml) | toYaml }}
{{- end }}

{{/* The gateways' configuration file. It has only the options that they use, since a change disconnects their clients. */}}
{{- define "gatewayConfig" -}}
{{- $used := `^((source|dest)-(endpoints|cacert|cert|key|user|password-file)|name|source|mode|(checkpoint-|exclude-|dest-|no-dest-)?prefix|max-connections|log-level|log-format)$` }}
{{- $config := dict }}
{{- range $flag, $value := include "config" . | fromYaml }}
{{- if regexMatch $used $flag }}{{ $_ := set $config $flag $value }}{{ end }}
{{- end }}
{{- $ports := dict "listen-addr" "0.0.0.0:23790" "metrics-addr" "0.0.0.0:9381" }}
{{- mergeOverwrite $config (.Values.gateway.config | default dict) $ports | toYaml }}
{{- end }}
