{{- include "sherd.readValues" . -}}
{{- if and .Values.backup.enabled (not (.Values.restore).from) -}}
{{- $destination := include "sherd.destination" (list . "backup") | fromJson -}}
{{- $command := list "sherd" "backup" $destination.path -}}
{{- with .Values.backup.keep }}{{ $command = append $command (print "--keep=" .) }}{{ end -}}
{{- if dig "users" true .Values.backup }}{{ $command = append $command "--users" }}{{ end -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "sherd.fullname" . }}-backup
  {{- include "sherd.metadata" (dict "root" .) | nindent 2 }}
spec:
  schedule: {{ .Values.backup.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      template:
        {{- include "sherd.backupPod" (dict "root" . "component" "backup" "destination" $destination "command" $command "resources" .Values.backup.resources "restartPolicy" "Never" "scripts" (list "backup-gate.cjs") "gate" (list $destination.path)) | nindent 8 }}
{{- end }}
