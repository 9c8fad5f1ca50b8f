# Wrong usage, exit codes, and what works without a cluster.
load helper

@test "every command has --help and --version" {
  for command in $(commands); do
    run "$command" --help
    assert_success
    assert_output --partial "Usage: $command"
    run "$command" --version
    assert_success
    assert_output --regexp "^$command [0-9]"
  done
}

@test "an unknown option or verb is wrong usage" {
  for command in $(commands); do
    run "$command" --no-such-option
    assert_equal "$command $status" "$command $([ "$command" = sp-check ] && echo 3 || echo 2)" # a plugin's 2 is CRITICAL
    assert_output --partial "Try: $command"
  done
  run sp-volume frobnicate
  assert_failure 2
  run sp-volume
  assert_failure 2
  assert_output --partial "say what to do: list, show"
}

@test "all faults of a line are reported at once" {
  run sp-volume create v --template t --size huge --iops many --tag nonsense
  assert_failure 2
  assert_output --partial "'huge' is not a size"
  assert_output --partial "'many' is not a whole number"
  assert_output --partial "'nonsense' is not a tag"
}

@test "text that is not UTF-8 is refused, and not stored with other bytes" {
  make_config
  run sp-kv set b k $'caf\xe9'
  assert_failure 2
  assert_output --partial "must be UTF-8"
  run sp-volume create v --size 1G --tag $'city=K\xf6ln'
  assert_failure 2
  assert_output --partial "must be UTF-8"
}

@test "verbs that destroy want the name again" {
  make_config
  for line in "sp-volume delete v" "sp-template delete t" "sp-placement delete g" "sp-disk forget 7" "sp-node remove 7" "sp-kv delete b" "sp-share delete s"; do
    # shellcheck disable=SC2086
    run $line
    assert_failure 2
    assert_output --partial "as confirmation, or give --yes"
    # shellcheck disable=SC2086
    run $line other
    assert_failure 2
    assert_output --partial "differ: nothing was done"
  done
}

@test "what a snapshot is lost or gone back to for is said twice" {
  make_config
  for line in "sp-snap delete a b" "sp-snap rollback v s"; do
    # shellcheck disable=SC2086
    run $line
    assert_failure 2
    assert_output --partial "give --yes, or --dry-run"
    # shellcheck disable=SC2086
    run $line --yes --timeout 200ms
    assert_failure 7
  done
}

@test "a snapshot that is not named well, and a volume of nothing, are wrong usage" {
  for target in v@ @s @; do
    run sp-snap create v "$target"
    assert_failure 2
    assert_output --partial "write VOLUME@NAME"
  done
  run sp-snap tag s nonsense
  assert_failure 2
  run sp-volume create v
  assert_failure 2
  assert_output --partial "give --template, or --snapshot"
}

@test "a configuration that is not there says how to name one" {
  run sp-volume list --config /nonexistent/sp.toml
  assert_failure 3
  assert_output --partial "--config or SP_CONFIG"
}

@test "a faulty configuration is refused with all faults and their lines" {
  make_config
  printf 'adress = "x"\nvoting = 7\n' >>"$SP_CONFIG"
  run sp-status
  assert_failure 2
  assert_output --partial "is not a known key (did you mean 'address'?)"
  assert_output --partial "voting must be true or false"
}

@test "--show-config has every key of sp.toml, and a default in a comment is the real one" {
  make_config
  printf '[node.1.server.1]\ndisks = []\n' >>"$SP_CONFIG"
  shown=$(sp-status --show-config)
  keys=$(grep -oP '(section\.(text|boolean|port|size|address|find)\(|read_poll_time\(section, table, )"\K[a-z_]+' \
    "$SP_SOURCE/lib/tools/cli/config_parse.cc")
  [ "$(wc -l <<<"$keys")" -gt 40 ]
  for key in $keys; do grep -qE "^(# )?$key (=|is not set:) " <<<"$shown" || fail "$key is not shown"; done
  grep -x '# packing = true' <<<"$shown"
  sed -E 's/^# ([a-z_]+ = )/\1/' <<<"$shown" >"$BATS_TEST_TMPDIR/all.toml"
  assert_equal "$(sp-status --config "$BATS_TEST_TMPDIR/all.toml" --show-config)" "$shown"
}

@test "--show-config prints what can be read back" {
  make_config
  sp-status --show-config >"$BATS_TEST_TMPDIR/shown.toml"
  run sp-status --config "$BATS_TEST_TMPDIR/shown.toml" --show-config
  assert_success
  assert_output "$(cat "$BATS_TEST_TMPDIR/shown.toml")"
  assert_output --partial "beacon_port = 4700"
}

@test "a secret that others may read is refused" {
  make_config
  chmod 644 "$BATS_TEST_TMPDIR/token"
  run sp-volume list
  assert_failure 5
  assert_output --partial "chmod"
  chmod 600 "$BATS_TEST_TMPDIR/token"
  chmod 644 "$BATS_TEST_TMPDIR/key"
  run sp-mgmt
  assert_failure 5
}

@test "nobody who answers is exit code 7" {
  make_config
  for line in "sp-volume list" "sp-status" "sp-attach v" "sp-attach v --read-only" "sp-snap list" "sp-snap create v" "sp-kv get b k"; do
    # shellcheck disable=SC2086
    run $line --timeout 200ms
    assert_failure 7
  done
}

@test "contradictions of sp-attach are wrong usage" {
  make_config
  for line in "" "--list v" "v --here --client 2" "v --detach --read-only" "v --socket relative" "v --socket /x --client 2" "v --client 64" "v --shared --force" "v --shared --read-only" \
    "v --nvmf 127.0.0.1 --shared" "v --iscsi 127.0.0.1 --shared" "v --nvmf 127.0.0.1 --iscsi 127.0.0.1" "v --nvmf 127.0.0.1 --socket /x" "v --nvmf node1" \
    "v --iscsi /x" "v --iscsi 127.0.0.1:65536" "v --iscsi 127.0.0.1 --detach" "v --nvmf 127.0.0.1 --client 2" "--list --nvmf 127.0.0.1"; do
    # shellcheck disable=SC2086
    run sp-attach $line
    assert_equal "$line: $status" "$line: 2"
  done
}

@test "a node that is not configured for it does not run a service" {
  make_config
  sed -i 's/^mgmt = true/mgmt = false/' "$SP_CONFIG"
  run sp-mgmt
  assert_failure 2
  assert_output --partial "set mgmt = true"
  run sp-volume list
  assert_failure 2
  assert_output --partial "no management service to ask"
  SP_NODE=9 run sp-mgmt
  assert_failure 2
  assert_output --partial "add [node.9]"
}

@test "a service ends in order when it is told to" {
  make_config
  sed -i "s/^port = 1\$/port = $((32000 + RANDOM % 700))/" "$SP_CONFIG"
  sp-mgmt 2>"$BATS_TEST_TMPDIR/log" 3>&- &
  pid=$!
  for _ in $(seq 600); do grep -q ready "$BATS_TEST_TMPDIR/log" && break; sleep 0.05; done
  kill -TERM "$pid"
  wait "$pid"
  # A file has no times but those of the service; who reads a pipe may add some.
  run grep -vE '^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9:]{8}\.[0-9]{3}[+-][0-9]{4} (info|warning) +sp-mgmt' "$BATS_TEST_TMPDIR/log"
  assert_output ""
  mkfifo "$BATS_TEST_TMPDIR/pipe"
  sp-mgmt >"$BATS_TEST_TMPDIR/pipe" 2>&1 3>&- &
  pid=$!
  run timeout 60 head -n 1 "$BATS_TEST_TMPDIR/pipe"
  kill -KILL "$pid" 2>/dev/null || true
  assert_output --regexp "^(info|warning) +sp-mgmt"
}

# The start of the list in a ZFS label, in XDR: each value is 1. libblkid 2.41 looks for it instead of uberblocks.
zfs_label_list() {
  perl -e 'print pack("C4 N2", 1, 1, 0, 0, 0, 1);
    for (qw(version state txg pool_guid guid)) {
      $pair = pack("N/a x!4 N4", $_, 8, 1, 0, 1);
      print pack("N2", 8 + length $pair, 32), $pair;
    }'
}

@test "a device of a ZFS pool is refused, and is none any more once that may be lost" {
  disk=$BATS_TEST_TMPDIR/disk
  truncate -s 64M "$disk"
  for at in $(seq 131072 1024 139264) $(seq $((66846720 + 131072)) 1024 $((66846720 + 139264))); do # uberblocks of the first label, and of the last
    printf '\x0c\xb1\xba\0\0\0\0\0' | dd of="$disk" bs=1 seek="$at" conv=notrunc status=none
  done
  for at in 16384 $((66846720 + 16384)); do zfs_label_list | dd of="$disk" bs=1 seek="$at" conv=notrunc status=none; done
  init() { run sp-disk-init --cluster 1122334455667788 --id 7 --sparse "$@" "$disk"; }
  init
  assert_failure 5
  assert_output --partial "--force-overwrite zfs"
  assert_equal "$(blkid -p -o value -s TYPE "$disk")" zfs_member
  init --force-overwrite ext
  assert_failure 5
  init --force-overwrite zfs
  assert_success
  assert_equal "$(blkid -p "$disk")" ""
  init
  assert_failure 5
  assert_output --partial "--force-overwrite cluster-disk"
  refute_output --partial zfs
}

@test "local-cluster.sh refuses wrong usage" {
  for line in "" "frobnicate" "up --nodes x" "kill" "up --nope"; do
    # shellcheck disable=SC2086
    run "$SP_SOURCE/examples/local-cluster.sh" $line
    [ "$status" -ne 0 ] || fail "accepted: $line"
  done
  run "$SP_SOURCE/examples/local-cluster.sh" status --dir "$BATS_TEST_TMPDIR/none"
  assert_failure 1
  assert_output --partial "run up first"
}
