#!/usr/bin/env bash
# reactors_bench.sh [FOLDER]: operations a second with epoll, divided by those with io_uring. Prints
# Markdown. Two clusters with default settings take TURNS (15) turns. Their disks are files in
# FOLDER (default: /dev/shm).
# shellcheck disable=SC1091,SC2034,SC2154 # what three_servers.sh and cluster_pair.sh read and set
set -euo pipefail
place=${1:-/dev/shm} MEDIUM=files
. "$(dirname "$0")/three_servers.sh"
. "$(dirname "$0")/cluster_pair.sh"
other=$build

begin_cluster() {
  cluster up --nodes 3 --disks 1 "$@" >/dev/null
  sp-status --wait healthy --timeout 60s >/dev/null
}
# Prints the operations a second, and the CPU time of the servers and the client for each.
turn() { # percent of reads, depth, block
  SP_REACTOR=$(cat "$work/reactor") sp-bench v --yes --format=tsv --ramp 100ms \
    --time "${TURN_MS:-500}ms" --reads "$1" --depth "$2" --block "$3" | awk -F'\t' '
      $1 == "read" || $1 == "write" { rate = $3 }
      $1 == "client" || $1 == "all servers" { cpu += $2 }
      END { print rate, cpu }'
}
prepare_with() { # reactor
  SP_REACTOR=$1 prepare
  echo "$1" >"$work/reactor"
}

prepare_with epoll
with_other prepare_with io_uring
take_turns
report "epoll beside io_uring, on $(df --output=fstype "$place" | tail -n 1)" "operations a second"
