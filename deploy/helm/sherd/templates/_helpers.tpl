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

{{/* The fields that the pods of nodes and backups have in common. */}}
{{- define "sherd.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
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
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end -}}

{{- define "sherd.password" -}}
valueFrom:
  secretKeyRef:
    name: {{ .Values.auth.existingSecret | quote }}
    key: {{ .Values.auth.passwordKey | quote }}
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

{{/* What the backup job and the archiver need to connect to the nodes. */}}
{{- define "sherd.backupFlags" -}}
- --host={{ include "sherd.service" . }}
{{- if include "sherd.clientTls" . }}
- --ca=/etc/sherd-tls/ca.crt
{{- end }}
{{- if .Values.tls.requireClientCertificate }}
- --cert=/etc/sherd-client/tls.crt
- --key=/etc/sherd-client/tls.key
{{- end }}
{{- end -}}

{{- define "sherd.backupMounts" -}}
- { name: tmp, mountPath: /tmp }
{{- if include "sherd.clientTls" . }}
- { name: tls, mountPath: /etc/sherd-tls, readOnly: true }
{{- end }}
{{- if .Values.tls.requireClientCertificate }}
- { name: client, mountPath: /etc/sherd-client, readOnly: true }
{{- end }}
{{- end -}}

{{- define "sherd.backupVolumes" -}}
- name: tmp
  emptyDir: {}
{{- if include "sherd.clientTls" . }}
# The pod gets only the CA certificate, because the nodes' key would open the peer port.
- name: tls
  secret:
    secretName: {{ .Values.tls.existingSecret | quote }}
    items:
      - { key: ca.crt, path: ca.crt }
{{- end }}
{{- if .Values.tls.requireClientCertificate }}
- name: client
  secret:
    secretName: {{ include "sherd.clientSecret" . }}
    defaultMode: 288 # 0440 in octal
{{- end }}
{{- end -}}

{{/* Rejects values with which the nodes would not start. */}}
{{- define "sherd.check" -}}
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
{{- if and (eq $clientAuth "require") (not .Values.tls.requireClientCertificate) -}}
{{- fail "The settings require client certificates, which the probes would lack. Set tls.requireClientCertificate instead." -}}
{{- end -}}
{{- range list "cluster" "name" "join" "data" "host" "listen" "respPort" "clusterPort" "grpcPort" "peerPort" "httpPort" -}}
{{- if hasKey $.Values.settings . -}}
{{- fail (printf "Remove settings.%s. The chart sets the nodes' names, addresses and paths, because its Services, probes and volumes depend on them." .) -}}
{{- end -}}
{{- end -}}
{{- if lt (int .Values.replicaCount) (int .Values.bootstrap.nodes) -}}
{{- fail "replicaCount must be at least bootstrap.nodes. For a new cluster of one node, set bootstrap.nodes and bootstrap.replicas to 1." -}}
{{- end -}}
{{- if gt (int .Values.bootstrap.replicas) (int .Values.bootstrap.nodes) -}}
{{- fail "bootstrap.replicas must be at most bootstrap.nodes." -}}
{{- end -}}
{{- if not (has (.Values.bootstrap.preset | default "") (list "" "redis")) -}}
{{- fail "bootstrap.preset must be redis or empty." -}}
{{- end -}}
{{- if and .Values.bootstrap.preset (regexMatch "^v?0[.][1-6]([.-]|$)" (toString .Values.image.tag)) -}}
{{- fail "bootstrap.preset needs an image of 0.7.0 or newer." -}}
{{- end -}}
{{- if not (has .Values.antiAffinity (list "required" "preferred")) -}}
{{- fail "antiAffinity must be required or preferred." -}}
{{- end -}}
{{- if not (or (dig "limits" "memory" "" (.Values.resources | default dict)) .Values.settings.memoryMib) -}}
{{- fail "Set resources.limits.memory or settings.memoryMib. A node would otherwise take half of its host's memory." -}}
{{- end -}}
{{- end -}}
