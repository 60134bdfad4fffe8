{{- $name := include "raftd.name" . }}
# A hook that runs before the release's objects exist or change needs its own copy of the scripts.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-check
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "raftd.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
data: {{- (.Files.Glob "scripts/{common,check}.sh").AsConfig | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-check
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "raftd.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  # If it started after Helm has given up, it would remove members whose pods stay.
  activeDeadlineSeconds: 280
  ttlSecondsAfterFinished: 86400
  template:
    metadata: {{- include "raftd.jobPodMetadata" . | nindent 6 }}
    spec:
      {{- include "raftd.jobPodSettings" . | nindent 6 }}
      automountServiceAccountToken: false
      containers:
        - name: check
          {{- include "raftd.containerSettings" . | nindent 10 }}
          {{- include "raftd.jobResources" . | nindent 10 }}
          command: [bash, /etc/raftd/scripts/check.sh]
          env:
            {{- include "raftd.scriptEnv" . | nindent 12 }}
            {{- include "raftd.goalEnv" . | nindent 12 }}
          volumeMounts:
            {{- include "raftd.clientMounts" . | nindent 12 }}
            - {name: tmp, mountPath: /tmp}
      volumes:
        {{- include "raftd.clientVolume" . | nindent 8 }}
        - {name: scripts, configMap: {name: {{ $name }}-check}}
        - {name: tmp, emptyDir: {}}
