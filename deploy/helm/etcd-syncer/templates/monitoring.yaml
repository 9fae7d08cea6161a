{{- with .Values.monitoring }}
{{- if .enabled }}
{{- $name := include "name" $ }}
{{- /* The scrape job of each group of alerts. Prometheus names it after the Service, so each release gets its own alerts. */}}
{{- $jobs := dict }}
{{- if not ($.Values.gateway).only }}{{ $_ := set $jobs "etcd-syncer" $name }}{{ end }}
{{- if include "hasGateway" $ }}{{ $_ := set $jobs "etcd-syncer-gateway" (print $name "-gateway-pods") }}{{ end }}
{{- range $group, $job := $jobs }}
{{- $isGateway := eq $group "etcd-syncer-gateway" }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $job }}
  labels:
    {{- include "labels" $ | nindent 4 }}
    {{- with $.Values.monitoring.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include (ternary "gatewaySelector" "selector" $isGateway) $ | nindent 6 }}
      app.kubernetes.io/component: metrics
  endpoints:
    - port: http
      path: /metrics
      interval: 15s
      {{- if and (eq (include "scheme" $) "https") (not $isGateway) }}
      scheme: https
      # The certificate names the pods, but Prometheus scrapes them by IP address.
      tlsConfig:
        insecureSkipVerify: true
      {{- end }}
---
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels:
    {{- include "labels" $ | nindent 4 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  groups:
    {{- range $group := ($.Files.Get "monitoring/alerts.yaml" | fromYaml).groups }}
    {{- if hasKey $jobs .name }}
    {{- $matchers := printf "job=%q,namespace=%q" (get $jobs .name) $.Release.Namespace }}
    - name: {{ .name }}
      rules:
        {{- range .rules }}
        {{- /* With a single pod, this alert would always fire. */}}
        {{- if or (ne .alert "EtcdSyncerNoPassiveInstance") (gt (int $.Values.replicas) 1) }}
        {{- if $.Values.monitoring.docsUrl }}
        {{- $url := .annotations.runbook | replace "docs/" (printf "%s/" (trimSuffix "/" $.Values.monitoring.docsUrl)) }}
        {{- $_ := set .annotations "runbook_url" $url }}
        {{- end }}
        {{- /* The chart knows that there should be gateways, also if Prometheus has never seen one. */}}
        {{- if and (eq .alert "EtcdSyncerGatewayDown") (gt (int (include "gateway" $ | fromYaml).replicas) 0) }}
        {{- $_ := set . "expr" (regexReplaceAll "(?m)^and on .*\n" .expr "") }}
        {{- end }}
        {{- $_ := set . "expr" (replace (printf "job=%q" $group.name) $matchers .expr) }}
        - {{- toYaml . | nindent 10 }}
        {{- end }}
        {{- end }}
    {{- end }}
    {{- end }}
{{- if and .dashboard (not ($.Values.gateway).only) }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboard
  labels:
    {{- include "labels" $ | nindent 4 }}
    {{- toYaml .dashboardLabels | nindent 4 }}
data:
  etcd-syncer.json: |
    {{- $.Files.Get "monitoring/dashboard.json" | nindent 4 }}
{{- end }}
{{- end }}
{{- end }}
