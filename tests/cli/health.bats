# sp-drive without a cluster, on a made-up sysfs: no drive of this machine is asked.
load helper

setup() {
  make_config
  sys=$BATS_TEST_TMPDIR/sys
  export SP_DRIVES_DIR=$BATS_TEST_TMPDIR/run
  mkdir -p "$sys/block/sdxa/device" "$sys/block/sdxa/queue"
  printf '\0\200\0\002Z1' >"$sys/block/sdxa/device/vpd_pg80"
  echo 'write back' >"$sys/block/sdxa/queue/write_cache"
}

with_smartctl() { # its script, arguments of sp-drive
  printf '#!/bin/sh\n%s\n' "$1" >"$BATS_TEST_TMPDIR/smartctl"
  chmod +x "$BATS_TEST_TMPDIR/smartctl"
  run timeout 60 sp-drive --sysfs "$sys" --smartctl "$BATS_TEST_TMPDIR/smartctl" "${@:2}"
}

@test "a drive is unknown, with the reason, whatever goes wrong with smartctl" {
  run sp-drive --sysfs "$sys" --smartctl "$BATS_TEST_TMPDIR/none" show Z1
  assert_success
  assert_line --regexp '^health +unknown$'
  assert_line --regexp '^whyUnknown .* is missing: install smartmontools$'
  with_smartctl 'echo hello' show Z1
  assert_line --regexp '^whyUnknown .*no report in JSON'
  with_smartctl 'kill -9 $$' show Z1
  assert_line --regexp '^whyUnknown +smartctl died by signal 9$'
  with_smartctl 'head -c 2M /dev/zero; exec sleep 100' show Z1
  assert_line --regexp '^whyUnknown +smartctl has printed too much$'
  with_smartctl 'exec sleep 100' --timeout 100ms list --format=tsv --no-header
  assert_output "$(printf 'Z1\t-\tscsi\tsdxa\t-\t-\tkernel\t0\t-\tvolatile\tunknown\tunknown\tunknown')"
}

@test "a drive that fails its check is shown, and the exit code stays 0" {
  with_smartctl "echo '{\"smartctl\":{},\"smart_status\":{\"passed\":false}}'; exit 8" show sdxa
  assert_success
  assert_line --regexp '^failing +it fails its own health check$'
  assert_line --regexp '^whyKernel +it is no NVMe drive$'
}

@test "advise prints comments, and asks no drive" {
  with_smartctl "touch '$BATS_TEST_TMPDIR/asked'" advise
  assert_success
  assert_line --regexp '^# Z1: It has a volatile write cache'
  refute_line --regexp '^[^#]'
  [ ! -e "$BATS_TEST_TMPDIR/asked" ]
}

@test "completion offers serial numbers, and runs none" {
  run bash -c "source '$SP_SOURCE/completions/sp.bash'
    sp-drive() { printf '%s\\tmodel\\n' Z1 'Z2 \$(echo Z3)'; }
    COMP_WORDS=(sp-drive show Z) COMP_CWORD=2; _sp_complete; echo \"\${COMPREPLY[*]}\""
  assert_output Z1
}

@test "wrong use says what is wrong" {
  with_smartctl true show Z2
  assert_failure 3
  assert_output "sp-drive: this node has no drive 'Z2': run sp-drive list"
  with_smartctl true serve --interval 0
  assert_failure 2
  assert_output --partial '--interval: 100ms to 6h'
  run sp-drive --sysfs "$BATS_TEST_TMPDIR" list
  assert_failure 2
  assert_output --partial "has no folder 'block'"
  SP_DRIVES_DIR=$SP_CONFIG/below with_smartctl true serve
  assert_failure
  assert_output --partial "$SP_CONFIG/below"
}
