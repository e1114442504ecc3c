{{- include "sherd.readValues" . -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "sherd.fullname" . }}
  {{- include "sherd.metadata" (dict "root" .) | nindent 2 }}
spec:
  # Any two nodes may hold two of a shard's three replicas.
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "sherd.nodeLabels" . | nindent 6 }}
