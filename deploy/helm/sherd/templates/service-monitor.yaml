{{- include "sherd.readValues" . -}}
{{- if .Values.serviceMonitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "sherd.fullname" . }}
  {{- include "sherd.metadata" (dict "root" . "labels" .Values.serviceMonitor.labels) | nindent 2 }}
spec:
  # Only the headless Services have these labels. They also list the pods that are not ready.
  selector:
    matchLabels: {{- include "sherd.labels" . | nindent 6 }}
    matchExpressions:
      - { key: app.kubernetes.io/component, operator: In, values: [node, proxy] }
  endpoints:
    {{- range $port := include "sherd.hasProxy" . | empty | ternary (list "http") (list "http" "proxy-http") }}
    {{- with $ }}
    - port: {{ $port }}
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval }}
      {{- if eq $port "http" }}
      # The alert rules recognize the nodes by this label. The labels job and namespace keep releases apart.
      relabelings:
        - { action: replace, targetLabel: app, replacement: sherd }
      {{- end }}
      {{- if include "sherd.clientTls" . }}
      scheme: https
      tlsConfig:
        serverName: {{ include "sherd.service" . }}
        ca:
          secret: { name: {{ .Values.tls.existingSecret | quote }}, key: ca.crt }
        {{- if .Values.tls.requireClientCertificate }}
        cert:
          secret: { name: {{ include "sherd.clientSecret" . }}, key: tls.crt }
        keySecret: { name: {{ include "sherd.clientSecret" . }}, key: tls.key }
        {{- end }}
      {{- end }}
      {{- if .Values.auth.existingSecret }}
      {{- $secret := required "Set serviceMonitor.credentialsSecret, because the metrics need a password." .Values.serviceMonitor.credentialsSecret | quote }}
      basicAuth:
        username: { name: {{ $secret }}, key: username }
        password: { name: {{ $secret }}, key: password }
      {{- end }}
    {{- end }}
    {{- end }}
{{- if include "sherd.hasProxy" . }}
{{- $labels := include "sherd.labels" . | fromYaml | merge (dict "app.kubernetes.io/component" "proxy") }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "sherd.fullname" . }}-proxy
  {{- include "sherd.metadata" (dict "root" . "labels" $labels) | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ toJson $labels }}
  ports:
    - { name: proxy-http, port: 7080 }
{{- end }}
{{- end }}
