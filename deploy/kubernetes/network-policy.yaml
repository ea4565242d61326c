# SPDX-License-Identifier: Apache-2.0
# Only the nodes, and pods with the label app=kraft-hook, reach the controllers. Anybody reaches their metrics, and the brokers.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: kraft-controller-port
spec:
  podSelector:
    matchLabels: {app: kraft, role: controller}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector: {matchLabels: {app: kraft}}
        - podSelector: {matchLabels: {app: kraft-hook}}
    - ports: [{port: 9404}]
