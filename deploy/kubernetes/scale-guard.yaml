# SPDX-License-Identifier: Apache-2.0
# Refuses to remove controllers, or brokers that were not drained, in every namespace. Scaling to 0 removes nobody for good.
#
# To go from five brokers to three: `kraft-admin brokers drain 103 104 --wait`, then lower `replicas` and set the
# StatefulSet's annotation `kraft/drained-to: "3"`, and finally unregister both brokers.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: kraft-scale-guard
spec:
  matchConstraints:
    resourceRules:
      - {apiGroups: [apps], apiVersions: [v1], operations: [UPDATE], resources: [statefulsets, statefulsets/scale]}
  matchConditions:
    - name: named-like-kraft
      expression: request.name.matches('kraft(.*)-(broker|controller)$')
  variables:
    - name: selector
      expression: >-
        request.kind.kind == 'Scale' ? oldObject.status.?selector.orValue('')
        : 'app=' + oldObject.spec.selector.?matchLabels.?app.orValue('') + ',role=' + oldObject.spec.selector.?matchLabels.?role.orValue('')
    - name: ours
      expression: variables.selector.replace(',role=', '-') == 'app=' + request.name
    - name: replicas
      expression: object.?spec.?replicas.orValue(0)
    - name: shrinks
      expression: variables.ours && variables.replicas > 0 && variables.replicas < oldObject.?spec.?replicas.orValue(0)
  validations:
    - expression: "!variables.shrinks || request.name.endsWith('-broker')"
      message: the number of controllers cannot be lowered
    - expression: "!variables.shrinks || object.metadata.?annotations[?'kraft/drained-to'].orValue('') == string(variables.replicas)"
      message: first drain the brokers that go, then lower replicas in the StatefulSet and set its annotation kraft/drained-to to the same number
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: kraft-scale-guard
spec:
  policyName: kraft-scale-guard
  validationActions: [Deny]
