# SPDX-License-Identifier: Apache-2.0
# The brokers, with node ids from 100.
apiVersion: v1
kind: Service
metadata:
  name: kraft-broker
spec:
  clusterIP: None
  publishNotReadyAddresses: true # nodes need each other's names to become ready
  selector: {app: kraft, role: broker}
  ports:
    - {name: kafka, port: 9092}
    - {name: http, port: 9404}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kraft-broker
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: kraft, role: broker}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kraft-broker
spec:
  serviceName: kraft-broker
  replicas: 3 # to lower it, see scale-guard.yaml
  selector:
    matchLabels: {app: kraft, role: broker}
  template:
    metadata:
      labels: {app: kraft, role: broker}
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: kraft, role: broker}
      containers:
        - name: kraft
          args: [bash, /etc/kraft/lifecycle.sh, start-broker]
          readinessProbe: {httpGet: {path: "/readyz?replicas=1"}}
          env:
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: NODE_ID_OFFSET, value: "100"}
            - {name: KAFKA_PROCESS_ROLES, value: broker}
            - name: KAFKA_CFG_ADVERTISED_LISTENERS
              value: PLAINTEXT://kraft-broker-{ordinal}.kraft-broker.$(NAMESPACE).svc:9092
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 50Gi}
---
apiVersion: v1
kind: Service
metadata:
  name: kraft # the clients' bootstrap address
spec:
  selector: {app: kraft, role: broker}
  ports:
    - {name: kafka, port: 9092}
