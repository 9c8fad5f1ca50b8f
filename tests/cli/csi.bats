# sp-csi, as far as it needs no cluster. tests/system/csi_test.sh has the rest.
load helper

teardown() { [ -z "${service:-}" ] || kill "$service" 2>/dev/null || true; }

@test "the manifests have the options, and refuse text that would change their structure" {
  run sp-csi manifests --template 123 --policy no --no-snapshots
  assert_success
  assert_line '  template: "123"'
  assert_line '  vc-policy: "no"'
  refute_output --regexp 'csi-snapshotter|VolumeSnapshotClass'
  run sp-csi manifests --template 'a"b' --registry $'a\nb'
  assert_failure 2
  assert_output --regexp '--template: .*--registry: '
  run bash -c 'sp-csi manifests >/dev/full'
  assert_failure
}

@test "group snapshots are a choice, and no mark of the chart is left in the manifests" {
  run sp-csi manifests --evictor https://a:1
  refute_output --regexp '@[A-Z]+@|CSIVolumeGroupSnapshot|kind: VolumeGroupSnapshotClass'
  assert_output --partial '"system:serviceaccount:sp-csi:sp-csi-evictor"'
  run sp-csi manifests --group-snapshots
  assert_output --regexp 'CSIVolumeGroupSnapshot=true.*kind: VolumeGroupSnapshotClass'
  run sp-csi manifests --group-snapshots --no-snapshots
  assert_failure 2
}

@test "what belongs to the chart refuses to run elsewhere" {
  make_config
  run env -u NODE_NAME sp-csi join-worker
  assert_failure 2
  assert_output --partial 'NODE_NAME is not set'
  run sp-csi --controller --evict
  assert_failure 2
  run sp-block --release --pod "$BATS_TEST_TMPDIR"
  assert_failure 2
  run sp-host kubernetes a-name-that-is-too-long
  assert_failure 2
}

@test "the evictor is a choice, and the options for shares are checked" {
  run sp-csi manifests
  refute_output --partial evictor
  run sp-csi manifests --evictor 'https://[fd00::1]:6443'
  assert_line '    sp-csi/api-server: "https://[fd00::1]:6443"'
  for url in http://a:1 https://a 'https://a":1'; do
    run sp-csi manifests --evictor "$url"
    assert_failure 2
  done
  for range in 10.0.0.9 10.0.0.9-10.0.0.1/24 10.0.0.9-10.0.1.9/24 10.0.0.1-10.0.9.1/16; do
    run sp-csi --controller --share-addresses "$range"
    assert_failure 2
    assert_output --regexp '--share-addresses: .*--share-client: '
  done
}

@test "the controller does not take the token of the node" {
  make_config
  run timeout 20 sp-csi --controller --socket "$BATS_TEST_TMPDIR/socket"
  assert_failure 3
  assert_output --partial token.sp-csi
}

@test "the socket is private, belongs to one process, and goes at a signal" {
  make_config
  socket="$BATS_TEST_TMPDIR/a #%41?"
  sp-csi --socket "$socket" 3>&- &
  service=$!
  until [ -S "$socket" ]; do kill -0 "$service"; sleep 0.05; done
  assert_equal "$(stat -c %a "$socket")" 700
  run timeout 20 sp-csi --socket "$socket"
  assert_failure 5
  kill "$service"
  wait "$service"
  [ ! -e "$socket" ]
}
