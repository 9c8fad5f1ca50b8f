# It fails, and so keeps the chart installed, while a worker has a volume.
apiVersion: batch/v1
kind: Job
metadata:
  name: sp-csi-uninstall
  namespace: {{ quote .Release.Namespace }}
  annotations:
    helm.sh/hook: pre-delete
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      affinity:
        {{- include "sp.preferControlPlane" . | nindent 8 }}
      {{- include "sp.trustedPod" . | nindent 6 }}
      containers:
      - name: sp-csi
        {{- include "sp.image" . | nindent 8 }}
        command: [sp-csi, remove-workers]
        volumeMounts: [{name: config, mountPath: /etc/sp, readOnly: true}]
        {{- include "sp.plainContainer" . | nindent 8 }}
