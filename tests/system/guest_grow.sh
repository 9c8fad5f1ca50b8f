#!/usr/bin/env bash
# [GUEST=RUNNER] guest_grow.sh: an open device grows under a stock kernel that has ublk and nbd. An existing ublk device survives the change of the way,
# and is reported if it cannot grow. The script runs itself in the machine. RUNNER: see guest.sh.
# shellcheck disable=SC1091,SC2154 # what one_cluster.sh sets
set -euo pipefail
if [ "${1:-}" != --inside ]; then
  script=$(mktemp)
  trap 'rm -f "$script"' EXIT
  printf 'BUILD=%q exec %q --inside\n' "${BUILD:-build}" "$(realpath "$0")" >"$script"
  MODULES='nbd ublk_drv' APPEND=no_timer_check TIME_LIMIT=${TIME_LIMIT:-900} "${GUEST:-$(dirname "$0")/../guest/run.sh}" "$script"
  exit
fi
. "$(dirname "$0")/one_cluster.sh"

restart() { { cluster stop 1 --only block && cluster start 1; } >/dev/null 3<&- 4<&-; }
has_grown() { [ "$(blockdev --getsize64 "$dir/dev/$1")" = $((16 << 20)) ]; }
is_reported() { [[ $(sp-status --format=tsv) == *'for old on client 1:'*DEVICE-SMALL* ]]; }

cluster up --nodes 1 --disks 1 --size 128M >/dev/null
for volume in old new; do sp-volume create $volume --size 8M --template demo; done
sed -i '/^\[node.1\]/a block_way = "ublk"' "$SP_CONFIG"
restart
sp-attach old --timeout 2m
exec 3<>"$dir/dev/old"
sp-volume resize old 16M

sed -i /^block_way/d "$SP_CONFIG"
restart
sp-attach new --timeout 2m
exec 4<"$dir/dev/new"
[[ $(readlink "$dir/dev/old") == /dev/ublkb* ]] || fail "the ublk device has not survived"
echo data | dd conv=fsync status=none >&3 || fail "the user of the ublk device gets errors"
sp-volume resize new 16M
wait_for 'has_grown new'
dd if=/dev/zero of="$dir/dev/new" bs=1M seek=15 count=1 oflag=direct status=none
exec 3<&- 4<&-

if ! has_grown old; then
  wait_for is_reported
  echo "the ublk device is reported"
  sp-attach old --detach --timeout 2m
  sp-attach old --timeout 2m
  has_grown old || fail "a new device is too small"
fi
wait_for '! is_reported'
echo "Linux $(uname -r), $(readlink "$dir/dev/new"): passed"
