{{- include "sherd.readValues" . -}}
{{- /* A rollback renders nothing, but it runs the hooks that were stored with its target. */ -}}
{{- $name := include "sherd.fullname" . -}}
{{- $scripts := include "sherd.scripts" (list . "check.cjs" "members.cjs" "password.cjs") | fromJson -}}
{{- $release := set (include "sherd.release" . | fromJson) "revision" .Release.Revision -}}
{{- $target := dict "release.json" (toJson $release) "sherd.yaml" (include "sherd.settings" .) "cluster.json" (include "sherd.clusterFile" .) -}}
{{- /* A Job is immutable, and `helm template | kubectl apply` leaves it behind, so other values give it another name. */ -}}
{{- $hash := list .Values $scripts .Chart.Version | toJson | sha256sum | trunc 6 -}}
{{- range $action := list "upgrade" "rollback" }}
{{- with $ }}
{{- $hook := dict "helm.sh/hook" (print "pre-" $action) "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" "helm.sh/hook-output-log-policy" "hook-failed" }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-check-{{ $action }}-{{ $hash }}
  {{- include "sherd.metadata" (dict "root" . "annotations" $hook) | nindent 2 }}
spec:
  backoffLimit: 0
  # A pod that cannot start must not change the password after Helm has given up, which it does after 5 minutes.
  activeDeadlineSeconds: 280
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      {{- include "sherd.podMetadata" (dict "root" . "component" "check" "files" (merge dict $scripts $target)) | nindent 6 }}
    spec:
      {{- include "sherd.pod" . | nindent 6 }}
      restartPolicy: Never
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      containers:
        - name: check
          {{- include "sherd.container" . | nindent 10 }}
          command: [node, /scripts/check.cjs, {{ $action }}]
          env:
            # The check meets the Service of the present revision, which may have no other RESP port.
            - { name: SHERD_URL, value: {{ include "sherd.url" (list . false) | quote }} }
            {{- include "sherd.jobEnv" . | nindent 12 }}
            {{- range $variable, $secret := dict "PREVIOUS_PASSWORD" .Values.auth.previousSecret "REVOKED_PASSWORD" .Values.auth.revokedSecret }}
            {{- if $secret }}
            - name: {{ $variable }}
              valueFrom:
                secretKeyRef: { name: {{ quote $secret }}, key: {{ quote $.Values.auth.passwordKey }}, optional: true }
            {{- end }}
            {{- end }}
          resources: {{ (.Values.jobs).checkResources | default (dict "requests" (dict "cpu" "50m" "memory" "128Mi") "limits" (dict "memory" "512Mi")) | toJson }}
          volumeMounts:
            - { name: target, mountPath: /target, readOnly: true }
            - { name: current, mountPath: /live/current, readOnly: true }
            {{- include "sherd.jobMounts" . | nindent 12 }}
      volumes:
        - name: target
          {{- include "sherd.podFiles" (keys $target) | nindent 10 }}
        - name: current
          configMap: { name: {{ $name }}-cluster, optional: true }
        {{- include "sherd.jobVolumes" (list . $scripts) | nindent 8 }}
{{- end }}
{{- end }}
