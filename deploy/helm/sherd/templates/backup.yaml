{{- if .Values.backup.enabled -}}
{{- $tls := include "sherd.clientTls" . -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "sherd.fullname" . }}-backup
  labels: {{- include "sherd.labels" . | nindent 4 }}
spec:
  schedule: {{ .Values.backup.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 2
      template:
        metadata:
          labels:
            {{- include "sherd.labels" . | nindent 12 }}
            app.kubernetes.io/component: backup
        spec:
          {{- include "sherd.pod" . | nindent 10 }}
          restartPolicy: Never
          containers:
            - name: backup
              {{- include "sherd.container" . | nindent 14 }}
              command:
                - sherd
                - backup
                - /backups
                - --keep={{ int .Values.backup.keep }}
                {{- if dig "users" true .Values.backup }}
                - --users
                {{- end }}
                - --host={{ include "sherd.service" . }}
                {{- if $tls }}
                - --ca=/etc/sherd-tls/ca.crt
                {{- end }}
                {{- if .Values.tls.requireClientCertificate }}
                - --cert=/etc/sherd-client/tls.crt
                - --key=/etc/sherd-client/tls.key
                {{- end }}
              {{- if .Values.auth.existingSecret }}
              env:
                - name: SHERD_PASSWORD
                  {{- include "sherd.password" . | nindent 18 }}
              {{- end }}
              resources: {{ toJson .Values.backup.resources }}
              volumeMounts:
                - { name: backups, mountPath: /backups }
                - { name: tmp, mountPath: /tmp }
                {{- if $tls }}
                - { name: tls, mountPath: /etc/sherd-tls, readOnly: true }
                {{- end }}
                {{- if .Values.tls.requireClientCertificate }}
                - { name: client, mountPath: /etc/sherd-client, readOnly: true }
                {{- end }}
          volumes:
            {{- if .Values.tls.requireClientCertificate }}
            - name: client
              secret:
                secretName: {{ include "sherd.clientSecret" . }}
                defaultMode: 288 # 0440 in octal
            {{- end }}
            - name: backups
              persistentVolumeClaim:
                claimName: {{ required "Set backup.existingClaim to a PersistentVolumeClaim for the backups." .Values.backup.existingClaim | quote }}
            - name: tmp
              emptyDir: {}
            {{- if $tls }}
            # The job gets only the CA certificate, because the nodes' key would open the peer port.
            - name: tls
              secret:
                secretName: {{ .Values.tls.existingSecret | quote }}
                items:
                  - { key: ca.crt, path: ca.crt }
            {{- end }}
{{- end }}
