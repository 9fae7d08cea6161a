{{- if not (.Values.gateway).only }}
{{- $name := include "name" . }}
{{- $deployment := include "deployment" . | fromYaml }}
{{- $sides := list "source" "peer" "destination" "standbyPeer" }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  # Start all pods at once, without waiting for the first to be ready.
  podManagementPolicy: Parallel
  serviceName: {{ $name }}-peer
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  selector:
    matchLabels: {{- include "selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "labels" . | nindent 8 }}
      annotations:
        # Restarts the pods when the configuration changes.
        checksum/config: {{ include "config" . | sha256sum }}
    spec:
      serviceAccountName: {{ $name }}
      {{- include "podSettings" . | nindent 6 }}
      # Keep the pods on separate nodes, so that one node failure cannot stop them all.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "selector" . | nindent 18 }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: {{- include "selector" . | nindent 20 }}
      # Draining takes up to 10 s. If the learner was promoted to a voter, removing it takes up to 15 s more.
      terminationGracePeriodSeconds: 45
      containers:
        - name: etcd-syncer
          {{- include "containerSettings" . | nindent 10 }}
          {{- if .Values.maintenance }}
          # Idles, so that commands can use the pod's volume and ports. Process 1 ignores SIGTERM unless it has a handler.
          command: [node, --eval, "process.on('SIGTERM', () => process.exit()); setInterval(() => {}, 60_000)"]
          {{- else }}
          args: [run]
          {{- end }}
          # Per-pod options. Set as variables, not flags, so that commands run with `kubectl exec` see them too.
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: ETCD_SYNCER_CONFIG
              value: /config/config.yaml
            - name: ETCD_SYNCER_DATA_DIR
              value: /data/etcd-syncer
            {{- if $deployment.hasLearner }}
            - name: ETCD_SYNCER_INITIAL_ADVERTISE_PEER_URLS
              value: {{ include "scheme" . }}://{{ include "advertised" . }}:2390
            {{- end }}
            {{- if $deployment.isHa }}
            - name: ETCD_SYNCER_INSTANCE_NAME
              value: $(POD_NAME)
            - name: ETCD_SYNCER_INSTANCE_URL
              value: {{ include "scheme" . }}://{{ include "podHost" . }}:9380
            {{- if $deployment.hasManualStandby }}
            {{- $urls := list }}
            {{- range $deployment.virtualMembers }}
            {{- $urls = append $urls (printf "%s://%s:%v" .scheme (include "standbyHost" $) .port) }}
            {{- end }}
            - name: ETCD_SYNCER_STANDBY_ADVERTISE_PEER_URLS
              value: {{ join "," $urls }}
            {{- $switchoverUrls := list }}
            {{- range $deployment.switchoverPorts }}
            {{- $switchoverUrls = append $switchoverUrls (printf "%s://%s:%v" $deployment.switchoverScheme (include "switchoverHost" $) .) }}
            {{- end }}
            {{- with $switchoverUrls }}
            - name: ETCD_SYNCER_SWITCHOVER_ADVERTISE_PEER_URLS
              value: {{ join "," . }}
            {{- end }}
            {{- end }}
            {{- end }}
            - name: NODE_OPTIONS
              value: --max-old-space-size={{ div (mul .Values.memoryMiB 5) 8 }}
            {{- with .Values.passwordsSecret }}
            {{- include "passwordVariables" . | trim | nindent 12 }}
            {{- end }}
          {{- with (.Values.archive).credentialsSecret }}
          envFrom:
            - secretRef:
                name: {{ . }}
          {{- end }}
          ports:
            {{- if $deployment.hasLearner }}
            - name: peer
              containerPort: 2390
            {{- end }}
            {{- range $deployment.rangePorts }}
            - name: virtual-{{ . }}
              containerPort: {{ . }}
            {{- end }}
            {{- range $i, $member := $deployment.virtualMembers }}
            - name: standby-{{ $i }}
              containerPort: {{ $member.port }}
            {{- end }}
            {{- range $i, $port := $deployment.switchoverPorts }}
            - name: switchover-{{ $i }}
              containerPort: {{ $port }}
            {{- end }}
            - name: http
              containerPort: 9380
          {{- if not .Values.maintenance }}
          livenessProbe:
            httpGet:
              path: /livez
              port: http
              scheme: {{ include "scheme" . | upper }}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Ready means caught up and replicating, following the active instance, promoted or rehearsing. No Service waits for it.
          readinessProbe:
            httpGet:
              path: /readyz?promoted=ok
              port: http
              scheme: {{ include "scheme" . | upper }}
            periodSeconds: 5
            timeoutSeconds: 5
          {{- else if and $deployment.hasLearner (eq (include "scheme" .) "https") }}
          # etcd rejects a peer whose name resolves to another address, and cluster DNS keeps a pod's last one for 30 s.
          # `kubectl rollout status` waits for this probe, so that a command after it is accepted.
          startupProbe:
            exec:
              command: [node, --version]
            initialDelaySeconds: 35
            periodSeconds: 5
            timeoutSeconds: 5
          {{- end }}
          resources:
            requests:
              cpu: {{ .Values.cpu }}
              memory: {{ div .Values.memoryMiB 2 }}Mi
            limits:
              memory: {{ add .Values.memoryMiB (ternary 512 0 $deployment.keepsHistory) }}Mi
          volumeMounts:
            - name: data
              mountPath: /data
            - name: config
              mountPath: /config
              readOnly: true
            - name: operator
              mountPath: /operator
              readOnly: true
            {{- if (.Values.archive).volumeClaim }}
            - name: archive
              mountPath: /archive
            {{- end }}
            {{- range $side := $sides }}
            {{- if include "secretOf" (dict "root" $ "side" $side) }}
            - name: tls-{{ kebabcase $side }}
              mountPath: /tls/{{ kebabcase $side }}
              readOnly: true
            {{- end }}
            {{- end }}
            {{- range $i, $name := .Values.secrets }}
            - name: secret-{{ $i }}
              mountPath: /secrets/{{ $name }}
              readOnly: true
            {{- end }}
      volumes:
        - name: config
          configMap:
            name: {{ $name }}
        - name: operator
          secret:
            secretName: {{ .Values.tokenSecret | default (printf "%s-operator" $name) }}
            defaultMode: 0440
        {{- with (.Values.archive).volumeClaim }}
        - name: archive
          persistentVolumeClaim:
            claimName: {{ . }}
        {{- end }}
        {{- range $side := $sides }}
        {{- with include "secretOf" (dict "root" $ "side" $side) }}
        # Renewed certificates are reloaded without a restart.
        - name: tls-{{ kebabcase $side }}
          secret:
            secretName: {{ . }}
            defaultMode: 0440
        {{- end }}
        {{- end }}
        {{- range $i, $name := .Values.secrets }}
        - name: secret-{{ $i }}
          secret:
            secretName: {{ $name }}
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
            storage: {{ .Values.storageGiB }}Gi
{{- end }}
