apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: etcd-syncer
spec:
  # One active and one passive instance (docs/3-operate/maintenance.md#several-instances). They use one learner slot at the source.
  replicas: 2
  # Start all pods at once, without waiting for the first to be ready.
  podManagementPolicy: Parallel
  serviceName: etcd-syncer-peer
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  template:
    spec:
      serviceAccountName: etcd-syncer
      automountServiceAccountToken: false
      # Keep the pods on separate nodes, so that one node failure cannot stop them all.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: etcd-syncer
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: etcd-syncer
      # Draining takes up to 10 s. If the learner was promoted to a voter, removing it takes up to 15 s more.
      terminationGracePeriodSeconds: 45
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: etcd-syncer
          image: etcd-syncer:0.7.0
          args: [run]
          # Set as variables, not flags, so that commands run with `kubectl exec` see them too. Change them with a JSON
          # patch (see deploy/kubernetes/README.md): a strategic merge would move the variable before POD_NAME, which it refers to.
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            # The URL at which the members reach this pod. The virtual members use the next twelve ports at the same host.
            - name: ETCD_SYNCER_INITIAL_ADVERTISE_PEER_URLS
              value: https://$(POD_NAME).etcd-syncer-peer.$(NAMESPACE).svc:2390
            - name: ETCD_SYNCER_CONFIG
              value: /config/config.yaml
            - name: ETCD_SYNCER_DATA_DIR
              value: /data/etcd-syncer
            - name: ETCD_SYNCER_INSTANCE_NAME
              value: $(POD_NAME)
            # The URL at which the other instance reaches this one.
            - name: ETCD_SYNCER_INSTANCE_URL
              value: https://$(POD_NAME).etcd-syncer-peer.$(NAMESPACE).svc:9380
            # Five eighths of 1 GiB. The rest of that is for the runtime, buffers and dirty pages of the state file.
            - name: NODE_OPTIONS
              value: --max-old-space-size=640
            # Used only with --source-user and --dest-user.
            - name: ETCD_SYNCER_SOURCE_PASSWORD
              valueFrom:
                secretKeyRef:
                  name: etcd-syncer-passwords
                  key: source
                  optional: true
            - name: ETCD_SYNCER_DEST_PASSWORD
              valueFrom:
                secretKeyRef:
                  name: etcd-syncer-passwords
                  key: destination
                  optional: true
          ports:
            - name: peer
              containerPort: 2390
            - name: http
              containerPort: 9380
          livenessProbe:
            httpGet:
              path: /livez
              port: http
              scheme: HTTPS
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # Ready means caught up and replicating, or following the active instance. No Service waits for it.
          readinessProbe:
            httpGet:
              path: /readyz?promoted=ok
              port: http
              scheme: HTTPS
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests:
              cpu: 500m
              memory: 512Mi
            limits:
              # 1 GiB for the service, and 512 MiB for the processes that make and read the history.
              memory: 1536Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /data
            - name: config
              mountPath: /config
              readOnly: true
            - name: operator
              mountPath: /operator
              readOnly: true
            - name: tls-source
              mountPath: /tls/source
              readOnly: true
            - name: tls-peer
              mountPath: /tls/peer
              readOnly: true
            - name: tls-destination
              mountPath: /tls/destination
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: etcd-syncer
        # The admin token, under the key `token`. At least 16 bytes: `head -c 24 /dev/urandom | base64`.
        - name: operator
          secret:
            secretName: etcd-syncer-operator
            defaultMode: 0440
        # Each secret holds ca.crt, tls.crt and tls.key, as cert-manager creates them. Renewals need no restart.
        - name: tls-source
          secret:
            secretName: etcd-syncer-source-tls
            defaultMode: 0440
        - name: tls-peer
          secret:
            secretName: etcd-syncer-peer-tls
            defaultMode: 0440
        - name: tls-destination
          secret:
            secretName: etcd-syncer-destination-tls
            defaultMode: 0440
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 20Gi
