{{/* The name of the StatefulSet. It is short enough for the suffixes of pods, jobs and services. */}}
{{- define "sherd.fullname" -}}
{{- ternary .Release.Name (printf "%s-sherd" .Release.Name) (contains "sherd" .Release.Name) | trunc 40 | trimSuffix "-" -}}
{{- end -}}

{{/* The DNS domain of the pods, which the headless Service provides. */}}
{{- define "sherd.domain" -}}
{{ include "sherd.fullname" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* The DNS name for clients. */}}
{{- define "sherd.service" -}}
{{ include "sherd.fullname" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "sherd.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end -}}

{{/* Not empty if clients connect with TLS. */}}
{{- define "sherd.clientTls" -}}
{{- if and .Values.tls.existingSecret .Values.tls.clients }}true{{ end -}}
{{- end -}}

{{- define "sherd.labels" -}}
app.kubernetes.io/name: sherd
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{/* Selects the nodes, and not the pods of backups. */}}
{{- define "sherd.nodeLabels" -}}
{{ include "sherd.labels" . }}
app.kubernetes.io/component: node
{{- end -}}

{{/* The labels and annotations of an object. The arguments are `root`, and optionally `labels` and `annotations`. */}}
{{- define "sherd.metadata" -}}
{{- $root := .root -}}
{{- $standard := dict "app.kubernetes.io/managed-by" $root.Release.Service "app.kubernetes.io/version" $root.Chart.AppVersion "helm.sh/chart" (printf "%s-%s" $root.Chart.Name $root.Chart.Version | replace "+" "_") -}}
labels: {{ include "sherd.strings" (list $standard $root.Values.commonLabels .labels (include "sherd.labels" $root | fromYaml)) }}
annotations: {{ include "sherd.strings" (list $root.Values.commonAnnotations .annotations) }}
{{- end -}}

{{/* Merges a list of maps, of which later ones win, into one with strings as values. */}}
{{- define "sherd.strings" -}}
{{- $all := dict -}}
{{- range . }}{{ range $key, $value := . | default dict }}
{{- if not (kindIs "invalid" $value) }}{{ $_ := set $all $key (kindIs "string" $value | ternary $value (toJson $value)) }}{{ end -}}
{{- end }}{{ end -}}
{{- toJson $all -}}
{{- end -}}
