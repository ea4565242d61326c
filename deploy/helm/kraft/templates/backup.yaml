{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* The CronJob that takes and expires snapshots. Like a hook, it logs in as a broker. */}}
{{/* After a failed run, Argo CD calls a CronJob degraded, and ends a sync at its wave. An expired key of the bucket would thus keep a revoked ACL */}}
{{/* in force. But it does not ask for the health of a sync's last wave, so the CronJob comes last. While a pod is held, the pods' wave is the last. */}}
{{- $app := include "kraft.name" . }}
{{- $backup := .Values.backup | default dict }}
{{- $pod := dict "root" . "role" "broker" "values" .Values.brokers "account" (include "kraft.serviceAccount" .) }}
{{- if $backup.location }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $app }}-backup
  labels: {{- include "kraft.labels" . | nindent 4 }}
  {{- if not (compact (.Values.hold | default list)) }}
  annotations: {argocd.argoproj.io/sync-wave: "1001"}
  {{- end }}
spec:
  schedule: {{ dig "schedule" "17 * * * *" $backup | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 0
      activeDeadlineSeconds: 86400 # a pod that cannot start must not block later runs, and those go on from its files
      template:
        metadata:
          labels: {{ merge (dict "app" (print $app "-hook")) (.Values.brokers.podLabels | default dict) | toJson }}
          annotations: {{ toJson .Values.brokers.podAnnotations }}
        spec:
          {{- include "kraft.pod" $pod | trim | nindent 10 }}
          hostname: {{ $app }}-broker-0
          restartPolicy: Never
          terminationGracePeriodSeconds: 1
          containers:
            - name: kraft
              {{- include "kraft.container" $pod | trim | nindent 14 }}
              args:
                - bash
                - -c
                - {{ print (include "kraft.file" (list . "lifecycle.sh")) (include "kraft.file" (list . "hooks.sh")) | replace "$" "$$" | toJson }}
                - hooks.sh
                - back-up
                - {{ include "kraft.properties" . | replace "$" "$$" | toJson }}
              env:
                - {name: BACKUP_LOCATION, value: {{ quote $backup.location }}}
                - {name: BACKUP_KEEP_LAST, value: {{ dig "keepLast" 168 $backup | int64 | quote }}}
                {{- if $backup.secretName }}
                - {name: BACKUP_STORE_CONFIG, value: /etc/kraft-backup/s3.properties}
                {{- end }}
                {{- include "kraft.env" $pod | trim | nindent 16 }}
              resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {cpu: 2, memory: 2Gi}}
              volumeMounts:
                - {name: data, mountPath: /var/lib/kafka/data}
                {{- if $backup.secretName }}
                - {name: kraft-backup, mountPath: /etc/kraft-backup, readOnly: true}
                {{- end }}
                {{- include "kraft.volumeMounts" $pod | trim | nindent 16 }}
          volumes:
            - {name: data, emptyDir: {}}
            - {name: config, emptyDir: {}}
            {{- with $backup.secretName }}
            - {name: kraft-backup, secret: {secretName: {{ quote . }}}}
            {{- end }}
            {{- include "kraft.volumes" $pod | trim | nindent 12 }}
{{- end }}
