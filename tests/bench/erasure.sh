#!/usr/bin/env bash
# erasure.sh: what erasure coding costs and saves. Ten servers on loopback with a disk in memory each; a volume for each scheme, and a plain twin. Loads on a coded
# volume take turns with the same on the twin, and medians of the rounds are compared. Prints Markdown.
# MIB=256: of each volume. ROUNDS=31, of MS=100 each. As root it has a network of its own, so that only its own traffic is counted.
# shellcheck disable=SC1091,SC2016,SC2154 # what three_servers.sh has; programs of jq
set -euo pipefail
if [ -z "${SP_OWN_NETWORK:-}" ] && unshare --net true 2>/dev/null; then
  SP_OWN_NETWORK=1 exec unshare --net sh -c 'ip link set lo up && exec "$0"' "$0"
fi
. "$(dirname "$0")/three_servers.sh"
mib=${MIB:-256} rounds=${ROUNDS:-31} ms=${MS:-100}
bytes=$((mib << 20)) disk_size=$((mib * 2 + 256))M

cluster up --nodes 10 --disks 1 --size "$disk_size" --memory >/dev/null
cluster stop all --only block

load() { sp-bench "$@" --yes --json --ramp 50ms 2>"$work/error" || { cat "$work/error" >&2; return 1; }; }
fill() { # volume, template
  sp-volume create "$1" --size "${mib}M" --template "$2" >/dev/null
  sp-bench "$1" --yes --pattern sequential --reads 0 --block 1M --depth 8 --operations "$mib" --ramp 0s --time 1h >/dev/null 2>&1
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
  echo "$(now_us)" \
    "$(for file in "$work"/cluster/run/serve*.pid; do cat "/proc/$(cat "$file")/stat"; done | awk -v tick="$(getconf CLK_TCK)" '{ all += $14 + $15 } END { print all * 1e6 / tick }')" \
    "$(awk '$1 == "lo:" { print $2 }' /proc/net/dev)" \
    "$(for node in $(seq 10); do sp-stat print --node "$node"; done |
      awk '/^sp_disk_write_bytes_total/ { written += $NF } END { printf "%.0f", written }')"
}
# What has come between two of them, less what an idle cluster takes in that time: seconds, then the others.
between() { awk -v idle="$idle" '{ split(idle, rate); s = ($5 - $1) / 1e6; printf "%f", s; for (i = 2; i <= 4; i++) printf " %.0f", $(i + 4) - $i - rate[i] * s / rate[1]; print "" }' <<<"$1 $2"; }

figures='def median: sort | (.[(length - 1) / 2 | floor] + .[length / 2 | floor]) / 2;
  def figures: [.load[0].mean_us, .load[0].p99_us, (.processes[] | select(.process == "all servers").cpu_us_per_operation),
    ([.disks[].reads_per_operation] | add), ([.disks[].writes_per_operation] | add)];
  def short: . * 100 | round / 100;'
# Each cell: the twin's, the coded volume's, and the median of the rounds' ratios.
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
      if $i < 3 then " = \([range($plain | length) | $coded[.][$i] / ([$plain[.][$i], 0.001] | max)] | median * 1000 | round / 1000)" else "" end] |
    "| \($title) | \(join(" | ")) |"'
}

before=$(counters)
fill twin demo
sleep 1
quiet=$(counters)
sleep 2
idle='1 0 0 0'
idle=$(between "$quiet" "$(counters)")
echo "| $mib MiB | seconds | CPU us per 4 KiB | network per byte | device writes per byte | raw bytes per byte |"
echo "|---|---|---|---|---|---|"
between "$before" "$quiet" | awk -v bytes="$bytes" '{ printf "| the floor: written in three copies | | %.1f | %.2f | %.2f | 3 |\n", $2 / bytes * 4096, $3 / bytes, $4 / bytes }'
for k in 2 4 8; do
  sp-template create "c$k" --place-all demo --erasure "$k+2" --erasure-after 0 --erasure-rate 0 >/dev/null
  fill "v$k" "c$k"
  before=$(counters)
  sp-template update "c$k" --erasure-rate 100M >/dev/null
  await is_coded "c$k"
  after=$(counters)
  sleep 1
  echo "$(between "$before" "$after") $(template "c$k" .erasure.rawPerByte)" | awk -v k="$k" -v bytes="$bytes" '
    { printf "| to %d+2 | %.1f | %.1f | %.2f | %.2f | %.2f |\n", k, $1, $2 / bytes * 4096, $3 / bytes, $4 / bytes, $5 }'
  # From here on it stays as it is: nothing is coded, nothing becomes plain by being read.
  sp-template update "c$k" --erasure-rate 0 >/dev/null
done

echo
echo "| 4 KiB, plain / coded | mean us | p99 us | servers' CPU us | device reads | device writes |"
echo "|---|---|---|---|---|---|"
for k in 2 4 8; do compare "read, depth 1, $k+2" "v$k" --depth 1; done
compare "read, depth 32, 8+2" v8 --depth 32
compare "write, depth 1, 4+2" v4 --depth 1 --reads 0 --operations "$mib"
# The disk that goes first has the column of the second object: all of its reads are computed.
first_leader() { # volume
  curl -sS --noproxy '*' -H "Authorization: Storpool v1:$(cat "$work/cluster/token")" "http://127.0.0.$(sp-status --json | jq .cluster.activeMgmt):$((port + 1))/ctrl/1.0/VolumeDescribe/$1" |
    jq -r '.data.objects[1][0]'
}
first=$(($(first_leader v8) / 100))
second=$((first % 10 + 1))
away=0
min_copies() { for name in demo c8; do sp-template update "$name" --min-copies "$1" >/dev/null; done; }
min_copies 1 # else sets with one copy left let no new attachment read
for node in "$first" "$second"; do
  cluster kill "$node" --only serve
  await serving $((10 - ++away))
  compare "read, depth 1, 8+2, $away of 10 disks away" v8 --depth 1
  compare "the same, of an object whose column is away" v8 --depth 1 --from 4M --range 4M
done
for node in "$first" "$second"; do cluster start "$node"; done
cluster stop all --only block
min_copies 2
sp-status --wait healthy --timeout 2m >/dev/null
for volume in v2 v4; do sp-volume delete "$volume" --now --yes >/dev/null; done

echo
echo "| reads of the twin, depth 1, while 4+2 is made | rounds | device writes, MiB/s | p99 us before | p99 us meanwhile | ratio |"
echo "|---|---|---|---|---|---|"
for rate in 100M 10M; do
  fill busy c4
  for _ in $(seq 7); do load twin --depth 1 --time 200ms; done >"$work/calm.json"
  sp-template update c4 --erasure-rate "$rate" >/dev/null
  # One round after the other, until the disks have been written to and are quiet again.
  seen='' still=0
  for _ in $(seq 100); do
    load twin --depth 1 --time 200ms | tee "$work/round.json"
    if jq -e '[.disks[].bytes_written] | add > 1048576' "$work/round.json" >/dev/null; then seen=1 still=0; else still=$((still + 1)); fi
    [ "$still" -lt "$([ -n "$seen" ] && echo 2 || echo 10)" ] || break
  done >"$work/busy.json"
  # Only rounds count in which something was coded.
  jq -rn --arg rate "$rate" --slurpfile calm "$work/calm.json" --slurpfile busy "$work/busy.json" "$figures"'
    def pace: ([.disks[].bytes_written] | add) / .seconds / 1048576;
    ($busy | map(select(pace > 5))) as $busy | ($calm | map(figures[1]) | median) as $before |
    if $busy == [] then "| \($rate) of each server | 0 | | | | |" else ($busy | map(figures[1]) | median) as $while |
    "| \($rate) of each server | \($busy | length) | \($busy | map(pace) | median | round) | \($before | round) | \($while | round) | \($while / $before | short) |" end'
  sp-template update c4 --erasure-rate 0 >/dev/null
  sp-volume delete busy --now --yes >/dev/null
done

floor=$(load twin --pattern sequential --block 1M --depth 8 --time 1s | jq '.load[0].mib_per_second')
sp-volume delete twin --now --yes >/dev/null
for name in c2 c4 demo; do sp-template delete "$name" --yes >/dev/null; done
cluster kill "$first" --only serve
await serving 9
disk=$(sed -nE "s/^disks = \[\"memory:(.*-${first}01)\"\]$/\1/p" "$SP_CONFIG")
rm "$disk"
sp-disk-init --node "$first" --id "${first}01" --size "$disk_size" --sparse "$disk" >/dev/null
network() { awk '$1 == "lo:" { print $2 }' /proc/net/dev; }
is_whole() { { sp-status --json || true; } | jq -e '.disks.up == 10 and .bands.degraded == 0'; }
cluster start "$first"
from="$(now_us) $(network)"
await is_whole
to="$(now_us) $(network)"
sleep 1
echo
echo "| an empty disk gets its columns of 8+2 | MiB | seconds | network per byte | network, MiB/s | reads of 1 MiB, MiB/s | ratio |"
echo "|---|---|---|---|---|---|---|"
echo "$from $to $(sp-disk show "${first}01" --json | jq .objectsOnDiskSize) $floor" | awk '
  { s = ($3 - $1) / 1e6; pace = ($4 - $2) / 1048576 / s; printf "| from its start until no band lacks one | %.0f | %.1f | %.1f | %.0f | %.0f | %.2f |\n", $5 / 1048576, s, ($4 - $2) / $5, pace, $6, pace / $6 }'
