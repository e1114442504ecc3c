{{/* The cluster file. */}}
{{- define "sherd.clusterFile" -}}
{{- $preset := include "sherd.preset" . -}}
{{- $name := include "sherd.fullname" . -}}
{{- $domain := include "sherd.domain" . -}}

{{- /* The nodes know this rule, so they accept the file if a preset is added or removed later. */ -}}
{{- $recommended := divf .Values.bootstrap.nodes .Values.bootstrap.replicas | ceil -}}
{{- $shards := .Values.bootstrap.shards | default (ternary 5 $recommended (empty $preset)) -}}

{{- /* The chart cannot generate the id, because every rendering must give the same one, also without access to Kubernetes. */ -}}
{{- $cluster := dict "cluster" .Values.bootstrap.id "shards" (int $shards) "replicas" (int .Values.bootstrap.replicas) -}}
{{- $nodes := list -}}
{{- range until (int .Values.bootstrap.nodes) -}}
{{- $nodes = append $nodes (dict "name" (printf "%s-%d" $name .) "host" (printf "%s-%d.%s" $name . $domain)) -}}
{{- end -}}
{{- $_ := set $cluster "nodes" $nodes -}}
{{- with $preset }}{{ $_ := set $cluster "preset" . }}{{ end -}}
{{- if not (include "sherd.isOldImage" .) -}}
{{- $_ := set $cluster "begun" true -}}
{{- with include "sherd.bootstrapUntil" . }}{{ $_ := set $cluster "bootstrapUntil" . }}{{ end -}}
{{- else if .Values.bootstrap.done -}}
{{- $_ := set $cluster "begun" true -}}
{{- end -}}
{{- toPrettyJson $cluster -}}
{{- end -}}

{{/* The nodes' configuration file. */}}
{{- define "sherd.settings" -}}
{{- $settings := dict "cluster" "cluster.json" "data" "/var/lib/sherd" "listen" "::" "insecure" .Values.insecure -}}
{{- $consoleHosts := list (include "sherd.service" .) (join "," .Values.settings.consoleHosts) | compact | join "," -}}
{{- if .Values.tls.existingSecret -}}
{{- $_ := merge $settings (dict "peerTlsCert" "/etc/sherd-tls/tls.crt" "peerTlsKey" "/etc/sherd-tls/tls.key" "peerTlsCa" "/etc/sherd-tls/ca.crt") -}}
{{- end -}}
{{- if include "sherd.clientTls" . -}}
{{- $_ := merge $settings (dict "tlsCert" "/etc/sherd-tls/tls.crt" "tlsKey" "/etc/sherd-tls/tls.key") -}}
{{- end -}}
{{- if .Values.tls.requireClientCertificate -}}
{{- $_ := set $settings "tlsCa" "/etc/sherd-tls/ca.crt" -}}
{{- end -}}
{{- mergeOverwrite $settings .Values.settings (dict "consoleHosts" $consoleHosts) | toYaml -}}
{{- end -}}

{{/* Returns, as JSON, the files of the nodes' and the proxies' pods. */}}
{{- define "sherd.serverFiles" -}}
{{- $files := dict "sherd.yaml" (include "sherd.settings" .) -}}
{{- if .Values.tls.requireClientCertificate }}{{ $_ := set $files "probe.cjs" (.Files.Get "files/probe.cjs") }}{{ end -}}
{{- toJson $files -}}
{{- end -}}

{{/* The facts by which the check compares two revisions. */}}
{{- define "sherd.release" -}}
{{- $auth := .Values.auth -}}
{{- dict
  "release" .Release.Name
  "namespace" .Release.Namespace
  "name" (include "sherd.fullname" .)
  "domain" (include "sherd.domain" .)
  "replicaCount" (int .Values.replicaCount)
  "done" (not (empty .Values.bootstrap.done))
  "proxy" (not (empty (include "sherd.hasProxy" .)))
  "restores" (not (empty (.Values.restore).from))
  "acceptsUnfinished" (not (empty .Values.restore.acceptUnfinished))
  "backsUp" (not (empty (or .Values.backup.enabled (.Values.archive).enabled)))
  "auth" (dict "secret" ($auth.existingSecret | default "") "key" $auth.passwordKey "previousSecret" ($auth.previousSecret | default "") "revokedSecret" ($auth.revokedSecret | default ""))
  | toPrettyJson -}}
{{- end -}}
