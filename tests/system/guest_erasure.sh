#!/usr/bin/env bash
# [GUEST=RUNNER] guest_erasure.sh: coded volumes under a stock Linux host. Four nodes, 2+2, and one file system with checksummed files over each of NVMe/TCP and
# iSCSI. They are coded while mounted, and partly trimmed; the node that serves them is killed, files are written without it, and it comes back. After each step
# the host reads all files and runs fsck, and its disks equal what the cluster exports. RUNNER: see guest.sh.
# shellcheck disable=SC2016,SC2154 # wait_for and the guest expand their words; what target_cluster.sh sets
set -euo pipefail
GUEST=${GUEST:-$(dirname "$0")/../guest/run.sh}
# shellcheck source=tests/system/target_cluster.sh
. "$(dirname "$0")/target_cluster.sh"
# shellcheck source=tests/system/guest_machine.sh
. "$root/tests/system/guest_machine.sh"
start_cluster 512M --nodes 4
start_machine

template() { at 4 sp-template status --json | jq -e ".[] | select(.name == \"demo\") | $1"; }
await_erasure() { wait_for "template '.erasure | .coded != null and $1' >/dev/null"; }
coding() { at 4 sp-template update demo "$@" >/dev/null; }

# These run in the guest, where volume V is mounted on /mnt/V.
add_files() { # volume, name, MiB
  head -c "$3M" /dev/urandom | split -b 700k -d - "/mnt/$1/$2" && md5sum "/mnt/$1/$2"* >>"/run/$1.sums" && sync -f "/mnt/$1"
}
# Runs of files, and single ones: whole objects go, and parts of others.
trim_files() { # volume
  rm "/mnt/$1"/old{[12]?,[034]5} && sed -Ei '/old([12].|[034]5)$/d' "/run/$1.sums" && sync -f "/mnt/$1" && fstrim "/mnt/$1"
}
# Leaves it unmounted, and prints the checksum of the whole disk.
read_all() { # volume
  local device
  device=$(<"/run/$1.device")
  umount "/mnt/$1" && blockdev --flushbufs "$device" && e2fsck -fn "$device" && mount -o ro "$device" "/mnt/$1" &&
    md5sum --check --quiet "/run/$1.sums" && umount "/mnt/$1" || return
  ! dmesg | grep -E 'I/O error, dev (sd|nvme[0-9]+n)|EXT4-fs error' && md5sum <"$device"
}
in_both() { for volume in nvmf iscsi; do guest "$1 $volume ${*:2}"; done; }
check() { # step
  local volume
  for volume in nvmf iscsi; do
    guest read_all "$volume"
    [ "$(at 4 sp-volume export "$volume" 2>>"$dir/export.log" | md5sum)" = "$(tail -n 1 "$dir/answer")" ] || fail "$1: the host sees another $volume"
    guest "mount \$(</run/$volume.device) /mnt/$volume"
  done
  echo "$1: fsck and checksums are right; $(template '.erasure | "\(.codedPercent) % coded, \(.wasted) bytes wasted, stands \(.stands)"' | xargs)"
}

example() { PATH=$dir/bin:$PATH at 4 "$root/examples/$1" "$2" 64M demo guest "/mnt/$2" "${@:3}" </dev/null >>"$dir/examples.log" 2>&1 || fail "$1 has failed"; }
example nvme-disk.sh nvmf 1=10.99.0.101/24 2=10.99.0.102/24 3=10.99.0.103/24
example iscsi-disk.sh iscsi 10.99.0.91/24 1=10.99.0.111/24 2=10.99.0.112/24 3=10.99.0.113/24
guest "$(declare -f add_files trim_files read_all)"
guest 'for volume in nvmf iscsi; do findmnt -no SOURCE "/mnt/$volume" >"/run/$volume.device"; done'

coding --erasure 2+2 --erasure-after 1s
in_both add_files old 40
await_erasure '.warm == 0 and .codedPercent >= 60'
# Paused, so that the trimmed blocks are still in their stripes when these lose a column.
coding --erasure-rate 0
stored=$(template .storedSize)
in_both trim_files
await_erasure '.wasted > 0'
[ "$(template .storedSize)" -lt $((stored - (16 << 20))) ] || fail "fstrim has not freed 16 MiB of $stored bytes: $(template .storedSize) are left"
check "coded and trimmed"

for volume in nvmf iscsi; do target move "$volume" --to 2 >/dev/null; done
cluster kill 2
await_erasure '.stands == 1 and .coded > 0'
check "without a node"
in_both add_files new 6
check "written without it"

cluster start 2
at 4 sp-status --wait healthy --timeout 90s >/dev/null
coding --erasure-rate 100M
await_erasure '.warm == 0 and .stands == 2 and .codedPercent >= 50'
check "whole again"
guest umount /mnt/nvmf /mnt/iscsi
wait_for 'at 4 sp-compare --json >"$dir/compare.log"'
jq -e '.[0] | .stripes > 0 and .stripes_left_out == 0' "$dir/compare.log" >/dev/null || fail "not all stripes were compared"
