#!/usr/bin/env bash
# sold_limits.sh: whether fio gets each limit of a volume within 5 %, through an NBD socket and through a block device, and the limit of a tenant
# within 10 % over three hosts, also when one fails. Three servers on loopback with disks in memory. Prints Markdown, and exits 1 if a row misses.
# SECONDS_EACH=4: of each row. Needs root for the block device.
# shellcheck disable=SC1091,SC2034,SC2154 # what three_servers.sh has
set -euo pipefail
. "$(dirname "$0")/three_servers.sh"
seconds=${SECONDS_EACH:-4} missed=0
declare -A attachers
trap 'kill "${attachers[@]}" 2>/dev/null || true; sp-attach --detach device >/dev/null 2>&1 || true; cluster down >/dev/null 2>&1; rm -rf "$work"' EXIT

begin_cluster --size 1G --memory
for volume in device host1 host2 host3; do sp-volume create $volume --size 64M --template demo >/dev/null; done
sp-attach device >/dev/null
for node in 1 2 3; do
  sp-attach host$node --node $node --socket "$work/host$node" >/dev/null 2>&1 &
  attachers[$node]=$!
  until [ -S "$work/host$node" ]; do kill -0 $!; sleep 0.1; done
done

load() { # volume, options of fio...: its JSON
  local engine=(--ioengine=nbd "--uri=nbd+unix:///?socket=$work/$1")
  [ "$1" != device ] || engine=(--ioengine=libaio --direct=1 "--filename=$work/dev/device")
  timeout $((4 * seconds + 60)) fio --output-format=json --thread "${engine[@]}" --size=64M --time_based --runtime="$seconds" --bs=4k --iodepth=8 "${@:2}" | sed -n '/^{/,$p'
}
row() { # name, wanted, measured, percent that it may be off
  awk -v name="$1" -v wanted="$2" -v got="$3" -v off="$4" 'BEGIN { share = 100 * got / wanted; bad = share < 100 - off || share > 100 + off
    printf "| %s | %.0f | %.0f | %.1f %%%s |\n", name, wanted, got, share, bad ? " MISSED" : ""; exit bad }' || missed=1
}
limit() { # volume, options: these limits and no others
  sp-volume update "$1" --iops 0 --bandwidth 0 --read-iops 0 --write-iops 0 --read-bandwidth 0 --write-bandwidth 0 >/dev/null
  sp-volume update "$@" >/dev/null
}
sum() { jq -s "[.[].jobs[] | $1] | add" "${@:2}"; }

rows_of() { # volume, its way
  local volume=$1 way=$2 got both=(--name=r --rw=randread --name=w --rw=randwrite)
  limit "$volume" --iops 1000
  row "$way: operations" 1000 "$(load "$volume" --name=m --rw=randrw | sum '.read.iops + .write.iops')" 5
  limit "$volume" --read-iops 1000 --write-iops 400
  got=$(load "$volume" "${both[@]}")
  row "$way: reads" 1000 "$(sum .read.iops <<<"$got")" 5
  row "$way: writes beside them" 400 "$(sum .write.iops <<<"$got")" 5
  limit "$volume" --read-bandwidth 30M --write-bandwidth 10M
  got=$(load "$volume" --bs=64k "${both[@]}")
  row "$way: KiB read" 30720 "$(sum .read.bw <<<"$got")" 5
  row "$way: KiB written beside them" 10240 "$(sum .write.bw <<<"$got")" 5
  limit "$volume" --iops 400 --burst-iops 1600 --burst-time "${seconds}s"
  row "$way: a burst" 1600 "$(load "$volume" --name=r --rw=randread | sum .read.iops)" 5
  row "$way: after the burst" 400 "$(load "$volume" --name=r --rw=randread --ramp_time=2 | sum .read.iops)" 5
  limit "$volume" --iops 1000
  sp-volume update "$volume" --iops 200 --for $((seconds + 3))s >/dev/null
  row "$way: a temporary limit" 200 "$(load "$volume" --name=r --rw=randread | sum .read.iops)" 5
  row "$way: after its end" 1000 "$(load "$volume" --name=r --rw=randread --ramp_time=5 | sum .read.iops)" 5
  limit "$volume" --bandwidth 8M
  got=$(load "$volume" --runtime=$((3 * seconds)) --name=r --rw=randread --iodepth=1 --rate_iops=100 --name=w --rw=write --bs=256k)
  row "$way: KiB, with large writes" 8192 "$(sum '.read.bw + .write.bw' <<<"$got")" 5
  row "$way: single small reads between them" 100 "$(sum .read.iops <<<"$got")" 5
  limit "$volume" --iops 0
}

echo "| limit | each second | measured | of it |"
echo "|---|---|---|---|"
rows_of host1 "NBD socket"
rows_of device "block device"

tenant_row() { # name, nodes...
  local node loads=()
  rm -f "$work"/*.json
  for node in "${@:2}"; do
    load "host$node" --name=m --rw=randrw --ramp_time=1 >"$work/$node.json" &
    loads+=($!)
  done
  wait "${loads[@]}"
  row "tenant: $1" 1500 "$(sum '.read.iops + .write.iops' "$work"/*.json)" 10
}
sp-tenant create acme --iops 1500 --nodes all >/dev/null
sp-tenant assign acme host1 host2 host3 >/dev/null
tenant_row "three hosts" 1 2 3
tenant_row "one of them alone" 2

# The third host dies under load, with its server. Writes pause for about a second then, so the row is longer.
load host3 --name=m --rw=randrw --runtime=60 >/dev/null 2>&1 &
(sleep 1 && kill -KILL "${attachers[3]}" && cluster kill 3) >/dev/null &
seconds=$((5 * seconds)) tenant_row "while one of three fails" 1 2
wait $!
exit $missed
