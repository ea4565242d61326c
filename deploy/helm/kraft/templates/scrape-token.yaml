{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* The Secret with which the PodMonitor gets the names of topics and groups, unless the values name one. */}}
{{/* Argo CD renders the chart without a cluster, so a random token in a template would change at each sync, while the pods keep the old one. */}}
{{/* A job therefore creates the Secret if it does not exist. */}}
{{- $token := include "kraft.scrapeToken" . | fromJson }}
{{- $labels := include "kraft.labels" . | fromYaml }}
{{- if $token.value }}
---
apiVersion: v1
kind: Secret
metadata: {{ dict "name" $token.name "labels" $labels | toJson }}
stringData: {{ dict $token.key (trim $token.value) | toJson }}
{{- else if $token.generated }}
{{- $app := include "kraft.name" . }}
{{- $name := print $app "-make-token" }}
{{- $hook := dict "helm.sh/hook" "pre-install,pre-upgrade" "helm.sh/hook-weight" "-2" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded,hook-failed" }}
{{- $metadata := dict "name" $name "labels" $labels "annotations" $hook | toJson }}
{{- /* As in zones.yaml, an account that exists already may have the image's pull Secrets. */}}
{{- $account := dig "create" false (.Values.serviceAccount | default dict) | ternary "" (include "kraft.serviceAccount" .) | default $name }}
{{- $pod := dict "root" . "role" "broker" "values" .Values.brokers "account" $account }}
{{- if eq $account $name }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{ $metadata }}
{{- with (lookup "v1" "ServiceAccount" .Release.Namespace "default").imagePullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{ $metadata }}
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{ $metadata }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ quote $account }}, namespace: {{ quote .Release.Namespace }}}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  labels: {{ toJson $labels }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: {{ dig "checkSeconds" 240 (.Values.update | default dict) }}
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels: {{ merge (dict "app" (print $app "-hook")) (.Values.brokers.podLabels | default dict) | toJson }}
      annotations: {{ toJson .Values.brokers.podAnnotations }}
    spec:
      {{- include "kraft.pod" $pod | trim | nindent 6 }}
      restartPolicy: Never
      terminationGracePeriodSeconds: 1
      containers:
        - name: kraft
          {{- include "kraft.container" $pod | trim | nindent 10 }}
          args:
            - bash
            - -c
            - {{ print (include "kraft.file" (list . "lifecycle.sh")) (include "kraft.file" (list . "hooks.sh")) | replace "$" "$$" | toJson }}
            - hooks.sh
            - make-token
          env: # with the label of the instance, Argo CD would prune the Secret
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: BROKERS, value: "{{ $app }}-broker:9092"}
            - {name: TOKEN_METADATA, value: {{ dict "name" $token.name "labels" (omit $labels "app.kubernetes.io/instance" "app.kubernetes.io/managed-by") | toJson | quote }}}
          resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {cpu: 1, memory: 512Mi}}
          volumeMounts:
            - {name: kraft-api, mountPath: /etc/kraft-api, readOnly: true}
      volumes: {{- include "kraft.zoneVolumes" $pod | trim | nindent 8 }}
{{- end }}
