#!/usr/bin/env bash
# [GUEST=RUNNER] guest_threads.sh: ublk and NBD devices with sockets beside them, on two pinned threads of sp-block, under a stock kernel. The script runs
# itself in the machine. RUNNER: see guest.sh.
# shellcheck disable=SC1091,SC2154 # what one_cluster.sh sets
set -euo pipefail
if [ "${1:-}" != --inside ]; then
  script=$(mktemp)
  trap 'rm -f "$script"' EXIT
  printf 'BUILD=%q exec %q --inside\n' "${BUILD:-build}" "$(realpath "$0")" >"$script"
  MODULES=nbd APPEND='norandmaps mitigations=off' TIME_LIMIT=${TIME_LIMIT:-900} "${GUEST:-$(dirname "$0")/../guest/run.sh}" "$script" -icount 0
  exit
fi
. "$(dirname "$0")/one_cluster.sh"

restart() { cluster "$1" 1 --only block >/dev/null && cluster start 1 >/dev/null; } # stop or kill

cluster up --nodes 3 --disks 1 --size 128M >/dev/null
sed -i "/^\[node.1\]/a vhost_group = \"disk\"\nvhost_dir = \"$dir/v\"\nblock_cpus = \"0-1\"" "$SP_CONFIG"
for volume in a b; do sp-volume create $volume --size 8M --template demo >/dev/null; done

for way in nbd ublk; do
  [ $way = nbd ] || { modprobe ublk_drv && sed -i '/^\[node.1\]/a block_way = "ublk"' "$SP_CONFIG"; }
  restart stop
  sp-attach a b --timeout 2m >/dev/null
  [[ $(readlink "$dir/dev/b") == /dev/$way* ]] || fail "the device is not of $way"
  pins=$(sed -n 's/^Cpus_allowed_list:\s*//p' /proc/"$(cat "$dir/cluster/run/block1.pid")"/task/*/status | sort -u | xargs)
  [ "$pins" = "0 0-1 1" ] || fail "the threads run on the CPUs $pins"

  # Writes wait on both threads while the service is dead. They end in the middle of a block.
  head -c $((2 * 1048576 + 512)) /dev/urandom >"$dir/content"
  exec 3<"$dir/dev/a" 4<"$dir/dev/b"
  cluster kill 1 --only block >/dev/null
  writers=()
  for volume in a b; do
    dd if="$dir/content" of="$dir/dev/$volume" bs=1M oflag=direct status=none &
    writers+=($!)
  done
  cluster start 1 >/dev/null 3<&- 4<&-
  for writer in "${writers[@]}"; do wait "$writer" || fail "a write over $way has failed at a restart"; done
  exec 3<&- 4<&-
  for volume in a b; do
    sp-bench --vhost "$dir/v/$volume" --yes --reads 50 --from 4M --ramp 0s --time 5m --operations 100 >/dev/null
    cmp -n "$(stat -c %s "$dir/content")" "$dir/content" "$dir/dev/$volume"
  done
  sp-attach a b --detach --timeout 2m >/dev/null
  echo "$way: passed"
done
