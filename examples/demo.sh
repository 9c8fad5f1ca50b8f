#!/usr/bin/env bash
# demo.sh: the main job in a few minutes. It starts a cluster on loopback, and puts a file system
# with real files on a volume. Then a server is killed under load, all processes are killed at
# once, and bytes are flipped on a disk. Each step prints what it showed and how long it took.
#
# The volume is a mounted block device where that is possible. Otherwise the demo reaches it through
# an NBD socket, which needs no privileges. It leaves nothing behind; KEEP=1 keeps the cluster.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
build=$(cd "$here/.." && cd "${BUILD:-build}" && pwd)
export PATH=$build/bin:$PATH:/usr/sbin:/sbin

dir=$(realpath -m "${DEMO_DIR:-$(mktemp -d "${TMPDIR:-/tmp}/sp-demo.XXXXXX")}")
export SP_CONFIG=$dir/cluster/sp.toml SP_NODE=1
files=$dir/files # the originals
mnt=$dir/mnt     # the files as read from the volume
wanted_mb=200
way='' step_started=$SECONDS

cluster() { "$here/local-cluster.sh" "$@" --dir "$dir/cluster"; }
say() { printf '%-86s %4s s\n' "$1" "$((SECONDS - step_started))"; step_started=$SECONDS; }
fail() { echo "demo: $1" >&2; exit 1; }

await() { # what, command...
  local deadline=$((SECONDS + 60))
  until "${@:2}"; do
    [ "$SECONDS" -lt "$deadline" ] || fail "waited 60 s in vain for $1"
    sleep 0.1
  done
}

# There are two ways to the volume, "device" and "socket". Each has these functions:
#   attach  attaches the volume               format  creates the file system
#   pack    prints the files as a stream      write   stores that stream on the volume
#   sums    checksums the stored files        fsck    checks the stored file system
#   drop    lets go of the volume at once

device=/dev/storpool/demo
device_attach() {
  sp-attach demo >/dev/null
  [ -b "$device" ] || fail "$device is not a block device"
  attached_as=$device
}
device_format() {
  mkfs.ext4 -q -F "$device"
  mount "$device" "$mnt"
  say "ext4 made and mounted"
}
device_pack() { tar -c -C "$files" .; }
device_write() {
  # Without a sync every 4 MB, the load would reach only the page cache.
  MNT=$mnt tar -x -C "$mnt" --checkpoint=400 --checkpoint-action='exec=sync -f "$MNT"' &&
    sync -f "$mnt"
}
device_sums() {
  # Unmounting drops the cached files.
  if mountpoint -q "$mnt"; then umount "$mnt"; fi
  mount "$device" "$mnt"
  sums "$mnt"
}
device_fsck() { check_file_system "$device"; }
device_drop() { umount -l "$mnt" 2>/dev/null || true; }

# Tools of e2fsprogs take the kernel's place, and work on an image of the volume.
image=$dir/image uri='nbd+unix:///demo?socket=demo.sock' client=''
nbd() { env -C "$dir" "$@"; } # a relative path needs no escapes in the URI
socket_answers() {
  kill -0 "$client" 2>/dev/null || fail "sp-attach has ended"
  nbd nbdinfo --size "$uri" >/dev/null 2>&1
}
socket_attach() {
  sp-attach demo --socket "$dir/demo.sock" --force >>"$dir/cluster/log/attach.log" 2>&1 &
  client=$!
  await "the socket of the volume" socket_answers
  attached_as="an NBD socket"
}
socket_format() {
  local count
  count=$(find "$files" | wc -l)
  mkfs.ext4 -q -b 4096 -N $((count + 100)) -d "$files" "$image" \
    "$((files_mb + count / 200 + 32))M" >/dev/null
  say "ext4 made as an image, with real files in it"
}
socket_pack() { cat "$image"; }
socket_write() { nbd nbdcopy --flush - "$uri"; }
socket_fetch() {
  rm -f "$image"
  nbd nbdcopy "$uri" "$image"
}
socket_sums() {
  socket_fetch
  env -C "$mnt" debugfs -R 'rdump usr .' "$image" 2>"$dir/cluster/log/debugfs.log"
  sums "$mnt"
  rm -rf "${mnt:?}/usr" "$image"
}
socket_fsck() {
  socket_fetch
  check_file_system "$image"
}
socket_drop() { # [signal]
  [ -n "$client" ] || return 0
  { kill -s "${1:-KILL}" "$client" && wait "$client"; } 2>/dev/null || true
  client=''
}

can_mount() { mount -t tmpfs probe "$mnt" 2>/dev/null && umount "$mnt"; }
choose_way() {
  local reason
  command -v mkfs.ext4 >/dev/null || fail "mkfs.ext4 is missing: install e2fsprogs"
  command -v sp-attach >/dev/null || fail "the programs are not in $build/bin: run make demo"
  if reason=$(cluster check-devices) && can_mount; then
    way=device
    return
  fi
  command -v nbdcopy >/dev/null || fail "nbdcopy is missing: install libnbd-bin"
  way=socket
  echo "left out: the block device and its mount, because ${reason:-mounting is forbidden here};" \
    "using a socket"
}

sums() { (cd "$1" && find . -type f -print0 | LC_ALL=C sort -z | xargs -0r sha256sum); }

# Copies real files of this machine, so that they cannot change during the demo.
collect_files() {
  { find /usr/{share/doc,include,lib,bin,share} -type f -readable -size -40M ! -path $'*\n*' \
    -printf '%s %p\n' 2>/dev/null || true; } |
    awk -v left=$((wanted_mb << 20)) '
      !seen[$0]++ { left -= $1; sub(/^[0-9]+ \//, ""); print; if (left <= 0) exit }' |
    tar -c -C / --verbatim-files-from --ignore-failed-read --hard-dereference --mode=u=rw -T - |
    tar -x -C "$files" --no-same-owner
  files_mb=$(du -sm --apparent-size "$files" | cut -f1)
  [ "$files_mb" -ge 30 ] || fail "found only $files_mb MB of files to copy under /usr"
  sums "$files" >"$dir/sums"
}

# Passes a stream on. Node 2 dies after the first quarter, and before the second half.
kill_node_midway() {
  head -c "$((files_mb / 4))M"
  cluster kill 2 >&2 &
  head -c "$((files_mb / 4))M"
  wait $! && cat
}

compare_files() { # after what
  "${way}_sums" >"$dir/stored-sums"
  diff "$dir/sums" "$dir/stored-sums" | head >&2 || fail "files differ after $1"
}

# The first run replays the journal, and then exits with 1.
check_file_system() { # device or image
  { e2fsck -p -E journal_only "$1" || [ $? -eq 1 ]; } >"$dir/fsck" 2>&1 &&
    e2fsck -f -n "$1" >"$dir/fsck" 2>&1 || fail "e2fsck found damage: $(cat "$dir/fsck")"
}

healthy() {
  sp-status --wait healthy --timeout 120s >/dev/null && return
  sp-status || true
  fail "the cluster did not become healthy"
}

keep_cluster() {
  local unmount="umount $mnt; " load="dd if=$device of=/dev/null bs=64k count=30000 iflag=direct"
  if [ "$way" = socket ]; then
    socket_drop TERM
    unmount='' load="sp-volume export demo - | cksum"
  fi
  rm -rf "$files"
  cat <<END
KEEP=1: the cluster runs on; export PATH=$build/bin:\$PATH SP_CONFIG=$SP_CONFIG SP_NODE=1 \
SP_CLUSTER_DIR=$dir/cluster
stop it with: ${unmount}PATH=$build/bin:\$PATH $here/local-cluster.sh down --dir $dir/cluster \
&& rm -r $dir
After that export, see it as sp-monitoring(7) says:
  make -C ${here%/*} deps-watch    # installs Debian's packages for series and alarms
  $here/local-cluster.sh watch    # series and alarms; prints the address of the page
  sp-volume update demo --tag tenant=acme
  $load &    # for the curves
  sp-top --count 3
  $here/local-cluster.sh break 201    # kills a disk
  sp-check    # it and the page tell of the disk at once, and mail within three minutes:
  cat $dir/cluster/mail/new/*
  sp-usage tag tenant --day today
sp-status, sp-node, sp-disk and sp-snap are there too; make builds all other commands.
Read a page with: mandoc -a ${here%/*}/man/sp-monitoring.7
END
}

cleanup() {
  local status=$?
  set +e
  if [ "$status" -ne 0 ] && [ -d "$dir/cluster/log" ]; then
    echo "demo: stopped with status $status; the last lines of the services:" >&2
    tail -n 5 "$dir"/cluster/log/*.log >&2 2>/dev/null
  fi
  [ -z "$way" ] || "${way}_drop"
  cluster down >/dev/null 2>&1
  rm -rf "$dir"
  exit "$status"
}
trap cleanup EXIT

mkdir -p "$mnt" "$files"
choose_way
collect_files

cluster up --nodes 3 --disks 2 --size 2G --witness --port-base $((20000 + RANDOM % 12000)) \
  >/dev/null
healthy
say "cluster: 3 nodes with 2 disks each and a voting-only beacon, all healthy"

sp-volume create demo --size 3G --template demo >/dev/null
"${way}_attach"
say "volume demo (3 GiB, thin, three copies) attached as $attached_as"

"${way}_format"

"${way}_pack" | kill_node_midway | "${way}_write" || fail "copying failed while a server was killed"
say "$files_mb MB copied while the server of node 2 was killed with -9 under load"

compare_files "the death of a server"
say "all $(wc -l <"$dir/sums") files have the right checksum, read from two copies' servers"

cluster start 2
healthy
say "node 2 is back; only what it missed was copied; three copies again"

cluster kill all
"${way}_drop"
say "every process of every node killed with -9 at once: power loss"

cluster start all
healthy
"${way}_attach"
say "started again from the disks; attached again"

"${way}_fsck"
compare_files "the power loss"
say "e2fsck -f clean; all files compare equal"

flipped=$(cluster flip demo)
compare_files "bytes were flipped on a disk"
await "the repair of the flipped bytes" grep -q repaired "$dir"/cluster/log/serve*.log
say "$flipped; noticed by checksum, answered from another copy, repaired"

echo "done in $SECONDS s. Next: KEEP=1 make demo, then sp-status, sp-volume list, sp-disk list," \
  "mandoc -a man/sp.7"
if [ -n "${KEEP:-}" ]; then
  keep_cluster
  trap - EXIT
fi
