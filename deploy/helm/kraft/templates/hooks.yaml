{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* The Jobs that check and drain before a change, and unregister brokers and apply the file after it. */}}
{{/* Each is like the first pod of a role under the new values, so what would keep that pod from starting fails a check first. */}}
{{/* A rollback applies nothing: the older file would prune newer topics, shorten retention, and fail on added partitions. */}}
{{- $app := include "kraft.name" . }}
{{- $apply := .Values.apply | default dict }}
{{- $holds := compact (.Values.hold | default list) }}
{{- $applies := and (not $holds) (include "kraft.applyFile" . | ne "{}") }}
{{/* An installation cannot be checked if its parts may come later: from a parent chart, or as an image that is loaded onto the hosts by hand. */}}
{{- $checks := or (include "kraft.isSubchart" . | ne "") (eq .Values.image.pullPolicy "Never") | ternary "pre-upgrade" "pre-install,pre-upgrade" }}
{{- $hooks := dict "check-controller" $checks "check-broker" $checks "before-upgrade" "pre-upgrade" "before-rollback" "pre-rollback"
  "after-change" (print ($applies | ternary "post-install," "") "post-upgrade") "after-rollback" "post-rollback" }}

{{/* A pod that does not start may need this very change. The containers of a dead host stay ready, since no kubelet reports on them. */}}
{{- $guarded := and (not $holds) (dig "requireHealthy" true (.Values.update | default dict)) }}
{{- $brokers := .Values.brokers.replicas }}
{{- $brokers = lookup "apps/v1" "StatefulSet" .Release.Namespace (print $app "-broker") | dig "spec" "replicas" $brokers | min $brokers }}
{{- $started := true }}
{{- $serving := "" }}
{{- range $pod := include "kraft.pods" . | fromJsonArray }}
{{- range .status.containerStatuses }}{{ $started = and $started .ready }}{{ end }}
{{- range .status.conditions }}
{{- if and (eq .type "Ready") (eq .status "True") (eq $pod.metadata.labels.role "broker") (not $pod.metadata.deletionTimestamp) }}
{{- $serving = $serving | default (printf "%s.%s-broker:9092" $pod.metadata.name $app) }}
{{- end }}
{{- end }}
{{- end }}

{{- range $name, $events := $hooks }}
{{- $check := hasPrefix "check-" $name }}
{{- $after := hasPrefix "after-" $name }}
{{- $withFile := and $applies (eq $name "after-change") }}
{{- $role := $check | ternary (trimPrefix "check-" $name) "broker" }}
{{- $values := get $.Values (print $role "s") }}
{{- $pod := dict "root" $ "role" $role "values" $values }}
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
    helm.sh/hook-weight: {{ $check | ternary "-1" "0" | quote }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  {{- if and $check $.Release.IsUpgrade }}{{/* an installation may have to wait for new hosts */}}
  activeDeadlineSeconds: 90 # for a pod that gets no image, host or volume
  {{- end }}
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels: {{ merge (dict "app" (print $app "-hook")) ($values.podLabels | default dict) | toJson }}
      annotations: {{ toJson $values.podAnnotations }}
    spec:
      {{- include "kraft.pod" $pod | trim | nindent 6 }}
      hostname: {{ $app }}-{{ $role }}-0
      restartPolicy: Never
      terminationGracePeriodSeconds: 1
      containers:
        - name: kraft
          {{- include "kraft.container" $pod | trim | nindent 10 }}
          args: # the release's ConfigMaps are still the old ones before a change, so the files are given here
            - bash
            - -c
            - {{ $.Files.Get "files/lifecycle.sh" | replace "$" "$$" | toJson }}
            - lifecycle.sh
            - {{ $check | ternary "check" ($after | ternary "after-change" "before-change") }}
            - {{ include "kraft.properties" $ | replace "$" "$$" | toJson }}
          env:
            - {name: BROKER_COUNT, value: {{ quote $.Values.brokers.replicas }}}
            {{- if or $.Values.brokers.drainOnScaleDown (eq $name "before-rollback") }}{{/* a refused rollback would leave the release pending */}}
            - {name: DRAIN, value: "yes"}
            {{- end }}
            {{- if and (eq $name "before-upgrade") $guarded }}
            - {name: READY_BROKER, value: {{ quote $serving }}}
            - {name: FIRST_TO_STOP, value: "{{ if $started }}{{ add $.Values.controllers.replicas -1 }} {{ add $brokers 99 }}{{ end }}"}
            {{- end }}
            {{- if $withFile }}
            - {name: APPLY_FILE, value: /etc/kraft/apply.json}
            - {name: APPLY_PRUNE, value: {{ join "," $apply.prune | quote }}}
            {{- end }}
            {{- include "kraft.env" $pod | trim | nindent 12 }}
          resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {cpu: 1, memory: 512Mi}}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
            {{- if $withFile }}
            - {name: apply, mountPath: /etc/kraft}
            {{- end }}
            {{- include "kraft.volumeMounts" $pod | trim | nindent 12 }}
      volumes:
        - {name: data, emptyDir: {}}
        - {name: config, emptyDir: {}}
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
