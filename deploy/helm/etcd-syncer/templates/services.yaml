{{- if not (.Values.gateway).only }}
{{- $name := include "name" . }}
{{- $deployment := include "deployment" . | fromYaml }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{- include "labels" . | nindent 4 }}
  {{- with (.Values.archive).serviceAccountAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
# etcd-syncer does not use the Kubernetes API.
automountServiceAccountToken: false
---
# Gives each pod a stable DNS name.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-peer
  labels: {{- include "labels" . | nindent 4 }}
spec:
  clusterIP: None
  # etcd members and the other pods must reach a pod before it can become ready.
  publishNotReadyAddresses: true
  selector: {{- include "selector" . | nindent 4 }}
  ports:
    {{- if $deployment.hasLearner }}
    {{- include "peerServicePorts" $deployment | nindent 4 }}
    {{- else }}
    - name: http
      port: 9380
      targetPort: http
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels:
    {{- include "labels" . | nindent 4 }}
    app.kubernetes.io/component: metrics
spec:
  publishNotReadyAddresses: true
  selector: {{- include "selector" . | nindent 4 }}
  ports:
    - name: http
      port: 9380
      targetPort: http
{{- if and $deployment.hasManualStandby (not $deployment.isHa) }}
{{- $loadBalancer := (.Values.standby).loadBalancer | default dict }}
---
# The virtual members. Their peer URLs are stored in the standby, so they need an address that outlives the pod.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-standby-peer
  labels: {{- include "labels" . | nindent 4 }}
  {{- with $loadBalancer.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ if $loadBalancer.enabled }}LoadBalancer{{ else }}ClusterIP{{ end }}
  # The pod becomes ready only after the standby's members have connected and installed a snapshot.
  publishNotReadyAddresses: true
  selector: {{- include "selector" . | nindent 4 }}
  ports:
    {{- range $i, $member := $deployment.virtualMembers }}
    - name: standby-{{ $i }}
      port: {{ $member.port }}
      targetPort: standby-{{ $i }}
    {{- end }}
{{- end }}
{{- if and $deployment.switchoverPorts (not $deployment.isHa) }}
{{- $loadBalancer := (.Values.switchover).loadBalancer | default dict }}
---
# The virtual members that a switchover gives the source. It stores their peer URLs until the switch back.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-switchover
  labels: {{- include "labels" . | nindent 4 }}
  {{- with $loadBalancer.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ if $loadBalancer.enabled }}LoadBalancer{{ else }}ClusterIP{{ end }}
  publishNotReadyAddresses: true
  selector: {{- include "selector" . | nindent 4 }}
  ports:
    {{- range $i, $port := $deployment.switchoverPorts }}
    - name: switchover-{{ $i }}
      port: {{ $port }}
      targetPort: switchover-{{ $i }}
    {{- end }}
{{- end }}
{{- if and .Values.loadBalancer.enabled $deployment.hasLearner }}
{{- range $i := until (int .Values.replicas) }}
{{- $pod := printf "%s-%d" $name $i }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod }}
  labels: {{- include "labels" $ | nindent 4 }}
  {{- with $.Values.loadBalancer.annotations }}
  annotations: {{- toYaml . | replace "$(POD_NAME)" $pod | nindent 4 }}
  {{- end }}
spec:
  type: LoadBalancer
  publishNotReadyAddresses: true
  selector:
    {{- include "selector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  ports:
    {{- include "peerServicePorts" $deployment | nindent 4 }}
    {{- if $deployment.isHa }}
    {{- range $j, $member := $deployment.virtualMembers }}
    - name: standby-{{ $j }}
      port: {{ $member.port }}
      targetPort: standby-{{ $j }}
    {{- end }}
    {{- range $j, $port := $deployment.switchoverPorts }}
    - name: switchover-{{ $j }}
      port: {{ $port }}
      targetPort: switchover-{{ $j }}
    {{- end }}
    {{- end }}
{{- end }}
{{- end }}
{{- end }}
