#!/usr/bin/env bash
# patterns_bench.sh: awkward patterns of guests, each beside its easy counterpart: parts of blocks, small writes beside a neighbour's large ones, and reads
# while the disks are packed. Three servers with default settings. Prints Markdown. DISK_DIR=/var/tmp: the folder of the disks. SECONDS_EACH=4.
# shellcheck disable=SC1091,SC2034,SC2154 # what three_servers.sh has
set -euo pipefail
place=${DISK_DIR:-/var/tmp}
. "$(dirname "$0")/three_servers.sh"
seconds=${SECONDS_EACH:-4}

load() { sp-bench "$@" --yes --no-verify --format=tsv --ramp 0s; }
large() { load "$@" --pattern sequential --block 1M --depth 4 >/dev/null; }
latencies() { load "$@" --depth 1 --time "${seconds}s" | awk -F'\t' '$1 == "read" || $1 == "write" { print $6, $7 }'; }
row() { awk -v name="$1" -v easy="$2" -v awkward="$3" 'BEGIN { printf "| %s | %.0f | %.0f | %.2f |\n", name, easy, awkward, awkward / easy }'; }
rate() {
  fio --name=guest --ioengine=nbd --uri="nbd+unix:///small?socket=$work/socket" --rw=write --size=120M --time_based --runtime="$seconds" \
    --output-format=json --output="$work/fio" "$@" >/dev/null
  sed -n '/^{/,$p' "$work/fio" | jq '.jobs[0].write.iops'
}
packed() { sp-stat print --parts local | awk '/^sp_disk_packed_bytes_total/ { bytes = $NF } END { print bytes + 0 }'; }

cluster up --nodes 3 --disks 1 --size 768M >/dev/null
for volume in small large; do
  sp-volume create $volume --size 128M --template demo >/dev/null
  large $volume --reads 0 --operations 384 --time 10m
done
printf '| easy; awkward | easy | awkward | ratio |\n|---|---|---|---|\n'

load small --reads 0 --operations 32768 --time 10m >/dev/null
read -r _ alone < <(latencies small)
deadline=$((SECONDS + 60))
while [ "$(packed)" = 0 ] && [ $SECONDS -lt $deadline ]; do load small --depth 1 --time 1s >/dev/null; done
read -r _ packing < <(latencies small)
row "4 KiB read, p99 us: alone; during packing" "$alone" "$packing"

read -r median tail < <(latencies small --reads 0)
large large --reads 0 --time $((seconds + 1))s &
read -r median_beside tail_beside < <(latencies small --reads 0)
wait $!
row "4 KiB write, median us: alone; beside writes of 1 MiB" "$median" "$median_beside"
row "the same, p99 us" "$tail" "$tail_beside"

timeout $((4 * seconds + 60)) sp-attach small --socket "$work/socket" >/dev/null 2>&1 &
until [ -S "$work/socket" ]; do
  kill -0 $!
  sleep 0.1
done
row "sequential 4 KiB writes a second, depth 32: aligned; shifted by 512 bytes" "$(rate --bs=4k --iodepth=32)" "$(rate --bs=4k --iodepth=32 --offset=512)"
row "appends a second, depth 1: 4 KiB; 512 bytes" "$(rate --bs=4k)" "$(rate --bs=512)"
kill $!
wait $! || true
