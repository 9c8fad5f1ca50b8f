apiVersion: v1
kind: ConfigMap
metadata: {name: sp-csi, namespace: {{ quote .Release.Namespace }}}
data:
  sp.toml: {{ include "sp.toml" . | toJson }}
  trust: {{ required "cluster.trust is missing: give all values that 'sp-host kubernetes TENANT' prints" .Values.cluster.trust | toJson }}
{{- if not .Values.secret.existing }}
---
apiVersion: v1
kind: Secret
metadata: {name: sp-csi, namespace: {{ quote .Release.Namespace }}}
data:
  {{- include "sp.tokens" . | nindent 2 }}
{{- else }}
{{- $existing := lookup "v1" "Secret" .Release.Namespace .Values.secret.existing }}
{{- if eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $existing) .Release.Name }}
{{- fail "secret.existing names the Secret of the chart, which this upgrade would delete: copy it to another name" }}
{{- end }}
{{- end }}
