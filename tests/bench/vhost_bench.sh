#!/usr/bin/env bash
# vhost_bench.sh: a vhost-user socket of sp-block beside qemu-storage-daemon over our NBD. features.sh compares it with the client library.
# sp-bench makes the load. Three servers on loopback have one disk in memory each. Prints Markdown. Needs root.
# SECONDS_EACH=2: of each turn. REPEATS=3: turns of each way; the tables have their medians.
# shellcheck disable=SC1091,SC2154 # what three_servers.sh has
set -euo pipefail
. "$(dirname "$0")/three_servers.sh"
"$root/packaging/deps.sh" qemu-system-common >&2
seconds=${SECONDS_EACH:-2} repeats=${REPEATS:-3}
trap '{ jobs -p | xargs -r kill -9; wait; } 2>/dev/null; cluster down >/dev/null 2>&1; rm -rf "$work"' EXIT

await() { # command...
  for _ in $(seq 600); do "$@" && return || sleep 0.1; done
  echo "vhost_bench.sh: waited in vain for: $*" >&2
  exit 1
}
block_pid() { cat "$work/cluster/run/block1.pid"; }
block_log=$work/cluster/log/block1.log
# The scheduler counts nanoseconds, whereas /proc/stat only samples.
cpu_ns() { # pid...
  local pid
  for pid in "$@"; do cat /proc/"$pid"/task/*/schedstat; done | awk '{ sum += $1 } END { printf "%.0f", sum }'
}
median() { sort -g | awk '{ value[NR] = $1 } END { print value[int((NR + 1) / 2)] }'; }

# Prints operations a second, the median in us, and CPU us of all processes for each operation.
turn() { # way, percent of reads, depth, block
  local before out target=(--vhost "$work/v/socket")
  [ "$1" = socket ] || target=(--vhost "$work/peer")
  before=$(cpu_ns "${services[@]}")
  out=$(sp-bench "${target[@]}" --yes --format=tsv --ramp 0s --time "${seconds}s" --reads "$2" --depth "$3" --block "$4")
  awk -F'\t' -v ns=$(($(cpu_ns "${services[@]}") - before)) '
    $1 == "read" || $1 == "write" { count = $2; rate = $3; median = $6 }
    $1 == "client" { print rate, median, ns / 1000 / count + $2 }' <<<"$out"
}

row() { # name, percent of reads, depth, block
  local way field
  for _ in $(seq "$repeats"); do
    for way in socket peer; do echo "$way $(turn $way "${@:2}")"; done
  done >"$work/turns"
  for field in 2 3 4; do
    for way in socket peer; do grep "^$way" "$work/turns" | cut -d' ' -f$field | median; done
  done | xargs | awk -v name="$1" '{
    printf "| %s | %.0f, %.0f | %.0f, %.0f | %.1f, %.1f | %.2f |\n", name, $1, $2, $3, $4, $5, $6, $5 / $6 }'
}

# strace slows the process down, and that makes its batches larger.
system_calls() {
  local reads=50000 tracer
  strace -f -c -o "$work/calls" -p "$(block_pid)" 2>"$work/tracing" &
  tracer=$!
  await grep -qs attached "$work/tracing"
  sp-bench --vhost "$work/v/socket" --ramp 0s --time 10m --operations $reads >/dev/null
  kill -INT $tracer
  wait $tracer || true
  awk -v reads=$reads '$NF == "total" { printf "%.2f", $4 / reads }' "$work/calls"
}

longest_pause_ms() {
  sp-bench --vhost "$work/v/socket" --format=tsv --depth 1 --ramp 0s --time 3s >"$work/paused" &
  local load=$!
  sleep 1
  kill -9 "$(block_pid)"
  sp-block >>"$block_log" 2>&1 &
  echo $! >"$work/cluster/run/block1.pid"
  disown $!
  wait $load
  awk -F'\t' '$1 == "read" { printf "%.0f\n", $9 / 1000 }' "$work/paused"
}

# A stopped sp-bench is a guest with a running queue and no requests.
idle_percent() {
  local volume before guests=()
  for volume in idle{1..100}; do sp-volume create "$volume" --size 4M --template demo >/dev/null; done
  sp-attach idle{1..100} >/dev/null
  for volume in idle{1..100}; do
    sp-bench --vhost "$work/v/$volume" --depth 1 --time 10m >/dev/null &
    guests+=($!)
    await grep -q "machine connected.*=$volume\$" "$block_log"
    sleep 0.02
    kill -STOP $!
  done
  before=$(cpu_ns "$(block_pid)")
  sleep 5
  awk -v ns=$(($(cpu_ns "$(block_pid)") - before)) 'BEGIN { printf "%.2f", ns / 5e7 }'
  kill -9 "${guests[@]}"
}

begin_cluster --size 1536M --memory
sed -i "/^\[node.1\]/a vhost_group = \"root\"\nvhost_dir = \"$work/v\"\nblock_devices = false" "$SP_CONFIG"
cluster stop 1 --only block >/dev/null
cluster start 1 >/dev/null
for volume in socket peer; do
  sp-volume create $volume --size 256M --template demo >/dev/null
  sp-bench $volume --yes --reads 0 --pattern sequential --block 1M --depth 8 --ramp 0s --time 10m --operations 512 >/dev/null
done
sp-attach socket >/dev/null
sp-attach peer --socket "$work/nbd" 2>"$work/nbd.log" &
await grep -qs attached "$work/nbd.log"
qemu-storage-daemon --blockdev "driver=nbd,node-name=disk,server.type=unix,server.path=$work/nbd,export=peer" \
  --export "vhost-user-blk,id=disk,node-name=disk,writable=on,addr.type=unix,addr.path=$work/peer" 2>"$work/peer.log" &
await test -S "$work/peer"
mapfile -t services < <(cat "$work"/cluster/run/*.pid && jobs -p)

echo "| socket, qemu-storage-daemon | ops/s | median us | CPU us of all processes | ratio of the CPU |"
echo "|---|---|---|---|---|"
row "1 MiB read, depth 8" 100 8 1m
row "1 MiB write, depth 8" 0 8 1m
row "4 KiB read, depth 1" 100 1 4k
row "4 KiB read, depth 32" 100 32 4k
row "4 KiB write, depth 1" 0 1 4k
row "4 KiB write, depth 32" 0 32 4k
echo
echo "| sp-block | |"
echo "|---|---|"
echo "| system calls for a read at depth 32, under strace | $(system_calls) |"
echo "| longest request when the process is killed and started at once, ms | $(for _ in $(seq "$repeats"); do longest_pause_ms; done | median) |"
echo "| CPU with 100 idle virtual machines, % of a core | $(idle_percent) |"
