{{/* (list $ FILE): a file of the folder common, which `sp-csi manifests` prints too. */}}
{{- define "sp.common" -}}
{{- $top := first . -}}
{{ $top.Files.Get (print "common/" (last .)) | replace "@NAMESPACE@" $top.Release.Namespace | replace "@EVICTOR@" "sp-csi" }}
{{- end }}

{{/* These two are empty if the feature is off. */}}
{{- define "sp.snapshots" -}}
{{- $wish := toString .Values.snapshots -}}
{{- if or (eq $wish "true") (and (eq $wish "auto") (.Capabilities.APIVersions.Has "snapshot.storage.k8s.io/v1")) }}on{{ end }}
{{- end }}
{{- define "sp.groupSnapshots" -}}
{{- $wish := toString .Values.groupSnapshots -}}
{{- if not (include "sp.snapshots" .) }}
{{- if or (eq $wish "true") .Values.changedBlocks }}{{ fail "groupSnapshots and changedBlocks need snapshots: install the snapshot controller of Kubernetes first" }}{{ end }}
{{- else if or (eq $wish "true") (and (eq $wish "auto") (.Capabilities.APIVersions.Has "groupsnapshot.storage.k8s.io/v1")) }}on{{ end }}
{{- end }}

{{- define "sp.image" -}}
{{- $repository := required "set image.repository to the image of 'make image' in your registry: see sp-kubernetes(7)" .Values.image.repository -}}
image: {{ print $repository ":" (default .Chart.AppVersion .Values.image.tag) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- end }}

{{- define "sp.pullSecrets" -}}
imagePullSecrets: [{{ range .Values.image.pullSecrets }}{name: {{ toJson . }}}, {{ end }}]
{{- end }}

{{/* The keys of a worker are in memory, so a disk or an image of the worker never has them. */}}
{{- define "sp.toml" -}}
{{ required "give the values that 'sp-host kubernetes TENANT' prints: see sp-kubernetes(7)" .Values.cluster.config }}
[host]
state_dir = "/run/sp-worker"
block_dir = "/dev/sp-worker"
{{ end }}

{{/* The data of our Secret. An upgrade without a token keeps the one that is installed. */}}
{{- define "sp.tokens" -}}
{{- $installed := (lookup "v1" "Secret" .Release.Namespace "sp-csi").data | default dict -}}
token: {{ b64enc .Values.secret.token | default $installed.token | required "secret.token is missing: 'sp-host kubernetes TENANT --template NAME --rotate' prints a new one" | quote }}
{{- if .Values.shares.addresses }}
sharesToken: {{ b64enc .Values.secret.sharesToken | default $installed.sharesToken | required "secret.sharesToken is missing: 'sp-host kubernetes TENANT --shares' prints it" | quote }}
{{- end }}
{{- end }}

{{/* What the pods that have the token share. */}}
{{- define "sp.trustedPod" -}}
serviceAccountName: sp-csi
{{ include "sp.pullSecrets" . }}
hostNetwork: {{ .Values.controller.hostNetwork }}
nodeSelector: {{ toJson .Values.controller.nodeSelector }}
tolerations: {{ toJson .Values.controller.tolerations }}
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  seccompProfile: {type: RuntimeDefault}
volumes:
- name: socket
  emptyDir: {}
- name: config
  projected:
    defaultMode: 288 # 0440
    sources:
    - configMap: {name: sp-csi}
    - secret:
        name: {{ default "sp-csi" .Values.secret.existing | toJson }}
        items:
        - {key: token, path: token.sp-csi}
        {{- if .Values.shares.addresses }}
        - {key: sharesToken, path: token.sp-csi-shares}
        {{- end }}
{{- end }}

{{- define "sp.preferControlPlane" -}}
nodeAffinity:
  preferredDuringSchedulingIgnoredDuringExecution:
  - weight: 100
    preference:
      matchExpressions: [{key: node-role.kubernetes.io/control-plane, operator: Exists}]
{{- end }}

{{- define "sp.plainContainer" -}}
resources: {{ toJson .Values.controller.resources }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The usual path of the message would create a file in /dev of the worker. */}}
{{- define "sp.workerContainer" -}}
{{ include "sp.image" . }}
securityContext: {privileged: true}
terminationMessagePath: /run/termination-log
terminationMessagePolicy: FallbackToLogsOnError
{{- end }}
