#!/usr/bin/env bash
# size_bench.sh: what a cluster pays for its size. Three servers whose disks hold a little of each of 200 000 objects, as many as 0.8 TiB have; then twelve nodes with 2048 disk
# sets, of which one node comes back. Prints Markdown. Needs 8 GiB on /dev/shm.
# shellcheck disable=SC1091,SC2034,SC2154 # what three_servers.sh has
set -euo pipefail
. "$(dirname "$0")/three_servers.sh"

server_ticks() { # CPU time of all servers of this cluster
  local pid
  for pid in "$work"/cluster/run/serve*.pid; do sed 's/.*) //' "/proc/$(cat "$pid")/stat"; done | awk '{ ticks += $12 + $13 } END { print ticks }'
}
at_rest() { # percent of a core that a server takes
  local before
  before=$(server_ticks)
  sleep 20 # a server looks for something to pack at this interval
  awk -v ticks=$(($(server_ticks) - before)) -v servers="$1" 'BEGIN { printf "%.1f %%", ticks / 20 / servers }'
}
# Else the servers would be packing the small writes when they are measured at rest.
pack() {
  local node
  for node in 1 2 3; do sp-disk pack "${node}01" >/dev/null; done
  for node in 1 2 3; do
    timeout 300 grep -q 'packing ended' < <(tail -n +1 -f --pid $$ "$work/cluster/log/serve$node.log")
  done
}
row() { # name, command to run meanwhile...
  local name=$1 load
  shift
  sp-bench small --yes --reads 50 --depth 4 --ramp 0s --time 10s --format=tsv 2>/dev/null >"$work/load" &
  load=$!
  sleep 2
  "$@" >/dev/null
  wait "$load"
  awk -F'\t' -v name="$name" '
    $1 == "read" { read = sprintf("%.2f / %.1f", $7 / 1000, $9 / 1000) }
    $1 == "write" { write = sprintf("%.2f / %.1f", $7 / 1000, $9 / 1000) }
    END { printf "| %s | %s | %s |\n", name, read, write }' "$work/load"
}
small() {
  sp-volume create small --size 1G --template demo >/dev/null
  sp-bench small --yes --reads 0 --pattern sequential --block 1M --depth 8 --ramp 0s --time 10m --operations 1024 >/dev/null 2>&1
}
back() {
  cluster start 5
  sp-status --wait healthy --timeout 60s
}

begin_cluster --size 60G
small
few=$(at_rest 3)
echo "| beside a volume of 1 GiB, at depth 4 | reads: p99 / longest ms | writes: p99 / longest ms |"
echo "|---|---|---|"
row "disks with 256 objects" true
sp-volume create large --size 840G --template demo >/dev/null
sp-bench large --yes --reads 0 --depth 64 --ramp 0s --time 10m --operations 500000 >/dev/null 2>&1
pack
many=$(at_rest 3)
row "with 200 000" true
row "of which a volume with nearly all is deleted" sp-volume delete large --now --yes
cluster down >/dev/null
rm -rf "$work/cluster"

cluster up --clear-data --nodes 12 --disks 4 --size 2G >/dev/null
small
sets=$(at_rest 12)
row "twelve nodes, 2048 disk sets" true
cluster kill 5 >/dev/null
row "one of the nodes comes back" back
echo
echo "At rest a server takes $few of a core with 256 objects, $many with 200 000,"
echo "and $sets as one of twelve with 2048 disk sets."
