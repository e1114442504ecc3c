{{/*
The metadata of a pod. The arguments are `root`, `component` and `files`. `files` maps names to
contents. They are annotations that the pod mounts, so a pod keeps the files of its own revision, unlike with a ConfigMap.
*/}}
{{- define "sherd.podMetadata" -}}
{{- $values := .root.Values -}}
{{- $own := include "sherd.labels" .root | fromYaml | merge (dict "app.kubernetes.io/component" .component) -}}
{{- $isNode := eq .component "node" -}}
labels: {{ include "sherd.strings" (list $values.commonLabels (ternary $values.podLabels ($values.jobs).podLabels $isNode) $own) }}
annotations:
  {{- range $key, $value := include "sherd.strings" (list $values.commonAnnotations (ternary $values.podAnnotations ($values.jobs).podAnnotations $isNode)) | fromJson }}
  {{ quote $key }}: {{ toJson $value }}
  {{- end }}
  {{- with $values.auth.previousSecret }}
  # A pod reads its password only when it starts, so a rotation must replace it.
  sherd/previous-secret: {{ quote . }}
  {{- end }}
  {{- range $name, $text := .files }}
  files.sherd/{{ $name }}: | {{- trim $text | nindent 4 }}
  {{- end }}
{{- end -}}

{{/* The source of a volume with the `files` of "sherd.podMetadata". The argument is the list of their names. */}}
{{- define "sherd.podFiles" -}}
downwardAPI:
  items:
    {{- range sortAlpha . }}
    - { path: {{ . }}, fieldRef: { fieldPath: "metadata.annotations['files.sherd/{{ . }}']" } }
    {{- end }}
{{- end -}}

{{/* The arguments are the defaults and the user's fields. A field that is null is left out, and `enabled: false` omits all. */}}
{{- define "sherd.securityContext" -}}
{{- $context := first . -}}
{{- range $key, $value := last . | default dict -}}
{{- if kindIs "invalid" $value }}{{ $_ := unset $context $key }}{{ else }}{{ $_ := set $context $key $value }}{{ end -}}
{{- end -}}
securityContext: {{ dig "enabled" true $context | ternary (omit $context "enabled") dict | toJson }}
{{- end -}}

{{/* The fields that all pods have in common. */}}
{{- define "sherd.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- $defaults := dict "runAsNonRoot" true "runAsUser" 1000 "runAsGroup" 1000 "fsGroup" 1000 "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{ include "sherd.securityContext" (list $defaults .Values.podSecurityContext) }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- end -}}

{{- define "sherd.container" -}}
image: {{ include "sherd.image" . | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- $defaults := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) }}
{{ include "sherd.securityContext" (list $defaults .Values.containerSecurityContext) }}
{{- end -}}

{{- define "sherd.password" -}}
valueFrom:
  secretKeyRef:
    name: {{ .Values.auth.existingSecret | quote }}
    key: {{ .Values.auth.passwordKey | quote }}
{{- end -}}

{{/* The Service, and then pods that need not be ready. */}}
{{- define "sherd.url" -}}
{{ include "sherd.service" . }}{{ range until (int (min 5 .Values.bootstrap.nodes)) }},{{ include "sherd.fullname" $ }}-{{ . }}.{{ include "sherd.domain" $ }}{{ end }}
{{- end -}}

{{/* The action of a probe. The arguments are the chart's context and a path. */}}
{{- define "sherd.probe" -}}
{{- if (first .).Values.tls.requireClientCertificate -}}
exec: { command: [node, /etc/sherd/probe.cjs, {{ last . }}] }
{{- else -}}
httpGet: { path: {{ last . }}, port: http, scheme: {{ if include "sherd.clientTls" (first .) }}HTTPS{{ else }}HTTP{{ end }} }
{{- end -}}
{{- end -}}

{{- define "sherd.clientSecret" -}}
{{- required "Set tls.clientSecret, because backups and Prometheus need a client certificate." .Values.tls.clientSecret | quote -}}
{{- end -}}
