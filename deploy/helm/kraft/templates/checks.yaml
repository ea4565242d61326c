{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* Refuses values that would expose or break a cluster. */}}
{{- with .Values }}
{{- if and .external.type (not .sasl.secretName) (not (and .tls.secretName (eq .tls.clientAuth "required"))) (not .external.allowAnonymous) }}
{{- fail "external.type would open the cluster to anyone: set sasl.secretName, tls.clientAuth=required or external.allowAnonymous=true" }}
{{- end }}
{{- if and (eq .external.type "LoadBalancer") (not (and .external.host (or (contains "{ordinal}" .external.host) (eq (int .brokers.replicas) 1)))) }}
{{- fail "each LoadBalancer needs a name of its own: set external.host, such as kafka-{ordinal}.example.com" }}
{{- end }}
{{- if and (not .tls.secretName) (or .tls.combinedPem (ne .tls.clientAuth "none")) }}
{{- fail "tls.combinedPem and tls.clientAuth need tls.secretName" }}
{{- end }}
{{- end }}

{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (print (include "kraft.name" .) "-controller") }}
{{- $before := index (.metadata.annotations | default dict) "kraft/quorum" }}
{{- $now := printf "%d controllers of cluster %s" (int $.Values.controllers.replicas) $.Values.clusterId }}
{{- if and $before (ne $before $now) }}
{{- fail (printf "controllers.replicas and clusterId cannot change: this release has %s" $before) }}
{{- end }}
{{- end }}
