# In the tests' namespaces, the objects of an ensemble must have the label that the namespace's annotation names.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: zk-e2e-labels}
spec:
  matchConstraints:
    namespaceSelector:
      matchLabels: {zk-e2e/policies: "true"}
    objectSelector:
      matchLabels: {app.kubernetes.io/managed-by: zookeeper-operator}
    resourceRules:
      - apiGroups: ["", policy, networking.k8s.io]
        apiVersions: [v1]
        operations: [CREATE]
        resources: [pods, persistentvolumeclaims, services, configmaps, secrets, poddisruptionbudgets, networkpolicies]
  validations:
    - expression: namespaceObject.metadata.annotations['zk-e2e/required-label'] in object.metadata.labels
      message: a required label is missing
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: zk-e2e-labels}
spec:
  policyName: zk-e2e-labels
  validationActions: [Deny]
