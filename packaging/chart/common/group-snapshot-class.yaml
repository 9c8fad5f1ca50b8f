apiVersion: groupsnapshot.storage.k8s.io/v1
kind: VolumeGroupSnapshotClass
metadata:
  name: sp
  annotations:
    groupsnapshot.storage.kubernetes.io/is-default-class: "true"
driver: sp-csi
deletionPolicy: Delete
