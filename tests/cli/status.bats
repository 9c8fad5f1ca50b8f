# What sp-status says where it leads to, and what commands say of management that is not there.
load helper

@test "each code of a warning has its section in sp-recovery(7), and each section there a code" {
  codes=$(sed -nE 's/^SP_FINDING\(([a-z_]+),.*/\1/p' "$SP_SOURCE/lib/api/finding_codes.def" | tr 'a-z_' 'A-Z-' | sort)
  sections=$(sed -nE 's/^\.Ss ([A-Z-]+)$/\1/p' "$SP_SOURCE/man/sp-recovery.7" | sort)
  [ -n "$codes" ]
  assert_equal "$sections" "$codes"
}

@test "management that is down is named, with what to start, before the time is over" {
  make_config
  run sp-volume list --timeout 3500ms
  assert_failure 7
  assert_equal "$(grep -c 'no answer yet, trying for . s more: node 1 (127.0.0.1:1): cannot connect' <<<"$output")" 1
  assert_line --regexp 'gave up after 3500 ms.*start sp-mgmt'
}

# A management service without any beacon, on a port that is free.
start_mgmt() {
  make_config
  for _ in $(seq 20); do
    port=$((10000 + RANDOM % 10000))
    sed -i "s/^port = .*/port = $port/" "$SP_CONFIG"
    sed -i '/^beacon_port = /d' "$SP_CONFIG"
    echo "beacon_port = $((port + 10000))" >>"$SP_CONFIG"
    sp-mgmt >"$BATS_TEST_TMPDIR/mgmt.log" 2>&1 &
    mgmt=$!
    while kill -0 "$mgmt" 2>/dev/null; do
      if grep -q "answers on" "$BATS_TEST_TMPDIR/mgmt.log"; then return 0; fi
      sleep 0.02
    done
  done
  cat "$BATS_TEST_TMPDIR/mgmt.log"
  return 1
}
start_beacon() {
  mkdir -p "$BATS_TEST_TMPDIR/state"
  sp-beacon --bootstrap >"$BATS_TEST_TMPDIR/beacon.log" 2>&1 &
  beacon=$!
}
teardown() { for pid in ${mgmt:-} ${beacon:-}; do kill "$pid"; wait "$pid" || true; done; }

@test "without a beacon the status is critical, says which one is missing, and where to read on" {
  start_mgmt
  run sp-status
  assert_failure 7
  assert_line --regexp '^critical +no cluster map yet, and no quorum: .*127.0.0.1:.* \(see sp-recovery\(7\), NO-QUORUM\)$'
  run sp-status --format=tsv
  assert_line --regexp '^critical	no cluster map yet.*	NO-QUORUM$'
  run sp-status --json
  assert_output --partial '"code":"NO-QUORUM"'
}

@test "a token that management does not know is named by its file" {
  start_mgmt
  echo other-token >"$BATS_TEST_TMPDIR/token"
  run sp-status
  assert_failure 8
  assert_output --partial "does not know the token in $BATS_TEST_TMPDIR/token"
}

@test "sp-node jobs lists the background jobs for people and for programs" {
  start_mgmt
  start_beacon
  run sp-node jobs
  assert_success
  assert_line --regexp '^JOB +RUNNING +FAILING +FAILURES +FAILED_AT +LAST_ERROR$'
  assert_line --regexp '^[a-z].* (yes|no) +no +0 +-'
  sp-node jobs --json | jq -e '.[0] | keys_unsorted == ["name", "running", "failing", "failures", "lastError", "lastErrorMs"]'
}

@test "the reason of an error is in the header Sp-Reason" {
  start_mgmt
  start_beacon
  sp-volume list
  ask() { curl -si --noproxy '*' -H 'Authorization: Storpool v1:secret-token' "http://127.0.0.1:$port/ctrl/1.0/$1"; }
  run ask Volume/none
  assert_output --partial 'Sp-Reason: unknownName'
  run ask RemoteCommand/none/VolumesList
  assert_output --partial 'Sp-Reason: unknownCluster'
}
