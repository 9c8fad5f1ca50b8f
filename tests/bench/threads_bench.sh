#!/usr/bin/env bash
# threads_bench.sh: what polling and a second thread give sp-block. sp-bench reads through vhost-user sockets. Three servers on loopback have one disk
# in memory each. Prints Markdown. Needs root and two CPUs.
# SECONDS_EACH=1: of each turn. REPEATS=5: turns of each way; the tables have their medians.
# shellcheck disable=SC1091,SC2154 # what three_servers.sh has
set -euo pipefail
last_cpu=$(($(nproc) - 1))
[ "$last_cpu" -ge 1 ] || { echo "threads_bench.sh: needs two CPUs" >&2 && exit 2; }
. "$(dirname "$0")/three_servers.sh"
ninja -C "$build" --quiet io_bench >&2
seconds=${SECONDS_EACH:-1} repeats=${REPEATS:-5}

median() { sort -g | awk '{ value[NR] = $1 } END { print value[int((NR + 1) / 2)] }'; }
block_pid() { cat "$work/cluster/run/block1.pid"; }
restart_block() { # one line of sp.toml
  sed -i -e '/^block_\(cpus\|threads\) /d' -e "/^\[node.1\]/a $1" "$SP_CONFIG"
  cluster stop 1 --only block >/dev/null
  cluster start 1 >/dev/null
  sp-attach first second >/dev/null
}
run_others_on() { # list of CPUs
  local file
  for file in "$work"/cluster/run/*.pid; do
    [[ $file == */block1.pid ]] || taskset -acp "$1" "$(cat "$file")" >/dev/null
  done
}

reads() { # field of the result, list of CPUs, arguments of sp-bench...
  taskset -c "$2" sp-bench "${@:3}" --format=tsv --ramp 0s --time "${seconds}s" --reads 100 --block 4k |
    awk -F'\t' -v field="$1" '$1 == "read" { print $field }'
}

latency_row() { # name, CPUs of the library, CPUs of the guest
  local round_trip
  for _ in $(seq "$repeats"); do
    round_trip=$("$build/tests/bench/io_bench" --loopback | awk '{ print $1 }')
    echo "$(reads 6 "$2" library --depth 1) $(reads 6 "$3" --vhost "$work/v/first" --depth 1) $round_trip"
  done >"$work/turns"
  for field in 1 2 3; do cut -d' ' -f$field "$work/turns" | median; done | xargs |
    awk -v name="$1" '{ printf "| %s | %.0f | %.0f | %.0f | %+.2f |\n", name, $1, $2, $3, ($2 - $1) / $3 }'
}

# Prints the reads a second of both volumes, and their reads in a CPU second of the busiest thread.
two_volumes() {
  local before volume
  before=$(cut -d' ' -f1 /proc/"$(block_pid)"/task/*/schedstat)
  for volume in first second; do reads 2 "0-$last_cpu" --vhost "$work/v/$volume" --depth 32 >"$work/$volume.count" & done
  wait
  paste <(echo "$before") <(cut -d' ' -f1 /proc/"$(block_pid)"/task/*/schedstat) |
    awk -v count=$(($(cat "$work/first.count") + $(cat "$work/second.count"))) -v seconds="$seconds" '
      $2 - $1 > busiest_ns { busiest_ns = $2 - $1 }
      END { print count / seconds, count / busiest_ns * 1e9 }'
}

begin_cluster --size 1G --memory
sed -i "/^\[node.1\]/a vhost_group = \"root\"\nvhost_dir = \"$work/v\"\nblock_devices = false" "$SP_CONFIG"
for volume in library first second; do
  sp-volume create $volume --size 128M --template demo >/dev/null
  sp-bench $volume --yes --reads 0 --pattern sequential --block 1M --depth 8 --ramp 0s --time 10m --operations 128 >/dev/null
done

echo "| 4 KiB read, depth 1 | library, us | socket, us | loopback round trip, us | added round trips |"
echo "|---|---|---|---|---|"
restart_block "block_threads = 1"
latency_row "sp-block sleeps" "0-$last_cpu" "0-$last_cpu"
# The library runs on the CPU of sp-block, which is idle meanwhile.
restart_block "block_cpus = \"$last_cpu\""
run_others_on "0-$((last_cpu - 1))"
latency_row "sp-block polls on a CPU of its own" "$last_cpu" "0-$((last_cpu - 1))"
run_others_on "0-$last_cpu"

for _ in $(seq "$repeats"); do
  for threads in 1 2; do
    restart_block "block_threads = $threads"
    two_volumes >>"$work/threads$threads"
  done
done
echo
echo "| two volumes, 4 KiB reads at depth 32 each | one thread | two threads | ratio |"
echo "|---|---|---|---|"
field=0
for name in "reads a second" "reads in a CPU second of the busiest thread"; do
  field=$((field + 1))
  for threads in 1 2; do cut -d' ' -f$field "$work/threads$threads" | median; done | xargs |
    awk -v name="$name" '{ printf "| %s | %.0f | %.0f | %.2f |\n", name, $1, $2, $2 / $1 }'
done
