{{- include "sherd.check" . -}}
{{- $name := include "sherd.fullname" . -}}
{{- $domain := include "sherd.domain" . -}}

{{- /* The nodes know this rule, so they accept the file if a preset is added or removed later. */ -}}
{{- $recommended := divf .Values.bootstrap.nodes .Values.bootstrap.replicas | ceil -}}
{{- $shards := .Values.bootstrap.shards | default (ternary 5 $recommended (empty .Values.bootstrap.preset)) -}}

{{- /* The chart cannot generate the id, because every rendering must give the same one, also without access to Kubernetes. */ -}}
{{- $cluster := dict "cluster" .Values.bootstrap.id "shards" (int $shards) "replicas" (int .Values.bootstrap.replicas) -}}
{{- $nodes := list -}}
{{- range until (int .Values.bootstrap.nodes) -}}
{{- $nodes = append $nodes (dict "name" (printf "%s-%d" $name .) "host" (printf "%s-%d.%s" $name . $domain)) -}}
{{- end -}}
{{- $_ := set $cluster "nodes" $nodes -}}
{{- with .Values.bootstrap.preset }}{{ $_ := set $cluster "preset" . }}{{ end -}}
{{- if .Values.bootstrap.done }}{{ $_ := set $cluster "begun" true }}{{ end -}}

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
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "sherd.labels" . | nindent 4 }}
data:
  cluster.json: | {{- toPrettyJson $cluster | nindent 4 }}
  sherd.yaml: | {{- mergeOverwrite $settings .Values.settings (dict "consoleHosts" $consoleHosts) | toYaml | nindent 4 }}
  {{- if .Values.tls.requireClientCertificate }}
  probe.cjs: | {{- .Files.Get "files/probe.cjs" | nindent 4 }}
  {{- end }}
