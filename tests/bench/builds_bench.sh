#!/usr/bin/env bash
# builds_bench.sh FOLDER: the data path of this build beside that of the build in FOLDER. Prints Markdown.
# Each build has three servers on loopback, with disks in memory.
# Two clusters of one build can differ by a few percent. So the turns are repeated with PAIRS (1) new pairs of clusters.
# shellcheck disable=SC1091,SC2034,SC2154 # what three_servers.sh has
set -euo pipefail
other=$(realpath "${1:?name the folder of another build}")
. "$(dirname "$0")/three_servers.sh"
. "$(dirname "$0")/cluster_pair.sh"

for _ in $(seq "${PAIRS:-1}"); do
  prepare
  with_other prepare
  take_turns
  cluster down >/dev/null
  with_other cluster down >/dev/null
  rm -rf "$work/cluster" "$work/other"
done
report "this build beside the other"
