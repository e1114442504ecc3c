{{- include "sherd.readValues" . -}}
{{- $name := printf "%s-restore" (include "sherd.fullname" .) -}}
{{- if (.Values.restore).from -}}
{{- $restore := .Values.restore -}}
{{- $destination := include "sherd.destination" (list . $restore.from) | fromJson -}}
{{- $source := get .Values $restore.from -}}
{{- $command := list "node" "/scripts/restore.cjs" $destination.path -}}
{{- with $restore.at }}{{ $command = append $command (print "--at=" .) }}{{ end -}}
{{- if dig "users" true $source }}{{ $command = append $command "--users" }}{{ end -}}
{{- if and (eq $restore.from "archive") (dig "settings" true $restore) }}{{ $command = append $command "--settings" }}{{ end -}}
{{- $command = concat $command ($restore.extraArgs | default list) -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  {{- include "sherd.metadata" (dict "root" .) | nindent 2 }}
spec:
  # A second attempt would find the keys of the first, and hide its error.
  backoffLimit: 0
  template:
    {{- include "sherd.backupPod" (dict "root" . "component" "restore" "destination" $destination "command" $command "resources" ($restore.resources | default $source.resources) "restartPolicy" "Never" "scripts" (list "restore.cjs")) | nindent 4 }}
{{- else if not .Values.restore.acceptUnfinished -}}
{{- /* This only refuses early. Without access to Kubernetes it finds nothing, and the check and the backups' gate ask the cluster. */ -}}
{{- $job := lookup "batch/v1" "Job" .Release.Namespace $name -}}
{{- if and $job (not (dig "status" "succeeded" 0 $job)) -}}
{{- fail (printf "The restore has not succeeded, so backups must not begin. Keep restore.from, and read `kubectl -n %s logs job/%s`. restore.acceptUnfinished=true gives the restore up, and the cluster's incomplete data may then become the newest backup." .Release.Namespace $name) -}}
{{- end -}}
{{- end }}
