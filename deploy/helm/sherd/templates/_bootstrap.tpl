{{/* What depends on whether the cluster is new. Argo CD and `helm template` look nothing up, so for them it always seems new. */}}

{{/* Returns a JSON file of the installed release, or nothing. The arguments are the chart's context and the file's name. */}}
{{- define "sherd.installedFile" -}}
{{- $root := first . -}}
{{- $name := include "sherd.fullname" $root -}}
{{- $config := lookup "v1" "ConfigMap" $root.Release.Namespace (print $name "-cluster") -}}
{{- dig "data" (last .) "" $config -}}
{{- end -}}

{{/* Not empty if the image's tag names a version that has neither `bootstrapUntil` nor `sherd proxy --config`. */}}
{{- define "sherd.isOldImage" -}}
{{- if regexMatch "^v?0[.]([1-9]|10)([.-]|$)" (toString .Values.image.tag) }}true{{ end -}}
{{- end -}}

{{/* The field `preset` of the cluster file. It is empty for the preset `cluster`, because the cluster's id covers it. */}}
{{- define "sherd.preset" -}}
{{- $installed := include "sherd.installedFile" (list . "cluster.json") -}}
{{- if .Values.bootstrap.preset }}{{ if eq .Values.bootstrap.preset "redis" }}redis{{ end -}}
{{- else if $installed }}{{ get (fromJson $installed) "preset" -}}
{{- else if not (include "sherd.isOldImage" .) }}redis
{{- end -}}
{{- end -}}

{{/*
The time until which empty pods may form the cluster, or nothing. A time that moved with each sync of Argo CD would never
pass, so only a rendering with access to Kubernetes chooses one: for an installation, and for the start of a restore.
*/}}
{{- define "sherd.bootstrapUntil" -}}
{{- $installed := include "sherd.installedFile" (list . "cluster.json") | default "{}" | fromJson -}}
{{- $release := include "sherd.installedFile" (list . "release.json") | default "{}" | fromJson -}}
{{- $format := "2006-01-02T15:04:05Z" -}}
{{- if .Values.bootstrap.done -}}
{{- else if .Values.bootstrap.until }}{{ .Values.bootstrap.until -}}
{{- else if or .Release.IsInstall (and .Values.restore.from (not $release.restores)) -}}
{{- /* Every namespace has this ConfigMap. With --create-namespace, the release's does not exist yet. */ -}}
{{- if or (lookup "v1" "ConfigMap" .Release.Namespace "kube-root-ca.crt") (lookup "v1" "Namespace" "" "default") -}}
{{- dateInZone $format (now | dateModify "1h") "UTC" -}}
{{- end -}}
{{- else -}}
{{- /* An upgrade may repair an installation whose pods have not started yet. */ -}}
{{- with $installed.bootstrapUntil }}{{ if gt . (dateInZone $format now "UTC") }}{{ . }}{{ end }}{{ end -}}
{{- end -}}
{{- end -}}

{{/* Not empty if port 6379 of the Service leads to proxies. They need nodes that show one server. */}}
{{- define "sherd.hasProxy" -}}
{{- $mode := .Values.settings.respPortMode | default (include "sherd.preset" . | empty | ternary "cluster" "single") -}}
{{- if kindIs "bool" .Values.proxy.enabled }}{{ if .Values.proxy.enabled }}true{{ end -}}
{{- else if and (eq $mode "single") (ne (toString .Values.settings.reportedRole) "elected") (not (include "sherd.isOldImage" .)) }}true
{{- end -}}
{{- end -}}
