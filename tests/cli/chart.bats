# The Helm chart, as far as it needs no Kubernetes. Debian has no Helm, so most tests need it in PATH.
load helper

setup() {
  chart=$SP_SOURCE/packaging/chart values=$BATS_TEST_TMPDIR/values.yaml
  cat >"$values" <<'END'
cluster: {config: "[cluster]\n", trust: "list"}
secret: {token: first, sharesToken: second}
image: {repository: example.org/sp-csi}
END
  all=(--set 'snapshots=true,groupSnapshots=true,changedBlocks=true,evictor=true'
    --set 'shares.addresses=10.0.0.8-10.0.0.9/24,shares.clients={10.0.0.0/24}' --set-string attributeClasses.slow.iops=5000)
}
needs_helm() { command -v helm >/dev/null || skip "helm is not here"; }
render() { helm template sp-csi "$chart" --namespace storage --kube-version 1.34.0 -f "$values" "$@"; }

@test "the chart has the version of the release" {
  release=$(sed -nE 's/^project\(sp VERSION ([0-9.]+) .*/\1/p' "$SP_SOURCE/CMakeLists.txt")
  assert_equal "$(grep -cxE "(version|appVersion): $release" "$chart/Chart.yaml")" 2
}

@test "helm lint accepts the chart, with the defaults and with all features" {
  needs_helm
  helm lint --strict --kube-version 1.34.0 "$chart" -f "$values"
  helm lint --strict --kube-version 1.34.0 "$chart" -f "$values" "${all[@]}"
  run render "${all[@]}"
  refute_output --regexp '@[A-Z]+@'
  for text in CSIVolumeGroupSnapshot=true 'kind: '{VolumeGroupSnapshotClass,SnapshotMetadataService,VolumeAttributesClass} \
    system:serviceaccount:storage:sp-csi\" --evict --share-client=10.0.0.0/24; do assert_output --partial -- "$text"; done
}

@test "snapshots follow the resource definitions of Kubernetes" {
  needs_helm
  run render
  assert_success
  refute_output --regexp 'csi-snapshotter|kind: Volume(Group)?SnapshotClass'
  run render --api-versions snapshot.storage.k8s.io/v1
  assert_output --partial csi-snapshotter
  refute_output --partial CSIVolumeGroupSnapshot
  run render --api-versions snapshot.storage.k8s.io/v1,groupsnapshot.storage.k8s.io/v1
  assert_output --partial CSIVolumeGroupSnapshot=true
}

@test "the pod of a worker gets no Secret" {
  needs_helm
  run render "${all[@]}" --show-only templates/worker.yaml --show-only templates/worker-account.yaml
  assert_success
  refute_output --regexp '[^l][sS]ecret'
}

@test "a new token restarts the controller, and settings of workers do not reach it" {
  needs_helm
  controller() { render "$@" --show-only templates/controller.yaml; }
  assert_not_equal "$(controller --set secret.token=another)" "$(controller)"
  run render --set 'worker.settings=block_threads = 2'
  assert_equal "$(grep -c 'block_threads = 2' <<<"$output")" 1
  assert_equal "$(controller --set 'worker.settings=block_threads = 2')" "$(controller)"
}

@test "text in values stays text, and wrong values say what to do" {
  needs_helm
  run render --set-json 'storageClass={"template": "123", "parameters": {"vc-policy": "a\"\nb: c"}}'
  assert_line '  template: "123"'
  refute_line --regexp '^ {0,2}b: c'
  while read -r wrong advice; do
    run render --set "$wrong"
    assert_failure
    assert_output --partial -- "$advice"
  done <<'END'
image.repository= make image
cluster.config= sp-host kubernetes
secret.token= --rotate
shares.addresses=10.0.0.8-10.0.0.9/24 shares.clients
changedBlocks=true snapshot controller
worker.way=fuse ublk
evicter=true evicter
attributeClasses.slow.iopz=many iopz
storageClass.parameters.iopz=many iopz
END
}
