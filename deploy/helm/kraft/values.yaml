# SPDX-License-Identifier: Apache-2.0
# With these defaults, a release named kraft equals deploy/kubernetes. See docs/start/kubernetes.md.
image:
  repository: kraft # the image in your registry
  tag: "" # default: the chart's appVersion; in quotes if it looks like a number
  digest: "" # such as sha256:4f2a...; it takes the place of the tag
  pullPolicy: IfNotPresent
  pullSecrets: [] # names of Secrets

clusterId: kraft-on-kubernetes # cannot change after the first start
fsGroup: 1000 # null on OpenShift, which assigns one
labels: {} # of every object; podLabels are for the pods

serviceAccount:
  create: false
  name: "" # default: the release's if it is created, or else the namespace's default account
  annotations: {} # such as eks.amazonaws.com/role-arn

update:
  requireHealthy: true # refuse an upgrade that cannot log in, or would stop a pod that an unhealthy cluster needs
  checkSeconds: 240 # how long a job may take to get its host and image, and to check the values
  waitSeconds: 86400 # how long a pod that is told to stop waits until that is safe
  dnsCacheSeconds: 35 # a new pod is not ready before DNS caches have dropped its old address; CoreDNS keeps it for 30
  strategy: RollingUpdate # or OnDelete: a pod changes only when you delete it

# Pods that wait instead of starting their node, so that you can repair their volumes, such as [kraft-controller-0].
# A change restarts no pod. Do not wait for its pods. docs/repair/container-repairs.md holds them without changing the release.
hold: []

controllers:
  replicas: 3 # cannot change after the first start
  storage: {size: 2Gi, className: ""}
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 2Gi}
  onePerHost: false # true requires what is otherwise only preferred
  priorityClassName: ""
  nodeSelector: {}
  tolerations: []
  topologySpreadConstraints: []
  podAnnotations: {}
  podLabels: {}
  env: []
  volumes: []
  volumeMounts: []

brokers:
  replicas: 3
  drainOnScaleDown: false # true lets you lower replicas: the upgrade first moves the data off those brokers
  storage: {size: 50Gi, className: ""}
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 2Gi} # the memory budget is sized from this; it also bounds the page cache
  onePerHost: false
  priorityClassName: ""
  nodeSelector: {}
  tolerations: []
  topologySpreadConstraints: []
  podAnnotations: {}
  podLabels: {}
  env: []
  volumes: []
  volumeMounts: []

# Each broker takes its host's zone as its rack, and serves the consumers of that zone. See docs/prepare/zones.md.
zones:
  enabled: false # needs serviceAccount.create or serviceAccount.name
  label: topology.kubernetes.io/zone # of the hosts
  spread: preferred # or required: a pod stays pending rather than crowd a zone; needs three zones and Kubernetes 1.27
  createClusterRole: true # false if the service account may already get nodes

# Only the cluster's own pods reach the controllers. The lists take peers of a NetworkPolicy; an empty one means this namespace.
networkPolicy:
  closeControllers: true # false leaves the controllers open to all pods, unless the next value is true
  enabled: false # true also limits who reaches the brokers and the metrics
  clients: [] # who reaches port 9092, such as [{namespaceSelector: {matchLabels: {team: shop}}}]
  monitoring: [] # who reaches the metrics and the console on port 9404

# Brokers answer a write only once it is on the disk of every in-sync replica, so that it survives a power cut of all of them.
# false turns that off. true keeps it on even for a topic that has a flush.ms.
syncWrites: null

# Snapshots of the cluster in S3. The job has the brokers' service account, variables and volumes.
backup:
  location: "" # s3://BUCKET/PREFIX turns them on
  schedule: "17 * * * *"
  keepLast: 168 # 0 deletes none
  secretName: "" # a Secret whose key s3.properties has the endpoint, region and credentials

autopilot:
  initialMode: "" # of a new cluster: advise, heal (the default) or balance. Later, use `kraft-admin autopilot mode`.

# Keys of server.properties, for all nodes. They override the chart's own. Write text and numbers above 2^53 in quotes.
config: {}

# Topics, users, ACLs and quotas in the format of `kraft-admin apply`, applied after each installation and upgrade.
apply:
  topics: [] # [{name: orders, partitions: 12, configs: {retention.ms: 604800000, kraft.protected: true}}]
  users: [] # [{name: alice, passwordFile: alice}]
  acls: [] # [{principal: "User:alice", topic: orders, operations: [read, write]}]
  quotas: []
  secretName: "" # a Secret whose keys are the users' password files
  prune: [] # kinds to delete if they are not listed, such as [acls, quotas]; all skips the empty lists

tls:
  # A Secret with tls.crt, tls.key and ca.crt turns on TLS for clients and between nodes.
  secretName: ""
  # A key of that Secret with both the private key and the certificates, such as cert-manager's tls-combined.pem.
  # Nodes load a renewed one by themselves. Without it they need a restart.
  combinedPem: ""
  clientAuth: none # or requested, required

sasl:
  # A Secret with the key node-password turns on logins. Nodes log in as kraft-node, with SCRAM unless there is TLS; clients use SCRAM.
  secretName: ""
  acls: true # users can do nothing until an ACL allows it

external:
  type: "" # NodePort or LoadBalancer: a Service for each broker
  # What clients connect to; {ordinal} is the pod's number. For NodePort, the default is the address of the pod's host.
  host: ""
  port: 9094 # of each LoadBalancer
  firstNodePort: 31090
  annotations: {} # of each Service; {ordinal} works here too
  sourceRanges: [] # who may reach a LoadBalancer; a NodePort needs a firewall instead
  allowAnonymous: false # needed to open a cluster that has neither logins nor client certificates

monitoring:
  consoleSecretName: "" # a Secret with the key token unlocks the console; the PodMonitor then uses it too
  podMonitor: false # these two need the Prometheus operator
  alerts: false
  dashboard: false # a ConfigMap for Grafana's sidecar
  labels: {} # for these three, such as the ones your Prometheus selects by
