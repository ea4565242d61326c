{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* How the nodes log in to each other, and how Prometheus proves that it may know names. */}}

{{/* The names of all keys and variables that the values state, in the form of variables, one on each line. A variable's value follows its name. */}}
{{- define "kraft.stated" -}}
{{- range $key, $_ := .Values.config }}
{{ regexReplaceAll "[.-]" $key "_" | upper }}=
{{- end }}
{{- range concat (.Values.controllers.env | default list) (.Values.brokers.env | default list) }}
{{ .name }}={{ .value }}
{{- end }}
{{- end }}

{{/* The mechanism that the chart chooses for the nodes. It is empty where they keep the image's PLAIN: inside TLS, which hides the password, and */}}
{{/* where the values have made a choice of their own. PLAIN needs no credential in the metadata log, so a new Secret cannot lock the nodes out. */}}
{{- define "kraft.nodeMechanism" -}}
{{- if eq (include "kraft.protocol" .) "SASL_PLAINTEXT" }}
{{- $own := "SASL_MECHANISM_CONTROLLER_PROTOCOL=|LISTENER_NAME_CONTROLLER_.*SASL_(ENABLED|JAAS)|SASL_JAAS_FILE=|auth\\.login\\.config|(CONTROLLER|INTER_BROKER)_(USER|PASSWORD)" }}
{{- $protocols := include "kraft.setting" (list . .Values.brokers "listener.security.protocol.map") | nospace | default "controller:sasl_plaintext" }}
{{- $usable := include "kraft.setting" (list . .Values.brokers "sasl.mechanism.inter.broker.protocol")
  | default (include "kraft.setting" (list . .Values.brokers "listener.name.sasl_plaintext.sasl.enabled.mechanisms"))
  | default (include "kraft.setting" (list . .Values.brokers "sasl.enabled.mechanisms")) | default "scram-sha-512" }}
{{- if and (contains "controller:sasl_plaintext" $protocols) (not (regexMatch $own (include "kraft.stated" .))) }}
{{- regexFind "scram-sha-512" $usable | default (regexFind "scram-sha-256" $usable) | upper }}
{{- end }}
{{- end }}
{{- end }}

{{/* Lines of server.properties. Without TLS, a client that tried PLAIN would send its password in clear before it is refused, */}}
{{/* so that is offered only if the values name users for it. lifecycle.sh adapts these lines while some nodes still use PLAIN. */}}
{{- define "kraft.mechanisms" -}}
{{- with include "kraft.nodeMechanism" . -}}
{{- $hasPlainUsers := regexMatch "_PLAIN_SASL_JAAS_CONFIG=|KAFKA_(CLIENT|BROKER)_(USER|PASSWORD)" (include "kraft.stated" $) -}}
sasl.enabled.mechanisms={{ if $hasPlainUsers }}PLAIN,{{ end }}SCRAM-SHA-256,SCRAM-SHA-512
sasl.mechanism.inter.broker.protocol={{ . }}
sasl.mechanism.controller.protocol={{ . }}
listener.name.controller.sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512
{{- else -}}
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
{{- end }}
{{- end }}

{{/* Not empty if the PodMonitor gets all series only with the nodes' token. */}}
{{- define "kraft.scrapesWithToken" -}}
{{- $metrics := include "kraft.setting" (list . .Values.brokers "kraft.http.metrics") | default "auto" }}
{{- $hasAuthorizer := or (and .Values.sasl.secretName .Values.sasl.acls) (contains "AUTHORIZER_CLASS_NAME=" (include "kraft.stated" .)) }}
{{- $hasToken := or .Values.monitoring.consoleSecretName (contains "HTTP_TOKEN=" (include "kraft.stated" .)) }}
{{- if .Values.monitoring.podMonitor }}
{{- if eq $metrics "token" }}yes
{{- else if and (eq $metrics "auto") $hasAuthorizer (or $hasToken (ne (include "kraft.setting" (list . .Values.brokers "kraft.http.console")) "open")) }}yes
{{- end }}
{{- end }}
{{- end }}

{{/* Where the PodMonitor finds that token, as JSON: the `name` and `key` of a Secret. The chart stores a `value` that stands in the values, */}}
{{/* and a job makes up a token that is `generated`. */}}
{{- define "kraft.scrapeToken" -}}
{{- $token := dict }}
{{- if include "kraft.scrapesWithToken" . }}
{{- $name := include "kraft.name" . }}
{{- $token = dict "name" (print $name "-metrics") "key" "token" "generated" true }}
{{- with index .Values.config "kraft.http.token" }}{{ $token = dict "name" (print $name "-http") "key" "token" "value" . }}{{ end }}
{{- with .Values.monitoring.consoleSecretName }}{{ $token = dict "name" . "key" "token" }}{{ end }}
{{- range .Values.brokers.env }}
{{- if hasSuffix "_HTTP_TOKEN" .name }}
{{- $token = dig "valueFrom" "secretKeyRef" (dict "name" (print $name "-http") "key" "token" "value" (.value | default "${")) . }}
{{- end }}
{{- end }}
{{- if contains "${" (toString $token.value) }}
{{- fail "monitoring.podMonitor needs kraft.http.token, which the chart cannot read: give it in monitoring.consoleSecretName instead" }}
{{- end }}
{{- end }}
{{- toJson $token }}
{{- end }}
