#!/bin/bash
# sp-demo: starts a cluster on loopback, and puts a file system with real files on a volume. Then a
# server is killed under load, all processes are killed at once, and bytes are flipped on a disk.
# `make demo` runs this script too, with the programs in $BUILD. sp-demo(8)
set -euo pipefail

readonly files_wanted_mb=100 space_needed_mb=1300 space_reserve_mb=32 memory_needed_mb=500
readonly folder_bytes_max=60 # the path of a socket below it has at most 107
# The ports end below 32768, where the kernel's ports for clients begin.
readonly first_port=20000 ports_per_cluster=32 port_ranges=375

usage() {
  cat <<'END'
Run a temporary cluster on this computer, and show that its data survives failures.
Usage: sp-demo [--keep]
       sp-demo --remove FOLDER

The demo takes about a minute, and needs no root. It keeps all its files in a new folder in
$TMPDIR or /tmp, and removes them at the end. It does not use a cluster that is set up here.

Options:
  -h,--help                   Print this help and exit.
  --keep                      Leave the cluster running, and print how to use it (also KEEP=1).
  --remove FOLDER             Stop the demo cluster in this folder, and delete the folder.
  --version                   Print the version and exit.
END
}

fail() { # message, [exit code]
  echo "sp-demo: $1" >&2
  exit "${2:-1}"
}
refuse() { fail "$1"$'\nTry: sp-demo --help' 2; }

say() {
  printf '%-86s %4s s\n' "$1" "$((SECONDS - step_started))"
  step_started=$SECONDS
}

within() { # seconds, command...
  local deadline=$((SECONDS + $1))
  until "${@:2}"; do
    [ "$SECONDS" -lt "$deadline" ] || return 1
    sleep 0.1
  done
}

# Sets $bin, and the commands that the hints name.
find_programs() {
  local self top
  self=$(readlink -f "$0")
  top=${self%/*/*}
  if [ -e "$top/examples/local-cluster.sh" ]; then
    bin=$(cd "$top" && realpath -m "${BUILD:-build}/bin")
    [ -x "$bin/sp-status" ] || fail "the programs are not in $bin: run make demo" 3
    local_cluster=$top/examples/local-cluster.sh
    demo_command=$(printf 'BUILD=%q %q' "${bin%/*}" "$self") keep_command='make demo KEEP=1'
  else
    bin=${self%/*} local_cluster=$top/share/sp/local-cluster.sh
    demo_command=''
  fi
  sp_command=$(printf %q "$bin/sp")
  if [ "$(command -v sp)" -ef "$bin/sp" ]; then sp_command=sp; fi
  : "${demo_command:=$sp_command demo}" "${keep_command:=$demo_command --keep}"
  export PATH=$bin:$PATH:/usr/sbin:/sbin
}

# The shell commands that direct all programs to the demo, and away from a real cluster.
settings() {
  echo 'unset SP_TOKEN_FILE'
  printf 'export %s=%q\n' SP_CONFIG "$dir/cluster/sp.toml" SP_NODE 1 SP_CLUSTER_DIR "$dir/cluster" \
    SP_RUN_DIR "$dir/run" SP_DRIVES_DIR "$dir/run/drives"
}

enter_folder() { # folder
  dir=$1
  files=$dir/files # the originals
  mnt=$dir/mnt     # the files as read from the volume
  device=$dir/dev/demo image=$dir/image
  eval "$(settings)"
  # With these, a service would take itself for the systemd unit that has started the demo.
  unset INVOCATION_ID RUNTIME_DIRECTORY NOTIFY_SOCKET FDSTORE LISTEN_{PID,FDS,FDNAMES}
  cd /
}

cluster() { "$local_cluster" "$@"; }
free_mb() { df --output=avail -BM "$1" | tr -dc 0-9; }
has_files() { [ -n "$(ls -A "$1" 2>/dev/null)" ]; }

check_computer() { # folder for the demo's folder
  local program free_memory_mb advice='Set TMPDIR to another folder'
  for program in mkfs.ext4 e2fsck debugfs; do
    command -v "$program" >/dev/null || fail "$program is missing: install the package e2fsprogs" 3
  done
  [[ -d $1 && -w $1 ]] || fail "$1 is not a folder that this user can write to. $advice"
  [[ $1 != *[\"\\[:cntrl:]]* ]] || fail "sp.toml cannot name the folder $1. $advice"
  [ "$(printf %s "$1/sp-demo.123456" | wc -c)" -le "$folder_bytes_max" ] ||
    fail "the path $1 is too long for the sockets of the demo. $advice"
  [ "$(free_mb "$1")" -ge "$space_needed_mb" ] ||
    fail "$1 has $(free_mb "$1") MiB free, and the demo needs $space_needed_mb MiB. $advice"
  free_memory_mb=$(awk '$1 == "MemAvailable:" { print int($2 / 1024) }' /proc/meminfo)
  [ "$free_memory_mb" -ge "$memory_needed_mb" ] ||
    fail "$free_memory_mb MiB of memory are available, and the demo needs $memory_needed_mb MiB"
}

# Two demos that start together begin their search at different ranges.
free_port_base() {
  local port step range
  local -A is_taken=()
  while read -r port; do
    port=$((16#$port - first_port))
    [ "$port" -lt 0 ] || is_taken[$((port / ports_per_cluster))]=1
  done < <(sed -nE 's/^ *[0-9]+: [0-9A-F]+:([0-9A-F]{4}) .*/\1/p' /proc/net/{tcp,udp}{,6} 2>&-)
  for ((step = 0; step < port_ranges; step++)); do
    range=$((($$ + step) % port_ranges))
    [ -z "${is_taken[$range]:-}" ] || continue
    echo $((first_port + range * ports_per_cluster))
    return
  done
  port=$((first_port + port_ranges * ports_per_cluster - 1))
  fail "other programs use the ports: the demo needs $ports_per_cluster free ports in a row \
between $first_port and $port"
}

# There are two ways to the volume, "device" and "image". Each has these functions:
#   create  creates the file system           pack    prints the files as a stream
#   write   stores that stream on the volume  sums    checksums the stored files
#   fsck    checks the stored file system     resume  reaches the volume after the crash

device_attach() {
  sp-attach demo >/dev/null
  [ -b "$device" ] || fail "$device is not a block device"
}
device_create() {
  sp-volume create demo --size 3G --template demo >/dev/null
  device_attach
  say "volume demo (3 GiB, thin, three copies) attached as $device"
  mkfs.ext4 -q -F "$device"
  mount "$device" "$mnt"
  say "ext4 made and mounted"
}
device_pack() { tar -c -C "$files" .; }
device_write() {
  # Without a sync every 4 MB, the load would reach only the page cache.
  # shellcheck disable=SC2016 # the shell of tar expands it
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
device_resume() {
  device_attach
  say "started again from the disks; attached again"
}

# Tools of e2fsprogs take the kernel's place, and work on an image of the volume.
image_create() {
  local count
  count=$(find "$files" | wc -l)
  mkfs.ext4 -q -b 4096 -N $((count + 100)) -d "$files" "$image" \
    "$((files_mb + count / 200 + 32))M" >/dev/null
  rm -rf "$files"
  say "ext4 made as an image, to be imported as volume demo (thin, three copies)"
}
image_pack() { cat "$image"; }
image_write() {
  sp-volume import demo - --template demo --raw --image-size "$(stat -c %s "$image")" >/dev/null
}
image_fetch() {
  rm -f "$image"
  sp-volume export demo "$image" >/dev/null
}
image_sums() {
  image_fetch
  env -C "$mnt" debugfs -R 'rdump usr .' "$image" 2>"$dir/cluster/log/debugfs.log"
  sums "$mnt"
  rm -rf "${mnt:?}/usr" "$image"
}
image_fsck() {
  image_fetch
  check_file_system "$image"
}
image_resume() { say "started again from the disks"; }

# The kernel has one set of block devices. A second sp-block beside the real one tells its devices
# from the others only by a 16-bit number.
is_in_a_cluster() {
  [[ -e /etc/sp/sp.toml || -e /var/lib/sp/block ]] || has_files /dev/storpool ||
    grep -qsx sp-block /proc/[0-9]*/comm
}
can_mount() { mount -t tmpfs probe "$mnt" 2>/dev/null && umount "$mnt"; }
choose_way() {
  local reason
  way=image
  if ! reason=$(cluster check-devices); then
    :
  elif is_in_a_cluster; then
    reason="another cluster uses this computer"
  elif ! can_mount; then
    reason="mounting is forbidden here"
  else
    way=device
    return
  fi
  echo "left out: the block device and its mount, because $reason"
}

sums() { (cd "$1" && find . -type f -print0 | LC_ALL=C sort -z | xargs -0r sha256sum); }

# Copies real files of this computer, so that they cannot change during the demo.
collect_files() {
  { find /usr/{share/doc,include,lib,bin,share} -type f -readable -size -40M ! -path $'*\n*' \
    -printf '%s %p\n' 2>/dev/null || true; } |
    awk -v left=$((files_wanted_mb << 20)) '
      !seen[$0]++ { left -= $1 + 2048; sub(/^[0-9]+ \//, ""); print; if (left <= 0) exit }' |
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
    e2fsck -f -n "$1" >"$dir/fsck" 2>&1 && return
  fail "e2fsck found damage: $(cat "$dir/fsck")"
}

healthy() {
  sp-status --wait healthy --timeout 120s >/dev/null && return
  sp-status || true
  fail "the cluster did not become healthy"
}

start_cluster() {
  local port_base devices=(--devices "$dir/dev")
  [ "$way" = device ] || devices+=(--no-devices)
  port_base=$(free_port_base)
  cluster up --nodes 3 --disks 2 --size 2G --witness --port-base "$port_base" "${devices[@]}" \
    >/dev/null
  healthy
  say "cluster: 3 nodes with 2 disks each and a voting-only beacon, all healthy"
}

run_steps() {
  local flipped
  step_started=$SECONDS
  choose_way
  collect_files
  start_cluster
  "${way}_create"

  "${way}_pack" | kill_node_midway | "${way}_write" ||
    fail "copying failed while a server was killed"
  rm -rf "$files"
  say "$files_mb MB copied while node 2 was killed with -9 under load"

  compare_files "the death of a server"
  say "all $(wc -l <"$dir/sums") files have the right checksum, read from two copies' servers"

  cluster start 2
  healthy
  say "node 2 is back; three copies again"

  cluster kill all
  unmount
  say "every process of every node killed with -9 at once"

  cluster start all
  healthy
  "${way}_resume"

  "${way}_fsck"
  compare_files "the crash of all nodes"
  say "e2fsck -f clean; all files compare equal"

  flipped=$(cluster flip demo)
  compare_files "bytes were flipped on a disk"
  within 60 grep -q repaired "$dir"/cluster/log/serve*.log ||
    fail "waited 60 s in vain for the repair of the flipped bytes"
  say "$flipped; noticed by checksum, answered from another copy, repaired"

  [ "$keep" = 0 ] || cluster up --stat >/dev/null # for sp-top
}

print_hints_for_kept_cluster() {
  local load="sp-volume export demo - | cksum" helper
  helper=$(printf %q "$local_cluster")
  if is_mounted; then
    load="dd if=$(printf %q "$device") of=/dev/null bs=64k count=30000 iflag=direct"
    echo "The volume demo is mounted at $mnt."
  fi
  cat <<END
The cluster is still running. To use it, open a new shell, and run:
  . $(printf %q "$dir/env")    # all sp commands of this shell then use the demo cluster
  sp-status; sp-volume list; sp-disk list; sp-node list; sp-snap list
  sp-volume update demo --tag tenant=acme
  $load &
  sp-top --count 3
  $helper break 201    # kills a disk
  sp-check
For the web page, alarm mail and sp-usage, see TRY IT in: $sp_command help monitoring
Stop it with: $demo_command --remove $(printf %q "$dir")
END
}

# By the list of mounts, because a look at the mount itself can hang.
is_mounted() { grep -qF "/${dir##*/}/mnt " /proc/self/mountinfo; }
unmount() { if is_mounted; then umount --lazy --no-canonicalize "$mnt"; fi; }
has_ended() { ! kill -0 -- "$1" 2>/dev/null; }

# Finds also a service whose start was interrupted before its process ID was noted.
kill_the_rest() {
  local found
  mapfile -t found < <(grep -lszxF "SP_DEMO_FOLDER=$dir" /proc/[0-9]*/environ | cut -d/ -f3)
  [ "${#found[@]}" -gt 0 ] || return 0
  kill -KILL "${found[@]}" 2>/dev/null
  return 1
}

remove_demo() {
  local output
  set +e
  # A second Ctrl-C, or a terminal that is gone, must not leave half of the cluster.
  trap '' INT QUIT HUP PIPE
  trap : TERM
  rm -rf "$files" "$image" # stopping needs some free space
  # An unmount hangs while the cluster cannot write, until its devices are removed by force.
  unmount &
  within 10 has_ended $!
  output=$(setsid --wait "$local_cluster" down 2>&1)
  unmount
  within 10 kill_the_rest
  if [ -e "$dir/made-run-folder" ]; then rmdir /run/storpool/{udev,ublk,} 2>/dev/null; fi
  if ! grep -qF "/${dir##*/}/" /proc/self/mountinfo && rm -rf --one-file-system "$dir"; then
    return 0
  fi
  echo "${output:+$output$'\n'}sp-demo: $dir is still in use." \
    "Try again with: $demo_command --remove $(printf %q "$dir")" >&2
  return 1
}

end_steps() { # their process group
  kill -KILL -- "-$1" 2>/dev/null || return 0
  within 5 has_ended "-$1" || true
}

finish() {
  local status=$?
  set +e
  trap '' INT QUIT HUP PIPE
  trap : TERM
  [ -n "$dir" ] || exit "$status"
  [ -z "$steps" ] || end_steps "$steps" 2>/dev/null # without the shell's report of the kill
  if [ "$status" -gt 128 ]; then
    echo "sp-demo: interrupted; removing the demo cluster" >&2
  elif [ "$status" -ne 0 ] && has_files "$dir/cluster/log"; then
    echo "sp-demo: stopped with status $status; the last lines of the services:" >&2
    tail -n 5 "$dir"/cluster/log/*.log >&2
  fi
  remove_demo || status=1
  exit "$status"
}

run_demo() {
  local above
  above=$(realpath -m -- "${TMPDIR:-/tmp}")
  check_computer "$above"
  umask 022
  dir='' steps=''
  trap finish EXIT
  trap 'exit 130' HUP INT QUIT TERM
  dir=$(trap '' HUP INT QUIT TERM && mktemp -d "$above/sp-demo.$(printf 'X%.0s' {1..6})")
  enter_folder "$dir"
  cat /proc/sys/kernel/random/boot_id >"$dir/demo-boot-id"
  mkdir "$mnt" "$files"
  [ -e /run/storpool ] || touch "$dir/made-run-folder" # sp-block tells udev there
  # The steps get their own process group. So this shell can act while one of them hangs in I/O.
  set -m
  SP_DEMO_FOLDER=$dir run_steps </dev/null &
  steps=$!
  set +m
  echo "$steps" >"$dir/steps.pid"
  until has_ended "$steps"; do
    [ "$(free_mb "$dir")" -ge "$space_reserve_mb" ] ||
      fail "$above has become full. Set TMPDIR to another folder"
    sleep 0.5
  done
  wait "$steps"
  rm "$dir/steps.pid"
  if [ "$keep" = 0 ]; then
    echo "done in $SECONDS s. Next:"
    echo "  $keep_command    # leaves the cluster running, so that you can try the commands"
    echo "  $sp_command help install    # shows how to set up a real cluster"
    return
  fi
  # shellcheck disable=SC2016 # the user's shell expands it
  printf '%s\nexport PATH=%q:$PATH\n' "$(settings)" "$bin" >"$dir/env"
  echo "done in $SECONDS s."
  print_hints_for_kept_cluster
  trap - EXIT
}

remove_kept_demo() { # folder
  local folder steps
  folder=$(realpath -m -- "$1")
  [[ ${folder##*/} == sp-demo.?????? && -f $folder/demo-boot-id && -O $folder ]] ||
    fail "$1 is not the folder of a demo that this user has started" 3
  enter_folder "$folder"
  # After a restart of the computer, these process IDs belong to other programs.
  [ "$(<"$dir/demo-boot-id")" = "$(</proc/sys/kernel/random/boot_id)" ] ||
    rm -f "$dir"/{,cluster/run/}*.pid
  # The steps continue after the demo is killed with SIGKILL.
  steps=$(cat "$dir/steps.pid" 2>/dev/null) || true
  if [ -n "$steps" ] && grep -qs sp-demo "/proc/$steps/cmdline"; then end_steps "$steps"; fi
  remove_demo
}

keep=${KEEP:-0} action=(run_demo)
case ${1-} in
  -h | --help)
    usage
    exit
    ;;
  --version)
    find_programs
    sp-status --version | sed 's/^sp-status/sp-demo/'
    exit
    ;;
  --keep)
    keep=1
    shift
    ;;
  --remove)
    [ -n "${2:-}" ] || refuse "--remove needs the folder of the demo"
    action=(remove_kept_demo "$2")
    shift 2
    ;;
esac
[ $# -eq 0 ] || refuse "unexpected argument '$1'"
find_programs
"${action[@]}"
