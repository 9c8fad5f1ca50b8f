# The users and sandboxes of the units, and what sp-grant gives to whom. tests/system/install_test.sh runs them under systemd.
load helper

teardown() {
  [ -z "${service:-}" ] || kill "$service"
  [ -z "${loop:-}" ] || losetup -d "$loop"
  [ -z "${top:-}" ] || rm -rf "$top"
}

@test "only the known units are root, and no sandbox gets weaker" {
  needs_systemd_analyze
  # Ten times the exposure that systemd-analyze(1) computes, with a margin for other versions of it.
  local -A of_root=([sp-block]=60 [sp-check]=59 [sp-csi]=45 [sp-drive]=35 [sp-grant]=35 [sp-nfs]=69)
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
with_users() { "$BATS_TEST_DIRNAME/../system/own_mounts.sh" sh -c 'mount --bind "$0/etc/passwd" /etc/passwd && mount --bind "$0/etc/group" /etc/group && exec "$@"' "$top" "$@"; }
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

# A disk of root, and a directory that the services can write.
make_disk() {
  sp-disk-init --id 1 --size 256M --sparse "$top/disk"
  install -d -m 777 "$top/open"
}
name_disk() {
  sed -i '/^\[node.1.server.1]/,$d' "$SP_CONFIG"
  printf '[node.1.server.1]\ndisks = ["%s"]\n' "$1" >>"$SP_CONFIG"
}
is_granted() { name_disk "$1" && as sp-serve "$top/bin/sp-disk-check" "$1"; }
is_refused() { # path, reason in the log
  run is_granted "$1"
  assert_output --partial 'Permission denied'
  run tail -n 1 "$top/log"
  assert_output --partial "$2"
}

@test "a link of a service is followed at no place of a path" {
  make_node
  start_grant
  make_disk
  for user in sp-serve sp-vcctl sp-proxy sp-watch sp-repl; do
    as "$user" ln -s .. "$top/open/$user.directory"
    is_refused "$top/open/$user.directory/disk" "$user.directory\" is a symbolic link"
    as "$user" ln -s ../disk "$top/open/$user"
    is_refused "$top/open/$user" "$user\" is a symbolic link"
  done
  ln -s open/sp-serve "$top/by-root"
  is_refused "$top/by-root" 'sp-serve" is a symbolic link'
}

@test "the links of root are followed" {
  make_node
  start_grant
  make_disk
  install -d -m 700 "$top/closed" "$top/closed/by-id"
  ln -s ../../disk "$top/closed/by-id/relative"
  ln -s "$top/closed/by-id/" "$top/closed/absolute"
  ln -s circle "$top/closed/circle"
  is_granted "$top/closed/by-id/relative"
  is_granted "$top/closed/absolute/relative"
  is_granted "$top/closed/absolute/.././/by-id/relative"
  run is_granted "$top/closed/circle"
  assert_output --partial 'Too many levels of symbolic links'
  run is_granted "$top/closed/missing"
  assert_output --partial 'No such file'
  run is_granted "$top/closed/by-id/relative/"
  assert_output --partial 'Not a directory'
}

@test "the links of ordinary users are followed, as when the services ran as root" {
  make_node
  start_grant
  make_disk
  install -d -m 1777 "$top/shared"
  ln -s disk "$top/by-user"
  ln -s ../disk "$top/shared/by-user"
  chown -h 1234 "$top/by-user" "$top/shared/by-user"
  is_granted "$top/by-user"
  is_refused "$top/shared/by-user" 'in a directory that all may write'
}

@test "a file with several names is refused if anybody may create hard links" {
  make_node
  make_disk
  ln "$top/disk" "$top/open/disk"
  echo 0 >"$top/protected_hardlinks"
  start_grant
  nsenter --mount --target "$service" mount --bind "$top/protected_hardlinks" /proc/sys/fs/protected_hardlinks
  is_refused "$top/open/disk" 'several hard links'
  echo 1 >"$top/protected_hardlinks"
  is_granted "$top/open/disk"
}

@test "a service gets no directory, pipe or character device" {
  make_node
  start_grant
  mkdir -m 700 "$top/directory"
  mkfifo -m 600 "$top/pipe"
  mknod -m 600 "$top/null" c 1 3
  for name in directory pipe null; do is_refused "$top/$name" 'neither a regular file nor a block device'; done
}

@test "a block device is passed only as a disk" {
  make_node
  start_grant
  make_disk
  loop=$(losetup --find --show "$top/disk") || skip "needs a loop device"
  is_granted "$loop"
  ln -sf "$loop" "$top/token"
  run as sp-stat "$top/bin/sp-status" --timeout 100ms
  assert_output --partial 'token: Permission denied'
}

# Asks as a server does, with this setting of disk_secret.
ask_for_secret() {
  sed -i '/^disk_secret/d' "$SP_CONFIG"
  echo "disk_secret = \"$1\"" >>"$SP_CONFIG"
  as sp-serve perl -MSocket -e 'socket(S, AF_UNIX, SOCK_SEQPACKET, 0); connect(S, pack_sockaddr_un(shift)) or die;
    send(S, "disk-secret\0", 0); recv(S, $_, 9999, 0); tr/\0/ /; print' "$top/grant"
}

@test "the disk secret is not read through a link of a service" {
  make_node
  start_grant
  install -d -m 777 "$top/open"
  ln -s token "$top/by-root"
  run ask_for_secret "file:$top/by-root"
  assert_output --partial 'ok secret-token'
  as sp-serve ln -s ../token "$top/open/file"
  as sp-serve ln -s .. "$top/open/directory"
  for setting in {file,systemd-creds}:"$top"/open/{file,directory/token}; do
    run ask_for_secret "$setting"
    assert_output --regexp '^error .* is a symbolic link'
  done
  run ask_for_secret "file:$top/missing"
  assert_output --regexp "^error .*$top/missing: No such file"
}

@test "root runs no program for the disk secret that a service can replace" {
  make_node
  start_grant
  install -d -m 777 "$top/open"
  printf '#!/bin/sh\necho from-the-program\n' | install /dev/stdin "$top/program"
  ln -s program "$top/by-root"
  run ask_for_secret "program:$top/by-root"
  assert_output --partial 'ok from-the-program'
  as sp-serve ln -s ../program "$top/open/link"
  install "$top/program" "$top/open/program"
  install -m 777 "$top/program" "$top/writable"
  install -o 1234 "$top/program" "$top/foreign"
  for name in open/link open/program writable foreign; do
    run ask_for_secret "program:$top/$name"
    assert_output --regexp '^error .*(is a symbolic link|other than root can change)'
  done
}

@test "a link of a service does not lead to another state directory" {
  make_node
  install -d -m 777 "$top/open"
  install -d -m 700 "$top/private"
  as sp-beacon ln -s ../private "$top/open/link"
  ln -s ../open/link "$top/state/keys"
  run with_users sp-grant prepare beacon
  assert_output --partial 'is a symbolic link'
  sed -i "s,$top/state,$top/open/link," "$SP_CONFIG"
  run with_users sp-grant prepare beacon
  assert_output --partial 'is a symbolic link'
  assert_equal "$(stat -c '%u:%g %a' "$top/private")" '0:0 700'
  chown -h root "$top/open/link"
  with_users sp-grant prepare beacon
}

@test "every unit that is not root can read an sp.toml of mode 0600" {
  make_node
  start_grant
  chmod 600 "$SP_CONFIG"
  setting() { sed -n "s/^$1=//p" "$unit" | xargs; }
  unit=$SP_SOURCE/packaging/systemd/sp-grant.socket
  with_users chgrp "$(setting SocketGroup)" "$top/grant"
  chmod "$(setting SocketMode)" "$top/grant"
  local faults=()
  for unit in $(grep -l ^User= "$SP_SOURCE"/packaging/systemd/*.service); do
    user=$(setting User) groups=$(echo "$(setting User) $(setting SupplementaryGroups)" | xargs | tr ' ' ,)
    with_users setpriv --reuid "$user" --regid "$user" --groups "$groups" "$top/bin/sp-status" --show-config >/dev/null ||
      faults+=("${unit##*/} cannot read it")
    for key in Wants After; do
      [[ " $(setting $key) " == *' sp-grant.service '* ]] || faults+=("${unit##*/} lacks $key=sp-grant.service")
    done
    [[ $(setting RestrictAddressFamilies) =~ ^$|AF_UNIX ]] || faults+=("${unit##*/} lacks AF_UNIX")
  done
  [ "${#faults[@]}" -eq 0 ] || fail "$(printf '%s\n' "${faults[@]}")"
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
  cd "$top"
  rm -r state
  with_users sp-grant prepare beacon
  run with_users stat -c '%U:%G %a' state
  assert_output "root:sp-beacon 1775"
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
