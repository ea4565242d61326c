{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* The pods' files. A pod keeps those that it was made with: their ConfigMap is named by its content, and stays until no pod mounts it. */}}
{{- $app := include "kraft.name" . }}
{{- $maps := dict }}
{{- range include "kraft.pods" . | fromJsonArray }}
{{- range .spec.volumes }}
{{- if and .configMap (has .name (list "config" "lifecycle")) (not (hasKey $maps .configMap.name)) }}
{{- $name := .configMap.name }}
{{- with (lookup "v1" "ConfigMap" $.Release.Namespace $name).data }}{{ $_ := set $maps $name . }}{{ end }}
{{- end }}
{{- end }}
{{- end }}
{{- $properties := dict "server.properties" (include "kraft.properties" .) }}
{{- $_ := set $maps (include "kraft.configMap" .) $properties }}
{{- $_ := set $maps (include "kraft.lifecycleMap" .) (dict "lifecycle.sh" (include "kraft.file" (list . "lifecycle.sh"))) }}
{{- $installed := dict "cluster-id" (toString .Values.clusterId) "brokers" (toString .Values.brokers.replicas) }}
{{- $_ := set $maps $app (merge $installed $properties) }}{{/* for the hooks of the next upgrade */}}
{{- $held := dict }}
{{- range compact (.Values.hold | default list) }}{{ $_ := set $held . "" }}{{ end }}
{{- if $held }}{{ $_ := set $maps (print $app "-hold") $held }}{{ end }}
{{- if include "kraft.applyFile" . | ne "{}" }}
{{- $_ := set $maps (print $app "-apply") (dict "apply.json" (include "kraft.applyFile" .)) }}
{{- end }}
{{- range $name, $data := $maps }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "kraft.labels" $ | nindent 4 }}
  {{- if ne $name (print $app "-hold") }}
  annotations: {argocd.argoproj.io/sync-options: PruneLast=true} # Argo CD sees no pods here, and removes the old files after the update
  {{- end }}
data: {{- toYaml $data | nindent 2 }}
{{- end }}
