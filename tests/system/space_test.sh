#!/usr/bin/env bash
# space_test.sh: a thin volume many times as large as the disks gets a file system and is trimmed, and leaves room to others. When the disks are full writers wait, reads and
# discards go on; once a volume is deleted the writers go on, too, and the file system is whole. Then a disk whose log is damaged comes back by itself.
# At last sp-disk retrim discards the free space of a drive, and nothing else, and sp-disk pack defragments it. Needs root, a FUSE device and a loop device.
# shellcheck disable=SC1091,SC2154 # what one_cluster.sh sets
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
leave() {
  timeout 10 umount -l "$dir/mnt" 2>/dev/null
  [ -z "${loop:-}" ] || losetup -d "$loop"
}

cluster up --nodes 3 --disks 1 --size 256M >/dev/null
for volume in thin:40G ballast:96M work:128M; do
  sp-volume create "${volume%:*}" --size "${volume#*:}" --template demo >/dev/null
  sp-attach "${volume%:*}" >/dev/null
done
fill() { head -c "$2" /dev/urandom | dd of="$dir/dev/$1" bs=1M iflag=fullblock oflag=direct status=none; }
text() { sp-status 2>&1 || true; }

# Nothing of it was ever written.
SECONDS=0
timeout 60 blkdiscard "$dir/dev/thin"
timeout 60 mkfs.ext4 -q "$dir/dev/thin" || fail "a large thin volume gets no file system"
mkdir "$dir/mnt"
# With access times a read is also a write, which would wait for free space.
mount -o noatime "$dir/dev/thin" "$dir/mnt"
fill ballast 96M || fail "another volume finds no room"
timeout 60 fstrim "$dir/mnt" || fail "a thin volume cannot be trimmed"
[ "$SECONDS" -lt 60 ] || fail "a file system on a thin volume takes $SECONDS s"
sp-status --quiet || fail "not healthy: $(text)"
echo before >"$dir/mnt/file"
sync -f "$dir/mnt"

# Full: whoever writes waits.
(fill work 128M && echo good || echo failed) >"$dir/work.log" 2>&1 &
wait_for 'text | grep -q "volume work waits for an answer.*% full"'
(head -c 8M /dev/urandom >"$dir/mnt/new" && sync -f "$dir/mnt" && echo good || echo failed) >"$dir/file.log" 2>&1 &
wait_for 'text | grep -q "volume thin waits for an answer"'
[ ! -s "$dir/work.log" ] || fail "a writer did not wait: $(cat "$dir/work.log")"
text | grep -q 'sp-volume space' || fail "sp-status does not say what frees space: $(text)"
wait_for 'sp-status --requests --format=tsv | grep -q "^client on node 1.work.write.*free space"'
code=0
sp-disk retrim 101 2>"$dir/said" || code=$?
if [ "$code" -eq 0 ] || ! grep -q 'takes no discards' "$dir/said"; then fail "retrim of a file: $code, $(cat "$dir/said")"; fi
[ "$(dd if="$dir/mnt/file" bs=4k iflag=direct status=none)" = before ] || fail "reads do not go on"
timeout 20 blkdiscard --offset 0 --length 4096 "$dir/dev/ballast" || fail "discards do not go on"

sp-attach ballast --detach >/dev/null
sp-volume delete ballast --yes >/dev/null
wait_for '[ -s "$dir/work.log" ] && [ -s "$dir/file.log" ]'
[ "$(sort -u "$dir/work.log" "$dir/file.log")" = good ] || fail "a writer got an error: $(cat "$dir/work.log" "$dir/file.log")"
umount "$dir/mnt"
e2fsck -fn "$dir/dev/thin" >"$dir/fsck.log" 2>&1 || fail "the file system is damaged"

# Bits flip in the log of a disk: it comes back by itself.
cluster kill 3 >/dev/null
disk=$dir/cluster/disks/301
log=$(od -An -tu8 -j56 -N8 "$disk") # see sp-disk-format(5)
for page in 1 2 3 4; do dd if=/dev/urandom of="$disk" bs=1 seek=$((log + page * 4096 + 200)) count=8 conv=notrunc status=none; done
cluster start 3 >/dev/null
wait_for 'sp-disk show 301 --json 2>/dev/null | jq -e ".ioErrors > 0" >/dev/null'
sp-status --wait healthy --timeout 60s >/dev/null || fail "the disk does not come back: $(text)"

# A drive that takes discards: a loop device, which punches holes into its file. A server sends none to what sysfs shows as a loop device, so this one gets
# a view without that folder. The view must not keep the file systems of other tests mounted.
used_on_301() { sp-disk list --format=tsv --no-header | awk -F'\t' '$1 == 301 { print $5 }'; }
held_mib() { du -m "$dir/drive" | cut -f1; }
head -c 4M /dev/urandom >"$dir/kept"
sp-volume import kept "$dir/kept" --template demo >/dev/null
for volume in work thin; do
  sp-attach $volume --detach >/dev/null
  sp-volume delete $volume --now --yes >/dev/null
done
cluster stop 3 --only serve
mv "$disk" "$dir/drive"
loop=$(losetup --find --show "$dir/drive")
ln -s "$loop" "$disk"
"$root/tests/system/own_mounts.sh" bash -ec '
  mount -t tmpfs none "/sys/block/${1#/dev/}/loop"
  "$2" start 3 --dir "$3"' bash "$loop" "$root/examples/local-cluster.sh" "$dir/cluster"
wait_for 'sp-disk show 301 >/dev/null 2>&1'
sp-status --wait healthy --timeout 60s >/dev/null || fail "the disk does not come back as a drive: $(text)"
# A retrim takes only what is free by then, and each disk frees a deleted volume in its own time.
wait_for 'used=$(used_on_301) && ((used > 0 && used < 64 << 20))'
before=$(held_mib)
[ "$before" -ge 128 ] || fail "the drive holds only $before MiB before the retrim"
sp-disk retrim 301 >/dev/null || fail "retrim of a drive is refused"
wait_for '[ "$(held_mib)" -le $((before - 112)) ]'
sp-volume create aged --size 4M --template demo >/dev/null
sp-bench aged --yes --reads 0 --ramp 0s --operations 3000 >/dev/null
sp-disk pack 301 >/dev/null || fail "pack is refused"
wait_for 'sp-stat print --parts local --node 3 | grep "^sp_disk_packed_bytes_total.* [1-9]" >/dev/null'
wait_for 'sp-disk show 301 --json | jq -e ".runsPerMib == 1 and (.packing | not)" >/dev/null'
cluster stop 3 --only serve
echo "retrim: the drive held $before MiB, and holds $(held_mib)"
sp-disk-read kept "$loop" 2>"$dir/read.log" | cmp - "$dir/kept" || fail "the retrim has taken data"
echo "space_test: ok"
