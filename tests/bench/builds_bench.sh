#!/usr/bin/env bash
# builds_bench.sh FOLDER: the data path of this build beside that of the build in FOLDER. Prints Markdown.
# Each build has three servers on loopback, with disks in memory. The builds take TURNS (15) short turns. The table has the median of the turns' ratios,
# and the range of the middle half.
# shellcheck disable=SC1091,SC2154 # what three_servers.sh has
set -euo pipefail
other=$(realpath "${1:?name the folder of another build}")
. "$(dirname "$0")/three_servers.sh"

with_other() {
  local work=$work/other port=$((port + 100))
  PATH=$other/bin:$PATH SP_CONFIG=$work/cluster/sp.toml "$@"
}
trap 'cluster down >/dev/null 2>&1; with_other cluster down >/dev/null 2>&1; rm -rf "$work"' EXIT

prepare() {
  begin_cluster --size 1G --memory
  sp-volume create v --size 256M --template demo >/dev/null
  sp-bench v --yes --reads 0 --pattern sequential --block 1M --depth 8 --ramp 0s --time 10m --operations 1024 >/dev/null
}
# Prints the median latency, and the CPU time of the servers and the client for each operation.
turn() { # percent of reads, depth, block
  sp-bench v --yes --format=tsv --ramp 100ms --time 500ms --reads "$1" --depth "$2" --block "$3" |
    awk -F'\t' '$1 == "read" || $1 == "write" { time = $6 } $1 == "client" || $1 == "all servers" { cpu += $2 } END { print time, cpu }'
}
quartiles() { sort -g | awk '{ v[NR] = $1 } END { q = int((NR + 3) / 4); printf " %.2f (%.2f to %.2f) |", v[int((NR + 1) / 2)], v[q], v[NR + 1 - q] }'; }
row() { # name, arguments of turn...
  for _ in $(seq "${TURNS:-15}"); do echo "$(turn "${@:2}") $(with_other turn "${@:2}")"; done >"$work/turns"
  echo "| $1 |$(awk '{ print $1 / $3 }' "$work/turns" | quartiles)$(awk '{ print $2 / $4 }' "$work/turns" | quartiles)"
}

prepare
with_other prepare
printf '| this build beside the other | latency | CPU |\n|---|---|---|\n'
for depth in 1 32; do
  row "4 KiB read, depth $depth" 100 $depth 4k
  row "4 KiB write, depth $depth" 0 $depth 4k
done
row "1 MiB read, depth 8" 100 8 1M
row "1 MiB write, depth 8" 0 8 1M
