{{/* The parts that the pods of the nodes and of the Jobs share. */}}

{{- define "raftd.podSettings" -}}
# A Service named raftd would add variables such as RAFTD_PORT.
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
tolerations: {{ toJson .Values.tolerations }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- include "raftd.textMap" . | indent 2 }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ . | quote }}
{{- end }}
{{- end }}

{{- define "raftd.containerSettings" -}}
{{- $image := .Values.image -}}
{{- if $image.digest -}}
image: {{ printf "%s@%s" $image.repository $image.digest | quote }}
{{- else -}}
image: {{ printf "%s:%s" $image.repository ($image.tag | default .Chart.AppVersion) | quote }}
{{- end }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext: {{ toJson .Values.securityContext }}
terminationMessagePolicy: FallbackToLogsOnError
{{- end }}

{{/* -- The pods of the Jobs. The heading `jobs` may be null. -- */}}

{{- define "raftd.jobLabels" -}}
{{- include "raftd.labels" . }}
{{- include "raftd.textMap" (.Values.jobs).podLabels }}
{{- end }}

{{- define "raftd.jobPodMetadata" -}}
labels: {{- include "raftd.jobLabels" . | nindent 2 }}
{{- with (.Values.jobs).podAnnotations }}
annotations: {{- include "raftd.textMap" . | indent 2 }}
{{- end }}
{{- end }}

{{- define "raftd.jobPodSettings" -}}
{{ include "raftd.podSettings" . }}
restartPolicy: Never
{{- with (.Values.jobs).affinity }}
affinity: {{ toJson . }}
{{- end }}
{{- end }}

{{- define "raftd.jobResources" -}}
resources: {{ toJson (.Values.jobs).resources }}
{{- end }}

{{/* -- Volumes and containers -- */}}

{{- define "raftd.scriptVolume" -}}
- {name: scripts, configMap: {name: {{ include "raftd.name" . }}-scripts}}
{{- end }}

{{/* What a Job needs to call the nodes. The sources are optional, because none of them exists before the first installation. */}}
{{- define "raftd.clientVolume" -}}
- name: client
  projected:
    defaultMode: 0440
    sources:
      - configMap: {name: {{ include "raftd.name" . }}-state, optional: true}
      - secret: {name: {{ include "raftd.tokenSecret" . | quote }}, optional: true, items: [{key: admin-token, path: admin-token}]}
      {{- with include "raftd.tlsPrefix" . }}
      - secret: {name: {{ . }}-0, optional: true, items: [{key: ca.crt, path: ca.crt}]}
      {{- end }}
{{- end }}

{{- define "raftd.clientMounts" -}}
- {name: scripts, mountPath: /etc/raftd/scripts}
- {name: client, mountPath: /etc/raftd/client}
{{- end }}

{{/* A container that runs scripts/s3.sh. Its caller adds `args` and `volumeMounts`. */}}
{{- define "raftd.rclone" -}}
name: rclone
image: {{ .Values.backup.s3.image | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext: {{ toJson .Values.securityContext }}
terminationMessagePolicy: FallbackToLogsOnError
{{ include "raftd.jobResources" . }}
command: [sh, /etc/raftd/scripts/s3.sh]
env:
  {{- include "raftd.goalEnv" . | nindent 2 }}
  - {name: BACKUP_KEEP, value: {{ toJson .Values.backup.keep | quote }}}
  - {name: S3_PATH, value: {{ .Values.backup.s3.path | quote }}}
  - {name: S3_ENDPOINT, value: {{ .Values.backup.s3.endpoint | quote }}}
{{- with .Values.backup.s3.existingSecret }}
envFrom: [{secretRef: {name: {{ . | quote }}}}]
{{- end }}
{{- end }}
