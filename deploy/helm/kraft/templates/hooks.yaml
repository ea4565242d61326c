{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* The Jobs that check and drain before a change, and unregister brokers and apply the file after it. */}}
{{/* Each is like the first pod of a role under the new values, so what would keep that pod from starting fails a check first. */}}
{{/* A rollback applies nothing: the older file would prune newer topics, shorten retention, and fail on added partitions. */}}
{{- $app := include "kraft.name" . }}
{{- $apply := .Values.apply | default dict }}
{{- $holds := compact (.Values.hold | default list) }}
{{- $applies := include "kraft.applyFile" . | ne "{}" }}
{{/* An installation cannot be checked if its parts may come later: from a parent chart, or as an image that is loaded onto the hosts by hand. */}}
{{- $checks := or (include "kraft.isSubchart" . | ne "") (eq .Values.image.pullPolicy "Never") | ternary "pre-upgrade" "pre-install,pre-upgrade" }}
{{- $hooks := dict "check-controller" $checks "check-broker" $checks "before-upgrade" "pre-upgrade" "before-rollback" "pre-rollback"
  "after-rollback" "post-rollback" }}
{{/* Argo CD starts a later wave only when all pods are ready, and no other sync meanwhile. So nothing may follow the pods while one is held. */}}
{{- if not $holds }}{{ $_ := set $hooks "after-change" (print ($applies | ternary "post-install," "") "post-upgrade") }}{{ end }}
{{- $spreadRoles := list }}
{{- if and (include "kraft.zoneLabel" .) (dig "createClusterRole" true (.Values.zones | default dict)) }}
{{- $_ := set $hooks "check-zones" "pre-upgrade" }}
{{- range list "controller" "broker" }}
{{- $spread := include "kraft.spread" (dict "root" $ "role" . "values" (get $.Values (print . "s"))) }}
{{- if and (eq (dig "spread" "" $.Values.zones) "required") (contains "minDomains" $spread) }}{{ $spreadRoles = append $spreadRoles . }}{{ end }}
{{- end }}
{{- end }}
{{- $update := .Values.update | default dict }}
{{- $script := print (include "kraft.file" (list . "lifecycle.sh")) (include "kraft.file" (list . "hooks.sh")) }}

{{- range $name, $events := $hooks }}
{{- $check := hasPrefix "check-" $name }}
{{- $after := hasPrefix "after-" $name }}
{{- $zones := eq $name "check-zones" }}
{{- /* A refused rollback would leave the release pending. */}}
{{- $drains := or (eq $name "before-rollback") (and (eq $name "before-upgrade") $.Values.brokers.drainOnScaleDown) }}
{{- $withFile := and $applies (eq $name "after-change") }}
{{- $role := eq $name "check-controller" | ternary "controller" "broker" }}
{{- $values := get $.Values (print $role "s") }}
{{- $pod := dict "root" $ "role" $role "values" $values }}
{{- if $zones }}
{{- $_ := set $pod "account" (include "kraft.zoneChecker" $) }}
{{- else if or $after (not (dig "create" false ($.Values.serviceAccount | default dict))) }}{{/* else it may not exist yet */}}
{{- $_ := set $pod "account" (include "kraft.serviceAccount" $) }}
{{- end }}
{{- $parts := dict "namespace" $.Release.Namespace "needs" list "env" (include "kraft.env" $pod | fromYamlArray) "volumes" (include "kraft.volumes" $pod | fromYamlArray)
  "mounts" (include "kraft.volumeMounts" $pod | fromYamlArray) }}
{{- if not $after }}{{ include "kraft.makeOptional" $parts }}{{ end }}
{{- $command := "before-change" }}
{{- $workSeconds := 120 }}
{{- if $check }}{{ $command = $zones | ternary $name "check" }}{{ $workSeconds = 0 }}
{{- else if $after }}{{ $command = "after-change" }}{{ $workSeconds = 900 }}
{{- else if $drains }}{{ $workSeconds = 86400 }}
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
    {{- if eq $name "after-change" }}{{/* behind the pods and a parent chart's objects, but before the CronJob; see backup.yaml */}}
    argocd.argoproj.io/hook: Sync
    argocd.argoproj.io/sync-wave: "1000"
    {{- end }}
spec:
  backoffLimit: 0
  activeDeadlineSeconds: {{ add (dig "checkSeconds" 240 $update) $workSeconds }} # also for a pod that gets no image, host or volume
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
            - {{ $script | replace "$" "$$" | toJson }}
            - hooks.sh
            - {{ $command }}
            - {{ include "kraft.properties" $ | replace "$" "$$" | toJson }}
          env:
            - {name: BROKER_COUNT, value: {{ quote $.Values.brokers.replicas }}}
            - {name: CONTROLLER_COUNT, value: {{ quote $.Values.controllers.replicas }}}
            - {name: NEW_CLUSTER_ID, value: {{ quote $.Values.clusterId }}}
            - {name: NEEDS, value: {{ join "\n" $parts.needs | toJson }}}
            {{- if and $check (not (and (include "kraft.setting" (list $ $values "default.replication.factor")) (include "kraft.setting" (list $ $values "min.insync.replicas")))) }}
            - {name: NEEDS_DEFAULT_COPIES, value: "yes"}
            {{- end }}
            {{- if $zones }}
            - {name: ZONE_LABEL, value: {{ include "kraft.zoneLabel" $ | quote }}}
            - {name: SPREAD_ROLES, value: {{ join " " $spreadRoles | quote }}}
            {{- end }}
            {{- if $drains }}
            - {name: DRAIN, value: "yes"}
            {{- end }}
            {{- if and (eq $name "before-upgrade") (not $holds) (dig "requireHealthy" true $update) }}
            - {name: REQUIRE_HEALTHY, value: "yes"}
            {{- end }}
            {{- if $withFile }}
            - {name: APPLY_FILE, value: /etc/kraft/apply.json}
            - {name: APPLY_PRUNE, value: {{ join "," $apply.prune | quote }}}
            {{- end }}
            {{- toYaml $parts.env | nindent 12 }}
          resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {cpu: 1, memory: 512Mi}}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
            {{- if $withFile }}
            - {name: apply, mountPath: /etc/kraft}
            {{- end }}
            {{- if $zones }}
            - {name: kraft-api, mountPath: /etc/kraft-api, readOnly: true}
            {{- end }}
            - {name: kraft-installed, mountPath: /etc/kraft-installed}
            {{- toYaml $parts.mounts | nindent 12 }}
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
        {{- if $zones }}{{ include "kraft.zoneVolumes" $pod | trim | nindent 8 }}{{ end }}
        - {name: kraft-installed, configMap: {name: {{ $app }}, optional: true}}
        {{- with $parts.volumes }}{{ toYaml . | nindent 8 }}{{ end }}
{{- end }}
