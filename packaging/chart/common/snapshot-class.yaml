apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotClass
metadata:
  name: sp
  annotations:
    snapshot.storage.kubernetes.io/is-default-class: "true"
driver: sp-csi
deletionPolicy: Delete
