{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* Names, and the nodes' server.properties. */}}
{{/* Values that are newer than 0.2.0 are read with a default, because `helm upgrade --reuse-values` leaves them out. */}}

{{- define "kraft.name" -}}
{{ contains "kraft" .Release.Name | ternary .Release.Name (print .Release.Name "-kraft") | trunc 40 | trimSuffix "-" }}
{{- end }}

{{- define "kraft.labels" -}}
{{ dict "app.kubernetes.io/name" "kraft" "app.kubernetes.io/instance" .Release.Name "app.kubernetes.io/managed-by" .Release.Service
  | mergeOverwrite (deepCopy (.Values.labels | default dict)) | toYaml }}
{{- end }}

{{- define "kraft.serviceAccount" -}}
{{ with .Values.serviceAccount }}{{ .name | default (.create | default false | ternary (include "kraft.name" $) "") }}{{ end }}
{{- end }}

{{/* The account of the job that checks the zones. One that the chart does not create exists by then, and may have the image's pull Secrets. */}}
{{- define "kraft.zoneChecker" -}}
{{ if dig "create" false (.Values.serviceAccount | default dict) }}{{ include "kraft.name" . }}-check-zones{{ else }}{{ include "kraft.serviceAccount" . }}{{ end }}
{{- end }}

{{/* A parent chart can bring accounts and volumes that do not exist before the installation. */}}
{{- define "kraft.isSubchart" -}}
{{ if contains "/charts/" .Template.BasePath }}yes{{ end }}
{{- end }}

{{- define "kraft.configMap" -}}
{{ include "kraft.name" . }}-{{ include "kraft.properties" . | sha256sum | trunc 10 }}
{{- end }}

{{/* (list ROOT NAME) */}}
{{- define "kraft.file" -}}
{{ print "files/" (last .) | (first .).Files.Get | required (printf "files/%s of the chart is missing or empty: fetch the whole chart again" (last .)) }}
{{- end }}

{{- define "kraft.lifecycleMap" -}}
{{ include "kraft.name" . }}-lifecycle-{{ include "kraft.file" (list . "lifecycle.sh") | sha256sum | trunc 10 }}
{{- end }}

{{/* A JSON list of the nodes' pods as they are now. It is empty in `helm template`. */}}
{{- define "kraft.pods" -}}
{{- $pods := list }}
{{- range (lookup "v1" "Pod" .Release.Namespace "").items }}
{{- if eq (dig "metadata" "labels" "app" "" .) (include "kraft.name" $) }}{{ $pods = append $pods . }}{{ end }}
{{- end }}
{{- toJson $pods }}
{{- end }}

{{/* (list ROOT ROLE-VALUES KEY): the value that a node gets for KEY from its `env`, or else from `config`. */}}
{{- define "kraft.setting" -}}
{{- $key := last . }}
{{- $value := dig $key "" (first .).Values.config }}
{{- $name := $key | replace "." "_" | upper }}
{{- $env := (index . 1).env }}
{{- range $variable := list (print "KAFKA_CFG_" $name) (print "KAFKA_" $name) ($name | trimPrefix "KRAFT_" | print "KRAFT_") (print "KRAFT_" $name) }}
{{- range $env }}
{{- if eq .name $variable }}
{{- $value = required (printf "the chart must know %s: set it in config, or give %s a plain value" $key .name) .value }}
{{- end }}
{{- end }}
{{- end }}
{{- $value | toString | trim | lower }}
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
{{- $servers := list }}
{{- range until (int .Values.controllers.replicas) }}
{{- $servers = append $servers (printf "%s-controller-%d.%s-controller:9093" $name . $name) }}
{{- end -}}
controller.quorum.bootstrap.servers={{ join "," $servers }}
log.dirs=/var/lib/kafka/data/log
{{- /* Pods can have public addresses, and a load balancer can keep a client's. NetworkPolicies decide who gets in. */}}
kraft.open.listener.networks=0.0.0.0/0,::/0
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
{{ include "kraft.mechanisms" . }}
{{- if .Values.external.type }}
listener.name.external.sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512
{{- end }}
{{- if .Values.sasl.acls }}
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:kraft-node{{ with index .Values.config "super.users" }};{{ . }}{{ end }}
{{- else }}
{{- /* A node that merely lacked the key would be refused by a cluster that has had ACLs. */}}
authorizer.class.name=
{{- end }}
{{- end }}
{{- if kindIs "bool" .Values.syncWrites }}
log.flush.interval.messages={{ ternary "1" "9223372036854775807" .Values.syncWrites }}
{{- end }}
{{- range $key, $value := .Values.config }}
{{- if not (kindIs "string" $value) }}
{{ $key }}={{ toJson $value }}
{{- else if not (and (eq $key "super.users") $.Values.sasl.secretName $.Values.sasl.acls) }}
{{ $key }}={{ $value | replace "\\" "\\\\" | replace "\n" "\\n" | replace "\r" "\\r" }}
{{- end }}
{{- end }}
{{ end }}

{{/* The file for kraft-admin apply; {} if there is nothing to apply. An empty list is the default, so `all` does not prune it. */}}
{{- define "kraft.applyFile" -}}
{{- $file := dict }}
{{- range $section, $entries := pick (.Values.apply | default dict) "topics" "users" "acls" "quotas" }}
{{- if or $entries (has $section ($.Values.apply.prune | default list)) }}{{ $_ := set $file $section $entries }}{{ end }}
{{- end }}
{{- toPrettyJson $file }}
{{- end }}

{{/* (list PATH VALUE): fails on a number that YAML's floating point has rounded, at any depth. */}}
{{- define "kraft.checkNumbers" }}
{{- $path := first . }}
{{- $value := last . }}
{{- if or (kindIs "map" $value) (kindIs "slice" $value) }}
{{- range $key, $inner := $value }}{{ include "kraft.checkNumbers" (list (print $path "." $key) $inner) }}{{ end }}
{{- else if and (kindIs "float64" $value) (or (ge $value 9007199254740992.0) (le $value -9007199254740992.0)) }}
{{- fail (printf "%s is too large to keep its digits as a number: write it in quotes" (trimPrefix "." $path)) }}
{{- end }}
{{- end }}
