# Names of direct disks, and sp-drive's verbs for them, on a made-up sysfs: no drive of this machine is taken. tests/system/guest_direct.sh has vfio.
load helper

setup() {
  make_config
  sys=$BATS_TEST_TMPDIR/sys service=''
  export SP_DRIVES_DIR=$BATS_TEST_TMPDIR/run
  mkdir -p "$sys/block"
}
teardown() { [ -z "$service" ] || { kill "$service" && wait "$service"; }; }

@test "release and reset say what is wrong" {
  run sp-drive reset S1
  assert_failure 2
  assert_output --partial --yes
  run sp-drive release S1/2
  assert_failure 2
  run sp-drive release S1
  assert_failure 7
  assert_output --partial "systemctl start sp-drive"

  timeout 100 sp-drive --sysfs "$sys" serve 2>"$BATS_TEST_TMPDIR/log" 3>&- &
  service=$!
  timeout 60 sh -c 'until grep -q ready "$1"; do sleep 0.05; done' sh "$BATS_TEST_TMPDIR/log"
  run sp-drive --sysfs "$sys" release S1
  assert_failure 3
  run sp-drive --sysfs "$sys" reset S1 --yes
  assert_failure 3
  assert_output --partial "does not drive S1"
}

@test "the service starts although its folder is full" {
  unshare --mount true || skip "no mount namespace here"
  mkdir "$SP_DRIVES_DIR"
  log=$BATS_TEST_TMPDIR/log
  "$BATS_TEST_DIRNAME/../system/own_mounts.sh" sh -ec 'mount -t tmpfs -o size=4k full "$SP_DRIVES_DIR"
    head -c 4096 /dev/zero >"$SP_DRIVES_DIR/filler"
    exec timeout 100 sp-drive --sysfs "$1" serve' sh "$sys" 2>"$log" 3>&- &
  service=$!
  timeout 60 sh -c 'until grep -q ": ready" "$1"; do kill -0 "$2" || exit; sleep 0.05; done' sh "$log" "$service"
  grep -q 'health of the drives cannot be told' "$log"
}

@test "offline commands take the names of sp.toml" {
  run sp-disk-init --id 7 --size 32M --sparse "$BATS_TEST_TMPDIR/disk"
  assert_success
  run sp-disk-check "model:$BATS_TEST_TMPDIR/disk"
  assert_success
  for command in "sp-disk-read --list" "sp-disk-init --id 7 --dry-run" sp-disk-check sp-disk-scan; do
    run $command nvme:S1/0
    assert_failure 2
    assert_output --partial "a partition is a number from 1 on"
    run $command nvme:no-such-serial
    assert_failure 3
    assert_output --partial "no NVMe drive with the serial number no-such-serial"
  done
}
