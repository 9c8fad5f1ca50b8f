{{ include "sp.common" (list . "driver.yaml") }}
{{- with .Values.storageClass }}
{{- if .create }}
{{- $class := include "sp.common" (list $ "storage-class.yaml") | fromYaml }}
{{- $_ := set $class.metadata "name" .name }}
{{- if .default }}{{ $_ := set $class.metadata "annotations" (dict "storageclass.kubernetes.io/is-default-class" "true") }}{{ end }}
{{- if .template }}{{ $_ := set $class.parameters "template" .template }}{{ end }}
{{- $_ := mergeOverwrite $class.parameters .parameters }}
---
{{ toYaml $class }}
{{- end }}
{{- end }}
{{- range $name, $parameters := .Values.attributeClasses }}
---
apiVersion: storage.k8s.io/v1
kind: VolumeAttributesClass
metadata: {name: {{ toJson $name }}}
driverName: sp-csi
parameters: {{ toJson $parameters }}
{{- end }}
{{- if include "sp.snapshots" . }}
---
{{ include "sp.common" (list . "snapshot-class.yaml") }}
{{- end }}
{{- if include "sp.groupSnapshots" . }}
---
{{ include "sp.common" (list . "group-snapshot-class.yaml") }}
{{- end }}
