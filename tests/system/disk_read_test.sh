#!/usr/bin/env bash
# disk_read_test.sh: of a whole cluster the disks of one node are left, without configuration, keys and state; blocks are damaged on one disk, and on all of them.
# Everything that is whole somewhere is read, and the rest is named.
# shellcheck disable=SC1091,SC2154 # what one_cluster.sh sets
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"

cluster up --nodes 3 --disks 1 --size 64M >/dev/null
head -c 9M /dev/urandom >"$dir/first"
truncate -s 12M "$dir/first"
sp-volume import raw "$dir/first" --template demo >/dev/null
sp-snap create raw@monday >/dev/null
sp-volume import lost "$dir/first" --template demo >/dev/null
sp-volume delete lost --now --yes >/dev/null
cluster stop all
mkdir "$dir/left"
cp --sparse=always "$dir"/cluster/disks/* "$dir/left"
cluster down
unset SP_CONFIG SP_NODE

read_image() { sp-disk-read "$@" 2>"$dir/said" || { status=$?; cat "$dir/said" >&2; return $status; }; }
for disk in 101 201 301; do read_image raw "$dir/left/$disk" | cmp - "$dir/first" || fail "disk $disk alone does not give the volume"; done
read_image raw@monday "$dir"/left/* | cmp - "$dir/first" || fail "the snapshot differs"
layer=$(sp-disk-read --list --deleted --format=tsv --no-header "$dir"/left/* 2>/dev/null | awk -F'\t' '$6 == "deleted" { print $3 }')
read_image --deleted --size 12M "$layer" "$dir"/left/* | cmp - "$dir/first" || fail "the deleted volume is not whole"

rot() { # block, disk
  local at
  at=$(sp-disk-check --locate "1:0:$1" --format=tsv --no-header "$dir/left/$2" | cut -f1)
  printf rotten | dd of="$dir/left/$2" bs=1 seek=$((at + 1234)) conv=notrunc status=none
}
rot 100 101; rot 300 201
for disk in 101 201 301; do rot 400 $disk; done
status=0
sp-disk-read raw "$dir"/left/* >"$dir/image" 2>"$dir/said" || status=$?
[ "$status" -eq 9 ] || fail "a block that no disk has whole: exit code $status"
grep -q "raw: 4 KiB at 1638400 are lost" "$dir/said" || fail "the block is not named"
status=0
sp-disk-read --skip-damaged --map "$dir/map" raw "$dir"/left/* >"$dir/image" 2>"$dir/said" || status=$?
[ "$status" -eq 9 ] || fail "what was skipped is not told by the exit code: $status"
[ "$(cmp -l "$dir/image" "$dir/first" | awk '{ print int(($1 - 1) / 4096) }' | sort -u)" = 400 ] || fail "more than the lost block differs"
grep -q '^0x00190000  0x00001000  -$' "$dir/map" || fail "the map does not have the lost block"

# Nothing is written over a disk.
cp "$dir/left/301" "$dir/copy"
status=0
sp-disk-read raw "$dir/left/101" 1<>"$dir/copy" 2>"$dir/said" || status=$?
[ "$status" -eq 5 ] || fail "an image may go over a disk: exit code $status"
for map in "$dir/copy" "$dir/image"; do
  status=0
  sp-disk-read raw "$dir/left/101" --skip-damaged --map "$map" >"$dir/image" 2>"$dir/said" || status=$?
  [ "$status" -eq 5 ] || fail "the map may go over $map: exit code $status"
done
cmp "$dir/copy" "$dir/left/301" || fail "a disk was written over"
