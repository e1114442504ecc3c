{{/*
The metadata of a pod. The arguments are `root`, `component` and `files`. `files` maps names to
contents. They are annotations that the pod mounts, so a pod keeps the files of its own revision, unlike with a ConfigMap.
*/}}
{{- define "sherd.podMetadata" -}}
{{- $values := .root.Values -}}
{{- $own := include "sherd.labels" .root | fromYaml | merge (dict "app.kubernetes.io/component" .component) -}}
{{- $isServer := has .component (list "node" "proxy") -}}
labels: {{ include "sherd.strings" (list $values.commonLabels (ternary $values.podLabels ($values.jobs).podLabels $isServer) $own) }}
annotations:
  {{- range $key, $value := include "sherd.strings" (list $values.commonAnnotations (ternary $values.podAnnotations ($values.jobs).podAnnotations $isServer)) | fromJson }}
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

{{/* The volumes that the nodes and the proxies have in common. */}}
{{- define "sherd.serverVolumes" -}}
- name: config
  projected:
    sources:
      - configMap: { name: {{ include "sherd.fullname" . }}-cluster, items: [{ key: cluster.json, path: cluster.json }] }
      - {{ include "sherd.podFiles" (include "sherd.serverFiles" . | fromJson | keys) | indent 8 | trim }}
- name: tmp
  emptyDir: {}
{{- with .Values.tls.existingSecret }}
- name: tls
  secret:
    secretName: {{ . | quote }}
    defaultMode: 288 # 0440 in octal
{{- end }}
{{- with .Values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{- define "sherd.serverMounts" -}}
- { name: data, mountPath: /var/lib/sherd }
- { name: config, mountPath: /etc/sherd, readOnly: true }
- { name: tmp, mountPath: /tmp }
{{- if .Values.tls.existingSecret }}
- { name: tls, mountPath: /etc/sherd-tls, readOnly: true }
{{- end }}
{{- with .Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{/* The name of a node's RESP port. Port 6379 of the Service leads to the pods that have a port named `resp`. */}}
{{- define "sherd.nodeRespPort" -}}
{{ if include "sherd.hasProxy" . }}node-resp{{ else }}resp{{ end }}
{{- end -}}

{{/* The Service, and then pods that need not be ready. The arguments are the chart's context, and whether to bypass the proxies. */}}
{{- define "sherd.url" -}}
{{- $root := first . -}}
{{ include "sherd.service" $root }}{{ if and (last .) (include "sherd.hasProxy" $root) }}:6380{{ end }}
{{- range until (int (min 5 $root.Values.bootstrap.nodes)) }},{{ include "sherd.fullname" $root }}-{{ . }}.{{ include "sherd.domain" $root }}{{ end }}
{{- end -}}

{{/* The action of a probe. The arguments are the chart's context, a path, and the name of the HTTP port. */}}
{{- define "sherd.probe" -}}
{{- if (first .).Values.tls.requireClientCertificate -}}
exec: { command: [node, /etc/sherd/probe.cjs, {{ index . 1 }}] }
{{- else -}}
httpGet: { path: {{ index . 1 }}, port: {{ last . }}, scheme: {{ if include "sherd.clientTls" (first .) }}HTTPS{{ else }}HTTP{{ end }} }
{{- end -}}
{{- end -}}

{{- define "sherd.clientSecret" -}}
{{- required "Set tls.clientSecret, because backups and Prometheus need a client certificate." .Values.tls.clientSecret | quote -}}
{{- end -}}
