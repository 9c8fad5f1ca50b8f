# A role cannot limit a patch to one taint, so an admission policy does.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: sp-csi-evictor
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
    - apiGroups: [""]
      apiVersions: [v1]
      operations: [UPDATE]
      resources: [nodes]
  matchConditions:
  - name: evictor
    expression: request.userInfo.username == "system:serviceaccount:@NAMESPACE@:@EVICTOR@"
  validations:
  - message: sp-csi may change only its own taint
    expression: >-
      object.spec.?taints.orValue([]).filter(t,
        t.key != "node.kubernetes.io/out-of-service" || !t.?value.orValue("").startsWith("sp-csi.")) ==
      oldObject.spec.?taints.orValue([]).filter(t,
        t.key != "node.kubernetes.io/out-of-service" || !t.?value.orValue("").startsWith("sp-csi."))
  - message: sp-csi may change only the taints of a node
    expression: >-
      [object.spec, oldObject.spec].all(one, one.all(key, key == "taints" ||
        (key in object.spec && key in oldObject.spec &&
         object.spec[key] == oldObject.spec[key]))) &&
      [object.metadata, oldObject.metadata].all(one, one.all(key, key == "managedFields" ||
        (key in object.metadata && key in oldObject.metadata &&
         object.metadata[key] == oldObject.metadata[key])))
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: sp-csi-evictor
spec:
  policyName: sp-csi-evictor
  validationActions: [Deny]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: sp-csi-evictor
rules:
- apiGroups: [""]
  resources: [nodes]
  verbs: [list, patch]
- apiGroups: [storage.k8s.io]
  resources: [csinodes]
  verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: sp-csi-evictor
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: sp-csi-evictor
subjects:
- kind: ServiceAccount
  name: "@EVICTOR@"
  namespace: "@NAMESPACE@"
