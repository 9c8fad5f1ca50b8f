#!/usr/bin/env bash
# [GUEST=RUNNER] device_events.sh WAY...: each event in the life of an open block device, in each
# state of its host, and each limit of devices that the pages state. WAY is ublk, nbd or fuse, and
# the kernel must offer it. With --guest the script runs itself in a machine that has ublk and nbd;
# see guest.sh. CASE=PATTERN chooses cases by their names, such as "fuse: grow while writes wait".
# shellcheck disable=SC1091,SC2016,SC2034,SC2154 # what one_cluster.sh sets and reads; wait_for expands its words
set -euo pipefail
if [ "${1:?name the ways (ublk, nbd, fuse), or give --guest}" = --guest ]; then
  script=$(mktemp)
  trap 'rm -f "$script"' EXIT
  printf 'BUILD=%q CASE=%q exec %q ublk nbd\n' "${BUILD:-build}" "${CASE:-}" "$(realpath "$0")" >"$script"
  MODULES='nbd ublk_drv' APPEND='norandmaps mitigations=off' MEM=${MEM:-4096} \
    TIME_LIMIT=${TIME_LIMIT:-7200} "${GUEST:-$(dirname "$0")/../guest/run.sh}" "$script" -icount 0
  exit
fi
. "$(dirname "$0")/one_cluster.sh"
ulimit -Sn 1024 # as in a shell
looks=2400 device=$dir/dev/v
leave() { # programs that wait for a device cannot be killed
  exec 3<&-
  end_block KILL
  sp-block --release >/dev/null 2>&1
}

start_all() { cluster start all >/dev/null 3<&-; }
end_block() { # SIGNAL. An orderly stop may take longer than local-cluster.sh waits.
  local pid
  pid=$(cat "$dir/cluster/run/block1.pid" 2>/dev/null) || return 0
  kill -s "$1" "$pid" 2>/dev/null || return 0
  wait_for '! grep -qs "^State:.[^Z]" "/proc/$pid/status"'
}
start_block() { cluster start 1 >/dev/null 3<&-; }
choose_way() {
  sed -i -e /^block_way/d -e "/^\[node.1\]/a block_way = \"$1\"" "$SP_CONFIG"
  end_block TERM
  start_block
}
attach() { sp-attach "$@" --timeout 10m >/dev/null; }
open_volume() { # NAME SIZE
  sp-volume create "$1" --size "$2" --template far >/dev/null
  attach "$1"
  exec 3<>"$dir/dev/$1"
}
delete_volume() {
  exec 3<&-
  attach "$1" --detach
  [ ! -L "$dir/dev/$1" ] || fail "the link of a detached volume is left"
  sp-volume delete "$1" "$1" --now >/dev/null
}
has_size() { [ "$(blockdev --getsize64 "$device")" = "$1" ]; }
has_data_at() { dd if="$device" bs=4k skip="$1" count=1 iflag=direct status=none | cmp -s - "$dir/data"; }
write_at() { dd if="$dir/data" of="$device" bs=4k seek="$1" oflag=direct conv=notrunc status=none; }
write_is_open() { # NODE. A device without its service does not count what it holds back.
  grep -q '[1-9]' "/sys/block/${1#/dev/}/inflight" ||
    grep -qsw blkdev_write_iter "/proc/$(pgrep -nf "^dd .* of=$device ")/stack"
}
is_called_small() { [[ $(sp-status --format=tsv) == *'for v on client 1:'*DEVICE-SMALL* ]]; }
kernel_is_before() { [ "$(printf '%s\n' "$1" "$(uname -r)" | sort -V | head -n 1)" != "$1" ]; }

# The states. A write is open in both.
writes_wait() { cluster kill 2 --only serve >/dev/null; }
sp-block_is_down() { end_block TERM; }

# The events. Each sets what becomes of the write: written, failed or either. A function after_EVENT
# runs when the state is over.
grow() { sp-volume resize v 16M >/dev/null; }
after_grow() {
  if [ "$way" = ublk ] && kernel_is_before 6.16; then
    wait_for is_called_small
    exec 3<&-
    attach v --detach
    attach v
  fi
  wait_for 'has_size $((16 << 20))'
  write_at 4095
  wait_for '! is_called_small'
}
restart() {
  [ "$way" != fuse ] || [ "$state" != writes_wait ] || ! kernel_is_before 6.9 || write=either
  end_block TERM
  start_block
}
crash() {
  [ "$way" != fuse ] || ! kernel_is_before 6.9 || write=either
  start_block
  end_block KILL
  start_block
}
detach() { refused 6 '' sp-attach v --detach --timeout 2s; }
after_detach() {
  exec 3<&-
  wait_for '! sp-attach --list --format=tsv --no-header | grep -q "^v\s"'
  attach v
}
detach_by_force() {
  write=failed
  sp-attach v --detach --force --timeout 2m >/dev/null
}
after_detach_by_force() {
  exec 3<&-
  attach v
}

meet() { # $event, in $state
  local write=written node
  open_volume v 8M
  node=$(readlink "$device")
  "$state"
  rm -f "$dir/outcome"
  { if write_at 0 2>/dev/null; then echo written; else echo failed; fi >"$dir/outcome"; } 3<&- &
  wait_for 'write_is_open "$node"'
  "$event"
  if [ "$state" = writes_wait ]; then # no other volume waits with it
    attach near
    timeout 60 dd if="$dir/dev/near" of=/dev/null bs=4k count=1 iflag=direct status=none
    attach near --detach
  fi
  start_all
  wait_for '[ -s "$dir/outcome" ]'
  [ "$write" = either ] || same "$(<"$dir/outcome")" "$write" "the write"
  [ "$write" != written ] || same "$(readlink "$device")" "$node" "the device"
  [ "$(type -t "after_$event")" != function ] || "after_$event"
  [ "$write" != written ] || has_data_at 0 || fail "the write is lost"
  [ "$write" != failed ] || ! has_data_at 0 || fail "a write that was fenced is in the volume"
  delete_volume v
  sp-status --wait healthy --timeout 2m >/dev/null
}

restart_while_being_made() { # the kernel waits for the partition table
  local node
  sp-volume create v --size 8M --template far --tag sector-size=512 >/dev/null
  attach v
  echo , | sfdisk --quiet --no-reread --no-tell-kernel "$device"
  attach v --detach
  writes_wait
  refused 6 'not ready yet' sp-attach v --timeout 3s
  restart
  start_all
  attach v
  node=$(readlink "$device")
  wait_for '[ -e "/sys/class/block/${node#/dev/}p1" ]'
  delete_volume v
}

# The limits.
largest_volume() {
  open_volume v 1024T
  has_size $((1 << 50)) || fail "the device has another size"
  write_at $(((1 << 38) - 1))
  has_data_at $(((1 << 38) - 1)) || fail "the last block differs"
  delete_volume v
}
device_keeps_its_way() {
  local node
  open_volume v 8M
  node=$(readlink "$device")
  choose_way "$([ "$way" = ublk ] && echo nbd || echo auto)"
  write_at 0
  same "$(readlink "$device")" "$node" "the device"
  delete_volume v
  choose_way "$way"
}
most_volumes() {
  local limit=1024 volume volumes
  mapfile -t volumes < <(seq -f v%g $limit)
  # One process for all: in a guest, the start of a command takes far longer than its work.
  for volume in "${volumes[@]}"; do
    printf 'next\nurl = "http://127.0.0.1:%s/ctrl/1.0/VolumeCreate"\nnoproxy = "*"\nfail\n' $((port + 1))
    printf 'header = "Authorization: Storpool v1:%s"\n' "$(<"$dir/cluster/token")"
    printf 'data = {"name":"%s","size":1048576,"template":"far"}\n' "$volume"
  done | curl --no-progress-meter --fail-early --config - >/dev/null
  attach "${volumes[@]}"
  ! sp-attach near 2>"$dir/refused" || fail "a client has more than $limit volumes"
  grep -q "has $limit volumes attached" "$dir/refused" || fail "$(<"$dir/refused")"
  exec 3<>"$dir/dev/v$limit"
  end_block TERM
  start_block
  attach "${volumes[@]}"
  echo data | dd conv=fsync status=none >&3 || fail "the last device has not survived the restart"
  exec 3<&-
  head -c 1 "${volumes[@]/#/$dir/dev/}" >/dev/null
  attach "${volumes[@]}" --detach
  sp-volume delete "${volumes[@]}" --yes --now >/dev/null
}

run_case() { # NAME COMMAND
  local title="$way: ${1//_/ }"
  [[ $title =~ ${CASE:-.} ]] || return 0
  step "$title"
  "$2"
}

cluster up --nodes 2 --disks 1 --size 128M >/dev/null
for place in near:101 far:201; do
  sp-placement add "${place%:*}" "${place#*:}" >/dev/null
  sp-template create "${place%:*}" --place-all "${place%:*}" --copies 1 --disk-sets 4 >/dev/null
done
sp-volume create near --size 8M --template near >/dev/null
head -c 4096 /dev/urandom >"$dir/data"
for way; do
  choose_way "$way"
  for state in writes_wait sp-block_is_down; do
    for event in grow restart crash detach detach_by_force; do run_case "$event while $state" meet; done
  done
  state=writes_wait run_case restart_while_being_made restart_while_being_made
  for limit in largest_volume device_keeps_its_way most_volumes; do run_case "$limit" "$limit"; done
done
echo "device_events: ok on Linux $(uname -r)"
