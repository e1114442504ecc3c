{{/*
Every template begins with this. It converts the values in place to their declared types, and rejects those that cannot work.
YAML has turned `no` into false and 20270101 into a float by now, and a template would take "false" for true.
*/}}
{{- define "sherd.readValues" -}}
{{- include "sherd.readSection" (list .Values (.Files.Get "files/known-values.yaml" | fromYaml) "") -}}
{{- $settings := .Values.settings | default dict -}}
{{- $_ := set .Values "settings" $settings -}}
{{- range $key, $value := $settings }}{{ if kindIs "invalid" $value }}{{ $_ := unset $settings $key }}{{ end }}{{ end -}}
{{- include "sherd.readSection" (list $settings (.Files.Get "files/setting-types.yaml" | fromYaml) "settings.") -}}
{{- include "sherd.check" . -}}
{{- end -}}

{{/* The arguments are a map of values, their types, and their prefix. The type `x` is read by the template "sherd.read.x". */}}
{{- define "sherd.readSection" -}}
{{- $values := first . -}}
{{- $prefix := last . -}}
{{- range $key, $type := index . 1 -}}
{{- $value := index $values $key -}}
{{- if kindIs "map" $type -}}
{{- $_ := set $values $key ($value | default dict) -}}
{{- include "sherd.readSection" (list (get $values $key) $type (print $prefix $key ".")) -}}
{{- else if and $type (not (kindIs "invalid" $value)) -}}
{{- include (print "sherd.read." $type) (dict "in" $values "key" $key "value" $value "path" (print $prefix $key)) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Returns `true` or `false` for a value that means one of them, and nothing otherwise. */}}
{{- define "sherd.truth" -}}
{{- $word := toString . | trim | lower -}}
{{- if has $word (list "true" "yes" "y" "on" "1") }}true{{ else if or (empty .) (has $word (list "false" "no" "n" "off" "0")) }}false{{ end -}}
{{- end -}}

{{- define "sherd.read.boolean" -}}
{{- $truth := include "sherd.truth" .value | required (printf "%s must be true or false." .path) -}}
{{- $_ := set .in .key (eq $truth "true") -}}
{{- end -}}

{{/* A word of which `no` or `yes` is a possible value. An empty string unsets it. */}}
{{- define "sherd.read.choice" -}}
{{- if eq (toString .value) "" -}}
{{- $_ := unset .in .key -}}
{{- else -}}
{{- with include "sherd.truth" .value }}{{ $_ := set $.in $.key (eq . "true" | ternary "yes" "no") }}{{ end -}}
{{- end -}}
{{- end -}}

{{/* A string. A whole number becomes its digits. Other types are rejected, because their spelling is lost. */}}
{{- define "sherd.read.text" -}}
{{- $text := toString .value -}}
{{- if kindIs "float64" .value -}}
{{- $text = printf "%.0f" .value -}}
{{- if or (ne (floor .value) .value) (gt (trimPrefix "-" $text | len) 15) -}}
{{- fail (printf "Put %s in quotes. YAML reads it as a number, which can change its digits." .path) -}}
{{- end -}}
{{- else if kindIs "bool" .value -}}
{{- fail (printf "Put %s in quotes, or use --set-string. YAML reads words such as yes, no and true as booleans." .path) -}}
{{- else if or (kindIs "map" .value) (kindIs "slice" .value) -}}
{{- fail (printf "%s must be a string." .path) -}}
{{- end -}}
{{- $_ := set .in .key $text -}}
{{- end -}}

{{/* Text, or any empty value for none. */}}
{{- define "sherd.read.optional" -}}
{{- if .value }}{{ include "sherd.read.text" . }}{{ else }}{{ $_ := set .in .key "" }}{{ end -}}
{{- end -}}

{{/* A number such as 0.7 names a release of sherd. 0.1 may have been 0.10, and 1.2 may have been 1.20. */}}
{{- define "sherd.read.tag" -}}
{{- if regexMatch "^0[.][2-9]$" (toString .value) }}{{ $_ := set .in .key (toString .value) }}{{ else }}{{ include "sherd.read.optional" . }}{{ end -}}
{{- end -}}

{{/* A whole number. An empty string counts as unset. */}}
{{- define "sherd.read.count" -}}
{{- $digits := kindIs "string" .value | ternary .value (toJson .value) | trim -}}
{{- if not (regexMatch "^[0-9]{0,15}$" $digits) }}{{ fail (printf "%s must be a whole number, without a unit." .path) }}{{ end -}}
{{- if $digits }}{{ $_ := set .in .key (atoi $digits) }}{{ else }}{{ $_ := unset .in .key }}{{ end -}}
{{- end -}}

{{/* A whole number, or -1. */}}
{{- define "sherd.read.threshold" -}}
{{- if eq (toString .value | trim) "-1" }}{{ $_ := set .in .key -1 }}{{ else }}{{ include "sherd.read.count" . }}{{ end -}}
{{- end -}}

{{/* A number that may have a fraction, as a string without an exponent. An empty string counts as unset. */}}
{{- define "sherd.read.decimal" -}}
{{- $digits := kindIs "string" .value | ternary .value (toJson .value) | trim -}}
{{- if not (regexMatch "^([0-9]*[.]?[0-9]+)?$" $digits) }}{{ fail (printf "%s must be a number, without a unit." .path) }}{{ end -}}
{{- if $digits }}{{ $_ := set .in .key $digits }}{{ else }}{{ $_ := unset .in .key }}{{ end -}}
{{- end -}}

{{/* A duration of Prometheus. A number means seconds. */}}
{{- define "sherd.read.duration" -}}
{{- include "sherd.read.optional" . -}}
{{- $_ := set .in .key (regexReplaceAll "^([0-9]+)$" (get .in .key) "${1}s") -}}
{{- end -}}

{{/* A map of text. */}}
{{- define "sherd.read.texts" -}}
{{- range $key, $_ := .value | default dict }}{{ include "sherd.readSection" (list $.value (dict $key "text") (print $.path ".")) }}{{ end -}}
{{- end -}}

{{/* Labels or annotations, which "sherd.strings" converts. Only a number that is too long to be exact is rejected. */}}
{{- define "sherd.read.labels" -}}
{{- range $key, $value := .value | default dict -}}
{{- if and (kindIs "float64" $value) (eq (floor $value) $value) }}{{ include "sherd.readSection" (list $.value (dict $key "text") (print $.path ".")) }}{{ end -}}
{{- end -}}
{{- end -}}

{{/* A list of items whose `value` is text, such as environment variables. */}}
{{- define "sherd.read.items" -}}
{{- range $at, $item := .value | default list }}{{ include "sherd.readSection" (list $item (dict "value" "text") (printf "%s[%d]." $.path $at)) }}{{ end -}}
{{- end -}}

{{/* A list of references. A plain name stands for `{ name: ... }`. */}}
{{- define "sherd.read.references" -}}
{{- $references := list -}}
{{- range $at, $item := .value | default list -}}
{{- $reference := kindIs "map" $item | ternary $item (dict "name" $item) -}}
{{- include "sherd.readSection" (list $reference (dict "name" "text") (printf "%s[%d]." $.path $at)) -}}
{{- $references = append $references $reference -}}
{{- end -}}
{{- $_ := set .in .key $references -}}
{{- end -}}

{{- define "sherd.read.securityContext" -}}
{{- $types := dict "runAsUser" "count" "runAsGroup" "count" "fsGroup" "count" -}}
{{- range list "enabled" "runAsNonRoot" "readOnlyRootFilesystem" "allowPrivilegeEscalation" "privileged" }}{{ $_ := set $types . "boolean" }}{{ end -}}
{{- include "sherd.readSection" (list (.value | default dict) $types (print .path ".")) -}}
{{- end -}}
