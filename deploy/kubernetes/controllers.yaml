# SPDX-License-Identifier: Apache-2.0
# The controllers, with node ids from 0.
apiVersion: v1
kind: Service
metadata:
  name: kraft-controller
spec:
  clusterIP: None
  publishNotReadyAddresses: true # nodes need each other's names to become ready
  selector: {app: kraft, role: controller}
  ports:
    - {name: kafka, port: 9093}
    - {name: http, port: 9404}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kraft-controller
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: kraft, role: controller}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kraft-controller
spec:
  serviceName: kraft-controller
  replicas: 3
  selector:
    matchLabels: {app: kraft, role: controller}
  template:
    metadata:
      labels: {app: kraft, role: controller}
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: kraft, role: controller}
      containers:
        - name: kraft
          args: [bash, /etc/kraft/lifecycle.sh, start-controller]
          readinessProbe: {httpGet: {path: "/readyz?quorum=1"}}
          env:
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: NODE_ID_OFFSET, value: "0"}
            - {name: KAFKA_PROCESS_ROLES, value: controller}
            - name: KAFKA_CFG_ADVERTISED_LISTENERS
              value: CONTROLLER://kraft-controller-{ordinal}.kraft-controller.$(NAMESPACE).svc:9093
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 2Gi}
