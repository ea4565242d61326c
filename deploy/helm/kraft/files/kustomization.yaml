# SPDX-License-Identifier: Apache-2.0
# Gives lifecycle.sh to deploy/kubernetes. Kustomize reads no single file outside its folder, and follows no link. Helm does not use this file.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
configMapGenerator:
  - {name: kraft-lifecycle, files: [lifecycle.sh]}
