{{- include "sherd.readValues" . -}}
{{- $name := include "sherd.fullname" . -}}
{{- $domain := include "sherd.domain" . -}}
{{- $stopWait := int (dig "stopWaitSeconds" 600 .Values.settings) -}}
{{- $files := include "sherd.serverFiles" . | fromJson -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- include "sherd.metadata" (dict "root" .) | nindent 2 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ int .Values.replicaCount }}
  # No node is ready until a quorum runs, so the pods must start together. With this policy, a rollout may delete a pod
  # while another is down. SHERD_STOP_WAIT_SECONDS keeps the deleted pod's node running until the other one is back.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: {{- include "sherd.nodeLabels" . | nindent 6 }}
  template:
    metadata:
      {{- include "sherd.podMetadata" (dict "root" . "component" "node" "files" $files) | nindent 6 }}
    spec:
      {{- include "sherd.pod" . | nindent 6 }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . | quote }}
      {{- end }}
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      terminationGracePeriodSeconds: {{ add $stopWait 60 }}
      affinity:
        {{- with .Values.nodeAffinity }}
        nodeAffinity: {{ toJson . }}
        {{- end }}
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "sherd.nodeLabels" . | nindent 18 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "sherd.nodeLabels" . | nindent 20 }}
          {{- end }}
      topologySpreadConstraints:
        {{- with .Values.topologySpreadConstraints }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "sherd.nodeLabels" . | nindent 14 }}
        {{- end }}
      {{- with .Values.initContainers }}
      initContainers: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: sherd
          {{- include "sherd.container" . | nindent 10 }}
          # Pods that the cluster file does not list join the cluster. The others ignore --join, except as an address.
          command: [sherd, node, --config, /etc/sherd/sherd.yaml, --name, $(POD_NAME), --host, $(POD_NAME).{{ $domain }}, --join, "{{ $name }}-0.{{ $domain }}:7100"]
          env:
            - name: SHERD_STOP_WAIT_SECONDS
              value: {{ $stopWait | quote }}
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            {{- if .Values.tls.requireClientCertificate }}
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            {{- end }}
            - name: SHERD_MACHINE
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            # Kubernetes 1.35 and newer copy this label from the host. Without it the node has no zone.
            - name: SHERD_ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            # Commands that are run with `kubectl exec` try the Service, and then pods that need not be ready.
            - name: SHERD_URL
              value: {{ include "sherd.url" (list . true) | quote }}
            {{- if include "sherd.clientTls" . }}
            - { name: SHERD_CLIENT_CA, value: /etc/sherd-tls/ca.crt }
            {{- end }}
            {{- if .Values.tls.requireClientCertificate }}
            - { name: SHERD_CLIENT_CERT, value: /etc/sherd-tls/tls.crt }
            - { name: SHERD_CLIENT_KEY, value: /etc/sherd-tls/tls.key }
            {{- end }}
            {{- if .Values.auth.existingSecret }}
            - name: SHERD_REQUIRE_PASS
              {{- include "sherd.password" . | nindent 14 }}
            # Commands that are run with `kubectl exec` sign in with this variable.
            - name: SHERD_PASSWORD
              {{- include "sherd.password" . | nindent 14 }}
            {{- end }}
            {{- if not .Values.tls.existingSecret }}
            # Without certificates, a new or emptied pod needs a token to join a cluster that has a password.
            - name: SHERD_JOIN_TOKEN
              valueFrom:
                secretKeyRef: { name: {{ $name }}-join-token, key: token, optional: true }
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with .Values.extraEnvFrom }}
          envFrom: {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - { name: {{ include "sherd.nodeRespPort" . }}, containerPort: 6379 }
            - { name: cluster, containerPort: 7379 }
            - { name: grpc, containerPort: 7000 }
            - { name: peer, containerPort: 7100 }
            - { name: http, containerPort: 7080 }
          startupProbe:
            {{- include "sherd.probe" (list . "/healthz" "http") | nindent 12 }}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 300
            terminationGracePeriodSeconds: 60
          # Liveness does not depend on a quorum, and allows for a long command, which blocks the node.
          livenessProbe:
            {{- include "sherd.probe" (list . "/healthz" "http") | nindent 12 }}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 12
            # A node that hangs ignores SIGTERM, and must not get the pod's long grace period.
            terminationGracePeriodSeconds: 60
          # The Service keeps a pod while some shards are down. The delayed stop protects the quorums, by the stricter /readyz.
          # That path is the probe if the delay is off.
          readinessProbe:
            {{- include "sherd.probe" (list . (ternary "/servingz" "/readyz" (gt $stopWait 0)) "http") | nindent 12 }}
            periodSeconds: 3
            timeoutSeconds: 5
            failureThreshold: 3
          lifecycle:
            # The Service stops sending new clients during this time. SIGTERM then makes the node transfer its leaderships.
            preStop:
              exec:
                command: [sleep, "5"]
          resources: {{ toJson .Values.resources }}
          volumeMounts: {{- include "sherd.serverMounts" . | nindent 12 }}
        {{- with .Values.sidecars }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes: {{- include "sherd.serverVolumes" . | nindent 8 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size | required "Set persistence.size." | quote }}
