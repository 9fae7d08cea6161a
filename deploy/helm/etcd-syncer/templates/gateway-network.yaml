{{- if include "hasGateway" . }}
{{- $name := printf "%s-gateway" (include "name" .) }}
{{- $gateway := .Values.gateway }}
{{- $policy := .Values.networkPolicy | default dict }}
# The address for applications.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "gatewayLabels" . | nindent 4 }}
  {{- with ($gateway.loadBalancer).annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- if ($gateway.loadBalancer).enabled }}
  type: LoadBalancer
  # Keeps the clients' addresses, for the network policy.
  externalTrafficPolicy: Local
  {{- end }}
  selector: {{- include "gatewaySelector" . | nindent 4 }}
  ports:
    - name: client
      port: 2379
      targetPort: client
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-pods
  labels:
    {{- include "gatewayLabels" . | nindent 4 }}
    app.kubernetes.io/component: metrics
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "gatewaySelector" . | nindent 4 }}
  ports:
    - name: http
      port: 9381
      targetPort: http
{{- if or $policy.enabled $policy.members $policy.gatewayClients }}
{{- /* An ingress rule with an empty `from` would admit everyone. */}}
{{- if not $policy.gatewayClients }}
{{- fail "networkPolicy.gatewayClients is required: list the applications that may reach etcd through the gateways" }}
{{- end }}
{{- $config := include "gatewayConfig" . | fromYaml }}
{{- $ports := $policy.etcdPorts | default list }}
{{- range ternary (list "dest") (list "source" "dest") (eq (include "sourceKind" .) "zookeeper") }}
{{- $ports = concat $ports (include "portsOf" (dict "addresses" (get $config (print . "-endpoints")) "default" 80) | fromJsonArray) }}
{{- end }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  labels: {{- include "gatewayLabels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "gatewaySelector" . | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
    - ports:
        - port: client
      from: {{- toYaml $policy.gatewayClients | nindent 8 }}
    {{- with $policy.clients }}
    - ports:
        - port: http
      from: {{- toYaml . | nindent 8 }}
    {{- end }}
  egress:
    - ports:
        - {port: 53, protocol: UDP}
        - {port: 53, protocol: TCP}
    - ports:
        {{- range toStrings $ports | uniq }}
        - port: {{ . }}
        {{- end }}
{{- end }}
{{- end }}
