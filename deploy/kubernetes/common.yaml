# SPDX-License-Identifier: Apache-2.0
# What both StatefulSets share; kustomization.yaml merges it into them.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: common
spec:
  podManagementPolicy: Parallel # a quorum needs several pods at once
  template:
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false # their KRAFT_* variables would be read as settings
      terminationGracePeriodSeconds: 240
      securityContext:
        runAsNonRoot: true
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: kraft
          image: kraft
          imagePullPolicy: IfNotPresent
          env:
            - {name: CLUSTER_ID, value: kraft-on-kubernetes}
          ports:
            - {name: http, containerPort: 9404}
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {memory: 2Gi} # the memory budget is sized from this; it also bounds the page cache
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          startupProbe:
            httpGet: {path: /startupz, port: http}
            periodSeconds: 2
            failureThreshold: 900
          livenessProbe:
            httpGet: {path: /livez, port: http}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: "/readyz?replicas=1", port: http} # a rolling update waits for the replicas
            periodSeconds: 2
          lifecycle:
            preStop: # wait while stopping would cost a partition or the quorum
              exec:
                command: [timeout, "120", sh, -c, "until wget -q -O /dev/null http://127.0.0.1:9404/can-restart; do sleep 1; done"]
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
            - {name: config, mountPath: /mnt/shared/config}
      volumes:
        - name: config
          configMap: {name: kraft}
