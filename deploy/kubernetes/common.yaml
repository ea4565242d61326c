# SPDX-License-Identifier: Apache-2.0
# What both StatefulSets share; kustomization.yaml merges it into them.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: common
spec:
  podManagementPolicy: Parallel # a quorum needs several pods at once
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}
  template:
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false # their KRAFT_* variables would be read as settings
      terminationGracePeriodSeconds: 86520 # the wait of preStop, and two minutes to stop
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
            - {name: BROKERS, value: "kraft-broker:9092"}
          ports:
            - {name: http, containerPort: 9404}
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {memory: 2Gi} # the memory budget is sized from this; it also bounds the page cache
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          startupProbe: # with kraft.http.tls=true, add scheme: HTTPS to the three probes
            httpGet: {path: /startupz, port: http}
            periodSeconds: 2
            failureThreshold: 1000000 # a held pod must not be restarted
            terminationGracePeriodSeconds: 120
          livenessProbe:
            httpGet: {path: /livez, port: http}
            timeoutSeconds: 5
            terminationGracePeriodSeconds: 120
          readinessProbe: # an update or a drain of hosts goes on once this pod is in sync and DNS caches have its new address
            httpGet: {port: http}
            initialDelaySeconds: 35 # CoreDNS keeps the old address for 30
            periodSeconds: 2
          lifecycle:
            preStop: # wait while stopping would cost a partition or the quorum
              exec:
                command: [timeout, "86400", bash, /etc/kraft/lifecycle.sh, wait-to-stop]
          volumeMounts:
            - {name: data, mountPath: /var/lib/kafka/data}
            - {name: lifecycle, mountPath: /etc/kraft}
            - {name: kraft-hold, mountPath: /etc/kraft-hold}
            - {name: config, mountPath: /mnt/shared/config}
      volumes:
        - name: lifecycle
          configMap: {name: kraft-lifecycle}
        - name: config
          configMap: {name: kraft}
        - name: kraft-hold # its keys name the pods that wait for a repair
          configMap: {name: kraft-hold, optional: true}
