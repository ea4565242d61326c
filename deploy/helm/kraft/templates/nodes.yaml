{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* The controllers, with node ids from 0, and the brokers, with node ids from 100. */}}
{{- $app := include "kraft.name" . }}
{{- $protocol := include "kraft.protocol" . }}
{{- range $role, $values := dict "controller" .Values.controllers "broker" .Values.brokers }}
{{- $name := print $app "-" $role }}
{{- $broker := eq $role "broker" }}
{{- $external := and $broker $.Values.external.type }}
{{- $selector := dict "app" $app "role" $role | toJson }}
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
  annotations:
    kraft/quorum: {{ printf "%d controllers of cluster %s" (int $.Values.controllers.replicas) $.Values.clusterId | quote }}
spec:
  serviceName: {{ $name }}
  replicas: {{ $values.replicas }}
  podManagementPolicy: Parallel # a quorum needs several pods at once
  selector:
    matchLabels: {{ $selector }}
  template:
    metadata:
      labels: {{ $selector }}
      annotations:
        kraft/config: {{ include "kraft.properties" $ | sha256sum | quote }} # a change restarts the pods
        {{- with $values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false # their KRAFT_* variables would be read as settings
      terminationGracePeriodSeconds: 240
      {{- with $.Values.image.pullSecrets }}
      imagePullSecrets: {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
      {{- range $key, $value := pick $values "nodeSelector" "tolerations" "topologySpreadConstraints" }}
      {{- if $value }}
      {{ $key }}: {{ toJson $value }}
      {{- end }}
      {{- end }}
      affinity:
        podAntiAffinity:
          {{- $apart := printf "{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: %s}}" $selector }}
          {{- if $values.onePerHost }}
          requiredDuringSchedulingIgnoredDuringExecution: [{{ $apart }}]
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {{ $apart }}}]
          {{- end }}
      securityContext:
        runAsNonRoot: true
        {{- with $.Values.fsGroup }}
        fsGroup: {{ int64 . }}
        {{- end }}
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: kraft
          image: "{{ $.Values.image.repository }}:{{ $.Values.image.tag }}"
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          env:
            - {name: CLUSTER_ID, value: {{ quote $.Values.clusterId }}}
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: NODE_ID_OFFSET, value: {{ $broker | ternary 100 0 | quote }}}
            - {name: KAFKA_PROCESS_ROLES, value: {{ $role }}}
            {{- $advertised := printf "%s://%s-{ordinal}.%s.$(NAMESPACE).svc:%d" ($broker | ternary $protocol "CONTROLLER") $name $name ($broker | ternary 9092 9093) }}
            {{- if $external }}
            {{- $advertised = print $advertised ",EXTERNAL://" (include "kraft.externalAddress" $) }}
            - {name: HOST_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
            - {name: KAFKA_LISTENERS, value: "{{ $protocol }}://:9092,EXTERNAL://:9094"}
            {{- end }}
            - {name: KAFKA_CFG_ADVERTISED_LISTENERS, value: {{ quote $advertised }}}
            {{- with $.Values.sasl.secretName }}
            {{- range $prefix := list "KAFKA_INTER_BROKER" "KAFKA_CONTROLLER" }}
            - {name: {{ $prefix }}_USER, value: kraft-node}
            - {name: {{ $prefix }}_PASSWORD, valueFrom: {secretKeyRef: {name: {{ quote $.Values.sasl.secretName }}, key: node-password}}}
            {{- end }}
            {{- end }}
            {{- if ne $protocol "PLAINTEXT" }}
            - {name: KRAFT_COMMAND_CONFIG, value: /dev/shm/kraft-server.properties.client} # kraft-admin acts as the node
            {{- end }}
            {{- with $.Values.monitoring.consoleSecretName }}
            - {name: KRAFT_HTTP_TOKEN, valueFrom: {secretKeyRef: {name: {{ quote . }}, key: token}}}
            {{- end }}
            {{- with $values.env }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: http, containerPort: 9404}
          resources: {{ toJson $values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          startupProbe:
            httpGet: {path: /startupz, port: http}
            periodSeconds: 2
            failureThreshold: 900
          livenessProbe:
            httpGet: {path: /livez, port: http}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: "/readyz?replicas=1", port: http} # a rolling update waits for the replicas
            periodSeconds: 2
          {{- if gt (int $values.replicas) 2 }}
          lifecycle:
            preStop: # wait while stopping would cost a partition or the quorum; with fewer pods, waiting cannot help
              exec:
                command: [timeout, "120", sh, -c, "until wget -q -O /dev/null http://127.0.0.1:9404/can-restart; do sleep 1; done"]
          {{- end }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
            - {name: config, mountPath: /mnt/shared/config}
            {{- if $.Values.tls.secretName }}
            - {name: tls, mountPath: /etc/kafka/secrets, readOnly: true}
            {{- end }}
      volumes:
        - name: config
          configMap: {name: {{ $app }}}
        {{- with $.Values.tls.secretName }}
        - name: tls
          secret: {secretName: {{ quote . }}}
        {{- end }}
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
