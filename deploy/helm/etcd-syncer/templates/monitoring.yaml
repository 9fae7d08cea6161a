{{- with .Values.monitoring }}
{{- if .enabled }}
{{- $name := include "name" $ }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  labels:
    {{- include "labels" $ | nindent 4 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "selector" $ | nindent 6 }}
      app.kubernetes.io/component: metrics
  endpoints:
    - port: http
      path: /metrics
      interval: 15s
      {{- if eq (include "scheme" $) "https" }}
      scheme: https
      # The certificate names the pods, but Prometheus scrapes them by IP address.
      tlsConfig:
        insecureSkipVerify: true
      {{- end }}
---
{{- /* Prometheus names the job after the Service, so each release gets its own alerts. */}}
{{- $job := printf "job=%q,namespace=%q" $name $.Release.Namespace }}
{{- $rules := $.Files.Get "monitoring/alerts.yaml" | replace "job=\"etcd-syncer\"" $job | fromYaml }}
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
    {{- range $rules.groups }}
    - name: {{ .name }}
      rules:
        {{- range .rules }}
        {{- /* With a single pod, this alert would always fire. */}}
        {{- if or (ne .alert "EtcdSyncerNoStandby") (gt (int $.Values.replicas) 1) }}
        {{- if $.Values.monitoring.docsUrl }}
        {{- $url := .annotations.runbook | replace "docs/" (printf "%s/" (trimSuffix "/" $.Values.monitoring.docsUrl)) }}
        {{- $_ := set .annotations "runbook_url" $url }}
        {{- end }}
        - {{- toYaml . | nindent 10 }}
        {{- end }}
        {{- end }}
    {{- end }}
{{- if .dashboard }}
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
