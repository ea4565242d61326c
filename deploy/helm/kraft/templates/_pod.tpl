{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* What the pods of the nodes and of the hooks share. Each takes a dict of root, role, and the values of that role. */}}

{{- define "kraft.pod" }}
automountServiceAccountToken: false
enableServiceLinks: false # their KRAFT_* variables would be read as settings
{{- with .root.Values.image.pullSecrets }}
imagePullSecrets: {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- range $key, $value := pick .values "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- with .account }}
serviceAccountName: {{ quote . }}
{{- end }}
securityContext:
  runAsNonRoot: true
  {{- if not (kindIs "invalid" .root.Values.fsGroup) }}
  fsGroup: {{ int64 .root.Values.fsGroup }}
  {{- end }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- end }}

{{- define "kraft.container" }}
{{- with .root.Values.image }}
image: {{ empty .digest | ternary (print .repository ":" (.tag | default $.root.Chart.AppVersion)) (print .repository "@" .digest) | quote }}
imagePullPolicy: {{ .pullPolicy }}
{{- end }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{- define "kraft.env" }}
{{- $all := .root.Values }}
{{- $broker := eq .role "broker" }}
{{- $name := print (include "kraft.name" .root) "-" .role }}
{{- $protocol := include "kraft.protocol" .root }}
- {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
- {name: NODE_ID_OFFSET, value: {{ $broker | ternary 100 0 | quote }}}
{{- $advertised := printf "%s://%s-{ordinal}.%s.$(NAMESPACE).svc:%d" ($broker | ternary $protocol "CONTROLLER") $name $name ($broker | ternary 9092 9093) }}
{{- if and $broker $all.external.type }}
{{- $advertised = print $advertised ",EXTERNAL://" (include "kraft.externalAddress" .root) }}
- {name: HOST_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
- {name: KAFKA_LISTENERS, value: "{{ $protocol }}://:9092,EXTERNAL://:9094"}
{{- end }}
- {name: KAFKA_CFG_ADVERTISED_LISTENERS, value: {{ quote $advertised }}}
{{- with and (not $broker) (dig "initialMode" "" ($all.autopilot | default dict)) }}
- {name: KRAFT_AUTOPILOT_INITIAL_MODE, value: {{ . }}}
{{- end }}
{{- if and $broker (include "kraft.zoneLabel" .root) (not (include "kraft.setting" (list .root .values "replica.selector.class"))) }}
- {name: KAFKA_REPLICA_SELECTOR_CLASS, value: org.apache.kafka.common.replica.RackAwareReplicaSelector}
{{- end }}
- {name: KAFKA_PROCESS_ROLES, value: {{ .role }}}
- {name: CLUSTER_ID, value: {{ quote $all.clusterId }}}
- {name: BROKERS, value: "{{ include "kraft.name" .root }}-broker:9092"}
{{- with $all.sasl.secretName }}
{{- range $prefix := list "KAFKA_INTER_BROKER" "KAFKA_CONTROLLER" }}
- {name: {{ $prefix }}_USER, value: kraft-node}
- {name: {{ $prefix }}_PASSWORD, valueFrom: {secretKeyRef: {name: {{ quote $all.sasl.secretName }}, key: node-password}}}
{{- end }}
{{- end }}
{{- with include "kraft.nodeMechanism" .root }}
- {name: NODE_MECHANISM, value: {{ . }}}
{{- end }}
{{- if ne $protocol "PLAINTEXT" }}
- {name: KRAFT_COMMAND_CONFIG, value: /dev/shm/kraft-server.properties.client} # kraft-admin acts as the node
{{- end }}
{{- with $all.monitoring.consoleSecretName }}
- {name: KRAFT_HTTP_TOKEN, valueFrom: {secretKeyRef: {name: {{ quote . }}, key: token}}}
{{- end }}
{{- range .values.env }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{- define "kraft.volumeMounts" }}
- {name: config, mountPath: /mnt/shared/config}
{{- if .root.Values.tls.secretName }}
- {name: tls, mountPath: /etc/kafka/secrets, readOnly: true}
{{- end }}
{{- range .values.volumeMounts }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{- define "kraft.volumes" }}
{{- with .root.Values.tls.secretName }}
- {name: tls, secret: {secretName: {{ quote . }}}}
{{- end }}
{{- range .values.volumes }}
- {{ toJson . }}
{{- end }}
{{- end }}
