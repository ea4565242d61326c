{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* What a pod needs to span zones. Those but the first take the dict of _pod.tpl. */}}

{{/* The label of the hosts that names their zone; empty while zones are off. */}}
{{- define "kraft.zoneLabel" -}}
{{ with .Values.zones }}{{ if .enabled }}{{ .label | default "topology.kubernetes.io/zone" }}{{ end }}{{ end }}
{{- end }}

{{/* A JSON list: the role's own constraints, and one for zones unless they have that. */}}
{{- define "kraft.spread" -}}
{{- $label := include "kraft.zoneLabel" .root }}
{{- $constraints := .values.topologySpreadConstraints | default list }}
{{- range $constraints }}{{ if eq (toString .topologyKey) $label }}{{ $label = "" }}{{ end }}{{ end }}
{{- if $label }}
{{/* The scheduler compares only the zones that have a usable host, unless minDomains says how many there must be. */}}
{{- $rule := eq (dig "spread" "" .root.Values.zones) "required" | ternary (dict "whenUnsatisfiable" "DoNotSchedule" "minDomains" 3) (dict "whenUnsatisfiable" "ScheduleAnyway") }}
{{- $selector := dict "matchLabels" (dict "app" (include "kraft.name" .root) "role" .role) }}
{{- $constraints = append $constraints (merge $rule (dict "topologyKey" $label "maxSkew" 1 "nodeTaintsPolicy" "Honor" "labelSelector" $selector)) }}
{{- end }}
{{- toJson $constraints }}
{{- end }}

{{/* Only this container gets a token for the API server. It has the node's resources, which keeps the pod's requests and class.
     A controller starts without its zone too: only a warning of `health` needs it. */}}
{{- define "kraft.zoneReader" }}
- name: zone
  {{- include "kraft.container" . | trim | nindent 2 }}
  {{- if eq .role "broker" }}
  args: [bash, /etc/kraft/lifecycle.sh, read-zone, /etc/kraft-api, /etc/kraft-zone/zone]
  {{- else }}
  args: [bash, -c, "bash /etc/kraft/lifecycle.sh read-zone /etc/kraft-api /etc/kraft-zone/zone || true"]
  {{- end }}
  env:
    - {name: HOST_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
    - {name: ZONE_LABEL, value: {{ include "kraft.zoneLabel" .root | quote }}}
  resources: {{ toJson .values.resources }}
  terminationMessagePolicy: FallbackToLogsOnError
  volumeMounts:
    - {name: lifecycle, mountPath: /etc/kraft}
    - {name: kraft-api, mountPath: /etc/kraft-api, readOnly: true}
    - {name: kraft-zone, mountPath: /etc/kraft-zone}
{{- end }}

{{- define "kraft.zoneVolumes" }}
- {name: kraft-zone, emptyDir: {}}
- name: kraft-api
  projected:
    sources:
      - serviceAccountToken: {path: token, expirationSeconds: 600}
      - configMap: {name: kube-root-ca.crt}
{{- end }}
