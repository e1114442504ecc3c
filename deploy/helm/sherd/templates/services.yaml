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
# This Service sends clients to any proxy or node that is ready. A named target leads only to the pods that have such a
# port. While proxies are added to a release, the nodes that have not been replaced yet therefore still serve port 6379.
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
  selector: {{- include (include "sherd.hasProxy" . | empty | ternary "sherd.nodeLabels" "sherd.labels") . | nindent 4 }}
  ports:
    {{- range $port := list (list "resp" 6379) (list "node-resp" 6380) (list "cluster" 7379) (list "grpc" 7000) (list "http" 7080) }}
    {{- $name := first $port }}
    {{- $target := include "sherd.hasProxy" $ | empty | ternary (eq $name "node-resp" | ternary 6379 (last $port)) $name }}
    - { name: {{ $name }}, port: {{ last $port }}, targetPort: {{ $target }}{{ with get ($service.nodePorts | default dict) $name }}, nodePort: {{ int . }}{{ end }} }
    {{- end }}
