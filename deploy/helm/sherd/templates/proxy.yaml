{{- include "sherd.readValues" . -}}
{{- if include "sherd.hasProxy" . -}}
{{- $name := include "sherd.fullname" . -}}
{{- $files := include "sherd.serverFiles" . | fromJson -}}
{{- $labels := include "sherd.labels" . | fromYaml | merge (dict "app.kubernetes.io/component" "proxy") -}}
# The proxies have pods of their own, because one that dies with a node could not hide that node's failure.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-proxy
  {{- include "sherd.metadata" (dict "root" .) | nindent 2 }}
spec:
  replicas: {{ .Values.proxy.replicaCount | default 2 | int }}
  strategy:
    rollingUpdate: { maxUnavailable: 0, maxSurge: 1 }
  selector:
    matchLabels: {{ toJson $labels }}
  template:
    metadata:
      {{- include "sherd.podMetadata" (dict "root" . "component" "proxy" "files" $files) | nindent 6 }}
    spec:
      {{- include "sherd.pod" . | nindent 6 }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . | quote }}
      {{- end }}
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      affinity:
        {{- with .Values.nodeAffinity }}
        nodeAffinity: {{ toJson . }}
        {{- end }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{ toJson $labels }}
      containers:
        - name: proxy
          {{- include "sherd.container" . | nindent 10 }}
          command: [sherd, proxy, --config, /etc/sherd/sherd.yaml]
          env:
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            {{- if .Values.auth.existingSecret }}
            - name: SHERD_REQUIRE_PASS
              {{- include "sherd.password" . | nindent 14 }}
            {{- if .Values.serviceMonitor.enabled }}
            # Prometheus then needs no password that gives access to the data. A missing Secret must not stop the proxies.
            - name: SHERD_HTTP_PASSWORD
              valueFrom:
                secretKeyRef: { name: {{ .Values.serviceMonitor.credentialsSecret | quote }}, key: password, optional: true }
            {{- end }}
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with .Values.extraEnvFrom }}
          envFrom: {{- toYaml . | nindent 12 }}
          {{- end }}
          # The Service chooses the pods for each of its ports by these names.
          ports:
            - { name: resp, containerPort: 6379 }
            - { name: proxy-http, containerPort: 7080 }
          livenessProbe:
            {{- include "sherd.probe" (list . "/healthz" "proxy-http") | nindent 12 }}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            {{- include "sherd.probe" (list . "/readyz" "proxy-http") | nindent 12 }}
            periodSeconds: 3
            timeoutSeconds: 5
            failureThreshold: 3
          lifecycle:
            # The Service stops sending new clients during this time. SIGTERM then lets the others finish their commands.
            preStop:
              exec:
                command: [sleep, "5"]
          resources: {{ .Values.proxy.resources | default (dict "requests" (dict "cpu" "100m" "memory" "128Mi") "limits" (dict "memory" "1536Mi")) | toJson }}
          volumeMounts: {{- include "sherd.serverMounts" . | nindent 12 }}
      volumes:
        {{- include "sherd.serverVolumes" . | nindent 8 }}
        # extraVolumeMounts may refer to the nodes' volume.
        - name: data
          emptyDir: {}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}-proxy
  {{- include "sherd.metadata" (dict "root" .) | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ toJson $labels }}
{{- end }}
