#!/usr/bin/env bash
# members_bench.sh: what a system costs, with two members of three nodes and disks in memory. Needs root and fio. Prints rows of a Markdown table.
# It measures the longest write in each of MOVES (30) moves, and the I/O of a guest beside that of the owner's own host in TURNS (7) turns.
# shellcheck disable=SC1091,SC2154 # what members.sh sets
set -euo pipefail
. "$(dirname "$0")/../system/members.sh"

load() { fio --name=load --direct=1 --ioengine=libaio --time_based --output-format=json --output="$dir/load.json" "$@" >/dev/null; }
figure() { sed -n '/^{/,$p' "$dir/load.json" | jq ".jobs[0] | $1"; }
spread() { jq -rs 'sort | "\(.[length / 2 | floor]) (\(.[0]) to \(.[-1]))"'; }

# In ms, of 500 writes of 4 KiB a second, while the command runs.
longest_write() {
  fio --name=load --direct=1 --time_based --runtime=1h --filename="$dir/host-dev0/disk" --rw=randwrite --bs=4k --rate_iops=500 \
    --output-format=json --output="$dir/load.json" >/dev/null 2>&1 &
  local writer=$!
  sleep 1
  "$@" >/dev/null
  sleep 1
  kill -INT "$writer"
  wait "$writer" || true
  figure '.write.clat_ns.max / 1e6 | ceil'
}

iops_at() { # member of the host, options of fio
  on_host "$1" sp-attach disk >/dev/null
  load --filename="$dir/host-dev$1/disk" --ramp_time=500ms --runtime=2 "${@:2}"
  on_host "$1" sp-attach disk --detach >/dev/null
  figure '.read.iops + .write.iops'
}

make_members 2 --nodes 3 --disks 1 --size 1G --memory
join_member 1
for member in 0 1; do make_host "$member" 1; done
at 0 sp-volume create disk --size 64M --template demo >/dev/null
on_host 0 sp-attach disk >/dev/null
dd if=/dev/urandom of="$dir/host-dev0/disk" bs=1M count=64 oflag=direct status=none

echo "| longest write without a move, ms | $(for _ in 1 2 3 4 5; do longest_write sleep 1; done | spread) |"
for ((move = 1; move <= ${MOVES:-30} / 2 * 2; ++move)); do
  longest_write at 0 sp-volume move disk --to "$(name_of $((move % 2)))" --wait
done >"$dir/pauses"
echo "| longest write in a move, ms | $(spread <"$dir/pauses") |"
on_host 0 sp-attach disk --detach >/dev/null

for shape in randread:4k:1 randwrite:4k:1 randread:4k:32 randwrite:4k:32; do
  IFS=: read -r pattern size depth <<<"$shape"
  for _ in $(seq "${TURNS:-7}"); do
    own=$(iops_at 0 --rw="$pattern" --bs="$size" --iodepth="$depth")
    guest=$(iops_at 1 --rw="$pattern" --bs="$size" --iodepth="$depth")
    jq -n "$guest / $own * 100 | round / 100"
  done >"$dir/ratios"
  echo "| IOPS of a guest to those of an own host: $pattern, $size, depth $depth | $(spread <"$dir/ratios") |"
done
