{{- include "sherd.readValues" . -}}
# All revisions of the pods share this file, so that bootstrap.until and bootstrap.done restart none. The check refuses other changes.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "sherd.fullname" . }}-cluster
  {{- include "sherd.metadata" (dict "root" .) | nindent 2 }}
data:
  cluster.json: | {{- include "sherd.clusterFile" . | nindent 4 }}
  release.json: | {{- include "sherd.release" . | nindent 4 }}
