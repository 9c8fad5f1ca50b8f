#!/usr/bin/env bash
# kernel_share.sh: how much of an operation is our code, how much the kernel, and how much the medium. Prints tables in Markdown. Takes about 100 s.
#
# Three clusters of three servers take turns at each load: with disks in files, with memory: disks, and with model: disks. Then fio does the device's part
# of these loads without a cluster, on the medium of the files. Each figure is the median of the turns. Nothing else should run on the machine.
#
# DISK_DIR=/var/tmp: the folder for the files. SECONDS_EACH=1: of each turn. REPEATS=3. SIZE_MIB=256: of the volume; each disk has twice as much.
# BUILD=build: where our programs are. KEEP=1: the tables replace those in docs/performance.md.
set -euo pipefail
shopt -s inherit_errexit
root=$(cd "$(dirname "$0")/../.." && pwd)
build=$(cd "$root" && realpath -m "${BUILD:-build}")
export PATH=$build/bin:$PATH SP_NODE=1 LC_ALL=C
# shellcheck disable=SC1091
. "$root/tests/bench/page.sh"
seconds=${SECONDS_EACH:-1} repeats=${REPEATS:-3} size=${SIZE_MIB:-256} medium=${DISK_DIR:-/var/tmp}
port=$((20000 + RANDOM % 8000))
kinds=(files memory model)
loads=( # name, percent of reads, depth, block, pattern
  "4 KiB write, depth 1|0|1|4k|random" "4 KiB read, depth 1|100|1|4k|random"
  "4 KiB write, depth 32|0|32|4k|random" "4 KiB read, depth 32|100|32|4k|random" "1 MiB write, depth 8|0|8|1M|sequential"
)
# A small write of ours is 8 KiB on each of three disks: the block and a page of the log.
bare_loads=( # name, files that are used at once, options of fio
  "8 KiB durable write, depth 1|1|--rw=write --bs=8k --sync=dsync"
  "8 KiB durable write, depth 1|3|--rw=write --bs=8k --sync=dsync"
  "8 KiB write without a flush, depth 1|3|--rw=write --bs=8k"
  "4 KiB read, depth 1|1|--rw=randread --bs=4k"
  "4 KiB read, depth 32|1|--rw=randread --bs=4k --iodepth=32"
  "4 KiB read, depth 256|3|--rw=randread --bs=4k --iodepth=256"
  "1 MiB durable write, depth 8|3|--rw=write --bs=1M --iodepth=8 --sync=dsync"
)

refuse() { echo "kernel_share.sh: $*" >&2; exit 2; }
for setting in "SECONDS_EACH=$seconds" "REPEATS=$repeats" "SIZE_MIB=$size"; do
  [[ ${setting#*=} =~ ^[1-9][0-9]*$ ]] || refuse "$setting: give a whole number above 0"
done
[ "$size" -ge 64 ] || refuse "SIZE_MIB=$size: give at least 64"
[[ -d $medium && -w $medium ]] || refuse "DISK_DIR: $medium is not a writable folder"
[ -x "$build/bin/sp-bench" ] || refuse "there is no sp-bench in $build/bin: run make, or give BUILD=FOLDER"
command -v fio >/dev/null || refuse "fio is missing: run make deps-test-all"

work=$(realpath "$(mktemp -d "$medium/sp-kernel.XXXXXX")")
cluster() { "$root/examples/local-cluster.sh" "${@:2}" --dir "$work/$1" >/dev/null; } # kind, verb and options
stop_clusters() { for kind in "${kinds[@]}"; do [ ! -e "$work/$kind" ] || cluster "$kind" down || true; done; }
trap 'stop_clusters; rm -rf "$work"' EXIT
trap 'exit 130' INT
trap 'exit 143' TERM HUP

bench() { sp-bench bench --config "$work/$1/sp.toml" --yes --format=tsv --ramp 0s "${@:2}"; } # kind, options

start() { # kind
  local options=(--clear-data --nodes 3 --disks 1 --size $((2 * size))M --port-base $((port += 100)) --devices "$work/dev-$1")
  [ "$1" = files ] || options+=(--memory)
  cluster "$1" up "${options[@]}"
  if [ "$1" = model ]; then
    cluster model stop all --only serve
    sed -i 's/"memory:/"model:/' "$work/model/sp.toml"
    cluster model up
  fi
  sp-volume create bench --config "$work/$1/sp.toml" --size "${size}M" --template demo >/dev/null
  # The first write to a place of a sparse file costs more, so each place is written before.
  bench "$1" --reads 0 --pattern sequential --block 1M --depth 8 --time 10m --operations $((size * 5 / 2)) >/dev/null
}

# Prints clock ticks: user and kernel time of the servers, then idle and total time of the machine.
ticks() { # kind
  sed 's,.*,/proc/&/stat,' "$work/$1"/run/serve*.pid | xargs cat /proc/stat | awk '
    $1 == "cpu" { idle = $5 + $6; for (i = 2; i <= 9; ++i) total += $i }
    $2 ~ /^\(/ { user += $14; kernel += $15 }
    END { printf "%.0f %.0f %.0f %.0f\n", user, kernel, idle, total }'
}

turn() { # kind, load
  local name reads depth block pattern before TIMEFORMAT='%U %S'
  IFS='|' read -r name reads depth block pattern <<<"$2"
  before=$(ticks "$1")
  { time bench "$1" --time "${seconds}s" --reads "$reads" --depth "$depth" --block "$block" --pattern "$pattern" >"$work/out" 2>&3; } 3>&2 2>"$work/time"
  awk -F'\t' -v OFS='\t' -v row="$name | $1" -v counters="$before $(ticks "$1") $(<"$work/time")" -v hz="$(getconf CLK_TCK)" '
    ($1 == "read" || $1 == "write") && $2 > 0 {
      split(counters, c, " "); us = 1e6 / $2
      user = (c[5] - c[1]) / hz * us; kernel = (c[6] - c[2]) / hz * us; client_user = c[9] * us; client_kernel = c[10] * us
      print row, $3, $6, $7, user + kernel, user, kernel, client_user, client_kernel,
        100 * (kernel + client_kernel) / (user + kernel + client_user + client_kernel), 100 * (c[7] - c[3]) / (c[8] - c[4])
    }' "$work/out"
}

bare() { fio --name=bare --directory="$work" --size="${size}M" --direct=1 --ioengine=io_uring --thread --group_reporting --output-format=json "$@"; }
bare_turn() { # bare load
  local name files options
  IFS='|' read -r name files options <<<"$1"
  # shellcheck disable=SC2086 # several options
  bare --numjobs="$files" $options --time_based --runtime="$seconds" --lat_percentiles=1 |
    jq -r --arg row "$name | $files" --argjson files "$files" '.jobs[0] | .sys_cpu as $kernel | (if .write.total_ios > 0 then .write else .read end) |
      [$row, .iops / $files, (.lat_ns.percentile | .["50.000000", "99.000000"] / 1000), $kernel * 1e4 * $files / .iops] | @tsv'
}

# Lines with the same first field become one row of a table.
medians() { # file
  jq -Rrn '[inputs | split("\t")] | to_entries | group_by(.value[0]) | sort_by(.[0].key)[] | map(.value) | transpose |
    [.[0][0], (.[1:][] | map(tonumber) | sort | .[length / 2 | floor] | if . < 100 then (. * 10 | round) / 10 else round end)] |
    "| " + join(" | ") + " |"' "$1"
}

tables() {
  echo "The files are on $(df --output=fstype "$medium" | tail -n 1). The volume has $size MiB."
  echo "Each figure is the median of $repeats turns of $seconds s. CPU times are in us per operation."
  echo
  echo "| load | disks | ops/s | median us | p99 us | servers: CPU | user | kernel | client: user | kernel | kernel's share, % | machine idle, % |"
  echo "|---|---|---|---|---|---|---|---|---|---|---|---|"
  medians "$work/turns"
  echo
  echo "| the bare medium, by fio | files at once | ops/s of each file | median us | p99 us | kernel CPU |"
  echo "|---|---|---|---|---|---|"
  medians "$work/bare-turns"
}

for kind in "${kinds[@]}"; do start "$kind"; done
for load in "${loads[@]}"; do
  for _ in $(seq "$repeats"); do
    for kind in "${kinds[@]}"; do turn "$kind" "$load" >>"$work/turns"; done
  done
done
stop_clusters
bare --numjobs=3 --rw=write --bs=1M --iodepth=8 --end_fsync=1 >/dev/null
for _ in $(seq "$repeats"); do
  for load in "${bare_loads[@]}"; do bare_turn "$load" >>"$work/bare-turns"; done
done
tables >"$work/tables"
publish "Our code, the kernel and the medium" "$(settings SECONDS_EACH REPEATS SIZE_MIB)kernel_share.sh" "$work/tables"
