{{- include "sherd.readValues" . -}}
{{- /*
Pods of the 0.6.0 chart mount this ConfigMap, and must be able to restart until the rollout has replaced them. It keeps
its contents, and is dropped once no pod needs it. Without access to Kubernetes, it is rendered as 0.6.0 would,
and the check refuses settings that would change it.
*/ -}}
{{- $name := include "sherd.fullname" . -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- $isCurrent := dig "spec" "template" "metadata" "annotations" "files.sherd/sherd.yaml" "" $set -}}
{{- $isRolledOut := and (eq (dig "status" "currentRevision" "" $set) (dig "status" "updateRevision" "" $set)) (eq (dig "status" "observedGeneration" 0 $set | int) (dig "metadata" "generation" 0 $set | int)) -}}
{{- if not (and $isCurrent $isRolledOut) -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  {{- include "sherd.metadata" (dict "root" .) | nindent 2 }}
data:
  {{- with (lookup "v1" "ConfigMap" .Release.Namespace $name).data }}
  {{- toYaml . | nindent 2 }}
  {{- else }}
  cluster.json: | {{- include "sherd.clusterFile" (list . true) | nindent 4 }}
  sherd.yaml: | {{- include "sherd.settings" . | nindent 4 }}
  {{- if .Values.tls.requireClientCertificate }}
  probe.cjs: | {{- .Files.Get "files/probe.cjs" | nindent 4 }}
  {{- end }}
  {{- end }}
{{- end }}
