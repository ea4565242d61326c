{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* The Jobs that check and drain before a change, and unregister brokers and apply the file after it. */}}
{{/* A rollback applies nothing: the older file would prune newer topics, shorten retention, and fail on added partitions. */}}
{{- $app := include "kraft.name" . }}
{{- $apply := .Values.apply | default dict }}
{{- $applies := include "kraft.applyFile" . | ne "{}" }}
{{- $hooks := dict "before-upgrade" "pre-upgrade" "before-rollback" "pre-rollback" "after-change" (print ($applies | ternary "post-install," "") "post-upgrade") "after-rollback" "post-rollback" }}
{{- range $name, $events := $hooks }}
{{- $after := hasPrefix "after-" $name }}
{{- $withFile := and $applies (eq $name "after-change") }}
{{- $pod := dict "root" $ "role" "broker" "values" $.Values.brokers }}
{{- if or $after (not (dig "create" false ($.Values.serviceAccount | default dict))) }}{{/* else it may not exist yet */}}
{{- $_ := set $pod "account" (include "kraft.serviceAccount" $) }}
{{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $app }}-{{ $name }}
  labels: {{- include "kraft.labels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $events }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels: {{ merge (dict "app" (print $app "-hook")) ($.Values.brokers.podLabels | default dict) | toJson }}
      annotations: {{ toJson $.Values.brokers.podAnnotations }}
    spec:
      {{- include "kraft.pod" $pod | trim | nindent 6 }}
      restartPolicy: Never
      terminationGracePeriodSeconds: 1
      containers:
        - name: kraft
          {{- include "kraft.container" $pod | trim | nindent 10 }}
          # The release's ConfigMaps are still the old ones before a change, so the script is given here.
          args: [bash, -c, {{ $.Files.Get "files/lifecycle.sh" | replace "$" "$$" | toJson }}, lifecycle.sh, {{ $after | ternary "after-change" "before-change" }}]
          env:
            - {name: KAFKA_NODE_ID, value: "100"}
            - {name: KAFKA_CFG_ADVERTISED_LISTENERS, value: "{{ include "kraft.protocol" $ }}://localhost:9092"}
            - {name: BROKER_COUNT, value: {{ quote $.Values.brokers.replicas }}}
            {{- if or $.Values.brokers.drainOnScaleDown (eq $name "before-rollback") }}{{/* a refused rollback would leave the release pending */}}
            - {name: DRAIN, value: "yes"}
            {{- end }}
            {{- if and (eq $name "before-upgrade") (dig "requireHealthy" true ($.Values.update | default dict)) }}
            - {name: REQUIRE_HEALTHY, value: "yes"}
            {{- end }}
            {{- if $withFile }}
            - {name: APPLY_FILE, value: /etc/kraft/apply.json}
            - {name: APPLY_PRUNE, value: {{ join "," $apply.prune | quote }}}
            {{- end }}
            {{- include "kraft.env" $pod | trim | nindent 12 }}
          resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {cpu: 1, memory: 512Mi}}
          volumeMounts:
            {{- if $withFile }}
            - {name: apply, mountPath: /etc/kraft}
            {{- end }}
            {{- include "kraft.volumeMounts" $pod | trim | nindent 12 }}
      volumes:
        - {name: config, configMap: {name: {{ $app }}, optional: true}} # some tools run these hooks at the installation too
        {{- if $withFile }}
        - name: apply
          projected:
            sources:
              - configMap: {name: {{ $app }}-apply}
              {{- with $apply.secretName }}
              - secret: {name: {{ quote . }}}
              {{- end }}
        {{- end }}
        {{- include "kraft.volumes" $pod | trim | nindent 8 }}
{{- end }}
