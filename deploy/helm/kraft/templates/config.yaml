# SPDX-License-Identifier: Apache-2.0
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "kraft.name" . }}
  labels: {{- include "kraft.labels" . | nindent 4 }}
data:
  server.properties: | {{- include "kraft.properties" . | trim | nindent 4 }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "kraft.name" . }}-lifecycle
  labels: {{- include "kraft.labels" . | nindent 4 }}
data:
  lifecycle.sh: {{ .Files.Get "files/lifecycle.sh" | toJson }}
{{- if include "kraft.applyFile" . | ne "{}" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "kraft.name" . }}-apply
  labels: {{- include "kraft.labels" . | nindent 4 }}
data:
  apply.json: | {{- include "kraft.applyFile" . | nindent 4 }}
{{- end }}
