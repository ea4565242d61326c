# SPDX-License-Identifier: Apache-2.0
# Three controllers and three brokers: kubectl apply -k deploy/kubernetes. See docs/start/kubernetes.md.
# A test keeps these files equal to the defaults of deploy/helm/kraft.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
images:
  - {name: kraft, newName: kraft, newTag: 0.8.0} # the image in your registry
resources:
  - ../helm/kraft/files # the ConfigMap kraft-lifecycle, with the script that starts and stops a node
  - controllers.yaml
  - brokers.yaml
  - network-policy.yaml
  - scale-guard.yaml # needs Kubernetes 1.30 and rights on the whole cluster; remove this line without them
patches:
  - {path: common.yaml, target: {kind: StatefulSet}}
configMapGenerator: # the name includes a hash, so a change restarts the pods, and until then each keeps its file
  - {name: kraft, files: [server.properties]}
