{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* The brokers' right to read their hosts' labels, and the checks of the values for zones. */}}
{{- $app := include "kraft.name" . }}
{{- $label := include "kraft.zoneLabel" . }}
{{- $account := include "kraft.serviceAccount" . }}
{{- if and (not $label) (eq (dig "spread" "" (.Values.zones | default dict)) "required") }}
{{- fail "zones.spread=required needs zones.enabled=true" }}
{{- end }}
{{- if $label }}
{{- if not $account }}
{{- fail "zones.enabled lets the pods' service account read the hosts, so they need one of their own: set serviceAccount.create=true or serviceAccount.name" }}
{{- end }}
{{- if include "kraft.setting" (list . .Values.brokers "broker.rack") }}
{{- fail "zones.enabled gives each broker its rack: remove broker.rack from config and from brokers.env" }}
{{- end }}
{{- if dig "createClusterRole" true .Values.zones }}

{{/* Whoever can grant the right has it, and so can look at the hosts before any broker stops. */}}
{{- range until (int .Values.brokers.replicas) }}
{{- $pod := printf "%s-broker-%d" $app . }}
{{- with lookup "v1" "Pod" $.Release.Namespace $pod | dig "spec" "nodeName" "" }}
{{- $host := lookup "v1" "Node" "" . }}
{{- if and $host (not (dig "metadata" "labels" $label "" $host)) }}
{{- fail (printf "%s could not start again, because its host has no zone: run 'kubectl label node %s %s=ZONE', or correct zones.label" $pod . $label) }}
{{- end }}
{{- end }}
{{- end }}
{{- $name := printf "%s.%s.zones" $app .Release.Namespace }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels: {{- include "kraft.labels" . | nindent 4 }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  labels: {{- include "kraft.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ quote $account }}, namespace: {{ quote .Release.Namespace }}}
{{- end }}
{{- end }}
