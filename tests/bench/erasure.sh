#!/usr/bin/env bash
# erasure.sh: what erasure coding costs and saves. Ten servers on loopback with a disk in memory each; a volume for each scheme, and a plain twin. Loads on a coded
# volume take turns with the same on the twin, and medians of the rounds are compared. Prints Markdown.
# MIB=256: of each volume. ROUNDS=61, of MS=100 each. As root it has a network of its own, so that only its own traffic is counted.
# shellcheck disable=SC1091,SC2016,SC2154 # what three_servers.sh has; programs of jq
set -euo pipefail
if [ -z "${SP_OWN_NETWORK:-}" ] && unshare --net true 2>/dev/null; then
  SP_OWN_NETWORK=1 exec unshare --net sh -c 'ip link set lo up && exec "$0"' "$0"
fi
. "$(dirname "$0")/three_servers.sh"
mib=${MIB:-256} rounds=${ROUNDS:-61} ms=${MS:-100}
bytes=$((mib << 20)) disk_size=$((mib * 2 + 256))M

# The client has no disks. On a storage node, only the twin would read from local copies.
export SP_NODE=11
cluster up --clear-data --nodes 10 --others 1 --disks 1 --size "$disk_size" --memory >/dev/null
cluster stop all
disk_of() { sed -nE "s/^disks = \[\"memory:(.*-${1}01)\"\]$/\1/p" "$SP_CONFIG"; } # node
# The first touch of a page of memory costs more than all that a server does with it, and a drive has none.
touch_disk() { dd if="$(disk_of "$1")" of="$(disk_of "$1")" bs=4M conv=notrunc status=none; }
for node in $(seq 10); do touch_disk "$node"; done
cluster start all
cluster stop all --only block
sp-status --wait healthy --timeout 2m >/dev/null

load() { ${core:+taskset -c "$core"} sp-bench "$@" --yes --json --ramp "${ramp:-50ms}" 2>"$work/error" || { cat "$work/error" >&2; return 1; }; }
fill() { # volume, template, MiB
  sp-volume create "$1" --size "${3:-$mib}M" --template "$2" >/dev/null
  sp-bench "$1" --yes --pattern sequential --reads 0 --block 1M --depth 8 --operations "${3:-$mib}" --ramp 0s --time 1h >/dev/null 2>&1
}
template() { sp-template status --json | jq -e ".[] | select(.name == \"$1\") | $2"; }
await() {
  local end=$((SECONDS + 60))
  until "$@" >/dev/null; do [ "$SECONDS" -lt "$end" ] || { echo "erasure.sh: never true: $*" >&2; exit 1; }; sleep 0.2; done
}
# At either end of a volume an object may have no neighbour, and stay in copies.
is_coded() { template "$1" '.erasure | .coded > 0 and .plain <= 8 * 1048576 and .raw != null'; }
serving() { { sp-status --json || true; } | jq -e ".disks.up == $1 and .sets.waiting == 0"; }
# Of all servers: microseconds, of them CPU, bytes on the network, bytes written to devices.
counters() {
  local file node
  sleep 1.5 # a server publishes its counters each second
  echo "$(now_us)" \
    "$(for file in "$work"/cluster/run/serve*.pid; do cat "/proc/$(cat "$file")/stat"; done | awk -v tick="$(getconf CLK_TCK)" '{ all += $14 + $15 } END { print all * 1e6 / tick }')" \
    "$(awk '$1 == "lo:" { print $2 }' /proc/net/dev)" \
    "$(for node in $(seq 10); do sp-stat print --node "$node"; done |
      awk '/^sp_disk_write_bytes_total/ { written += $NF } END { printf "%.0f", written }')"
}
# What has come between two of them, less what an idle cluster takes in that time: seconds, then the others.
between() { awk -v idle="$idle" '{ split(idle, rate); s = ($5 - $1) / 1e6; printf "%f", s; for (i = 2; i <= 4; i++) printf " %.0f", $(i + 4) - $i - rate[i] * s / rate[1]; print "" }' <<<"$1 $2"; }

# It grows with the disk sets. Sets $quiet and $still: the counters before and after.
measure_idle() {
  quiet=$(counters)
  sleep 2
  still=$(counters) idle='1 0 0 0'
  idle=$(between "$quiet" "$still")
}

figures='def median: sort | (.[(length - 1) / 2 | floor] + .[length / 2 | floor]) / 2;
  def figures: [.load[0].mean_us, .load[0].p99_us, (.processes[] | select(.process == "all servers").cpu_us_per_operation),
    ([.disks[].reads_per_operation] | add), ([.disks[].writes_per_operation] | add)];
  def short: . * 100 | round / 100;
  def sure: sort | ((length - 1) / 2) as $middle | (length | sqrt * 0.98) as $reach |
    "\(median | short) (\(.[[($middle - $reach | floor), 0] | max] | short)-\(.[[($middle + $reach | ceil), length - 1] | min] | short))";'
# Each cell: the twin's, the coded volume's, and the median of the rounds' ratios with its interval of 95 %.
compare() { # title, volume, options of sp-bench...
  local title=$1 volume=$2 round order
  shift 2
  : >"$work/twin.json"
  : >"$work/$volume.json"
  for round in $(seq "$rounds"); do
    order="twin $volume"
    ((round % 2)) || order="$volume twin"
    for one in $order; do load "$one" --time "${ms}ms" "$@" >>"$work/$one.json"; done
  done
  jq -rn --arg title "$title" --slurpfile a "$work/twin.json" --slurpfile b "$work/$volume.json" "$figures"'
    [$a, $b | map(figures)] as [$plain, $coded] |
    [range(5) as $i | "\($plain | map(.[$i]) | median | short) / \($coded | map(.[$i]) | median | short)" +
      if $i < 3 then " = \([range($plain | length) | $coded[.][$i] / ([$plain[.][$i], 0.001] | max)] | sure)" else "" end] |
    "| \($title) | \(join(" | ")) |"'
}

before=$(counters)
fill twin demo
measure_idle
echo "| $mib MiB | CPU us per 4 KiB | network per byte | device writes per byte | raw bytes per byte |"
echo "|---|---|---|---|---|"
between "$before" "$quiet" | awk -v bytes="$bytes" '{ printf "| the floor: written in three copies | %.1f | %.2f | %.2f | 3 |\n", $2 / bytes * 4096, $3 / bytes, $4 / bytes }'
for k in 2 4 8; do
  sp-template create "c$k" --place-all demo --erasure "$k+2" --erasure-after 0 --erasure-rate 0 >/dev/null
  fill "v$k" "c$k"
  measure_idle
  sp-template update "c$k" --erasure-rate 100M >/dev/null
  await is_coded "c$k"
  after=$(counters)
  echo "$(between "$still" "$after") $(template "c$k" .erasure.rawPerByte)" | awk -v k="$k" -v bytes="$bytes" '
    { printf "| to %d+2 | %.1f | %.2f | %.2f | %.2f |\n", k, $2 / bytes * 4096, $3 / bytes, $4 / bytes, $5 }'
  # From here on it stays as it is: nothing is coded, nothing becomes plain by being read.
  sp-template update "c$k" --erasure-rate 0 >/dev/null
done

echo
echo "| 4 KiB, plain / coded | mean us | p99 us | servers' CPU us | device reads | device writes |"
echo "|---|---|---|---|---|---|"
for k in 2 4 8; do compare "read, depth 1, $k+2" "v$k" --depth 1; done
compare "read, depth 32, 8+2" v8 --depth 32
# Few, as a block is plain once it is written.
ramp=10ms compare "write, depth 1, 4+2" v4 --depth 1 --reads 0 --operations "$mib"
# The disk that goes first has the column of the second object: all of its reads are computed.
first_leader() { # volume
  curl -sS --noproxy '*' -H "Authorization: Storpool v1:$(cat "$work/cluster/token")" "http://127.0.0.$(sp-status --json | jq .cluster.activeMgmt):$((port + 1))/ctrl/1.0/VolumeDescribe/$1" |
    jq -r '.data.objects[1][0]'
}
first=$(($(first_leader v8) / 100))
second=$((first % 10 + 1))
away=0
for node in "$first" "$second"; do
  cluster kill "$node" --only serve
  await serving $((10 - ++away))
  compare "read, depth 1, 8+2, $away of 10 disks down" v8 --depth 1
  compare "the same, of an object whose column is down" v8 --depth 1 --from 4M --range 4M
done
for node in "$first" "$second"; do cluster start "$node"; done
cluster stop all --only block
sp-status --wait healthy --timeout 2m >/dev/null
for volume in v2 v4; do sp-volume delete "$volume" --now --yes >/dev/null; done

echo
echo "| reads of the twin, depth 1, while 4+2 is made | coded, MiB/s | p99 us before | p99 us meanwhile | ratio |"
echo "|---|---|---|---|---|"
beside_coding() { # title, options of sp-bench...
  : >"$work/calm.json"
  : >"$work/busy.json"
  for _ in $(seq 7); do
    fill busy c4 $((2 * mib))
    sleep 1
    load twin --depth 1 --time 1s "${@:2}" >>"$work/calm.json"
    (sleep 0.2 && sp-template update c4 --erasure-rate 100M >/dev/null) &
    ramp=600ms load twin --depth 1 --time 1s "${@:2}" >>"$work/busy.json"
    wait $!
    sp-template update c4 --erasure-rate 0 >/dev/null
    sp-volume delete busy --now --yes >/dev/null
  done
  jq -rn --arg title "$1" --slurpfile calm "$work/calm.json" --slurpfile busy "$work/busy.json" "$figures"'
    def pace: ([.disks[].bytes_written] | add) / .seconds / 1048576 / 1.5;
    [$calm, $busy | map(figures[1])] as [$before, $while] |
    "| \($title) | \($busy | map(pace) | median | round) | \($before | median | round) | \($while | median | round) | \([range($before | length) | $while[.] / $before[.]] | sure) |"'
}
beside_coding "of all ten servers"
# As on a machine of its own: one server has a core for itself and the client. The others have the rest, and a light load.
pin() { for file in "${@:2}"; do taskset -apc "$1" "$(cat "$file")" >/dev/null; done; } # cores, files
cores=$(taskset -pc $$ | sed 's/.*: //')
read -r own rest < <(awk -F, '{ for (i = 1; i <= NF; i++) { n = split($i, r, "-"); for (c = r[1]; c <= r[n]; c++) printf "%d%s", c, seen++ ? "," : " " } print "" }' <<<"$cores")
if [ -n "$rest" ]; then
  pin "${rest%,}" "$work"/cluster/run/{serve,beacon,mgmt}*.pid
  pin "$own" "$work/cluster/run/serve$(($(first_leader twin) / 100)).pid"
  sp-volume create light --size "${mib}M" --template demo --iops 500 >/dev/null
  taskset -c "${rest%,}" sp-bench light --yes --depth 1 --time 1h >/dev/null 2>&1 &
  light=$!
  taskset -pc "${rest%,}" $$ >/dev/null
  core=$own beside_coding "of one with a core of its own" --from 4M --range 4M
  taskset -pc "$cores" $$ >/dev/null
  kill "$light"
  wait "$light" || true
  pin "$cores" "$work"/cluster/run/{serve,beacon,mgmt}*.pid
  sp-volume delete light --now --yes >/dev/null
fi

floor=$(load twin --pattern sequential --block 1M --depth 8 --time 1s | jq '.load[0].mib_per_second')
sp-volume delete twin --now --yes >/dev/null
for name in c2 c4 demo; do sp-template delete "$name" --yes >/dev/null; done
cluster kill "$first" --only serve
await serving 9
disk=$(disk_of "$first")
rm "$disk"
sp-disk-init --node "$first" --id "${first}01" --size "$disk_size" --sparse "$disk" >/dev/null
touch_disk "$first"
# Microseconds and bytes on the network, a hundred times a second and without a new process.
watch_network() {
  local name sent never
  exec {never}<> <(:)
  until [ -e "$work/whole" ] || [ ! -d "$work" ]; do
    while read -r name sent _; do [ "$name" != lo: ] || echo "${EPOCHREALTIME/[.,]/} $sent"; done </proc/net/dev
    read -r -t 0.01 -u "$never" || true
  done
}
is_whole() { { sp-status --json || true; } | jq -e '.disks.up == 10 and .bands.degraded == 0'; }
watch_network >"$work/network" &
watcher=$!
cluster start "$first" --only serve
sleep 3
await is_whole
touch "$work/whole"
wait "$watcher"
sleep 1.5
echo
echo "| an empty disk gets its columns of 8+2 | MiB | network per byte | network, MiB/s | reads of 1 MiB, MiB/s | ratio |"
echo "|---|---|---|---|---|---|"
awk -v size="$(sp-disk show "${first}01" --json | jq .objectsOnDiskSize)" -v floor="$floor" '
  { at[NR] = $1; sent[NR] = $2 }
  END {
    all = sent[NR] - sent[1]
    for (from = 1; sent[from + 1] - sent[1] < all * 0.05;) ++from
    for (to = from; sent[to] - sent[1] < all * 0.95;) ++to
    pace = (sent[to] - sent[from]) / 1048576 / (at[to] - at[from]) * 1e6
    printf "| between 5 and 95 %% of its traffic | %.0f | %.1f | %.0f | %.0f | %.2f |\n", size / 1048576, all / size, pace, floor, pace / floor
  }' "$work/network"
