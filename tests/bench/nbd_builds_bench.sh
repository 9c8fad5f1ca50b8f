#!/usr/bin/env bash
# nbd_builds_bench.sh FOLDER: the NBD server of this build beside that of the build in FOLDER. Prints Markdown.
# fio makes the load over a unix socket. CPU is that of `sp-attach --socket` alone. cluster_pair.sh has the method.
# shellcheck disable=SC1091,SC2034,SC2154 # what three_servers.sh has
set -euo pipefail
other=$(realpath "${1:?name the folder of another build}")
. "$(dirname "$0")/three_servers.sh"
. "$(dirname "$0")/cluster_pair.sh"
"$root/packaging/deps.sh" fio >&2
trap 'jobs -p | xargs -r kill; wait; cluster down >/dev/null 2>&1; with_other cluster down >/dev/null 2>&1; rm -rf "$work"' EXIT

serve() {
  prepare
  sp-attach v --socket "$work/nbd" 2>"$work/nbd.log" &
  echo $! >"$work/nbd.pid"
  for _ in $(seq 600); do
    if [ -S "$work/nbd" ]; then return; fi
    sleep 0.1
  done
  cat "$work/nbd.log" >&2
  exit 1
}
cpu_ns() { cat /proc/"$(<"$work/nbd.pid")"/task/*/schedstat | awk '{ sum += $1 } END { printf "%.0f", sum }'; }

# Replaces the function of cluster_pair.sh.
turn() { # percent of reads, depth, block
  local before direction=read
  [ "$1" -ne 0 ] || direction="write"
  before=$(cpu_ns)
  fio --name=bench --ioengine=nbd --uri="nbd+unix:///v?socket=$work/nbd" --rw="rand$direction" --iodepth="$2" --bs="$3" \
    --time_based --runtime="${TURN_MS:-500}ms" --randrepeat=0 --output-format=json |
    sed -n '/^{/,$p' >"$work/fio.json"
  jq -r --arg direction "$direction" --argjson ns "$(($(cpu_ns) - before))" \
    '.jobs[0][$direction] | "\(.clat_ns.percentile["50.000000"]) \($ns / .total_ios)"' "$work/fio.json"
}

pair_loads=('1 MiB read, depth 8:100 8 1M' '1 MiB write, depth 8:0 8 1M')
serve
with_other serve
compare "NBD, this build beside the other"
