{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* Names, and the nodes' server.properties. */}}

{{- define "kraft.name" -}}
{{ contains "kraft" .Release.Name | ternary .Release.Name (print .Release.Name "-kraft") | trunc 40 | trimSuffix "-" }}
{{- end }}

{{- define "kraft.labels" -}}
app.kubernetes.io/name: kraft
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* Of all listeners. It is also the name of the brokers' internal one. */}}
{{- define "kraft.protocol" -}}
{{ if .Values.sasl.secretName }}SASL_{{ end }}{{ if .Values.tls.secretName }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end }}

{{- define "kraft.externalAddress" -}}
{{- with .Values.external -}}
{{ .host | default "$(HOST_IP)" }}:{{ if eq .type "NodePort" }}{ordinal+{{ int .firstNodePort }}}{{ else }}{{ int .port }}{{ end }}
{{- end }}
{{- end }}

{{- define "kraft.properties" -}}
{{- $name := include "kraft.name" . }}
{{- $protocol := include "kraft.protocol" . }}
{{- $voters := list }}
{{- range until (int .Values.controllers.replicas) }}
{{- $voters = append $voters (printf "%d@%s-controller-%d.%s-controller:9093" . $name . $name) }}
{{- end -}}
controller.quorum.voters={{ join "," $voters }}
default.replication.factor={{ min 3 (int .Values.brokers.replicas) }}
min.insync.replicas={{ ge (int .Values.brokers.replicas) 3 | ternary 2 1 }}
log.dirs=/var/lib/kafka/data/log
{{- if or (ne $protocol "PLAINTEXT") .Values.external.type }}
listener.security.protocol.map={{ $protocol }}:{{ $protocol }},CONTROLLER:{{ $protocol }}{{ if .Values.external.type }},EXTERNAL:{{ $protocol }}{{ end }}
inter.broker.listener.name={{ $protocol }}
{{- end }}
{{- if .Values.tls.secretName }}
ssl.truststore.location=/etc/kafka/secrets/ca.crt
{{- if .Values.tls.combinedPem }}
ssl.keystore.location=/etc/kafka/secrets/{{ .Values.tls.combinedPem }}
{{- else }}
config.providers=dir
ssl.keystore.type=PEM
ssl.keystore.key=${dir:/etc/kafka/secrets:tls.key}
ssl.keystore.certificate.chain=${dir:/etc/kafka/secrets:tls.crt}
{{- end }}
listener.name.{{ lower $protocol }}.ssl.client.auth={{ .Values.tls.clientAuth }}
{{- if .Values.external.type }}
listener.name.external.ssl.client.auth={{ .Values.tls.clientAuth }}
{{- end }}
{{- if not .Values.sasl.secretName }}
listener.name.controller.ssl.client.auth=required
{{- end }}
{{- end }}
{{- if .Values.sasl.secretName }}
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
{{- if .Values.external.type }}
listener.name.external.sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512
{{- end }}
{{- if .Values.sasl.acls }}
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:kraft-node{{ with index .Values.config "super.users" }};{{ . }}{{ end }}
{{- end }}
{{- end }}
{{- range $key, $value := .Values.config }}
{{- if and (kindIs "float64" $value) (eq (floor $value) $value) }}
{{ $key }}={{ int64 $value }}
{{- else if not (and (eq $key "super.users") $.Values.sasl.secretName $.Values.sasl.acls) }}
{{ $key }}={{ toString $value | replace "\\" "\\\\" | replace "\n" "\\n" }}
{{- end }}
{{- end }}
{{ end }}
