# This Service gives every pod a DNS name. The nodes must find each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "sherd.fullname" . }}-nodes
  labels: {{- include "sherd.nodeLabels" . | nindent 4 }}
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
  labels: {{- include "sherd.labels" . | nindent 4 }}
spec:
  selector: {{- include "sherd.nodeLabels" . | nindent 4 }}
  ports:
    - { name: resp, port: 6379 }
    - { name: cluster, port: 7379 }
    - { name: grpc, port: 7000 }
    - { name: http, port: 7080 }
