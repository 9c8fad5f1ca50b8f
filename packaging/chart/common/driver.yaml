apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: sp-csi
spec:
  attachRequired: true
  fsGroupPolicy: File
