apiVersion: v2
name: sp-csi
description: Volumes of an sp storage cluster for Kubernetes. See sp-kubernetes(7).
type: application
# Both are the release of sp.
version: 0.5.0
appVersion: 0.5.0
kubeVersion: ">=1.34.0-0"
