# SPDX-License-Identifier: Apache-2.0
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "kraft.name" . }}
  labels: {{- include "kraft.labels" . | nindent 4 }}
data:
  server.properties: | {{- include "kraft.properties" . | trim | nindent 4 }}
