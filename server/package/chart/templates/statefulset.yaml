{{- $name := include "raftd.name" . }}
{{- $scheme := include "raftd.scheme" . }}
{{- $tls := include "raftd.tlsPrefix" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "raftd.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-headless
  replicas: {{ .Values.replicaCount }}
  # No node is ready before it has met the others.
  podManagementPolicy: Parallel
  # RollingUpdate would replace a pod while one with a lower number is down. scripts/reconcile.sh replaces them.
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels: {{- include "raftd.nodeLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "raftd.nodeLabels" . | nindent 8 }}
        {{- include "raftd.textMap" .Values.podLabels | indent 8 }}
      annotations:
        checksum/start: {{ .Files.Get "scripts/start.sh" | sha256sum | quote }}
        {{- include "raftd.textMap" .Values.podAnnotations | indent 8 }}
    spec:
      {{- include "raftd.podSettings" . | nindent 6 }}
      automountServiceAccountToken: false
      # SQLite and some state machines write a checkpoint when they stop.
      terminationGracePeriodSeconds: 120
      affinity:
        {{- with .Values.affinity }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "raftd.nodeLabels" $ | nindent 20 }}
        {{- end }}
      topologySpreadConstraints:
        {{- with .Values.topologySpreadConstraints }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "raftd.nodeLabels" $ | nindent 14 }}
        {{- end }}
      containers:
        - name: raftd
          {{- include "raftd.containerSettings" . | nindent 10 }}
          command: [bash, /etc/raftd/scripts/start.sh]
          ports:
            - {name: api, containerPort: 8001}
          env: {{- include "raftd.nodeEnv" . | nindent 12 }}
          # Clients are still sent here until all of Kubernetes knows that the pod ends.
          lifecycle:
            preStop: {exec: {command: [sleep, "5"]}}
          # A node listens once it has read its log or its backup. A restart would only begin that again, so it gets a day.
          startupProbe:
            httpGet: {path: /healthz, port: api, scheme: {{ upper $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 43200
          livenessProbe:
            httpGet: {path: /healthz, port: api, scheme: {{ upper $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: api, scheme: {{ upper $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/raftd}
            - {name: tmp, mountPath: /tmp}
            - {name: scripts, mountPath: /etc/raftd/scripts}
            - {name: state, mountPath: /etc/raftd/state}
            - {name: tokens, mountPath: /etc/raftd/tokens}
            {{- if $tls }}
            - {name: tls, mountPath: /etc/raftd/tls}
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        {{- include "raftd.scriptVolume" . | nindent 8 }}
        - {name: tmp, emptyDir: {}}
        - {name: state, configMap: {name: {{ $name }}-state}}
        - {name: tokens, secret: {secretName: {{ include "raftd.tokenSecret" . | quote }}, defaultMode: 0440}}
        {{- if $tls }}
        # All pods have one template, so each mounts all certificates. Up to nine nodes, a change of their number restarts no pod.
        - name: tls
          projected:
            defaultMode: 0440
            sources:
              {{- range until (max 9 .Values.replicaCount | int) }}
              - secret:
                  name: {{ $tls }}-{{ . }}
                  optional: true
                  items:
                    - {key: ca.crt, path: {{ $name }}-{{ . }}/ca.crt}
                    - {key: tls.crt, path: {{ $name }}-{{ . }}/tls.crt}
                    - {key: tls.key, path: {{ $name }}-{{ . }}/tls.key}
              {{- end }}
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ .Values.persistence.size }}}}
        {{- with .Values.persistence.storageClassName }}
        storageClassName: {{ . | quote }}
        {{- end }}
