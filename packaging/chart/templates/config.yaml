apiVersion: v1
kind: ConfigMap
metadata: {name: sp-csi, namespace: {{ quote .Release.Namespace }}}
data:
  sp.toml: {{ include "sp.toml" . | toJson }}
  trust: {{ required "cluster.trust is missing: give all values that 'sp-host kubernetes TENANT' prints" .Values.cluster.trust | toJson }}
{{- if not .Values.secret.existing }}
{{- $installed := (lookup "v1" "Secret" .Release.Namespace "sp-csi").data | default dict }}
---
apiVersion: v1
kind: Secret
metadata: {name: sp-csi, namespace: {{ quote .Release.Namespace }}}
data:
  token: {{ b64enc .Values.secret.token | default $installed.token | required "secret.token is missing: 'sp-host kubernetes TENANT --rotate' prints a new one" | quote }}
  {{- if .Values.shares.addresses }}
  sharesToken: {{ b64enc .Values.secret.sharesToken | default $installed.sharesToken | required "secret.sharesToken is missing: 'sp-host kubernetes TENANT --shares' prints it" | quote }}
  {{- end }}
{{- end }}
