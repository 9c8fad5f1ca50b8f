{{- $kubelet := .Values.worker.kubeletDir }}
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: sp-csi-worker, namespace: {{ quote .Release.Namespace }}}
spec:
  # The old pod serves the devices while the new one pulls its image. It ends only after the new
  # one has taken over, so a bad upgrade stops at the first worker.
  updateStrategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  minReadySeconds: 5
  selector:
    matchLabels: {app: sp-csi-worker}
  template:
    metadata:
      labels: {app: sp-csi-worker}
      annotations:
        # Not in a ConfigMap, because wrong values of an upgrade must not reach the old pod.
        sp-csi/config: {{ print (include "sp.toml" .) .Values.worker.settings | toJson }}
        kubectl.kubernetes.io/default-container: sp-block
    spec:
      serviceAccountName: sp-csi-worker
      {{- include "sp.pullSecrets" . | nindent 6 }}
      # When kubelet shuts the worker down, pods with this priority end last.
      priorityClassName: system-node-critical
      # More than the 60 seconds for which sp-block waits for its users at a shutdown.
      terminationGracePeriodSeconds: 90
      # NBD is set up only in the network of the host, and NFS mounts must outlive the pod.
      hostNetwork: true
      # To see who uses a device, to stop the predecessor, and to ask systemd about a shutdown.
      hostPID: true
      nodeSelector: {{ toJson .Values.worker.nodeSelector }}
      tolerations: {{ toJson .Values.worker.tolerations }}
      volumes:
      - name: config
        downwardAPI:
          items:
          - path: sp.toml
            fieldRef: {fieldPath: "metadata.annotations['sp-csi/config']"}
      - {name: pod, emptyDir: {medium: Memory}}
      - {name: state, hostPath: {path: /run/sp-worker, type: DirectoryOrCreate}}
      - {name: dev, hostPath: {path: /dev, type: Directory}}
      - {name: modules, hostPath: {path: /lib/modules}}
      - {name: kubelet, hostPath: {path: {{ quote $kubelet }}, type: Directory}}
      initContainers:
      - name: join
        {{- include "sp.workerContainer" . | nindent 8 }}
        command: [sp-csi, join-worker{{ with .Values.worker.way }}, --way={{ . }}{{ end }}]
        env:
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: POD_UID, valueFrom: {fieldRef: {fieldPath: metadata.uid}}}
        volumeMounts:
        - {name: config, mountPath: /etc/sp, readOnly: true}
        - {name: state, mountPath: /run/sp-worker}
        - {name: dev, mountPath: /dev}
        - {name: modules, mountPath: /lib/modules, readOnly: true}
      # A sidecar ends after the main container. That one cannot end while it waits for a device.
      - name: sp-block
        restartPolicy: Always
        {{- include "sp.workerContainer" . | nindent 8 }}
        command: [sp-block, --pod=/run/pod{{ with .Values.worker.way }}, --way={{ . }}{{ end }}]
        # It never ends the container, because the cluster may be down for any time.
        startupProbe:
          exec:
            command: [sh, -c, 'test -e /run/pod/serving || { echo sp-block serves no devices yet; exit 1; }']
          initialDelaySeconds: 2
          periodSeconds: 2
          timeoutSeconds: 10
          failureThreshold: 2000000000
        resources:
          requests: {{ toJson .Values.worker.requests }}
        volumeMounts:
        - {name: config, mountPath: /etc/sp, readOnly: true}
        - {name: pod, mountPath: /run/pod}
        - {name: state, mountPath: /run/sp-worker}
        - {name: dev, mountPath: /dev}
        - {name: kubelet, mountPath: {{ quote $kubelet }}, mountPropagation: Bidirectional}
      containers:
      - name: sp-csi
        {{- include "sp.workerContainer" . | nindent 8 }}
        command: [sp-csi, --pod, {{ print "--socket=" $kubelet "/plugins_registry/sp-csi.sock" | quote }}]
        resources:
          requests: {cpu: 10m, memory: 32Mi}
        volumeMounts:
        - {name: config, mountPath: /etc/sp, readOnly: true}
        - {name: state, mountPath: /run/sp-worker, readOnly: true}
        - {name: dev, mountPath: /dev}
        - {name: kubelet, mountPath: {{ quote $kubelet }}, mountPropagation: Bidirectional}
