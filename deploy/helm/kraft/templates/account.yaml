{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* The pods' service account, to which a cloud provider can bind the rights on a bucket. */}}
{{- if dig "create" false (.Values.serviceAccount | default dict) }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "kraft.serviceAccount" . | quote }}
  labels: {{- include "kraft.labels" . | nindent 4 }}
  annotations: {{ .Values.serviceAccount.annotations | default dict | toJson }}
{{- end }}
