{{- $name := include "name" . }}
{{- $service := printf "%s-peer.%s.svc" $name .Release.Namespace }}
{{- $standbyHost := ternary (include "standbyHost" .) "" (eq (include "mode" .) "replica") }}
{{- $switchoverHost := ternary (include "switchoverHost" .) "" (eq (include "mode" .) "replica") }}
{{- /* Without a certificate of their own, the virtual members present the learner's. */}}
{{- $standbySide := ternary "peer" "standbyPeer" (empty (include "secretOf" (dict "root" . "side" "standbyPeer"))) }}
{{- range $side, $tls := ternary .Values.tls (pick .Values.tls "source" "destination") (not (.Values.gateway).only) }}
{{- if and $tls.issuer (not $tls.secret) }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-{{ kebabcase $side }}
  labels: {{- include "labels" $ | nindent 4 }}
spec:
  secretName: {{ include "secretOf" (dict "root" $ "side" $side) }}
  issuerRef: {{- toYaml $tls.issuer | nindent 4 }}
  commonName: {{ $tls.commonName | default "etcd-syncer" }}
  privateKey:
    rotationPolicy: Always
  {{- if has $side (list "peer" "standbyPeer") }}
  {{- /* etcd members connect to the pods by these names, and resolve them to verify incoming connections. */}}
  {{- $hosts := $tls.names | default list }}
  {{- range $i := until (int $.Values.replicas) }}
  {{- $pod := printf "%s-%d" $name $i }}
  {{- $hosts = append $hosts (printf "%s.%s" $pod $service) }}
  {{- /* After a switchover, the learner presents the standby's certificate. */}}
  {{- with and (or (eq $side "peer") $switchoverHost) $.Values.advertise }}
  {{- $hosts = append $hosts (. | replace "$(POD_NAME)" $pod | trimAll "[]") }}
  {{- end }}
  {{- end }}
  {{- if and $standbyHost (eq $side $standbySide) }}
  {{- range $i := until (max 1 $.Values.replicas | int) }}
  {{- $hosts = append $hosts ($standbyHost | replace "$(POD_NAME)" (printf "%s-%d" $name $i) | trimAll "[]") }}
  {{- end }}
  {{- end }}
  {{- if and $switchoverHost (eq $side "peer") }}
  {{- range $i := until (max 1 $.Values.replicas | int) }}
  {{- $hosts = append $hosts ($switchoverHost | replace "$(POD_NAME)" (printf "%s-%d" $name $i) | trimAll "[]") }}
  {{- end }}
  {{- end }}
  {{- $addresses := $tls.addresses | default list }}
  usages: [digital signature, key encipherment, server auth, client auth]
  dnsNames:
    # etcd matches a wildcard only against the pod's reverse DNS name, which ends in the cluster domain.
    - '*.{{ $service }}.{{ $.Values.clusterDomain }}'
    {{- range uniq $hosts }}
    {{- if regexMatch "^[0-9.]+$|:" . }}
    {{- $addresses = append $addresses . }}
    {{- else }}
    - {{ . }}
    {{- end }}
    {{- end }}
  {{- with uniq $addresses }}
  ipAddresses: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- else }}
  usages: [digital signature, key encipherment, client auth]
  {{- end }}
{{- end }}
{{- end }}
