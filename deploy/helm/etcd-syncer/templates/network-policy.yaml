{{- with .Values.networkPolicy }}
{{- if and (or .enabled .members) (not ($.Values.gateway).only) }}
{{- $deployment := include "deployment" $ | fromYaml }}
{{- $ports := .etcdPorts | default list }}
{{- if eq $deployment.sourceKind "zookeeper" }}
{{- $ports = concat $ports (include "portsOf" (dict "addresses" $deployment.sourceEndpoints "default" 2888) | fromJsonArray) }}
{{- $ports = concat $ports (include "portsOf" (dict "addresses" $deployment.clientEndpoints "default" 2181 "isClient" true) | fromJsonArray) }}
{{- else }}
{{- $ports = concat $ports (include "portsOf" (dict "addresses" $deployment.sourceEndpoints "default" 2379) | fromJsonArray) }}
{{- end }}
{{- $ports = concat $ports (include "portsOf" (dict "addresses" $deployment.destEndpoints "default" 2379) | fromJsonArray) }}
{{- if $deployment.isReplicaMode }}
{{- $ports = concat $ports (include "portsOf" (dict "addresses" $deployment.standbyPeers "default" 2380) | fromJsonArray) }}
{{- if $deployment.hasAdoptedStandby }}
{{- /* A pod tries its own URLs before it asks a member to connect to them. */}}
{{- $ports = concat $ports (list 2390) $deployment.rangePorts }}
{{- else if $deployment.isHa }}
{{- range $deployment.virtualMembers }}{{ $ports = append $ports (int .port) }}{{ end }}
{{- $ports = concat $ports $deployment.switchoverPorts }}
{{- end }}
{{- end }}
{{- if $deployment.hasBucket }}
{{- $store := get (include "config" $ | fromYaml) "archive-endpoint" | default "https://s3" }}
{{- $ports = concat $ports (include "portsOf" (dict "addresses" $store "default" 80) | fromJsonArray) }}
{{- /* A role's credentials come from the cloud's token service, or from an agent on the node. */}}
{{- if not ($.Values.archive).credentialsSecret }}{{ $ports = concat $ports (list 80 443) }}{{ end }}
{{- end }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "name" $ }}
  labels: {{- include "labels" $ | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "selector" $ | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
    {{- if $deployment.hasAdoptedStandby }}
    # The clusters swap roles in a switchover, and the pods find each other at the virtual members' ports.
    - ports:
        - port: peer
        {{- range $deployment.rangePorts }}
        - port: virtual-{{ . }}
        {{- end }}
      from: {{- concat (.members | default list) (.standbyMembers | default list) | toYaml | nindent 8 }}
        - podSelector:
            matchLabels: {{- include "selector" $ | nindent 14 }}
    {{- else if $deployment.hasLearner }}
    - ports:
        - port: peer
      from: {{- toYaml .members | nindent 8 }}
    {{- end }}
    {{- if $deployment.hasManualStandby }}
    - ports:
        {{- range $i, $_ := $deployment.virtualMembers }}
        - port: standby-{{ $i }}
        {{- end }}
      from: {{- toYaml (.standbyMembers | default .members) | nindent 8 }}
        {{- if $deployment.isHa }}
        # The pods find each other at these ports.
        - podSelector:
            matchLabels: {{- include "selector" $ | nindent 14 }}
        {{- end }}
    {{- end }}
    {{- if $deployment.switchoverPorts }}
    - ports:
        {{- range $i, $_ := $deployment.switchoverPorts }}
        - port: switchover-{{ $i }}
        {{- end }}
      from: {{- toYaml .members | nindent 8 }}
        {{- if $deployment.isHa }}
        # After a switchover, the pods find each other at these ports.
        - podSelector:
            matchLabels: {{- include "selector" $ | nindent 14 }}
        {{- end }}
    # After a switchover, the learner is a member of the old standby.
    - ports:
        - port: peer
      from: {{- toYaml (.standbyMembers | default .members) | nindent 8 }}
    {{- end }}
    - ports:
        - port: http
      from:
        # The other pods, and commands run in a pod.
        - podSelector:
            matchLabels: {{- include "selector" $ | nindent 14 }}
        {{- with .clients }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  egress:
    # DNS.
    - ports:
        - port: 53
          protocol: UDP
        - port: 53
          protocol: TCP
    - ports:
        {{- range toStrings $ports | uniq }}
        - port: {{ . }}
        {{- end }}
    - ports:
        - port: http
      to:
        - podSelector:
            matchLabels: {{- include "selector" $ | nindent 14 }}
{{- end }}
{{- end }}
