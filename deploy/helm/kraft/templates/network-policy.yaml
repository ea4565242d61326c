{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* Who may connect to the nodes. What they connect to, such as a store or a mirror's source, is not limited. */}}
{{/* Whoever reaches a controller without logins can change every config, and clients have no business there. So that port is closed even */}}
{{/* without `enabled`, which --reuse-values keeps at false. The brokers are then not selected, and stay as open as they were. */}}
{{- $app := include "kraft.name" . }}
{{- $policy := .Values.networkPolicy | default dict }}
{{- $namespace := list (dict "podSelector" dict) }}{{/* an empty `from` would admit everybody */}}
{{- if and (not $policy.enabled) (or $policy.clients $policy.monitoring) }}
{{- fail "networkPolicy.clients and networkPolicy.monitoring need networkPolicy.enabled=true" }}
{{- end }}
{{- if or $policy.enabled (dig "closeControllers" true $policy) }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $app }}{{ if not $policy.enabled }}-controller-port{{ end }}
  labels: {{- include "kraft.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {app: {{ $app }}{{ if not $policy.enabled }}, role: controller{{ end }}}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector: {matchLabels: {app: {{ $app }}}}
        - podSelector: {matchLabels: {app: {{ $app }}-hook}}
    {{- if $policy.enabled }}
    - ports: [{port: 9092}]
      from: {{ $policy.clients | default $namespace | toJson }}
    - ports: [{port: 9404}]
      from: {{ $policy.monitoring | default $namespace | toJson }}
    {{- if .Values.external.type }}
    - ports: [{port: 9094}] # a Service hides the client's address, so external.sourceRanges limits this port
    {{- end }}
    {{- else }}
    - ports: [{port: 9404}]
    {{- end }}
{{- end }}
