# The users and sandboxes of the units, and what sp-grant gives to whom. tests/system/install_test.sh runs them under systemd.
load helper

teardown() {
  [ -z "${service:-}" ] || kill "$service"
  [ -z "${top:-}" ] || rm -rf "$top"
}

@test "only the known units are root, and no sandbox gets weaker" {
  # Ten times the exposure that systemd-analyze(1) computes, with a margin for other versions of it.
  local -A of_root=([sp-block]=60 [sp-check]=59 [sp-drive]=35 [sp-grant]=35 [sp-nfs]=69)
  for unit in "$SP_SOURCE"/packaging/systemd/*.service; do
    name=$(basename "$unit" .service) user=$(sed -n 's/^User=//p' "$unit")
    [ -n "${of_root[$name]:-}" ] || grep -q "^u $user " "$SP_SOURCE/packaging/systemd/sp.sysusers" || fail "$name has no user of the package"
    for line in SystemCallFilter= LimitCORE=0 CapabilityBoundingSet=; do grep -q "^$line" "$unit" || fail "$name lacks $line"; done
    ! grep -qx StateDirectory=sp "$unit" || fail "$name would take the state directory from the beacon"
    run systemd-analyze security --offline=true --threshold="${of_root[$name]:-24}" "$unit"
    assert_success
  done
}

# Runs a command in a mount namespace that has the users of the package.
with_users() { unshare --mount sh -c 'mount --bind "$0/etc/passwd" /etc/passwd && mount --bind "$0/etc/group" /etc/group && exec "$@"' "$top" "$@"; }
as() { with_users setpriv --reuid "$1" --regid "$1" --init-groups "${@:2}"; }
make_node() {
  unshare --mount true || skip "needs root"
  top=$(mktemp -d /tmp/sp-users.XXXXXX)
  chmod 755 "$top"
  install -d "$top"/{etc,bin,lib/sp,state}
  install "$SP_BIN"/sp-{disk-check,status} "$top/bin/"
  install "$SP_BIN"/../lib/sp/*.so "$top/lib/sp/"
  echo root:x:0:0::/:/bin/sh >"$top/etc/passwd"
  echo root:x:0: >"$top/etc/group"
  systemd-sysusers --root "$top" - <"$SP_SOURCE/packaging/systemd/sp.sysusers" 2>/dev/null
  BATS_TEST_TMPDIR=$top make_config
  export SP_RUN_DIR=$top
}
start_grant() {
  with_users sh -c 'echo $$ >"$0"; exec "$@"' "$top/pid" timeout 60 \
    systemd-socket-activate --seqpacket -l "$top/grant" -E SP_CONFIG -E SP_NODE "$SP_BIN/sp-grant" serve >"$top/log" 2>&1 3>&- &
  until grep -qs Listening "$top/log"; do kill -0 $!; sleep 0.02; done
  service=$(cat "$top/pid")
  chmod 666 "$top/grant"
}

@test "a disk reaches only the server, and only while sp.toml names it" {
  make_node
  start_grant
  sp-disk-init --id 1 --size 256M --sparse "$top/disk"
  run as sp-serve "$top/bin/sp-disk-check" "$top/disk"
  assert_output --partial 'Permission denied'
  printf '[node.1.server.1]\ndisks = ["%s"]\n' "$top/disk" >>"$SP_CONFIG"
  as sp-serve "$top/bin/sp-disk-check" "$top/disk"
  for user in sp-mgmt sp-repl; do
    run as "$user" "$top/bin/sp-disk-check" "$top/disk"
    assert_output --partial 'Permission denied'
  done
  echo '[half an edit' >>"$SP_CONFIG"
  as sp-serve "$top/bin/sp-disk-check" "$top/disk"
}

@test "the token reaches only its users, and a user's own token comes first" {
  make_node
  start_grant
  chmod 600 "$SP_CONFIG"
  run as sp-stat "$top/bin/sp-status" --timeout 100ms
  assert_failure 7
  run as sp-target "$top/bin/sp-status" --timeout 100ms
  assert_output --partial 'token: Permission denied'
  (umask 077; echo short >"$top/token.sp-stat")
  run as sp-stat "$top/bin/sp-status" --timeout 100ms
  assert_output --partial 'has 5 characters'
  run sp-grant list --format=tsv
  assert_line "sp-stat"$'\tread\t'"$top/token.sp-stat"
}

@test "the beacon gets what root has restored, and nothing else" {
  make_node
  cd "$top/state"
  (umask 077; mkdir keys; touch beacon.log keys/{node.key,trust} other)
  with_users sp-grant prepare beacon
  as sp-beacon ln -s ../token beacon.link
  with_users sp-grant prepare beacon
  run with_users stat -c '%n %U:%G %a' . beacon.log keys/{node.key,trust} other nfs ../token
  assert_output ". root:sp-beacon 1775
beacon.log sp-beacon:sp-beacon 600
keys/node.key sp-beacon:sp-node 640
keys/trust sp-beacon:sp-node 644
other root:root 600
nfs root:root 700
../token root:root 600"
  rm -r "$top/state"
  run with_users sp-grant prepare beacon
  assert_failure 3
}

@test "the verbs of systemd say so" {
  make_config
  run sp-grant serve
  assert_failure 2
  assert_output --partial sp-grant.socket
  run sp-replicate receive
  assert_failure 2
  assert_output --partial sp-receive.socket
}
