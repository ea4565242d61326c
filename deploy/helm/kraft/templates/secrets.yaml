{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* Refuses values that name a Secret, or a key of one, that does not exist. A check's pod would only wait for it. */}}
{{- $connected := lookup "v1" "Pod" .Release.Namespace "" }}{{/* `helm template` is not */}}
{{- if and $connected (not (and .Release.IsInstall (include "kraft.isSubchart" .))) }}
{{- with .Values }}
{{- $needs := list
  (list "tls.secretName" .tls.secretName list)
  (list "sasl.secretName" .sasl.secretName (list "node-password"))
  (list "monitoring.consoleSecretName" .monitoring.consoleSecretName (list "token")) }}
{{- range $role, $values := pick .AsMap "controllers" "brokers" }}
{{- range $values.env }}
{{- with dig "valueFrom" "secretKeyRef" dict . }}{{ if not .optional }}{{ $needs = append $needs (list (print $role ".env") .name (list .key)) }}{{ end }}{{ end }}
{{- end }}
{{- range $values.volumes }}
{{- with .secret }}{{ if not .optional }}{{ $needs = append $needs (list (print $role ".volumes") .secretName list) }}{{ end }}{{ end }}
{{- end }}
{{- end }}
{{- range $need := $needs }}
{{- with $name := index $need 1 }}
{{- $secret := lookup "v1" "Secret" $.Release.Namespace $name }}
{{- if not $secret }}
{{- fail (printf "%s names the Secret %s, which namespace %s lacks: create it first, or correct the name" (first $need) $name $.Release.Namespace) }}
{{- end }}
{{- range last $need }}
{{- if not (hasKey ($secret.data | default dict) .) }}
{{- fail (printf "%s needs the key %s in the Secret %s: add it" (first $need) . $name) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
