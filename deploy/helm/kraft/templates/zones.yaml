{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* The brokers' right to read their hosts' labels, and the checks of the values for zones. */}}
{{- $app := include "kraft.name" . }}
{{- $label := include "kraft.zoneLabel" . }}
{{- $account := include "kraft.serviceAccount" . }}
{{- $required := eq (dig "spread" "" (.Values.zones | default dict)) "required" }}
{{- if and $required (not $label) }}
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

{{/* Whoever can grant the right has it, and so can look at the hosts before any pod stops. */}}
{{- range $role, $values := dict "controller" .Values.controllers "broker" .Values.brokers }}
{{- $zones := list }}
{{- range until (int $values.replicas) }}
{{- $pod := printf "%s-%s-%d" $app $role . }}
{{- with lookup "v1" "Pod" $.Release.Namespace $pod | dig "spec" "nodeName" "" }}
{{- $host := lookup "v1" "Node" "" . }}
{{- $zone := dig "metadata" "labels" $label "" $host }}
{{- if and $host (not $zone) (or (eq $role "broker") $required) }}
{{- fail (printf "%s could not start again, because its host has no zone: run 'kubectl label node %s %s=ZONE', or correct zones.label" $pod . $label) }}
{{- end }}
{{- if $zone }}{{ $zones = append $zones $zone }}{{ end }}
{{- end }}
{{- end }}
{{- $live := lookup "apps/v1" "StatefulSet" $.Release.Namespace (print $app "-" $role) | dig "spec" "template" "spec" "topologySpreadConstraints" list }}
{{- $new := include "kraft.spread" (dict "root" $ "role" $role "values" $values) }}
{{- if and $required (contains "minDomains" $new) (not (contains "minDomains" (toJson $live))) (lt (len (uniq $zones)) (min 3 (len $zones))) }}
{{- fail (printf "the %ss are in the zones %s, so zones.spread=required would leave one pending: keep zones.spread=preferred until they span three (see docs/prepare/zones.md)" $role (join ", " $zones)) }}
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
