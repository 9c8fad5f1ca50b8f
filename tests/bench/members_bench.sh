#!/usr/bin/env bash
# members_bench.sh: what a system costs, with two members of three nodes and disks in memory. Needs root and fio. Prints rows of a Markdown table.
# It measures the longest write in each of MOVES (30) moves, and the I/O of a guest beside that of the owner's own host in TURNS (30) turns.
# shellcheck disable=SC1091,SC2154 # what members.sh sets
set -euo pipefail
. "$(dirname "$0")/../system/members.sh"

load() { fio --name=load --direct=1 --ioengine=libaio --time_based --output-format=json --output="$dir/load.json" "$@" >/dev/null; }
figure() { sed -n '/^{/,$p' "$dir/load.json" | jq ".jobs[0] | $1"; }
spread() { jq -rs 'sort | "\(.[length / 2 | floor]) (\(.[0]) to \(.[-1]))"'; }

# In ms, of 10 000 writes of 4 KiB a second, while the command runs.
longest_write() {
  fio --name=load --direct=1 --ioengine=libaio --iodepth=16 --time_based --runtime=1h --filename="$dir/host-dev0/disk" --rw=randwrite --bs=4k \
    --rate_iops="${RATE:-10000}" --output-format=json --output="$dir/load.json" >/dev/null 2>&1 &
  local writer=$!
  sleep 1
  "$@" >/dev/null
  sleep 1
  kill -INT "$writer"
  wait "$writer" || true
  figure '.write.iops | round' >>"$dir/rates"
  figure '.write.clat_ns.max / 1e6 | ceil'
}

iops_at() { # member of the host, options of fio
  load --filename="$dir/host-dev$1/disk" --ramp_time=50ms --runtime=250ms "${@:2}"
  figure '.read.iops + .write.iops'
}

make_members 2 --nodes 3 --disks 1 --size 1G --memory
join_member 1
for member in 0 1; do make_host "$member" 1; done
at 0 sp-volume create disk --size 64M --template demo >/dev/null
on_host 0 sp-attach disk >/dev/null
dd if=/dev/urandom of="$dir/host-dev0/disk" bs=1M count=64 oflag=direct status=none

echo "| longest write without a move, ms | $(for _ in 1 2 3 4 5; do longest_write sleep 1; done | spread) |"
: >"$dir/rates"
for ((move = 1; move <= ${MOVES:-30} / 2 * 2; ++move)); do
  longest_write at 0 sp-volume move disk --to "$(name_of $((move % 2)))" --wait
done >"$dir/pauses"
echo "| longest write in a move, ms | $(spread <"$dir/pauses") |"
echo "| writes a second around a move | $(spread <"$dir/rates") |"

# Both hosts have the same volume at once, so that a turn is short and the machine changes little during it.
on_host 1 sp-attach disk --shared >/dev/null

for shape in randread:4k:1 randwrite:4k:1 randread:4k:32 randwrite:4k:32; do
  IFS=: read -r pattern size depth <<<"$shape"
  for _ in $(seq "${TURNS:-30}"); do
    for member in 0 1 1 0; do iops_at "$member" --rw="$pattern" --bs="$size" --iodepth="$depth"; done |
      jq -s '(.[1] + .[2]) / (.[0] + .[3]) * 100 | round / 100'
  done >"$dir/ratios"
  echo "| IOPS of a guest to those of an own host: $pattern, $size, depth $depth | $(spread <"$dir/ratios") |"
done
