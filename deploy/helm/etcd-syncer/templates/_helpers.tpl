{{- define "name" -}}
{{- if contains .Chart.Name .Release.Name }}{{ .Release.Name | trunc 40 | trimSuffix "-" }}
{{- else }}{{ printf "%s-%s" .Release.Name .Chart.Name | trunc 40 | trimSuffix "-" }}{{ end }}
{{- end }}

{{- define "selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "labels" -}}
{{ include "selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{/* The secret for one key of `tls` (source, destination, peer, standbyPeer); empty without one. */}}
{{- define "secretOf" -}}
{{- $side := index .root.Values.tls .side | default dict }}
{{- if $side.secret }}{{ $side.secret }}
{{- else if $side.issuer }}{{ include "name" .root }}-{{ kebabcase .side }}-tls
{{- end }}
{{- end }}

{{/* The scheme of the learner's peer port and of the HTTP port. */}}
{{- define "scheme" -}}
{{ if include "secretOf" (dict "root" . "side" "peer") }}https{{ else }}http{{ end }}
{{- end }}

{{/* A pod's name inside this Kubernetes cluster. The kubelet expands $(POD_NAME). */}}
{{- define "podHost" -}}
$(POD_NAME).{{ include "name" . }}-peer.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "advertised" -}}
{{ .Values.advertise | default (include "podHost" .) }}
{{- end }}

{{/* The host in the virtual members' peer URLs. Empty for a load balancer whose address is not known yet. With several
pods, each has its own, so it contains $(POD_NAME). */}}
{{- define "standbyHost" -}}
{{- $standby := .Values.standby | default dict }}
{{- if eq (include "standbyKind" .) "adopted" }}{{ include "advertised" . }}
{{- else if $standby.advertise }}{{ $standby.advertise }}
{{- else if (include "deployment" . | fromYaml).isHa }}{{ include "podHost" . }}
{{- else if not ($standby.loadBalancer).enabled }}{{ include "name" . }}-standby-peer.{{ .Release.Namespace }}.svc
{{- end }}
{{- end }}

{{/* The host in the peer URLs of the virtual members that a switchover gives the source. Empty if the chart does not set those URLs.
With several pods, each has its own, so it contains $(POD_NAME). */}}
{{- define "switchoverHost" -}}
{{- $switchover := .Values.switchover | default dict }}
{{- if eq (include "standbyKind" .) "adopted" }}{{ include "advertised" . }}
{{- else if include "wantsHa" . }}
{{- if or $switchover.sourceMembers (get (.Values.config | default dict) "switchover-listen-peer-urls") }}
{{- $switchover.advertise | default (include "advertised" .) }}
{{- end }}
{{- else if $switchover.sourceMembers }}
{{- $switchover.advertise | default (printf "%s-switchover.%s.svc" (include "name" .) .Release.Namespace) }}
{{- end }}
{{- end }}

{{/* The ports in a range such as 2391-2402, as a JSON array. Like the program, it skips the learner's port. */}}
{{- define "virtualMemberPorts" -}}
{{- $ports := list }}
{{- if regexMatch `^[1-9]\d{0,4}-\d{1,5}$` . }}
{{- $ends := splitList "-" . }}
{{- $ports = untilStep (first $ends | atoi) (last $ends | atoi | add1 | int) 1 }}
{{- end }}
{{- if or (lt (len $ports) 4) (gt (len $ports) 64) (gt (last $ports | int) 65535) (has 9380 $ports) }}
{{- fail "config.virtual-member-ports must be a range of 4 to 64 ports, such as 2391-2402, without the HTTP port 9380" }}
{{- end }}
{{- without $ports 2390 | toJson }}
{{- end }}

{{/* The ports of a Service at the learner's host. Takes the "deployment". */}}
{{- define "peerServicePorts" -}}
- name: peer
  port: 2390
  targetPort: peer
{{- range .rangePorts }}
- name: virtual-{{ . }}
  port: {{ . }}
  targetPort: virtual-{{ . }}
{{- end }}
{{- end }}

{{/* Reads a boolean option, which may also be a string. */}}
{{- define "isTrue" -}}
{{ has (toString . | lower) (list "true" "t" "1") }}
{{- end }}

{{/* Converts a list option, which may also be a comma-separated string, to a JSON array. */}}
{{- define "items" -}}
{{ regexSplit `\s*,\s*` (join "," (. | default list)) -1 | compact | toJson }}
{{- end }}

{{/*
The ports of a list of addresses, as a JSON array. Takes `addresses`, and `default` for those without a port. It reads URLs and
ZooKeeper's address forms; `isClient` selects the client port of a server line from zoo.cfg.
*/}}
{{- define "portsOf" -}}
{{- $text := regexReplaceAll `\[[^\]]*\]` (join "," (.addresses | default list)) "ipv6" }}
{{- $text = regexReplaceAll `[?&]backup=` $text "," }}
{{- $text = regexReplaceAll `[?&][^,]*` $text "" }}
{{- $ports := list }}
{{- range regexSplit `[\s,]+` $text -1 | compact }}
{{- $port := regexFind `:\d+` . | trimPrefix ":" }}
{{- if and $.isClient (contains ";" .) }}{{ $port = regexFind `\d+$` . }}{{ end }}
{{- $ports = append $ports ($port | default (ternary 443 $.default (hasPrefix "https://" (lower .))) | int) }}
{{- end }}
{{- uniq $ports | toJson }}
{{- end }}
