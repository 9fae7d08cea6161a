{{- if .Release.IsInstall }}
{{- /* Renders nothing. Asks a new installation for the choices that have no safe default. An existing release keeps what it has. */}}
{{- $given := .Values.config | default dict }}
{{- $hasLearner := eq (include "sourceKind" .) "raft" }}

{{- if and $hasLearner (include "hasStandby" .) (not .Values.mode) }}
{{- fail "mode is required: set it to replica, unless the standby is managed, holds other data or gets only some keys (docs/1-learn/concepts.md#choose-a-mode). A release that already runs without it is a mirror" }}
{{- end }}

{{- if and $hasLearner (not (.Values.gateway).only) }}
{{- if and $given.prefix (eq (include "mode" .) "mirror") (not .Values.sourceKind) }}
{{- fail "sourceKind is required with config.prefix: set it to watch, or to raft, which has a history but also stores the keys outside the prefix" }}
{{- end }}

{{- $deployment := include "deployment" . | fromYaml }}
{{- $hasPolicy := (.Values.networkPolicy).members }}
{{- if and (not $hasPolicy) (eq (include "scheme" .) "http") }}
{{- fail "networkPolicy.members or tls.peer is required, or any pod could act as a member at the peer ports: list the source's members, as in [{ipBlock: {cidr: 10.0.0.0/24}}], and in replica mode the standby's in networkPolicy.standbyMembers" }}
{{- end }}
{{- range $deployment.virtualMembers }}
{{- if and (not $hasPolicy) (eq .scheme "http") }}
{{- fail "networkPolicy.members and networkPolicy.standbyMembers are required, or any pod could act as a member of the standby, whose peer URLs have no TLS" }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
