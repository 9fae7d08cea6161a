{{- if include "hasGateway" . }}
{{- $name := printf "%s-gateway" (include "name" .) }}
{{- $gateway := include "gateway" . | fromYaml }}
{{- $file := include "gatewayConfig" . }}
{{- $config := fromYaml $file }}

{{- if not (get $config "dest-endpoints") }}
{{- fail "destination is required for gateways: set it to the client URLs of the standby's members" }}
{{- end }}
{{- if not (or (get $config "source-endpoints") (eq (include "sourceKind" .) "zookeeper")) }}
{{- fail "source is required for gateways: set it to the client URLs of the source's members" }}
{{- end }}
{{- range $flag, $_ := pick ($gateway.config | default dict) "listen-addr" "metrics-addr" "data-dir" }}
{{- fail (printf "gateway.config.%s is set by the chart: remove it" $flag) }}
{{- end }}

{{- /* By mount path. A gateway gets only the Secrets that its configuration refers to. */}}
{{- $secrets := dict }}
{{- range $side := list "source" "destination" }}
{{- with include "secretOf" (dict "root" $ "side" $side) }}{{ $_ := set $secrets (print "/tls/" $side) . }}{{ end }}
{{- end }}
{{- range .Values.secrets }}{{ $_ := set $secrets (print "/secrets/" .) . }}{{ end }}
{{- $mounts := list }}
{{- range $path, $_ := $secrets }}
{{- if contains (print " " $path "/") $file }}{{ $mounts = append $mounts $path }}{{ end }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "gatewayLabels" . | nindent 4 }}
data:
  config.yaml: |
    {{- $file | nindent 4 }}
---
# A gateway stores the highest epoch, so that it does not return to the old primary after a restart.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "gatewayLabels" . | nindent 4 }}
spec:
  replicas: {{ $gateway.replicas }}
  podManagementPolicy: Parallel
  serviceName: {{ $name }}-pods
  selector:
    matchLabels: {{- include "gatewaySelector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "gatewayLabels" . | nindent 8 }}
      annotations:
        checksum/config: {{ sha256sum $file }}
    spec:
      {{- include "podSettings" . | nindent 6 }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
            - weight: 100
              podAffinityTerm:
                topologyKey: {{ . }}
                labelSelector:
                  matchLabels: {{- include "gatewaySelector" $ | nindent 20 }}
            {{- end }}
      containers:
        - name: gateway
          {{- include "containerSettings" . | nindent 10 }}
          args: [gateway]
          env:
            - name: ETCD_SYNCER_CONFIG
              value: /config/config.yaml
            - name: ETCD_SYNCER_DATA_DIR
              value: /data/etcd-syncer
            {{- with $gateway.passwordsSecret | default .Values.passwordsSecret }}
            {{- include "passwordVariables" . | trim | nindent 12 }}
            {{- end }}
          ports:
            - name: client
              containerPort: 23790
            - name: http
              containerPort: 9381
          # A new pod gets clients, and a rollout continues, only once the pod has found the primary.
          startupProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 86400
          # It then stays in the Service while the primary is down, and holds new connections. A Service without
          # endpoints refuses them, and gRPC clients would back off for up to two minutes.
          readinessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 5
            timeoutSeconds: 5
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          lifecycle:
            # Keeps serving until every node has removed the pod from the Service.
            preStop:
              exec:
                command: [node, --eval, "setTimeout(() => {}, 5000)"]
          resources:
            requests:
              cpu: {{ $gateway.cpu }}
              memory: {{ div $gateway.memoryMiB 2 }}Mi
            limits:
              memory: {{ $gateway.memoryMiB }}Mi
          volumeMounts:
            - name: data
              mountPath: /data
            - name: config
              mountPath: /config
              readOnly: true
            {{- range $i, $path := $mounts }}
            - name: secret-{{ $i }}
              mountPath: {{ $path }}
              readOnly: true
            {{- end }}
      volumes:
        - name: config
          configMap:
            name: {{ $name }}
        {{- range $i, $path := $mounts }}
        - name: secret-{{ $i }}
          secret:
            secretName: {{ get $secrets $path }}
            defaultMode: 0440
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ $gateway.storageGiB }}Gi
{{- if gt (int $gateway.replicas) 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "gatewayLabels" . | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "gatewaySelector" . | nindent 6 }}
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
{{- end }}
{{- end }}
