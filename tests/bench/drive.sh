#!/usr/bin/env bash
# drive.sh [nvme:SERIAL[:NAMESPACE][/PARTITION]]: what the direct driver costs. It only reads.
# Without a disk: the instructions for one polled command, counted by callgrind. Exit 1 above 400 at depth 32. At depth 1 a command also
# pays for a whole batch: the clock, two doorbells, the calls of the reactor.
# With a disk, as root: also random reads of 4 KiB by fio's io_uring, by our kernel way and by the direct way, on one core. The disk has to be one of
# this node's cluster (sp-disk-init), its servers stopped, and `sp-drive serve` running. Fill it first: drives answer for unwritten blocks without reading.
# CPU (1): the core. TIME (10): seconds for each row. The drive is with the kernel afterwards.
set -euo pipefail
cd "$(dirname "$0")/../.."
build=$(realpath "${BUILD:-build}")
bench=$build/tests/bench/drive_bench disk=${1:-} cpu=${CPU:-1} time=${TIME:-10}
export PATH=$build/bin:$PATH
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
fail() { echo "drive.sh: $2" >&2; exit "$1"; }
[[ $# -le 1 && $disk =~ ^(nvme:([^:/]+)(:([0-9]+))?(/([0-9]+))?)?$ ]] || fail 2 "name one disk as nvme:SERIAL[:NAMESPACE][/PARTITION], or none"
serial=${BASH_REMATCH[2]} space=${BASH_REMATCH[4]:-1} partition=${BASH_REMATCH[6]}
[ -n "${NO_BUILD:-}" ] || ninja -C "$build" --quiet drive_bench

commands=96000
for depth in 1 32; do
  valgrind -q --tool=callgrind --callgrind-out-file="$work/calls" --collect-atstart=no --toggle-collect='*drive_one_batch*' --toggle-collect='*answer_all*' \
    "$bench" count "$depth" "$commands" 2>"$work/log" || fail 1 "$(cat "$work/log")"
  each=$(awk -v n="$commands" '$1 == "totals:" { printf "%.0f", $2 / n }' "$work/calls")
  echo "instructions for a polled command at depth $depth: $each"
done
if [ -z "$disk" ]; then
  [[ $each -gt 0 && $each -le 400 ]]
  exit
fi

sp-drive release "$serial" >/dev/null
device=''
for folder in /sys/block/nvme*n*; do
  [[ -b /dev/${folder##*/} && $(xargs <"$folder/device/serial") == "$serial" && $(<"$folder/nsid") == "$space" ]] || continue
  device=/dev/${folder##*/}${partition:+p$partition}
done
[ -b "$device" ] || fail 3 "$disk has no block device: see sp-drive list"

# Each prints reads a second, the median in us, and CPU us a read.
by_fio() {
  taskset -c "$cpu" fio --name=read --filename="$device" --readonly --rw=randread --bs=4k --direct=1 --ioengine=io_uring --fixedbufs --registerfiles \
    --iodepth="$1" --runtime="$time" --time_based --norandommap --lat_percentiles=1 --output-format=json |
    jq -r '.jobs[0] | [(.read.iops | round), (.read.lat_ns.percentile["50.000000"] / 1000 | round), ((.usr_cpu + .sys_cpu) * 1e6 / .read.iops | round / 100)] | @tsv'
}
by_kernel() { taskset -c "$cpu" "$bench" read "$device" "$1" "$time"; }
by_direct() {
  taskset -c "$cpu" "$bench" read "$disk" "$1" "$time" 2>"$work/log" || fail 1 "$(cat "$work/log")"
  grep -q 'driven directly' "$work/log" || fail 1 "$(cat "$work/log")"
}
printf 'way\tdepth\treads/s\tmedian us\tCPU us\n'
for way in fio kernel direct; do
  for depth in 1 32; do
    row=$("by_$way" "$depth")
    printf '%s\t%s\t%s\n' "$way" "$depth" "$row" | tee -a "$work/rows"
  done
done
sp-drive release "$serial" >/dev/null
awk -F'\t' '$2 == 1 { median[$1] = $4 } END { printf "median at depth 1, direct beside fio: %.2f\n", median["direct"] / median["fio"] }' "$work/rows"
