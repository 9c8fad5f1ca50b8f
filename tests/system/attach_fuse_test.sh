#!/usr/bin/env bash
# A volume through FUSE and a loop device on this machine's kernel: partitions of images, a file system on it, growth, refusal while in use, kill -9
# of the daemon under verified load with take-over of what was in flight, and nothing left behind. Needs root, /dev/fuse, fio, fdisk, e2fsprogs.
#   attach_fuse_test.sh PATH_OF_ATTACH_TOOL
set -euo pipefail
tool=$(readlink -f "$1")
work=$(mktemp -d); export ATTACH_TEST=$work; image=$(mktemp /dev/shm/attach-test.XXXXXX); daemon=
fail() { echo "FAILED: $*" >&2; cat "$work"/*.log >&2 || true; exit 1; }
cleanup() {
  # Taking the mount away first lets everything that waits for it end.
  umount -f "$work/run/fuse/7" 2>/dev/null || true
  [ -z "$daemon" ] || kill -9 "$daemon" 2>/dev/null || true
  umount -l "$work/mnt" 2>/dev/null || true
  [ -z "${node:-}" ] || ! grep -qs "^$work/" "/sys/block/${node#/dev/}/loop/backing_file" || timeout 10 losetup -d "$node" || true
  umount -l "$work/run/fuse/7" 2>/dev/null || true
  for holder in $(pgrep -f -- '--holder 3'); do
    if tr '\0' '\n' <"/proc/$holder/environ" 2>/dev/null | grep -qx "ATTACH_TEST=$work"; then kill -9 "$holder"; fi
  done
  rm -rf "$work" "$image"
}
trap cleanup EXIT
wait_for() { for _ in $(seq 300); do if eval "$1"; then return 0; fi; sleep 0.1; done; fail "never true: $1"; }
start() {
  : >"$work/out.log" # of the one before: it says ready as well
  "$tool" serve "$image" 512M fuse "$work/run" "${1:-512M}" "${2:-0}" >"$work/out.log" 2>"$work/err.log" & daemon=$!
  wait_for 'grep -q ^ready "$work/out.log" || ! kill -0 $daemon'
  grep -q ^ready "$work/out.log" || fail "the daemon did not become ready"
  node=$(awk '/^ready/{print $3}' "$work/out.log")
}
trap 'fail "line $LINENO"' ERR

# Another test may take the loop device as soon as it is free.
is_set_up() { grep -qs "^$work/" "/sys/block/${node#/dev/}/loop/backing_file"; }
detach() { kill -TERM $daemon; wait_for 'grep -q "^detached ok" "$work/out.log"'; wait $daemon; daemon=; }
partition() { # where the first one begins, in 512 bytes whatever the sectors are
  [ "$(cat "/sys/block/${node#/dev/}/loop/partscan")" = 1 ] || fail "the kernel was not asked to look for partitions"
  [ -e "${node}p1" ] || partx -a "$node" # a kernel that knows no partition tables, as of small virtual machines
  cat "/sys/block/${node#/dev/}/${node#/dev/}p1/start"
}

# A table made on a device with large sectors can be read on such a device only, so the next one has them, too.
start 256M 4096
printf 'label: gpt\nsize=100M\n' | sfdisk -q "$node"
detach; start 256M
[ "$(blockdev --getss "$node")" = 4096 ] && [ "$(partition)" = 2048 ] || fail "partitions made in sectors of 4096 bytes are lost"
wipefs -qa "$node"; detach
# The image of a disk, as all are.
printf 'size=100M\n' | sfdisk -q "$image"
start 256M
[ "$(blockdev --getsize64 "$node")" = $((256 << 20)) ] && [ "$(blockdev --getss "$node")" = 512 ] || fail "the device has another size, or other sectors"
[ "$(partition)" = 2048 ] || fail "the partition of an image is not found"
mkdir "$work/mnt"; timeout 60 mkfs.ext4 -q -b 1024 "${node}p1"; mount "${node}p1" "$work/mnt"
kill -TERM $daemon; wait_for 'grep -q "^detached.*in use: mounted on $work/mnt" "$work/out.log"'
umount "$work/mnt"; wipefs -qaf "$node"
[ "$(cat "/sys/block/${node#/dev/}/loop/dio")" = 1 ]
[ "$(readlink "$work/run/by-name/vol")" = "$node" ] && [ "$(readlink "$work/run/by-id/7")" = "$node" ] || fail "a link does not lead to the device"
# A resize during a take-over does not end the device.
exec 9<"$node"; kill -QUIT $daemon; wait $daemon; GROWS=1 start 256M 9<&-
[ "$(dd bs=4k count=1 iflag=direct status=none <&9 | wc -c)" -eq 4096 ] || fail "a device that grew during its take-over cannot be read"
exec 9<&-
kill -USR1 $daemon; wait_for 'grep -q "^resized ok" "$work/out.log"'
[ "$(blockdev --getsize64 "$node")" = $((512 << 20)) ]

# A container opens the device under another path.
other=$(mktemp -u /dev/attach-test.XXXXXX)
cp -a "$node" "$other"; exec 9<"$other"; rm "$other"
kill -TERM $daemon; wait_for 'grep -q "^detached.*open in process $$ " "$work/out.log"'
# Before Linux 6.9, a device survives a stop only if all its requests were answered.
kill -QUIT $daemon; wait $daemon; start 9<&-
grep -q "all were answered" "$work/err.log" || fail "a stop during a refused detach was not orderly"
exec 9<&-

timeout 60 mkfs.ext4 -q -b 4096 "$node"; mount "$node" "$work/mnt"
cp -r /etc "$work/mnt/copy"; sync -f "$work/mnt"; find /etc -type f -exec md5sum {} + | sort >"$work/sums"
kill -TERM $daemon; wait_for 'grep -q "^detached.*in use: mounted on $work/mnt" "$work/out.log"'

timeout 200 fio --name=load --directory="$work/mnt" --direct=1 --ioengine=io_uring --bssplit=4k/70:512/15:1536/15 --rw=randwrite --iodepth=16 --size=64M \
  --loops=5 --rate_iops=6000 --verify=crc32c --verify_state_save=0 --do_verify=1 --serialize_overlap=1 >"$work/fio.log" 2>&1 & load=$!
wait_for '[ "$(awk "{print \$7}" "/sys/block/${node#/dev/}/stat")" -gt 100000 ]'
old=$node
for _ in 1 2 3; do
  before=$(awk '{print $7}' "/sys/block/${node#/dev/}/stat")
  kill -9 $daemon; wait $daemon 2>/dev/null || true
  kill -0 $load || fail "the load ended before the daemon was killed: make it longer"
  start
  [ "$node" = "$old" ] || fail "the device was made anew instead of taken over"
  wait_for "[ \"\$(awk '{print \$7}' /sys/block/${node#/dev/}/stat)\" -gt $((before + 4000)) ]"
done
wait $load || fail "fio found errors"
(cd / && md5sum -c --quiet <(sed "s|  /etc|  $work/mnt/copy|" "$work/sums")) || fail "files differ"
umount "$work/mnt"; timeout 60 e2fsck -fn "$node" >"$work/fsck.log" || fail "the file system is damaged"

holder=$(pgrep -n -f -- "--holder 3")
detach
wait_for "! kill -0 $holder 2>/dev/null"
! is_set_up || fail "the loop device is still set up"
! grep -q "$work" /proc/self/mountinfo || fail "a mount is left"
[ -z "$(find "$work/run/by-name" "$work/run/by-id" "$work/run/fuse" -mindepth 1)" ] || fail "links or folders are left"
[ ! -e "$work/run/holder.socket" ] || fail "the holder's socket is left"

# Forced: whoever has it open gets errors, and nothing is left after that.
start; exec 9<"$node"
kill -INT $daemon; wait_for 'grep -q "^detached ok" "$work/out.log"'; wait $daemon; daemon=
! dd if=/dev/fd/9 of=/dev/null bs=4096 count=1 iflag=direct 2>/dev/null || fail "a detached device was read"
exec 9<&-
wait_for '! is_set_up'
! grep -q "$work" /proc/self/mountinfo || fail "a mount is left after a forced detach"
echo "attach_fuse_test: ok"
