{{- if .Values.backup.enabled }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "raftd.name" . }}-backup
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "raftd.labels" . | nindent 4 }}
spec:
  schedule: {{ .Values.backup.schedule | quote }}
  concurrencyPolicy: Forbid
  successfulJobsHistoryLimit: 1
  failedJobsHistoryLimit: 3
  jobTemplate:
    spec:
      backoffLimit: 1
      # A Job that hangs would hold up all later ones.
      activeDeadlineSeconds: 3600
      template:
        metadata: {{- include "raftd.jobPodMetadata" . | nindent 10 }}
        spec:
          {{- include "raftd.jobPodSettings" . | nindent 10 }}
          automountServiceAccountToken: false
          {{ empty .Values.backup.s3.path | ternary "containers" "initContainers" }}:
            - name: backup
              {{- include "raftd.containerSettings" . | nindent 14 }}
              resources: {{ toJson .Values.resources }}
              command: [bash, /etc/raftd/scripts/backup.sh]
              env:
                {{- include "raftd.scriptEnv" . | nindent 16 }}
                - {name: BACKUP_KEEP, value: {{ toJson .Values.backup.keep | quote }}}
              volumeMounts:
                {{- include "raftd.clientMounts" . | nindent 16 }}
                - {name: backups, mountPath: /backups}
                - {name: tmp, mountPath: /tmp}
          {{- if .Values.backup.s3.path }}
          containers:
            - {{- include "raftd.rclone" . | nindent 14 }}
              args: [upload]
              volumeMounts:
                - {name: scripts, mountPath: /etc/raftd/scripts}
                - {name: backups, mountPath: /backups}
          {{- end }}
          volumes:
            {{- include "raftd.scriptVolume" . | nindent 12 }}
            {{- include "raftd.clientVolume" . | nindent 12 }}
            - {name: backups, persistentVolumeClaim: {claimName: {{ include "raftd.backupClaim" . | quote }}}}
            - {name: tmp, emptyDir: {}}
{{- end }}
