{{- include "sherd.readValues" . -}}
{{- if .Values.serviceMonitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "sherd.fullname" . }}
  {{- include "sherd.metadata" (dict "root" . "labels" .Values.serviceMonitor.labels) | nindent 2 }}
spec:
  # Only the headless Service has these labels. It also lists the nodes that are not ready.
  selector:
    matchLabels: {{- include "sherd.nodeLabels" . | nindent 6 }}
  endpoints:
    - port: http
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval }}
      # The alert rules recognize sherd's targets by this label. The labels job and namespace keep releases apart.
      relabelings:
        - { action: replace, targetLabel: app, replacement: sherd }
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
