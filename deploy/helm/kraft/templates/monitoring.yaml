{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* Scraping, alert rules and the dashboard of deploy/monitoring. */}}
{{- $app := include "kraft.name" . }}
{{- $labels := merge (dict) .Values.monitoring.labels (include "kraft.labels" . | fromYaml) }}
{{- $token := include "kraft.scrapeToken" . | fromJson }}
{{- if .Values.monitoring.podMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $app }}
  labels: {{ toJson $labels }}
spec:
  selector:
    matchLabels: {app: {{ $app }}}
  podMetricsEndpoints:
    - port: http
      {{- range list "kraft.http.tls" "kraft.http.metrics" }}
      {{- if ne (include "kraft.setting" (list $ $.Values.brokers .)) (include "kraft.setting" (list $ $.Values.controllers .)) }}
      {{- fail (printf "monitoring.podMonitor needs the same %s on brokers and controllers: set it in config" .) }}
      {{- end }}
      {{- end }}
      {{- if eq (include "kraft.setting" (list . .Values.brokers "kraft.http.tls")) "true" }}
      scheme: https
      tlsConfig:
        serverName: {{ $app }}
        {{- with .Values.tls.secretName }}
        ca: {secret: {name: {{ quote . }}, key: ca.crt}}
        {{- end }}
      {{- end }}
      {{- if and $token.generated (eq (include "kraft.setting" (list . .Values.brokers "kraft.http.metrics")) "token") }}
      {{- fail "with kraft.http.metrics=token, monitoring.podMonitor needs the token in monitoring.consoleSecretName" }}
      {{- else if $token }}
      authorization:
        credentials: {{ pick $token "name" "key" | toJson }}
      {{- end }}
      relabelings: # the alerts and the dashboard select by these
        - {action: replace, targetLabel: job, replacement: kraft}
        - {action: replace, targetLabel: kafka_cluster, replacement: "{{ .Release.Namespace }}/{{ $app }}"}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
{{- if .Values.monitoring.alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $app }}
  labels: {{ toJson $labels }}
spec: {{- include "kraft.file" (list . "alerts.yml") | nindent 2 }}
{{- end }}
{{- if .Values.monitoring.dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $app }}-dashboard
  labels: {{ merge (dict "grafana_dashboard" "1") $labels | toJson }}
data:
  kraft.json: {{ include "kraft.file" (list . "dashboard.json") | toJson }}
{{- end }}
