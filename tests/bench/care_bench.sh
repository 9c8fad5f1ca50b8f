#!/usr/bin/env bash
# care_bench.sh [MACHINES [POINTS]]: sp-vcctl with MACHINES (5000) of two volumes each under a 15-minute policy that keeps POINTS (9): 100 000 volumes and snapshots.
# All but the last point are made in bulk. Then one run takes a point of each, and one more takes and deletes. The clock of sp-vcctl stands still at each quarter of an hour (faketime). Prints rows for docs/performance.md.
# shellcheck disable=SC1091,SC2034,SC2154 # what three_servers.sh has
set -euo pipefail
. "$(dirname "$0")/three_servers.sh"
machines=${1:-5000} points=${2:-9} connections=8
port=${SP_TEST_PORT:-$port}

begin_cluster --size 1G
for disk in root data; do
  calls VolumeCreate "{\\\"name\\\":\\\"vm-N-$disk\\\",\\\"template\\\":\\\"demo\\\",\\\"size\\\":1048576,\\\"tags\\\":{\\\"cvm\\\":\\\"7f3c2a10-5b1e-4c7d-9a02-N\\\"}}" 1 "$machines" >/dev/null
done
printf '[volumecare]\npace = 1000\n[policy:p]\nevery = 15m\nlast = %s\n[template:*]\npolicy = p\n' "$points" | sp-vcctl config set - >/dev/null
sp-vcctl config check
echo

# A hundred machines at a time, with the tags that a run gives.
sp-volume list --json | jq -c --argjson points "$points" '
  sort_by(.name) | . as $all | range($points - 1) as $n | range(0; length; 200) as $at | (1906502400 + $n * 900) as $time | ($time | strftime("%Y%m%dT%H%MZ")) as $slot |
  {volumes: [$all[$at:$at + 200][] | {volume: .name, name: "\(.name)@vc-\($slot)", tags: (.tags + {"vc-entity": "cvm:\(.tags.cvm)", "vc-slot": $slot,
    "vc-time": "\($time)", "vc-of": "2", "vc-volume": .globalId, "vc-name": .name, "vc-policy": "p"})}]}' >"$work/groups"
url=http://127.0.0.$(sp-status --json | jq .cluster.activeMgmt):$((port + 1))/ctrl/1.0/VolumesGroupSnapshot
while read -r group; do
  curl -fsS -o /dev/null -H "Authorization: Storpool v1:$(cat "$work/cluster/token")" -H 'Content-Type: application/json' --data-binary @- "$url" <<<"$group"
done <"$work/groups"

timed() { # quarter of an hour, command...: sets ms
  local from time
  time=$(date -u -d "@$((1906502400 + $1 * 900))" '+%F %T')
  shift
  from=$(now_us)
  TZ=UTC LD_PRELOAD=$(echo /usr/lib/*/faketime/libfaketimeMT.so.1) FAKETIME=$time FAKETIME_DONT_FAKE_MONOTONIC=1 "$@" >"$work/out"
  ms=$((($(now_us) - from) / 1000))
}
echo "| volumes and snapshots | taken | deleted | points taken a second | a run with nothing to do, ms | sp-snap list, ms |"
echo "|---|---|---|---|---|---|"
for ((quarter = points - 1; quarter <= points; ++quarter)); do
  timed "$quarter" sp-vcctl run --json
  read -r taken deleted < <(jq -r '[(.taken | length), (.deleted | length)] | @tsv' "$work/out")
  rate=$((taken * 1000 / ms))
  timed "$quarter" sp-vcctl run
  [ ! -s "$work/out" ] || { echo "the second run did something" >&2; exit 1; }
  idle=$ms
  timed "$quarter" sp-snap list --no-header
  echo "| $(($(wc -l <"$work/out") + 2 * machines)) | $taken | $deleted | $rate | $idle | $ms |"
done
sp-state save "$work/state" >/dev/null
echo
echo "The agreed state has $(stat -c %s "$work/state") bytes."
