{{/*
The program's configuration, and what the other templates derive from it.

`helm upgrade --reuse-values` does not add the defaults of a newer chart. So sourceKind, mode, zookeeper, standby, switchover, tls.standbyPeer,
networkPolicy.enabled and networkPolicy.standbyMembers may be missing, and every template has to allow for that.
*/}}

{{- define "sourceKind" -}}
{{ .Values.sourceKind | default (.Values.config).source | default "raft" | lower }}
{{- end }}

{{- define "mode" -}}
{{ .Values.mode | default (.Values.config).mode | default "mirror" | lower }}
{{- end }}

{{/* Not empty if replica mode runs with ha. For use by "options", which cannot depend on "deployment". */}}
{{- define "wantsHa" -}}
{{ if or (gt (int .Values.replicas) 1) (include "isTrue" (.Values.config).ha | eq "true") }}true{{ end }}
{{- end }}

{{/* The options that the chart sets, by flag. Each is set only where it has an effect. */}}
{{- define "options" -}}
{{- $given := .Values.config | default dict }}
{{- $kind := include "sourceKind" . }}
{{- $isMirror := eq (include "mode" .) "mirror" }}
{{- $scheme := include "scheme" . }}
{{- if ne $kind "raft" }}
source: {{ $kind }}
{{- end }}
{{- with .Values.source }}
source-endpoints: {{ toJson . }}
{{- end }}
{{- with (.Values.zookeeper).clientEndpoints }}
source-client-endpoints: {{ toJson . }}
{{- end }}
{{- with .Values.destination }}
dest-endpoints: {{ toJson . }}
{{- end }}
{{- range $side, $flag := dict "source" "source" "destination" "dest" }}
{{- if include "secretOf" (dict "root" $ "side" $side) }}
{{ $flag }}-cacert: /tls/{{ $side }}/ca.crt
{{- if (index $.Values.tls $side).clientCertificate }}
{{ $flag }}-cert: /tls/{{ $side }}/tls.crt
{{ $flag }}-key: /tls/{{ $side }}/tls.key
{{- end }}
{{- end }}
{{- end }}
http-listen: 0.0.0.0:9380
http-token-file: /operator/token
{{- if eq $scheme "https" }}
http-cert-file: /tls/peer/tls.crt
http-key-file: /tls/peer/tls.key
http-server-ca-file: /tls/peer/ca.crt
{{- end }}
{{- if ne $kind "zookeeper" }}
log-max-size: {{ div (mul .Values.storageGiB 1024 2) 5 }}MiB
{{- end }}

{{- if eq $kind "raft" }}
join: true
listen-peer-urls: [{{ $scheme }}://0.0.0.0:2390]
{{- if eq $scheme "https" }}
peer-trusted-ca-file: /tls/peer/ca.crt
peer-cert-file: /tls/peer/tls.crt
peer-key-file: /tls/peer/tls.key
{{- end }}
{{- end }}
# Kubernetes restarts a pod whatever its exit code. After a promotion, the pod stays up to watch the old source.
after-promote: true
{{- if $isMirror }}
{{- $endpoints := ternary (get $given "source-endpoints") .Values.source (hasKey $given "source-endpoints") }}
{{- if or (ne $kind "zookeeper") $endpoints }}
# Enabled even for one pod, so that more can be added at any time.
ha: true
{{- end }}

{{- else }}
mode: replica
{{- $peers := include "items" (get $given "standby-peers" | default (.Values.standby).peers) | fromJsonArray }}
standby-peers: {{ toJson $peers }}
{{- $pods := max 1 .Values.replicas }}
{{- if gt $pods 1 }}
ha: true
{{- end }}
# Together, the pods have more virtual members than there are real ones, so that the virtual members are the majority.
standby-listen-peer-urls:
{{- range until (div (add (len $peers) $pods) $pods | int) }}
  - {{ ternary "https" "http" (join "," $peers | contains "https://") }}://0.0.0.0:{{ add 2480 . }}
{{- end }}
{{- with (.Values.switchover).sourceMembers }}
{{- $count := div (add . $pods) $pods | int }}
{{- $hosts := dict "listen" "0.0.0.0" }}
{{- /* With ha, each pod gets its own advertised URLs in a variable. */}}
{{- if not (include "wantsHa" $) }}
{{- $_ := set $hosts "advertise" (include "switchoverHost" $ | replace "$(POD_NAME)" (printf "%s-0" (include "name" $))) }}
{{- end }}
{{- range $flag, $host := $hosts }}
switchover-{{ $flag }}-peer-urls:
{{- range until $count }}
  - {{ $scheme }}://{{ $host }}:{{ add 2580 . }}
{{- end }}
{{- end }}
{{- end }}
{{- if include "secretOf" (dict "root" . "side" "standbyPeer") }}
standby-peer-trusted-ca-file: /tls/standby-peer/ca.crt
standby-peer-cert-file: /tls/standby-peer/tls.crt
standby-peer-key-file: /tls/standby-peer/tls.key
{{- end }}
{{- end }}
{{- end }}

{{/* The configuration file: the chart's options, overridden by `config`. */}}
{{- define "config" -}}
{{ mergeOverwrite (include "options" . | fromYaml) (.Values.config | default dict) | toYaml }}
{{- end }}

{{/*
A summary of the deployment, as YAML for `fromYaml`. It is derived from the final configuration, so an option under `config` has the same effect
on ports, Services and notes as the chart's own value for it.
*/}}
{{- define "deployment" -}}
{{- $config := include "config" . | fromYaml }}
{{- $kind := include "sourceKind" . }}
{{- $isReplicaMode := eq (include "mode" .) "replica" }}
sourceKind: {{ $kind }}
isReplicaMode: {{ $isReplicaMode }}
hasLearner: {{ eq $kind "raft" }}
isHa: {{ include "isTrue" $config.ha }}
sourceEndpoints: {{ include "items" (get $config "source-endpoints") }}
clientEndpoints: {{ include "items" (get $config "source-client-endpoints") }}
destEndpoints: {{ include "items" (get $config "dest-endpoints") }}
standbyPeers: {{ include "items" (get $config "standby-peers") }}
switchoverPorts: {{ include "portsOf" (dict "addresses" (ternary (get $config "switchover-listen-peer-urls") "" $isReplicaMode) "default" 80) }}
switchoverScheme: {{ ternary "https" "http" (include "items" (get $config "switchover-listen-peer-urls") | contains "https://") }}
virtualMembers:
{{- if $isReplicaMode }}
{{- range include "items" (get $config "standby-listen-peer-urls") | fromJsonArray }}
  - scheme: {{ splitList ":" . | first }}
    port: {{ trimSuffix "/" . | splitList ":" | last }}
{{- end }}
{{- end }}
{{- end }}
