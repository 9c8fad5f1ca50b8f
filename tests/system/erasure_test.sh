#!/usr/bin/env bash
# erasure_test.sh: four nodes and a witness, 2+2, a file system with checksummed files. It is coded while it is mounted; two nodes are killed at once, and every
# file is read; one of them is replaced by an empty one; all is whole again, and copies and parity agree. Then coding is paused, and undone.
# Needs root and a FUSE device.
# shellcheck disable=SC1091,SC2016,SC2154 # what one_cluster.sh sets and evaluates
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
leave() { timeout 10 umount -l "$dir/mnt" 2>/dev/null; }
template() { sp-template status --json | jq -e ".[] | select(.name == \"demo\") | $1"; }
status() { { sp-status --json || true; } | jq -e "$1"; }
await() { # template or status, condition
  local end=$((SECONDS + 90))
  until "$1" "$2" >/dev/null; do
    [ "$SECONDS" -lt "$end" ] || { sp-template status >&2; sp-status >&2 || true; fail "never true of $1: $2"; }
    sleep 0.2
  done
}
# Nothing is left in the caches of the host, and nothing is written.
read_all() {
  blockdev --flushbufs "$device"
  timeout 90 mount -t ext4 -o ro "$device" "$dir/mnt"
  (cd "$dir/mnt" && timeout 90 md5sum --quiet -c "$dir/sums") || fail "$1: files differ"
  umount "$dir/mnt"
}
add_files() { # name, MiB
  head -c "$2M" /dev/urandom | split -b 700k --filter 'tee "$FILE" | md5sum | sed "s,-$,$FILE,"' - "$1-" >>"$dir/sums"
}

cluster up --nodes 4 --disks 1 --size 256M --witness --memory >/dev/null
code=0
sp-template create wide --place-all demo --erasure 4+2 2>"$dir/said" || code=$?
if [ "$code" -ne 5 ] || ! grep -q 'fault sets' "$dir/said"; then fail "4+2 on four nodes: $code, $(cat "$dir/said")"; fi
! sp-template show wide >/dev/null 2>&1 || fail "a template whose scheme was refused is there"

sp-volume create data --size 64M --template demo >/dev/null
sp-attach data >/dev/null
device=$dir/dev/data
mkfs.ext4 -q -F -b 4096 -N 256 -m 0 -E lazy_itable_init=0 "$device"
mkdir "$dir/mnt"
mount "$device" "$dir/mnt"
(cd "$dir/mnt" && add_files before 32 && sync -f .)
sp-template update demo --erasure 2+2 --erasure-after 200ms >/dev/null
(cd "$dir/mnt" && add_files while 16)
umount "$dir/mnt"
# An object without a neighbour stays in copies, as parity would save nothing; where these are differs from run to run.
await template '.erasure | .warm == 0 and .codedPercent >= 60 and .rawPerByte != null and .rawPerByte < 2.5'
# By what the disks themselves say.
stored=$(template .storedSize)
await status ".space.used < 2.5 * $stored"
echo "coded: $(status .space.used) bytes on the disks for $stored"
sp-volume space --json | jq -e '.[0] | .erasure.coded >= .storedSize / 2 and .erasure.coded <= .storedSize' >/dev/null || fail "$(sp-volume space)"
read_all coded

# shellcheck disable=SC2046 # one word each
kill -9 $(cat "$dir"/cluster/run/*[34].pid)
for node in 3 4; do cluster kill "$node"; done
await status '.bands | .all > 0 and .degraded == .all and .noSpare == .all and .down == 0'
status 'any(.warnings[]; .code == "COLUMNS-MISSING" and (.text | test("no more loss; disks 301, 401 are offline")))' >/dev/null || fail "the losses are not named"
read_all "without two nodes"

# The empty node is filled of two columns, before the third one is back.
disk=$(sed -nE 's/^disks = \["memory:(.*401)"\]$/\1/p' "$SP_CONFIG")
rm -rf "$disk" "$dir"/cluster/state4/*
sp-disk-init --node 4 --id 401 --size 256M --sparse "$disk" >/dev/null
cluster start 4
await status '.bands.stands == 1'
cluster start 3
sp-status --wait healthy --timeout 90s >"$dir/status.log" || fail "not whole again"
status '.bands.stands == 2' >/dev/null || fail "healthy, with columns missing"
read_all "whole again"
# What was left to code goes on now, and copies differ for a moment while they are given back.
looks=20 wait_for 'sp-compare --json >"$dir/compare.log"'
jq -e '.[0] | .stripes > 0 and .stripes_left_out == 0 and .degraded == 0' "$dir/compare.log" >/dev/null || fail "not all stripes were compared"

sp-template update demo --erasure-rate 0 >/dev/null
await template '.erasure | .waits == "paused" and .coded != null'
mount "$device" "$dir/mnt"
(cd "$dir/mnt" && add_files paused 4)
umount "$dir/mnt"
await template ".erasure | .coded > 0 and .plain - .warm >= 4 * 1048576"
sp-template update demo --erasure none --erasure-rate 100M >/dev/null
await template '.erasure == null'
stored=$(template .storedSize)
await status ".bands.all == 0 and .space.used >= 3 * $stored and .space.used < 3.1 * $stored"
read_all "in copies"
sp-compare >"$dir/compare.log" || fail "copies differ"
