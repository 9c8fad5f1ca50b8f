# sp-kubernetes(7) describes the chart.

# `sp-host kubernetes TENANT` prints the sections cluster and secret.
cluster:
  config: ""
  trust: ""
# An upgrade without a token keeps the token that is installed.
secret:
  token: ""
  sharesToken: ""
  # Your own Secret instead, with the keys token and, for shares, sharesToken.
  existing: ""

# The image of `make image`, in your registry. The default of the tag is the version of the chart.
image:
  repository: ""
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []
sidecarRegistry: registry.k8s.io/sig-storage

storageClass:
  create: true
  name: sp
  default: false
  template: ""
  # More parameters, such as {vc-policy: daily}. Each value is a text.
  parameters: {}
# Classes of attributes by their names, such as {slow: {iops: "5000"}}.
attributeClasses: {}

# With auto, a feature is on if Kubernetes has its resource definitions.
snapshots: auto
groupSnapshots: auto
# The service that tells backup programs which blocks have changed.
changedBlocks: false

# ReadWriteMany file systems. They need secret.sharesToken.
shares:
  # Such as 10.0.0.100-10.0.0.149/24
  addresses: ""
  # The networks of the workers, such as [10.0.0.0/24]
  clients: []
  trustContent: false

# Give a dead worker the taint out-of-service, so that its pods move.
evictor: false

controller:
  replicas: 2
  hostNetwork: false
  nodeSelector: {}
  tolerations:
  - {key: node-role.kubernetes.io/control-plane, operator: Exists}
  - {key: CriticalAddonsOnly, operator: Exists}
  # Of each container.
  resources:
    requests: {cpu: 10m, memory: 32Mi}

worker:
  kubeletDir: /var/lib/kubelet
  # ublk or nbd. By default, sp-block chooses.
  way: ""
  # More lines for the section [host] of sp.toml(5), such as "block_threads = 2".
  settings: ""
  nodeSelector:
    kubernetes.io/os: linux
  tolerations:
  - operator: Exists
  # Of sp-block. A limit would slow down or end the I/O of all pods of the worker.
  requests: {cpu: 100m, memory: 128Mi}
