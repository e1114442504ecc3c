{{/* Rejects values with which the nodes would not start. */}}
{{- define "sherd.check" -}}
{{- $known := .Files.Get "files/known-values.yaml" | fromYaml -}}
{{- /* A parent chart passes on the value with which it turns this chart on. */ -}}
{{- if contains "/charts/" .Template.BasePath }}{{ $_ := set $known "enabled" true }}{{ end -}}
{{- with include "sherd.unknownValues" (list .Values $known "") -}}
{{- fail (printf "The chart does not know these values:%s. Correct or remove them. If the release has stored them, edit the output of `helm get values -o yaml`, and upgrade with --reset-values --values FILE instead of --reuse-values." .) -}}
{{- end -}}
{{- if not (or .Values.insecure (and .Values.auth.existingSecret .Values.tls.existingSecret)) -}}
{{- fail "Set auth.existingSecret and tls.existingSecret. On a trusted network you may set insecure=true instead." -}}
{{- end -}}
{{- if not (and (kindIs "string" .Values.bootstrap.id) (regexMatch "^[0-9a-f]{40}$" (toString .Values.bootstrap.id))) -}}
{{- fail "Set bootstrap.id to a string of 40 hex digits. For a new cluster, run `openssl rand -hex 20`. For existing volumes, use the id that they were created with." -}}
{{- end -}}
{{- if and .Values.tls.requireClientCertificate (not (include "sherd.clientTls" .)) -}}
{{- fail "tls.requireClientCertificate needs tls.existingSecret and tls.clients." -}}
{{- end -}}
{{- $clientAuth := .Values.settings.tlsClientAuth | default (ternary "require" "no" (hasKey .Values.settings "tlsCa")) -}}
{{- if not (has $clientAuth (list "no" "optional" "require")) -}}
{{- fail "settings.tlsClientAuth must be no or optional. To require client certificates, set tls.requireClientCertificate." -}}
{{- end -}}
{{- if and (eq $clientAuth "require") (not .Values.tls.requireClientCertificate) -}}
{{- fail "The settings require client certificates, which the probes would lack. Set tls.requireClientCertificate instead." -}}
{{- end -}}
{{- if and .Values.tls.requireClientCertificate (ne (.Values.settings.tlsClientAuth | default "require") "require") -}}
{{- fail "settings.tlsClientAuth would turn tls.requireClientCertificate off. Remove one of them." -}}
{{- end -}}
{{- range list "cluster" "name" "join" "data" "host" "listen" "respPort" "clusterPort" "grpcPort" "peerPort" "httpPort" -}}
{{- if hasKey $.Values.settings . -}}
{{- fail (printf "Remove settings.%s. The chart sets the nodes' names, addresses and paths, because its Services, probes and volumes depend on them." .) -}}
{{- end -}}
{{- end -}}
{{- if lt (int .Values.replicaCount) (int .Values.bootstrap.nodes) -}}
{{- fail "replicaCount must be at least bootstrap.nodes. For a new cluster of one node, set bootstrap.nodes and bootstrap.replicas to 1." -}}
{{- end -}}
{{- if or (not .Values.bootstrap.replicas) (gt (int .Values.bootstrap.replicas) (int .Values.bootstrap.nodes)) -}}
{{- fail "bootstrap.replicas must be at least 1, and at most bootstrap.nodes." -}}
{{- end -}}
{{- if not (has (.Values.bootstrap.preset | default "") (list "" "redis" "cluster")) -}}
{{- fail "bootstrap.preset must be redis or cluster." -}}
{{- end -}}
{{- with .Values.bootstrap.until -}}
{{- if ne . (dateInZone "2006-01-02T15:04:05Z" (toDate "2006-01-02T15:04:05Z07:00" .) "UTC") -}}
{{- fail "bootstrap.until must be a time in UTC, such as 2027-01-12T10:00:00Z." -}}
{{- end -}}
{{- end -}}
{{- if and .Values.proxy.enabled (include "sherd.isOldImage" .) -}}
{{- fail "proxy.enabled needs an image of 0.11.0 or newer." -}}
{{- end -}}
{{- if eq (toString .Values.proxy.replicaCount) "0" -}}
{{- fail "proxy.replicaCount must be at least 1. With proxy.enabled=false, clients reach the nodes directly." -}}
{{- end -}}
{{- if and .Values.auth.revokedSecret (eq (toString .Values.auth.revokedSecret) (toString .Values.auth.existingSecret)) -}}
{{- fail "auth.revokedSecret must not be auth.existingSecret." -}}
{{- end -}}
{{- if and (.Values.restore).from .Values.bootstrap.done -}}
{{- fail "restore.from needs a new cluster, so it excludes bootstrap.done. After a restore, set restore.from to an empty string." -}}
{{- end -}}
{{- if and .Values.restore.from .Values.restore.acceptUnfinished -}}
{{- fail "restore.acceptUnfinished ends a restore, so it excludes restore.from. Unset it before you begin another one." -}}
{{- end -}}
{{- if and .Values.backup.enabled (eq (toString .Values.backup.keep) "0") -}}
{{- fail "backup.keep must be at least 1. With null, all backups are kept." -}}
{{- end -}}
{{- if not (has .Values.antiAffinity (list "required" "preferred")) -}}
{{- fail "antiAffinity must be required or preferred." -}}
{{- end -}}
{{- if not (or (dig "limits" "memory" "" (.Values.resources | default dict)) .Values.settings.memoryMib) -}}
{{- fail "Set resources.limits.memory or settings.memoryMib. A node would otherwise take half of its host's memory." -}}
{{- end -}}
{{- end -}}

{{/* Lists the values that the chart does not know, unless they are null. The arguments are a map of values, the known ones, and their prefix. */}}
{{- define "sherd.unknownValues" -}}
{{- $known := index . 1 -}}
{{- $prefix := last . -}}
{{- range $key, $value := first . -}}
{{- if kindIs "invalid" $value }}
{{- else if not (hasKey $known $key) }} {{ $prefix }}{{ $key }}
{{- else if and (kindIs "map" (get $known $key)) (kindIs "map" $value) }}{{ include "sherd.unknownValues" (list $value (get $known $key) (printf "%s%s." $prefix $key)) }}
{{- end -}}
{{- end -}}
{{- end -}}
