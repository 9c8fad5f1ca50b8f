apiVersion: apps/v1
kind: Deployment
metadata: {name: sp-csi-controller, namespace: {{ quote .Release.Namespace }}}
spec:
  replicas: {{ .Values.controller.replicas }}
  # No data passes through the controller, and Kubernetes repeats its calls.
  strategy:
    rollingUpdate: {maxSurge: 0, maxUnavailable: 1}
  selector:
    matchLabels: {app: sp-csi-controller}
  template:
    metadata:
      labels: {app: sp-csi-controller}
      annotations:
        sp-csi/config: {{ include "sp.toml" . | sha256sum | quote }}
        {{- if not .Values.secret.existing }}
        # A running controller keeps an old secret for as long as the cluster accepts it.
        sp-csi/tokens: {{ include "sp.tokens" . | sha256sum | quote }}
        {{- end }}
    spec:
      priorityClassName: system-cluster-critical
      affinity:
        {{- include "sp.preferControlPlane" . | nindent 8 }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 50
            podAffinityTerm:
              topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: sp-csi-controller}
      {{- include "sp.trustedPod" . | nindent 6 }}
      {{- if .Values.changedBlocks }}
      - name: tls
        secret: {secretName: sp-csi-changed-blocks, defaultMode: 288}
      {{- end }}
      containers:
      - name: sp-csi
        {{- include "sp.image" . | nindent 8 }}
        command:
        - sp-csi
        - --controller
        - --pod
        - --socket=/csi/controller.sock
        {{- if .Values.evictor }}
        - --evict
        {{- end }}
        {{- with .Values.shares }}
        {{- if .addresses }}
        {{- if not .clients }}{{ fail "shares.clients is missing: name the networks of the workers" }}{{ end }}
        - {{ print "--share-addresses=" .addresses | quote }}
        {{- range .clients }}
        - {{ print "--share-client=" . | quote }}
        {{- end }}
        {{- if .trustContent }}
        - --share-trust-content
        {{- end }}
        {{- end }}
        {{- end }}
        volumeMounts:
        - {name: socket, mountPath: /csi}
        - {name: config, mountPath: /etc/sp, readOnly: true}
        {{- include "sp.plainContainer" . | nindent 8 }}
      {{- range .Files.Get "common/sidecars.txt" | trim | splitList "\n" }}
      {{- $words := splitList " " . }}
      {{- $name := first $words }}
      {{- if and (ne $name "#") (or (ne $name "csi-snapshotter") (include "sp.snapshots" $)) }}
      - name: {{ $name }}
        image: {{ print $.Values.sidecarRegistry "/" $name ":" (index $words 1) | quote }}
        args:
        - --csi-address=/csi/controller.sock
        - --leader-election
        - --timeout=150s
        {{- range slice $words 2 }}
        - {{ . }}
        {{- end }}
        {{- if and (eq $name "csi-snapshotter") (include "sp.groupSnapshots" $) }}
        - --feature-gates=CSIVolumeGroupSnapshot=true
        {{- end }}
        volumeMounts: [{name: socket, mountPath: /csi}]
        {{- include "sp.plainContainer" $ | nindent 8 }}
      {{- end }}
      {{- end }}
      {{- if .Values.changedBlocks }}
      - name: csi-snapshot-metadata
        image: {{ print .Values.sidecarRegistry "/csi-snapshot-metadata:v1.1.0" | quote }}
        args:
        - --csi-address=/csi/controller.sock
        - --port=50051
        - --tls-cert=/tls/tls.crt
        - --tls-key=/tls/tls.key
        - --http-endpoint=127.0.0.1:0
        ports: [{name: changed-blocks, containerPort: 50051}]
        volumeMounts:
        - {name: socket, mountPath: /csi}
        - {name: tls, mountPath: /tls, readOnly: true}
        {{- include "sp.plainContainer" . | nindent 8 }}
      {{- end }}
