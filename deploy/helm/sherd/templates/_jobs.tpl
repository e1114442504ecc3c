{{/* What the pods need that are clients of the nodes: the backups, the archiver, the restore and the check. */}}

{{- define "sherd.jobEnv" -}}
{{- if include "sherd.clientTls" . }}
- { name: SHERD_CLIENT_CA, value: /etc/sherd-tls/ca.crt }
{{- end }}
{{- if and .Values.tls.requireClientCertificate .Values.tls.clientSecret }}
- { name: SHERD_CLIENT_CERT, value: /etc/sherd-client/tls.crt }
- { name: SHERD_CLIENT_KEY, value: /etc/sherd-client/tls.key }
{{- else if .Values.tls.requireClientCertificate }}
- { name: SHERD_CLIENT_CERT, value: /etc/sherd-tls/tls.crt }
- { name: SHERD_CLIENT_KEY, value: /etc/sherd-tls/tls.key }
{{- end }}
{{- if .Values.auth.existingSecret }}
- name: SHERD_PASSWORD
  {{- include "sherd.password" . | nindent 2 }}
{{- end }}
{{- with (.Values.jobs).extraEnv }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{- define "sherd.jobMounts" -}}
- { name: tmp, mountPath: /tmp }
- { name: scripts, mountPath: /scripts, readOnly: true }
{{- if include "sherd.clientTls" . }}
- { name: tls, mountPath: /etc/sherd-tls, readOnly: true }
{{- end }}
{{- if and .Values.tls.requireClientCertificate .Values.tls.clientSecret }}
- { name: client, mountPath: /etc/sherd-client, readOnly: true }
{{- end }}
{{- with (.Values.jobs).extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{/* The arguments are the chart's context and the map of the pod's scripts. */}}
{{- define "sherd.jobVolumes" -}}
{{- $values := (first .).Values -}}
- name: tmp
  emptyDir: {}
- name: scripts
  {{- include "sherd.podFiles" (keys (last .)) | nindent 2 }}
{{- if include "sherd.clientTls" (first .) }}
# The nodes' key would open the peer port. Only the check may run without tls.clientSecret, and then gets that key.
- name: tls
  secret:
    secretName: {{ $values.tls.existingSecret | quote }}
    {{- if and $values.tls.requireClientCertificate (not $values.tls.clientSecret) }}
    defaultMode: 288 # 0440 in octal
    {{- else }}
    items:
      - { key: ca.crt, path: ca.crt }
    {{- end }}
{{- end }}
{{- if and $values.tls.requireClientCertificate $values.tls.clientSecret }}
- name: client
  secret:
    secretName: {{ $values.tls.clientSecret | quote }}
    defaultMode: 288 # 0440 in octal
{{- end }}
{{- with ($values.jobs).extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{/* Returns, as JSON, a map with the scripts that the further arguments name, and the module that they share. */}}
{{- define "sherd.scripts" -}}
{{- $scripts := dict -}}
{{- range append (rest .) "sherd.cjs" }}{{ $_ := set $scripts . ((first $).Files.Get (print "files/" .)) }}{{ end -}}
{{- toJson $scripts -}}
{{- end -}}

{{/* Returns, as JSON, where `backup` or `archive` is stored. The arguments are the chart's context and that word. */}}
{{- define "sherd.destination" -}}
{{- $values := (first .).Values -}}
{{- if $values.tls.requireClientCertificate }}{{ $_ := include "sherd.clientSecret" (first .) }}{{ end -}}
{{- if eq (last .) "backup" -}}
{{- $claim := required "Set backup.existingClaim to a PersistentVolumeClaim for the backups." $values.backup.existingClaim -}}
{{- dict "path" "/backups" "claim" $claim | toJson -}}
{{- else -}}
{{- $archive := $values.archive | default dict -}}
{{- if eq (empty $archive.url) (empty $archive.existingClaim) -}}
{{- fail "Set either archive.url or archive.existingClaim." -}}
{{- end -}}
{{- if and $archive.url (not (hasPrefix "s3://" $archive.url)) -}}
{{- fail "archive.url must begin with s3://." -}}
{{- end -}}
{{- dict "path" ($archive.url | default "/archive") "claim" $archive.existingClaim "secret" $archive.existingSecret "account" $archive.serviceAccountName | toJson -}}
{{- end -}}
{{- end -}}

{{/*
The template of a pod that uses a destination. The arguments are `root`, `component`, `destination`, `command`,
`resources`, `restartPolicy` and `scripts`. With `gate`, backup-gate.cjs runs as an init container with these arguments.
*/}}
{{- define "sherd.backupPod" -}}
{{- $scripts := include "sherd.scripts" (prepend .scripts .root) | fromJson -}}
metadata:
  {{- include "sherd.podMetadata" (dict "root" .root "component" .component "files" $scripts) | nindent 2 }}
spec:
  {{- include "sherd.pod" .root | nindent 2 }}
  restartPolicy: {{ .restartPolicy }}
  {{- with .destination.account | default .root.Values.serviceAccountName }}
  serviceAccountName: {{ quote . }}
  {{- end }}
  {{- if .gate }}
  initContainers:
    - name: gate
      command: {{ concat (list "node" "/scripts/backup-gate.cjs") .gate | toJson }}
      {{- include "sherd.backupContainer" . | nindent 6 }}
  {{- end }}
  containers:
    - name: {{ .component }}
      command: {{ toJson .command }}
      {{- include "sherd.backupContainer" . | nindent 6 }}
  volumes:
    {{- with .destination.claim }}
    - name: destination
      persistentVolumeClaim:
        claimName: {{ quote . }}
    {{- end }}
    - name: cluster
      configMap:
        name: {{ include "sherd.fullname" .root }}-cluster
    {{- include "sherd.jobVolumes" (list .root $scripts) | nindent 4 }}
{{- end -}}

{{- define "sherd.backupContainer" -}}
{{ include "sherd.container" .root }}
env:
  - { name: SHERD_URL, value: {{ include "sherd.url" (list .root true) | quote }} }
  {{- include "sherd.jobEnv" .root | nindent 2 }}
{{- with .destination.secret }}
envFrom:
  - secretRef: { name: {{ quote . }} }
{{- end }}
resources: {{ toJson .resources }}
volumeMounts:
  {{- if .destination.claim }}
  - { name: destination, mountPath: {{ .destination.path }} }
  {{- end }}
  - { name: cluster, mountPath: /etc/sherd, readOnly: true }
  {{- include "sherd.jobMounts" .root | nindent 2 }}
{{- end -}}
