#!/usr/bin/env bash
# guest_old_kernel.sh: a cluster on Debian 11's Linux 5.10, whose io_uring is too old. The services
# choose epoll with no setting, sp-status notes that, and data survives killed servers. The disks
# are files in ext4 on a virtio drive. The script runs itself in the guest; see guest.sh.
# shellcheck disable=SC1091,SC2154 # what one_cluster.sh sets
set -euo pipefail
if [ "${1:-}" != --inside ]; then
  work=$(mktemp -d "${TMPDIR:-/tmp}/sp-old-kernel.XXXXXX")
  trap 'rm -rf "$work"' EXIT
  PATH=$PATH:/usr/sbin mke2fs -q -t ext4 -b 4096 "$work/drive" 1G >/dev/null
  printf 'BUILD=%q exec %q --inside\n' "${BUILD:-build}" "$(realpath "$0")" >"$work/script"
  # The guest's clock counts instructions, so that slow emulation does not make leases expire.
  KERNEL=debian11 MODULES="virtio_blk crc32c_generic ext4" MEM=2048 TIME_LIMIT=${TIME_LIMIT:-900} \
    "${GUEST:-$(dirname "$0")/../guest/run.sh}" "$work/script" \
    -smp 1 -icount shift=0 -drive "file=$work/drive,if=virtio,format=raw"
  exit
fi

unset SP_REACTOR
export TMPDIR=/run/drive
mkdir "$TMPDIR"
mount -t ext4 /dev/vda "$TMPDIR"
. "$(dirname "$0")/one_cluster.sh"

write_volume() { # name
  head -c 1M /dev/urandom >"$dir/$1"
  sp-volume import "$1" "$dir/$1" --template demo --timeout 2m >/dev/null
}
check_volume() { # name, when
  sp-volume export "$1" - --timeout 2m | cmp - "$dir/$1" || fail "volume $1 differs $2"
}
healthy() { sp-status --wait healthy --timeout 3m >"$dir/status.log" || fail "not healthy $1"; }

[[ $(uname -r) == 5.10.* ]] || fail "the runner has booted Linux $(uname -r), and not 5.10"
cluster up --nodes 3 --disks 1 --size 128M --clear-data >/dev/null
for service in {beacon,serve,mgmt}{1,2,3}; do
  grep -q epoll "$dir/cluster/log/$service.log" || fail "$service does not log that it uses epoll"
done
looks=30 wait_for 'sp-status >"$dir/status.log"; grep -q epoll "$dir/status.log"'

write_volume first
cluster kill 2 --only serve
check_volume first "while a server is dead"
cluster start 2
healthy "after the server has returned"

write_volume second
cluster kill all --only serve
echo 3 >/proc/sys/vm/drop_caches
cluster start all
healthy "after all servers were killed"
for volume in first second; do check_volume "$volume" "after all servers were killed"; done
echo "guest_old_kernel: passed on Linux $(uname -r)"
