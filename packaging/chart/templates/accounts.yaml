{{ include "sp.common" (list . "accounts.yaml") }}
---
# The controller answers the records of the workers.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: sp-csi-admission, namespace: {{ quote .Release.Namespace }}}
rules:
- apiGroups: [""]
  resources: [configmaps]
  verbs: [list, patch, delete]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: sp-csi-admission, namespace: {{ quote .Release.Namespace }}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: sp-csi-admission}
subjects: [{kind: ServiceAccount, name: sp-csi, namespace: {{ quote .Release.Namespace }}}]
{{- if .Values.evictor }}
---
{{ include "sp.common" (list . "evictor.yaml") }}
{{- end }}
