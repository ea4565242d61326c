{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* The controllers, with node ids from 0, and the brokers, with node ids from 100. */}}
{{- $app := include "kraft.name" . }}
{{- $update := .Values.update | default dict }}
{{- $token := include "kraft.scrapeToken" . | fromJson }}
{{- range $role, $values := dict "controller" .Values.controllers "broker" .Values.brokers }}
{{- $name := print $app "-" $role }}
{{- $broker := eq $role "broker" }}
{{- $zoned := include "kraft.zoneLabel" $ }}
{{- $selector := dict "app" $app "role" $role | toJson }}
{{- $pod := dict "root" $ "role" $role "values" $values "account" (include "kraft.serviceAccount" $) }}
{{- $https := eq (include "kraft.setting" (list $ $values "kraft.http.tls")) "true" | ternary ", scheme: HTTPS" "" }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "kraft.labels" $ | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # nodes need each other's names to become ready
  selector: {{ $selector }}
  ports:
    - {name: kafka, port: {{ $broker | ternary 9092 9093 }}}
    - {name: http, port: 9404}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "kraft.labels" $ | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{ $selector }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "kraft.labels" $ | nindent 4 }}
  {{- if $broker }}
  annotations:
    kraft/drained-to: {{ quote $values.replicas }} # for deploy/kubernetes/scale-guard.yaml; the chart makes its own check
  {{- end }}
spec:
  serviceName: {{ $name }}
  replicas: {{ $values.replicas }}
  podManagementPolicy: Parallel # a quorum needs several pods at once
  {{- if eq (dig "strategy" "" $update) "OnDelete" }}
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  {{- else }}
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}
  {{- end }}
  selector:
    matchLabels: {{ $selector }}
  template:
    metadata:
      labels: {{ merge (fromJson $selector) ($values.podLabels | default dict) | toJson }}
      annotations: {{ merge dict ($values.podAnnotations | default dict) (dict "kubectl.kubernetes.io/default-container" "kraft") | toJson }}
    spec:
      {{- include "kraft.pod" $pod | trim | nindent 6 }}
      terminationGracePeriodSeconds: {{ add (dig "waitSeconds" 86400 $update) 120 }}
      {{- with include "kraft.spread" $pod | fromJsonArray }}
      topologySpreadConstraints: {{ toJson . }}
      {{- end }}
      affinity:
        podAntiAffinity:
          {{- $apart := printf "{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: %s}}" $selector }}
          {{- if $values.onePerHost }}
          requiredDuringSchedulingIgnoredDuringExecution: [{{ $apart }}]
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {{ $apart }}}]
          {{- end }}
      {{- if $zoned }}
      initContainers: {{- include "kraft.zoneReader" $pod | trim | nindent 8 }}
      {{- end }}
      containers:
        - name: kraft
          {{- include "kraft.container" $pod | trim | nindent 10 }}
          args: [bash, /etc/kraft/lifecycle.sh, start-{{ $role }}]
          env:
            {{- if $token.generated }}{{/* optional, because --no-hooks leaves it out */}}
            - {name: KRAFT_HTTP_TOKEN, valueFrom: {secretKeyRef: {name: {{ $token.name }}, key: {{ $token.key }}, optional: true}}}
            {{- if not (include "kraft.setting" (list $ $values "kraft.http.console")) }}
            - {name: KRAFT_HTTP_CONSOLE, value: "off"} # Prometheus' token is to unlock nothing else
            {{- end }}
            {{- end }}
            {{- include "kraft.env" $pod | trim | nindent 12 }}
          ports:
            - {name: http, containerPort: 9404}
          resources: {{ toJson $values.resources }}
          startupProbe:
            httpGet: {path: /startupz, port: http{{ $https }}}
            periodSeconds: 2
            failureThreshold: 1000000 # a held pod must not be restarted
            terminationGracePeriodSeconds: 120
          livenessProbe:
            httpGet: {path: /livez, port: http{{ $https }}}
            timeoutSeconds: 5
            terminationGracePeriodSeconds: 120
          readinessProbe: # an update or a drain of hosts goes on once this pod is in sync and DNS caches have its new address
            httpGet: {path: "/readyz?{{ $broker | ternary "replicas" "quorum" }}=1", port: http{{ $https }}}
            initialDelaySeconds: {{ dig "dnsCacheSeconds" 35 $update | int }}
            periodSeconds: 2
          lifecycle:
            preStop: # wait while stopping would cost a partition or the quorum
              exec:
                command: [timeout, {{ dig "waitSeconds" 86400 $update | int | quote }}, bash, /etc/kraft/lifecycle.sh, wait-to-stop]
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
            - {name: lifecycle, mountPath: /etc/kraft}
            - {name: kraft-hold, mountPath: /etc/kraft-hold}
            {{- if $zoned }}
            - {name: kraft-zone, mountPath: /etc/kraft-zone, readOnly: true}
            {{- end }}
            {{- include "kraft.volumeMounts" $pod | trim | nindent 12 }}
      volumes:
        - {name: lifecycle, configMap: {name: {{ include "kraft.lifecycleMap" $ }}}}
        - {name: config, configMap: {name: {{ include "kraft.configMap" $ }}}}
        - {name: kraft-hold, configMap: {name: {{ $app }}-hold, optional: true}}
        {{- if $zoned }}{{ include "kraft.zoneVolumes" $pod | trim | nindent 8 }}{{ end }}
        {{- include "kraft.volumes" $pod | trim | nindent 8 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote $values.storage.size }}}
{{- end }}
