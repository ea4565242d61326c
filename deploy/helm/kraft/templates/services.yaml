{{/* SPDX-License-Identifier: Apache-2.0 */}}
{{/* The clients' bootstrap address, and a Service for each broker that is reached from outside. */}}
{{- $app := include "kraft.name" . }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $app }}
  labels: {{- include "kraft.labels" . | nindent 4 }}
spec:
  {{- if eq (int .Values.brokers.replicas) 1 }}
  publishNotReadyAddresses: true # there is no other broker to turn to
  {{- end }}
  selector: {app: {{ $app }}, role: broker}
  ports:
    - {name: kafka, port: 9092}
{{- $external := .Values.external }}
{{- range $ordinal := until ($external.type | empty | ternary 0 (int .Values.brokers.replicas)) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $app }}-external-{{ $ordinal }}
  labels: {{- include "kraft.labels" $ | nindent 4 }}
  {{- with $external.annotations }}
  annotations: {{ toJson . | replace "{ordinal}" (toString $ordinal) }}
  {{- end }}
spec:
  type: {{ $external.type }}
  publishNotReadyAddresses: true # a broker may lead partitions before all its replicas are in sync
  selector: {app: {{ $app }}, statefulset.kubernetes.io/pod-name: {{ $app }}-broker-{{ $ordinal }}}
  {{- if and $external.sourceRanges (eq $external.type "LoadBalancer") }}
  loadBalancerSourceRanges: {{ toJson $external.sourceRanges }}
  {{- end }}
  ports:
    - name: kafka
      port: {{ int $external.port }}
      targetPort: 9094
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add $external.firstNodePort $ordinal }}
      {{- end }}
{{- end }}
