{{- include "sherd.readValues" . -}}
{{- if (.Values.networkPolicy).enabled -}}
{{- $policy := .Values.networkPolicy -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "sherd.fullname" . }}
  {{- include "sherd.metadata" (dict "root" .) | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "sherd.labels" . | nindent 6 }}
    matchExpressions:
      - { key: app.kubernetes.io/component, operator: In, values: [node, proxy] }
  policyTypes: [Ingress]
  ingress:
    # Only the nodes reach the peer port.
    - from:
        - podSelector:
            matchLabels: {{- include "sherd.nodeLabels" . | nindent 14 }}
      ports: [{ port: 7100 }]
    - from:
        - podSelector:
            matchLabels: {{- include "sherd.labels" . | nindent 14 }}
        {{- $policy.clients | default (list (dict "podSelector" dict)) | toYaml | nindent 8 }}
      ports: [{ port: 6379 }, { port: 7379 }, { port: 7000 }, { port: 7080 }]
    {{- with $policy.monitoring }}
    - from: {{ toJson . }}
      ports: [{ port: 7080 }]
    {{- end }}
    {{- with $policy.extraIngress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
