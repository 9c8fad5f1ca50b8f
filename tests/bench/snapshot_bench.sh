#!/usr/bin/env bash
# snapshot_bench.sh: what snapshots cost. How long one takes, alone and under a load of writes; what reads and writes cost before, while and after many
# are taken, and on chains of them; clones of one image; deleting all of it, and how soon the space is free. Three servers on loopback, one disk in
# memory each, as in run.sh. Prints Markdown.
# SNAPSHOTS=500: length of the longest chain. CLONES=1000. SECONDS_EACH=4: of each row.
# shellcheck disable=SC1091,SC2034,SC2154 # what three_servers.sh has
set -euo pipefail
. "$(dirname "$0")/three_servers.sh"
seconds=${SECONDS_EACH:-4} longest=${SNAPSHOTS:-500} clones=${CLONES:-1000}

begin_cluster --size 2G --memory
sp-volume create image --size 512M --template demo >/dev/null
sp-volume create large --size 100T --template demo >/dev/null

load() { sp-bench "$@" --yes --format=tsv 2>"$work/error" || { cat "$work/error" >&2; return 1; }; }
row() { # name, options of sp-bench...
  local name=$1
  shift
  load image --time "${seconds}s" "$@" | awk -F'\t' -v name="$name" '
    $1 == "read" || $1 == "write" { printf "| %s | %.0f | %.0f | %.0f |", name, $3, $6, $7 }
    $1 == "all servers" { servers = $2 } $1 == "client" { client = $2 }
    END { printf " %.1f | %s |\n", servers, client }'
}
# Snapshots NAME-1 to NAME-COUNT of a volume.
take() { calls "VolumeSnapshot/$1" "{\\\"name\\\":\\\"$1@$2-N\\\"}" 1 "$3"; } # volume, name, count
in_use() { sp-volume space --total --format=tsv --no-header | cut -f"$1"; } # 3: of deleted snapshots; 4: of all, in bytes

# Every place of the disks is written once before anything is counted: the memory behind it is made then.
sp-volume create filler --size 1280M --template demo >/dev/null
for volume in filler image; do load $volume --pattern sequential --reads 0 --block 1M --depth 8 --operations 1280 >/dev/null; done
sp-volume delete filler --now --yes >/dev/null
sleep 3
echo "| volume of 512 MiB, disks in memory | ops/s | median us | p99 us | servers CPU us | client CPU us |"
echo "|---|---|---|---|---|---|"
row "4 KiB write, depth 32, no snapshot" --reads 0 --depth 32 --range 128M
row "4 KiB read, depth 32, no snapshot" --reads 100 --depth 32
alone=$(take image alone 10)
huge=$(take large alone 10)
(for i in $(seq 1000); do sp-snap create "image@while-$i" >/dev/null && sleep 0.2; done) &
taking=$!
row "4 KiB write, depth 32, while 4 snapshots a second are taken" --reads 0 --depth 32 --range 128M
kill "$taking"
wait "$taking" 2>/dev/null || true
row "4 KiB write, depth 32, after them" --reads 0 --depth 32 --range 128M
sp-bench image --yes --reads 0 --depth 32 --range 32M --time 30s >/dev/null 2>&1 &
loader=$!
sleep 2
under=$(take image under 10)
kill "$loader" 2>/dev/null || true
wait "$loader" 2>/dev/null || true
sp-snap list image --format=tsv --no-header | cut -f1 | xargs sp-snap delete --now --yes >/dev/null
have=0
for length in 100 "$longest"; do
  for ((; have < length; ++have)); do
    sp-snap create "image@chain-$have" >/dev/null
    [ $((have % 10)) -ne 0 ] || load image --reads 0 --depth 32 --operations 1000 --range 128M --ramp 0s >/dev/null
  done
  row "4 KiB read, depth 32, on $length snapshots" --reads 100 --depth 32
  row "4 KiB write, depth 32, on $length snapshots" --reads 0 --depth 32 --range 128M
done
row "4 KiB read, depth 32, on $longest snapshots, again" --reads 100 --depth 32
from=$(now_us)
for i in $(seq 20); do sp-volume create --snapshot image@chain-1 "command-$i" >/dev/null; done
as_command=$(ms_each "$from" 20)
for i in $(seq 20); do sp-volume delete "command-$i" --now --yes >/dev/null; done
cloned=$(calls VolumeCreate '{\"name\":\"clone-N\",\"parent\":\"image@chain-1\"}' 1 "$clones")
removed=$(calls VolumeDelete/clone-N '{\"now\":true}' 1 "$clones")

echo
echo "The API takes a snapshot in $alone ms, of a volume of 100 TiB in $huge ms,"
echo "and under a load of writes of depth 32 in $under ms."
echo "It makes each of $clones clones of one image in $cloned ms and deletes it in $removed ms;"
echo "the command \`sp-volume create --snapshot\` takes $as_command ms."
echo
echo "| all $longest snapshots deleted | seconds | MiB of deleted snapshots | MiB in use |"
echo "|---|---|---|---|"
mib() { echo $(($1 / 1048576)); }
echo "| before | 0 | $(mib "$(in_use 3)") | $(mib "$(in_use 4)") |"
from=$(now_us)
sp-snap list image --format=tsv --no-header | cut -f1 | xargs sp-snap delete --now --yes >/dev/null
before=0
for _ in $(seq 60); do
  deleted=$(in_use 3) all=$(in_use 4)
  [ "$before" -ne "$all" ] || break
  before=$all
  printf '| deleted | %.1f | %s | %s |\n' "$(ms_each "$from" 1000)" "$(mib "$deleted")" "$(mib "$all")"
  sleep 2
done
