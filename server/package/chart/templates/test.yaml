apiVersion: v1
kind: Pod
metadata:
  name: {{ include "raftd.name" . }}-test
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "raftd.jobLabels" . | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
    {{- include "raftd.textMap" (.Values.jobs).podAnnotations | indent 4 }}
spec:
  {{- include "raftd.jobPodSettings" . | nindent 2 }}
  automountServiceAccountToken: false
  containers:
    - name: test
      {{- include "raftd.containerSettings" . | nindent 6 }}
      {{- include "raftd.jobResources" . | nindent 6 }}
      command: [bash, /etc/raftd/scripts/test.sh]
      env: {{- include "raftd.scriptEnv" . | nindent 8 }}
      volumeMounts:
        {{- include "raftd.clientMounts" . | nindent 8 }}
        - {name: tmp, mountPath: /tmp}
  volumes:
    {{- include "raftd.scriptVolume" . | nindent 4 }}
    {{- include "raftd.clientVolume" . | nindent 4 }}
    - {name: tmp, emptyDir: {}}
