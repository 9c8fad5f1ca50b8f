#!/usr/bin/env bash
# Two containers serve a loop device each, on files with the same path. Neither takes over or removes the device of the other.
#   attach_containers_test.sh PATH_OF_ATTACH_TOOL     Needs root and /dev/fuse.
# shellcheck disable=SC2016 # the inner shell expands its words
set -euo pipefail
tool=$(readlink -f "$1")
work=$(mktemp -d)
mount_point=$work/run/fuse/7
containers=() daemons=() nodes=()

fail() { echo "FAILED: $*" >&2; tail "$work"/*.log >&2; exit 1; }
wait_for() { for _ in {1..600}; do if eval "$1"; then return 0; fi; sleep 0.05; done; fail "never true: $1"; }
inside() { nsenter --mount -t "${containers[$1]}" "${@:2}"; }
our_loops() { grep -ls "^$work/" /sys/block/loop*/loop/backing_file | cut -d/ -f4 || true; }
processes_of() { grep -lszx "ATTACH_TEST=$work/$1" /proc/[0-9]*/environ | cut -d/ -f3 || true; }
cleanup() {
  set +e
  for n in "${!containers[@]}"; do inside "$n" umount -cf "$mount_point"; done
  for name in $(our_loops); do losetup -d "/dev/$name"; done
  processes_of '[12]' | xargs kill -9 "${containers[@]}"
  wait
  rm -rf "$work"
} 2>/dev/null
trap cleanup EXIT

start() { # container
  : >"$work/$1.log"
  ATTACH_TEST=$work/$1 nsenter --mount -t "${containers[$1]}" "$tool" serve "$work/image$1" 1M fuse "$work/run" &>>"$work/$1.log" &
  daemons[$1]=$!
  wait_for "grep -q ^ready $work/$1.log"
  nodes[$1]=$(awk '/^ready/ { print $3 }' "$work/$1.log")
  has_own_data "$1"
}
has_own_data() {
  dd if="${nodes[$1]}" bs=1M iflag=direct status=none | cmp -s - "$work/image$1" || fail "${nodes[$1]} is not the device of container $1"
}
stop() { kill -9 "${daemons[$1]}"; wait "${daemons[$1]}" 2>/dev/null || true; }
detach() { kill -INT "${daemons[$1]}" && wait "${daemons[$1]}"; }
restart() {
  stop "$1"
  start "$1"
  grep -q 'device taken over' "$work/$1.log" || fail "container $1 has not taken over its device"
}
remove_loop() {
  losetup -d "${nodes[$1]}"
  wait_for "! our_loops | grep -x ${nodes[$1]#/dev/} >/dev/null"
}
replace_by_device_of_old_release() {
  remove_loop "$1"
  nodes[$1]=$(inside "$1" losetup --find --show --direct-io=on "$mount_point/volume")
}

mkdir "$work/run"
for n in 1 2; do
  head -c 1M /dev/urandom >"$work/image$n"
  "$(dirname "$0")/own_mounts.sh" sh -c 'mount -t tmpfs none "$0/run" && touch "$0/up$1" && exec sleep 600' "$work" $n &
  containers[n]=$!
  wait_for "[ -e $work/up$n ]"
  start $n
done

echo "each takes over its own device, also while the other is stopped"
for n in 1 2; do restart $n; done
stop 1
restart 2
start 1

echo "the same with the devices of an old release"
for n in 1 2; do replace_by_device_of_old_release $n; done
for n in 1 2; do restart $n; done

echo "a mount without a device gets a new one"
remove_loop 2
stop 2
start 2
has_own_data 1

echo "a dead device is replaced"
replace_by_device_of_old_release 2
stop 2
processes_of 2 | xargs kill -9 # the holder of its /dev/fuse
wait_for '[ -z "$(processes_of 2)" ]'
dead=${nodes[2]#/dev/}
start 2
wait_for "! grep -qsx /volume /sys/block/$dead/loop/backing_file"
has_own_data 1

echo "a detach, and a folder that is left after a boot"
detach 2
inside 2 mkdir "$mount_point"
start 2
has_own_data 1
detach 1
has_own_data 2
detach 2
wait_for "! grep -qsx /volume /sys/block/{${nodes[1]#/dev/},${nodes[2]#/dev/}}/loop/backing_file"
echo "attach_containers_test: ok"
