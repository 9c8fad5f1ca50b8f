apiVersion: v1
kind: ServiceAccount
metadata: {name: sp-csi, namespace: "@NAMESPACE@"}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: sp-csi}
rules:
- apiGroups: [""]
  resources: [persistentvolumes]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [""]
  resources: [persistentvolumeclaims]
  verbs: [get, list, watch, update]
- apiGroups: [""]
  resources: [persistentvolumeclaims/status]
  verbs: [patch]
- apiGroups: [""]
  resources: [nodes]
  verbs: [get, list, watch]
- apiGroups: [""]
  resources: [events]
  verbs: [create, patch]
- apiGroups: [storage.k8s.io]
  resources: [storageclasses, volumeattributesclasses, csinodes]
  verbs: [get, list, watch]
- apiGroups: [storage.k8s.io]
  resources: [volumeattachments, volumeattachments/status]
  verbs: [get, list, watch, patch]
- apiGroups: [snapshot.storage.k8s.io]
  resources: [volumesnapshotclasses]
  verbs: [get, list, watch]
- apiGroups: [snapshot.storage.k8s.io]
  resources: [volumesnapshots, volumesnapshotcontents, volumesnapshotcontents/status]
  verbs: [get, list, watch, update, patch]
- apiGroups: [groupsnapshot.storage.k8s.io]
  resources: [volumegroupsnapshotclasses]
  verbs: [get, list, watch]
- apiGroups: [groupsnapshot.storage.k8s.io]
  resources: [volumegroupsnapshotcontents, volumegroupsnapshotcontents/status]
  verbs: [get, list, watch, update, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: sp-csi}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: sp-csi}
subjects: [{kind: ServiceAccount, name: sp-csi, namespace: "@NAMESPACE@"}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: sp-csi, namespace: "@NAMESPACE@"}
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [get, create, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: sp-csi, namespace: "@NAMESPACE@"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: sp-csi}
subjects: [{kind: ServiceAccount, name: sp-csi, namespace: "@NAMESPACE@"}]
