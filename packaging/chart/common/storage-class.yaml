apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: sp
provisioner: sp-csi
allowVolumeExpansion: true
parameters:
  csi.storage.k8s.io/fstype: ext4
