{{/*
The program's configuration, and what the other templates derive from it.

`helm upgrade --reuse-values` does not add the defaults of a newer chart. So sourceKind, mode, zookeeper, standby, switchover, tls.standbyPeer,
maintenance, archive, historyRetention, gateway, and networkPolicy's enabled, standbyMembers and gatewayClients may be missing, and every template has to allow for that.
*/}}

{{- define "sourceKind" -}}
{{ .Values.sourceKind | default "raft" }}
{{- end }}

{{- define "mode" -}}
{{ .Values.mode | default "mirror" }}
{{- end }}

{{- define "standbyPeers" -}}
{{ include "items" (get (.Values.config | default dict) "standby-peers" | default (.Values.standby).peers) }}
{{- end }}

{{/*
How the standby gets its virtual members. Empty in mirror mode.
  adopted: etcd-syncer adds them to an ordinary cluster, at the learner's host and on ports from one range.
  manual:  the operator lists them in its --initial-cluster, with hosts and ports from `standby` and `switchover`.
*/}}
{{- define "standbyKind" -}}
{{- if eq (include "mode" .) "replica" }}
{{- $hasPeers := include "standbyPeers" . | fromJsonArray }}
{{- $hasRange := get (.Values.config | default dict) "virtual-member-ports" }}
{{- if and $hasPeers (not $hasRange) }}manual{{ else }}adopted{{ end }}
{{- end }}
{{- end }}

{{/* Not empty if a manual standby is led with ha. For use by "options", which cannot depend on "deployment". */}}
{{- define "wantsHa" -}}
{{ if or (gt (int .Values.replicas) 1) (include "isTrue" (.Values.config).ha | eq "true") }}true{{ end }}
{{- end }}

{{/* The archive's bucket or folder. Empty without an archive. */}}
{{- define "archive" -}}
{{ (.Values.config).archive | default (.Values.archive).url | default (ternary "" "/archive" (empty (.Values.archive).volumeClaim)) }}
{{- end }}

{{/* Empty for an archive alone. Other values that lack a destination are refused. */}}
{{- define "hasStandby" -}}
{{ if or (not (include "archive" .)) .Values.mode .Values.destination (get (.Values.config | default dict) "dest-endpoints") }}true{{ end }}
{{- end }}

{{/* The options that the chart sets, by flag. Each is set only where it has an effect. */}}
{{- define "options" -}}
{{- $given := .Values.config | default dict }}
{{- $kind := include "sourceKind" . }}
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
{{- with include "archive" . }}
archive: {{ quote . }}
{{- end }}
{{- with (.Values.archive).endpoint }}
archive-endpoint: {{ quote . }}
{{- end }}
{{- with (.Values.archive).recipients }}
archive-recipient: {{ toJson . }}
{{- end }}
{{- /* 0 turns the history off, so only an empty or missing value gets the default. */}}
{{- $hasRetention := not (has (toString .Values.historyRetention) (list "" "<nil>")) }}
{{- with ternary .Values.historyRetention (ternary "24h" "" (or (eq $kind "raft") (ne (include "archive" .) ""))) $hasRetention }}
history-retention: {{ quote . }}
{{- end }}
{{- if eq (include "mode" .) "replica" }}
{{- if ternary (get $given "dest-endpoints") .Values.destination (hasKey $given "dest-endpoints") }}
check-interval: 24h
{{- end }}
{{- else if include "hasStandby" . }}
{{- if ne $kind "zookeeper" }}
check-interval: 6h
{{- end }}
{{- if get $given "on-nonempty" | toString | lower | ne "merge" }}
# The program compacts only a standby that has no other keys.
compact-standby: true
{{- end }}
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
{{- if include "hasStandby" . }}
# Kubernetes restarts a pod whatever its exit code. After a promotion, the pod stays up to watch the old source.
after-promote: true
{{- end }}
{{- if eq (include "mode" .) "replica" }}
mode: replica
{{- with include "standbyPeers" . | fromJsonArray }}
standby-peers: {{ toJson . }}
{{- end }}
{{- if include "secretOf" (dict "root" . "side" "standbyPeer") }}
standby-peer-trusted-ca-file: /tls/standby-peer/ca.crt
standby-peer-cert-file: /tls/standby-peer/tls.crt
standby-peer-key-file: /tls/standby-peer/tls.key
{{- end }}
{{- end }}

{{- $endpoints := ternary (get $given "source-endpoints") .Values.source (hasKey $given "source-endpoints") }}
{{- if eq (include "standbyKind" .) "manual" }}
{{ include "manualStandbyOptions" . }}
{{- else if and (include "hasStandby" .) (or (ne $kind "zookeeper") $endpoints) }}
# Enabled even for one pod, so that more can be added at any time.
ha: true
{{- end }}
{{- end }}

{{- define "manualStandbyOptions" -}}
{{- $scheme := include "scheme" . }}
{{- $peers := include "standbyPeers" . | fromJsonArray }}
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
{{- $isAdopted := eq (include "standbyKind" .) "adopted" }}
{{- $isManual := eq (include "standbyKind" .) "manual" }}
sourceKind: {{ $kind }}
hasStandby: {{ ne (include "hasStandby" .) "" }}
hasBucket: {{ hasPrefix "s3://" (include "archive" .) }}
isReplicaMode: {{ or $isAdopted $isManual }}
hasAdoptedStandby: {{ $isAdopted }}
hasManualStandby: {{ $isManual }}
hasLearner: {{ eq $kind "raft" }}
keepsHistory: {{ get $config "history-retention" | toString | regexMatch "[1-9]" }}
isHa: {{ include "isTrue" $config.ha }}
sourceEndpoints: {{ include "items" (get $config "source-endpoints") }}
clientEndpoints: {{ include "items" (get $config "source-client-endpoints") }}
destEndpoints: {{ include "items" (get $config "dest-endpoints") }}
standbyPeers: {{ include "items" (get $config "standby-peers") }}
{{- if $isAdopted }}
{{- $range := get $config "virtual-member-ports" | default "2391-2402" | toString }}
portRange: {{ quote $range }}
rangePorts: {{ include "virtualMemberPorts" $range }}
{{- else if $isManual }}
switchoverPorts: {{ include "portsOf" (dict "addresses" (get $config "switchover-listen-peer-urls") "default" 80) }}
switchoverScheme: {{ ternary "https" "http" (include "items" (get $config "switchover-listen-peer-urls") | contains "https://") }}
virtualMembers:
{{- range include "items" (get $config "standby-listen-peer-urls") | fromJsonArray }}
  - scheme: {{ splitList ":" . | first }}
    port: {{ trimSuffix "/" . | splitList ":" | last }}
{{- end }}
{{- end }}
{{- end }}
