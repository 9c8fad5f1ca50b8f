# shellcheck shell=bash
# cluster_pair.sh, to be sourced after three_servers.sh: a second cluster, with the programs of the build in $other, and a table that compares the two.
# The clusters take TURNS (15) turns of TURN_MS (500). The table has the median of the turns' ratios, and the range of the middle half.
# shellcheck disable=SC2154 # what three_servers.sh and the benchmark set
with_other() {
  local work=$work/other port=$((port + 100))
  PATH=$other/bin:$PATH SP_CONFIG=$work/cluster/sp.toml "$@"
}
trap 'cluster down >/dev/null 2>&1; with_other cluster down >/dev/null 2>&1; rm -rf "$work"' EXIT

prepare() { # options of local-cluster.sh up...
  [ "${MEDIUM:-memory}" = files ] || set -- --memory "$@"
  begin_cluster --size 1G "$@"
  sp-volume create v --size 256M --template demo >/dev/null
  sp-bench v --yes --reads 0 --pattern sequential --block 1M --depth 8 --ramp 0s --time 10m --operations 1024 >/dev/null
}
# Prints the median latency, and the CPU time of the servers and the client for each operation.
turn() { # percent of reads, depth, block
  sp-bench v --yes --format=tsv --ramp 100ms --time "${TURN_MS:-500}ms" --reads "$1" --depth "$2" --block "$3" |
    awk -F'\t' '$1 == "read" || $1 == "write" { time = $6 } $1 == "client" || $1 == "all servers" { cpu += $2 } END { print time, cpu }'
}
quartiles() { sort -g | awk '{ v[NR] = $1 } END { q = int((NR + 3) / 4); printf " %.2f (%.2f to %.2f) |", v[int((NR + 1) / 2)], v[q], v[NR + 1 - q] }'; }
# The name of a row, and the arguments of turn.
pair_loads=('4 KiB read, depth 1:100 1 4k' '4 KiB write, depth 1:0 1 4k' '4 KiB read, depth 32:100 32 4k' '4 KiB write, depth 32:0 32 4k'
  '1 MiB read, depth 8:100 8 1M' '1 MiB write, depth 8:0 8 1M')
# Each cluster goes first in half of the turns.
take_turns() {
  local row number load this that
  for row in "${!pair_loads[@]}"; do
    read -ra load <<<"${pair_loads[row]#*:}"
    for number in $(seq "${TURNS:-15}"); do
      ((number % 2 == 0)) || this=$(turn "${load[@]}")
      that=$(with_other turn "${load[@]}")
      ((number % 2 == 1)) || this=$(turn "${load[@]}")
      echo "$this $that"
    done >>"$work/turns$row"
  done
}
# Prints the turns since the last report.
report() { # title, name of the first figure (latency)
  local row
  printf '| %s | %s | CPU |\n|---|---|---|\n' "$1" "${2:-latency}"
  for row in "${!pair_loads[@]}"; do
    echo "| ${pair_loads[row]%:*} |$(awk '{ print $1 / $3 }' "$work/turns$row" | quartiles)$(awk '{ print $2 / $4 }' "$work/turns$row" | quartiles)"
    rm "$work/turns$row"
  done
}
compare() { # title
  take_turns
  report "$1"
}
