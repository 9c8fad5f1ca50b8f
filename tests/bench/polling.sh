#!/usr/bin/env bash
# polling.sh: the default polling beside polling that is always on, and beside none. Prints Markdown.
# Two clusters take turns at single requests from a host without disks: first on idle cores, then
# with a busy loop on each core. Exit 1 if a ratio misses its bound. Run it on an idle computer.
# TURNS=21, TURN_MS=300: of each cluster at each load.
# shellcheck disable=SC1091,SC2154 # what three_servers.sh has
set -euo pipefail
shopt -s inherit_errexit
. "$(dirname "$0")/three_servers.sh"
declare -A spin_us=([always]=100 [never]=0) port_step=([default]=0 [always]=100 [never]=200)
loops=() missed=0
read -ra cores < <(python3 -c 'import os; print(*os.sched_getaffinity(0))')

on() { # cluster, command...
  local name=$1 work=$work/$1 port=$((port + port_step[$1]))
  SP_CONFIG=$work/cluster/sp.toml "${@:2}"
}
end_clusters() {
  for each in "${!port_step[@]}"; do
    on "$each" cluster down >/dev/null 2>&1 || true
    rm -rf "${work:?}/$each"
  done
}
finish() {
  [ "${#loops[@]}" -eq 0 ] || kill "${loops[@]}"
  end_clusters
  rm -rf "$work"
}
trap finish EXIT

prepare() {
  TLS=1 begin_cluster --size 256M --others 1 --no-devices ${spin_us[$name]:+--spin ${spin_us[$name]}}
  sp-volume create v --size 64M --template demo >/dev/null
  sp-bench v --yes --reads 0 --pattern sequential --block 1M --depth 8 --ramp 0s --time 10m --operations 256 >/dev/null
}
# On full cores, the rate depends more on which processes share a core than on anything else.
place_servers() {
  local node
  for node in 1 2 3; do
    taskset -apc "${cores[node % ${#cores[@]}]}" "$(cat "$work/cluster/run/serve$node.pid")" >/dev/null
  done
}

cpu_ns() { # process...
  local process
  for process in "$@"; do cat "/proc/$process"/task/*/schedstat; done | awk '{ sum += $1 } END { printf "%.0f", sum }'
}
# Runs a command, and adds a line with the CPU time that these processes got in each microsecond.
with_share_of() { # processes, command...
  local processes before from
  read -ra processes <<<"$1"
  before=$(cpu_ns "${processes[@]}") from=$(now_us)
  "${@:2}"
  awk -v ns=$(($(cpu_ns "${processes[@]}") - before)) -v us=$(($(now_us) - from)) 'BEGIN { print ns / us }'
}
rate() { # percent of reads
  SP_NODE=4 sp-bench v --yes --no-verify --format=tsv --ramp 100ms --time "${TURN_MS:-300}ms" --depth 1 \
    --reads "$1" ${spin_us[$name]:+--spin ${spin_us[$name]}us} |
    awk -F'\t' '$1 == "read" || $1 == "write" { rate += $3 } END { print rate }'
}
load() { with_share_of "${loops[*]}" rate "$1"; }
rest() { with_share_of "$(cat "$work"/cluster/run/*.pid | xargs)" sleep 0.1; }

# Writes a line for each round: the figures of the default, and those of the rival.
take_turns() { # rival, command...
  local round this that
  for round in $(seq "${TURNS:-21}"); do
    ((round % 2 == 0)) || this=$(on default "${@:2}")
    that=$(on "$1" "${@:2}")
    ((round % 2 == 1)) || this=$(on default "${@:2}")
    echo "$this $that" | xargs
  done >"$work/turns"
}
# The ratio is that of the sums of all rounds.
row() { # title, number of the figure, bound
  awk -v title="$1" -v n="$2" -v bound="$3" '
    { this += $n; that += $(n + NF / 2); above += $n > $(n + NF / 2) }
    END {
      split(bound, word, " ")
      printf "| %s | %.2f | %d of %d | %s |\n", title, this / that, above, NR, bound
      exit word[2] == "least" ? this / that < word[3] : this / that > word[3]
    }' "$work/turns" || missed=1
}

printf '| the default, divided by | ratio | rounds above 1 | bound |\n|---|---|---|---|\n'
for each in default always; do on "$each" prepare; done
take_turns always load 0
row "always polling: single writes a second" 1 "at least 0.9"
# Small writes give the servers something to pack, so both rivals must have the same history.
end_clusters
for each in default never; do on "$each" prepare; done
take_turns never rest
row "no polling: CPU at rest" 1 "at most 1.2"
for core in "${cores[@]}"; do
  # A session of its own has a share of its own, as a guest has. The loop ends with this script.
  setsid setpriv --pdeathsig KILL taskset -c "$core" sh -c 'while :; do :; done' &
  loops+=($!)
done
for each in default never; do on "$each" place_servers; done
taskset -pc "${cores[0]}" $$ >/dev/null
for kind in reads:100 writes:0; do
  take_turns never load "${kind#*:}"
  row "no polling, full cores: single ${kind%:*} a second" 1 "at least 0.95"
  row "the same: CPU of the loops" 2 "at least 0.95"
done
exit "$missed"
