{{- include "sherd.readValues" . -}}
{{- if and (.Values.archive).enabled (not (.Values.restore).from) -}}
{{- $archive := .Values.archive -}}
{{- $destination := include "sherd.destination" (list . "archive") | fromJson -}}
{{- $command := list "node" "/scripts/archiver.cjs" $destination.path "--follow" (print "--keep-days=" (dig "keepDays" 7 $archive)) -}}
{{- if dig "users" true $archive }}{{ $command = append $command "--users" }}{{ end -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "sherd.fullname" . }}-archive
  {{- include "sherd.metadata" (dict "root" .) | nindent 2 }}
spec:
  replicas: 1
  # Two archivers do no harm, but most volumes attach to only one host at a time.
  strategy:
    type: {{ if $archive.url }}RollingUpdate{{ else }}Recreate{{ end }}
  selector:
    matchLabels:
      {{- include "sherd.labels" . | nindent 6 }}
      app.kubernetes.io/component: archive
  template:
    {{- include "sherd.backupPod" (dict "root" . "component" "archive" "destination" $destination "command" $command "resources" $archive.resources "restartPolicy" "Always" "scripts" (list "archiver.cjs" "backup-gate.cjs") "gate" (list $destination.path "--wait")) | nindent 4 }}
{{- end }}
