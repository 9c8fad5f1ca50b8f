apiVersion: v1
kind: ServiceAccount
metadata: {name: sp-csi-worker, namespace: {{ quote .Release.Namespace }}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: sp-csi-worker, namespace: {{ quote .Release.Namespace }}}
rules:
- apiGroups: [""]
  resources: [configmaps]
  verbs: [get, create, patch]
- apiGroups: [""]
  resources: [events]
  verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: sp-csi-worker, namespace: {{ quote .Release.Namespace }}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: sp-csi-worker}
subjects: [{kind: ServiceAccount, name: sp-csi-worker, namespace: {{ quote .Release.Namespace }}}]
---
# The controller trusts the name of a record. All workers have the same account, so a role cannot
# tell them apart. But the token of a pod names its node.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: sp-csi-worker
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [CREATE, UPDATE]
      resources: [configmaps]
  matchConditions:
  - name: worker
    expression: request.userInfo.username == "system:serviceaccount:{{ .Release.Namespace }}:sp-csi-worker"
  validations:
  - message: a worker may write only the record of its own node
    expression: >-
      request.userInfo.?extra[?"authentication.kubernetes.io/node-name"].orValue([]).exists(node,
        object.metadata.name == "sp-csi-worker." + node)
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: sp-csi-worker
spec:
  policyName: sp-csi-worker
  validationActions: [Deny]
