#!/usr/bin/env bash
# block_test.sh: a volume grows under its file system; sp-block ends while that is in use, and comes back. A detach that was waited for goes on waiting, and the mount works;
# after the volume was taken away by force and given back, its users get errors, and nothing that they had written and was fenced. A host that goes down unmounts first.
# Needs root and a FUSE device.
# shellcheck disable=SC1091,SC2154 # what one_cluster.sh sets
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
leave() { for at in mnt there; do timeout 10 umount -l "$dir/$at" 2>/dev/null; done; }

cluster up --nodes 3 --disks 1 --size 256M >/dev/null
sp-status --wait healthy --timeout 60s >/dev/null
sp-volume create data --size 64M --template demo >/dev/null
sp-attach data >/dev/null
device=$dir/dev/data
mkfs.ext4 -q -F "$device"
mkdir "$dir/mnt"
mount "$device" "$dir/mnt"
echo one >"$dir/mnt/file"
sync -f "$dir/mnt"

# Who ends the holder of descriptors while sp-block runs does no harm, as the restarts below show.
holder=$(pgrep -f -- "--holder $dir" || true)
[ -z "$holder" ] || kill "$holder"

# The device grows while it is mounted.
sp-volume resize data 96M >/dev/null
wait_for '[ "$(blockdev --getsize64 "$device")" -eq $((96 << 20)) ]'
sync -f "$dir/mnt"

attached() { sp-attach --list --format=tsv --no-header | awk -F'\t' '$1 == "data" { print $2, $4 }'; } # client, state

# A detach that waits for those who use the device, also across a restart.
if sp-attach data --detach --timeout 2s >/dev/null 2>"$dir/detach.log"; then fail "a mounted volume was detached"; else code=$?; fi
[ "$code" -eq 6 ] || fail "a detach that waits has exit code $code, not 6"
cluster kill 1 --only block >/dev/null
wait_for 'grep -q "^critical.*down; data is attached there.*CLIENT-DOWN$" <(sp-status --format=tsv)' # its users hang
cluster start 1 >/dev/null
sleep 3
[ "$(attached)" = "1 detaching" ] || fail "a mounted volume is not attached any more: '$(attached)'"
works() { timeout 20 sh -c "echo two >'$dir/mnt/file' && sync -f '$dir/mnt'" || fail "the mount does not work $1"; }
works "after a restart"

# Taken back by attaching again; and nothing else ends the mount without force.
sp-attach data >/dev/null
[ "$(attached)" = "1 ready" ] || fail "attached again, but '$(attached)'"
works "after its detach was taken back"

# A restart in order, under a load, of an sp-block that believes in a kernel that repeats no request: all that it had taken is answered before it ends.
mkdir "$dir/old"
printf '#!/bin/sh\nexec setarch --uname-2.6 "%s/bin/sp-block" "$@"\n' "$build" >"$dir/old/sp-block"
chmod +x "$dir/old/sp-block"
cluster stop 1 --only block >/dev/null
PATH=$dir/old:$PATH cluster start 1 >/dev/null
works "under an older kernel"
(dd if=/dev/zero of="$dir/mnt/load" bs=16k count=2000 oflag=direct 2>/dev/null && echo written || echo error) >"$dir/load.log" &
wait_for '[ -s "$dir/mnt/load" ]'
cluster stop 1 --only block >/dev/null
[ ! -s "$dir/load.log" ] || fail "the load was over before the restart"
cluster start 1 >/dev/null
wait_for '[ -s "$dir/load.log" ]'
[ "$(cat "$dir/load.log")" = written ] || fail "a restart in order gave errors"
grep -q 'taken over.*all were answered' "$dir/cluster/log/block1.log" || fail "sp-block ended before it had answered all that it took"
rm "$dir/mnt/load"
if sp-volume export data "$device" --overwrite 2>"$dir/export.log"; then fail "a mounted device was written over"; else code=$?; fi
[ "$code" -eq 5 ] || fail "an export over a mounted device has exit code $code, not 5: $(cat "$dir/export.log")"
if sp-attach data --read-only >/dev/null 2>"$dir/attach.log"; then fail "a mounted volume is read-only now"; else code=$?; fi
[ "$code" -eq 5 ] || fail "an attachment of another kind has exit code $code, not 5"
works "after an attempt to attach it read-only"
sp-volume rename data other >/dev/null
wait_for '[ "$(sp-attach --list --format=tsv --no-header | cut -f 5)" = "$dir/dev/other" ]'
sp-volume rename other data >/dev/null
wait_for '[ "$(sp-attach --list --format=tsv --no-header | cut -f 5)" = "$device" ]'
works "after it was renamed"
way=$(sp-attach --list --format=tsv --no-header | cut -f 7)
grep -q "volume attached.*way=$way\$" "$dir/cluster/log/block1.log" || fail "the list says that the device is made by '$way'"
if sp-attach data --detach --client 2 2>"$dir/detach.log"; then fail "detached where it is not attached"; else code=$?; fi
[ "$code" -eq 3 ] || fail "a detach where it is not attached has exit code $code, not 3"
if sp-attach data --detach --timeout 2s >/dev/null 2>"$dir/detach.log"; then fail "a mounted volume was detached"; fi
umount "$dir/mnt"
wait_for '[ -z "$(attached)" ]'

# Taken away by force while nobody serves it, written to elsewhere, and given back.
sp-attach data >/dev/null
mount "$device" "$dir/mnt"
echo three >"$dir/mnt/file"
sync -f "$dir/mnt"
cluster kill 1 --only block >/dev/null
(dd if=/dev/zero of="$dir/mnt/fenced" bs=1M count=4 oflag=direct 2>/dev/null && echo written || echo error) >"$dir/writer.log" &
sleep 1
sp-attach data --client 2 --force >/dev/null
other=$dir/dev-node2/data
wait_for '[ -b "$other" ]'
e2fsck -p "$other" >/dev/null 2>"$dir/fsck.log" || [ $? -eq 1 ] || fail "the file system is damaged"
mkdir "$dir/there"
mount "$other" "$dir/there"
[ "$(cat "$dir/there/file")" = three ] || fail "what was synced is gone"
echo four >"$dir/there/file"
umount "$dir/there"
sp-attach data --client 2 --detach >/dev/null
if sp-attach data --timeout 2s >/dev/null 2>"$dir/attach.log"; then fail "attached where nobody serves devices"; else code=$?; fi
[ "$code" -eq 6 ] || fail "an attachment that nobody confirms has exit code $code, not 6"
cluster start 1 >/dev/null
wait_for '[ -s "$dir/writer.log" ]'
[ "$(cat "$dir/writer.log")" = error ] || fail "a write that was fenced was acknowledged"
timeout 20 umount -l "$dir/mnt"
wait_for '[ "$(attached)" = "1 ready" ] && [ -b "$device" ]'
e2fsck -fn "$device" >>"$dir/fsck.log" 2>&1 || fail "the file system is damaged: old writes came back"
mount "$device" "$dir/mnt"
[ "$(cat "$dir/mnt/file")" = four ] || fail "what was written elsewhere is gone"
umount "$dir/mnt"

# Started by systemd, on a host that goes down, as this word of systemctl says: it serves its devices until no file there is open, unmounts, and takes them down.
cluster kill 1 --only block >/dev/null
mkdir "$dir/systemd"
printf '#!/bin/sh\necho stopping\n' >"$dir/systemd/systemctl"
chmod +x "$dir/systemd/systemctl"
log=$dir/cluster/log/block1.log
: >"$log"
INVOCATION_ID=test PATH=$dir/systemd:$PATH cluster start 1 >/dev/null
wait_for 'grep -q ": ready" "$log"'
sed '/: ready/q' "$log" | grep -q ': attached.*volume=data' || fail "sp-block is ready without its devices"
mount "$device" "$dir/mnt"
service=$(cat "$dir/cluster/run/block1.pid")
exec 9>"$dir/mnt/file"
kill "$service"
wait_for 'grep -q "waiting for users" "$log"'
echo five >&9
exec 9>&-
wait_for '! kill -0 "$service" 2>/dev/null'
[ ! -e "$device" ] || fail "a host that is down has devices"
! mountpoint -q "$dir/mnt" || fail "a host that is down has file systems mounted"
! pgrep -f -- "--holder $dir" >/dev/null || fail "the holder is left"
if sp-attach data --timeout 2s >/dev/null 2>"$dir/attach.log"; then fail "attached again, without a device"; fi
cluster start 1 >/dev/null
sp-attach data >/dev/null
mount "$device" "$dir/mnt"
[ "$(cat "$dir/mnt/file")" = five ] || fail "what was written while the host went down is gone"
umount "$dir/mnt"
echo "block_test: ok"
