{{- include "sherd.readValues" . -}}
{{- $service := .Values.service | default dict -}}
# This Service gives every pod a DNS name. The nodes must find each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "sherd.fullname" . }}-nodes
  {{- include "sherd.metadata" (dict "root" . "labels" (include "sherd.nodeLabels" . | fromYaml)) | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "sherd.nodeLabels" . | nindent 4 }}
  ports:
    - { name: peer, port: 7100 }
    - { name: http, port: 7080 }
---
# This Service sends clients to any node that is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "sherd.fullname" . }}
  {{- include "sherd.metadata" (dict "root" . "labels" $service.labels "annotations" $service.annotations) | nindent 2 }}
spec:
  type: {{ $service.type | default "ClusterIP" }}
  {{- range $field := list "loadBalancerClass" "loadBalancerSourceRanges" "externalTrafficPolicy" }}
  {{- with get $service $field }}
  {{ $field }}: {{ toJson . }}
  {{- end }}
  {{- end }}
  selector: {{- include "sherd.nodeLabels" . | nindent 4 }}
  ports:
    {{- range list (list "resp" 6379) (list "cluster" 7379) (list "grpc" 7000) (list "http" 7080) }}
    - { name: {{ first . }}, port: {{ last . }}{{ with get ($service.nodePorts | default dict) (first .) }}, nodePort: {{ int . }}{{ end }} }
    {{- end }}
