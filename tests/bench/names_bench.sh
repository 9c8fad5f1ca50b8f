#!/usr/bin/env bash
# names_bench.sh [MOST]: what lists, creation, deletion and snapshots cost while a cluster gets more and more volumes, then more and more snapshots, up to MOST (100000) of
# each. Prints rows for docs/performance.md.
# shellcheck disable=SC1091,SC2034,SC2154 # what three_servers.sh has
set -euo pipefail
. "$(dirname "$0")/three_servers.sh"
most=${1:-100000} connections=8

begin_cluster --size 1G
active=$({ sp-status --json || true; } | jq .cluster.activeMgmt)

ms() { # of a command
  local from
  from=$(date +%s%N)
  "$@" >/dev/null
  echo $((($(date +%s%N) - from) / 1000000))
}

echo "| volumes | created, ms each | deleted, ms each | one snapshot, ms | sp-volume list, ms | with space, ms | MiB of management |"
echo "|---|---|---|---|---|---|---|"
have=0
for count in 1000 10000 100000; do
  [ "$count" -le "$most" ] || break
  calls VolumeCreate '{\"name\":\"vN\",\"template\":\"demo\",\"size\":1048576}' $((have + 1)) $((count - 500)) >/dev/null
  created=$(calls VolumeCreate '{\"name\":\"vN\",\"template\":\"demo\",\"size\":1048576}' $((count - 499)) "$count")
  calls VolumeCreate '{\"name\":\"xN\",\"template\":\"demo\",\"size\":1048576}' 1 500 >/dev/null
  deleted=$(calls VolumeDelete/xN '{}' 1 500)
  taken=$(ms sp-snap create "v$count@s$count")
  listed=$(ms sp-volume list)
  space=$(ms sp-volume space)
  memory=$(ps -o rss= -p "$(cat "$work/cluster/run/mgmt$active.pid")" | awk '{ printf "%d", $1 / 1024 }')
  echo "| $count | $created | $deleted | $taken | $listed | $space | $memory |"
  have=$count
done

# Of 100 volumes at a time, all at one moment: one that is being taken of a volume makes the next one wait.
group=
for ((n = 1; n <= 100; ++n)); do group+="{\\\"volume\\\":\\\"v$n\\\",\\\"name\\\":\\\"v$n@gN\\\"},"; done
echo
echo "| snapshots | taken, ms each | deleted, ms each | sp-snap list, ms | of one volume, ms | MiB of management |"
echo "|---|---|---|---|---|---|"
have=0
for count in 1000 10000 100000; do
  [ "$count" -le "$most" ] || break
  taken=$(connections=1 calls VolumesGroupSnapshot "{\\\"volumes\\\":[${group%,}]}" $((have + 1)) $((count / 100)))
  deleted=$(calls SnapshotDelete/v1@gN '{}' $((have + 1)) $((have + (count < 10000 ? 5 : 50))))
  listed=$(ms sp-snap list)
  one=$(ms sp-snap list v2)
  memory=$(ps -o rss= -p "$(cat "$work/cluster/run/mgmt$active.pid")" | awk '{ printf "%d", $1 / 1024 }')
  echo "| $count | $(awk -v ms="$taken" 'BEGIN { printf "%.2f", ms / 100 }') | $deleted | $listed | $one | $memory |"
  have=$((count / 100))
done
