#!/usr/bin/env bash
# scrape.sh [VOLUMES]: what a scrape each second costs the data path, with 1000 volumes attached to one process. Prints Markdown.
# Throughput varies by more than the cost. So the first table is the figure: the CPU time that a service's thread spends on one snapshot, of a second.
# SECONDS_EACH=4: of each run of fio; ROUNDS=6: pairs of runs.
# shellcheck disable=SC1091,SC2154 # what three_servers.sh has
set -euo pipefail
. "$(dirname "$0")/three_servers.sh"
volumes=${1:-1000} seconds=${SECONDS_EACH:-4} rounds=${ROUNDS:-6} attach='' scraper=''
trap 'kill $attach $scraper 2>/dev/null || true; wait; cluster down >/dev/null 2>&1; rm -rf "$work"' EXIT

begin_cluster --size 1G --memory --stat
connections=8 calls VolumeCreate '{\"name\":\"vN\",\"size\":67108864,\"template\":\"demo\"}' 1 "$volumes" >/dev/null
mapfile -t names < <(seq -f 'v%.0f' "$volumes")
sp-attach "${names[@]}" --socket "$work/nbd" >/dev/null 2>"$work/attach.log" &
attach=$!
scrape() { curl -sf --noproxy '*' "${@:2}" "http://127.0.0.$1:$((port + 21))/metrics?parts=local,cluster"; }
until [ "$(scrape 1 | grep -c '^sp_volume_open')" -eq "$volumes" ]; do
  kill -0 "$attach" || { cat "$work/attach.log" >&2; exit 1; }
  sleep 0.5
done
load() { # options of fio...: operations each second
  fio --name=load --ioengine=nbd --uri="nbd+unix:///v1?socket=$work/nbd" --size=64M --iodepth=32 --output-format=json --output="$work/fio" "$@" >/dev/null
  sed -n '/^{/,$p' "$work/fio" | jq '.jobs[0] | .read.iops + .write.iops'
}
load --rw=write --bs=1M >/dev/null

spent() { scrape 1 | sed -nE 's/^sp_service_snapshot_seconds_total.*service="([^"]*)"} /\1 /p'; }
stat_ticks() { awk '{ print $14 + $15 }' "/proc/$(cat "$work/cluster/run/stat1.pid")/stat"; }
scrapes=0 ticks=$(stat_ticks)
spent >"$work/before"
for ((round = 0; round < rounds; ++round)); do
  for scraped in $((round % 2)) $((1 - round % 2)); do
    if [ "$scraped" -eq 1 ]; then
      for ((second = 0; second < seconds; ++second)); do
        scrape 1 -o /dev/null -w '%{time_total} %{size_download}\n' >>"$work/scrapes" &
        scrape 2 -o /dev/null &
        scrape 3 -o /dev/null &
        sleep 1
      done &
      scraper=$! scrapes=$((scrapes + seconds))
    fi
    load --rw=randrw --rwmixread=70 --bs=4k --time_based --runtime="$seconds" >>"$work/operations$scraped"
    [ "$scraped" -eq 0 ] || wait "$scraper"
    scraper=''
  done
done
spent >"$work/after"
ticks=$(($(stat_ticks) - ticks))

echo "| service of a node with $volumes attached volumes | CPU us for a snapshot, under load | of a second |"
echo "|---|---|---|"
# sp-stat asks management between the scrapes as well.
join <(sort "$work/before") <(sort "$work/after") | awk -v n=$((scrapes + 1)) '$1 != "mgmt" {
  printf "| %s | %.0f | %.3f %% |\n", $1, ($3 - $2) / n * 1e6, ($3 - $2) / n * 100 }'
median() { sort -g | awk '{ v[NR] = $1 } END { print (v[int((NR + 1) / 2)] + v[int(NR / 2) + 1]) / 2 }'; }
paste "$work/operations1" "$work/operations0" | awk '{ print $1 / $2 }' | sort -g >"$work/ratios"
echo
echo "| 4 KiB, depth 32, ops/s unscraped | scraped, of that: median | least | most | a scrape, ms | KiB | CPU ms of sp-stat for it |"
echo "|---|---|---|---|---|---|---|"
awk -v plain="$(median <"$work/operations0")" -v ratio="$(median <"$work/ratios")" -v least="$(head -1 "$work/ratios")" -v most="$(tail -1 "$work/ratios")" \
  -v time="$(cut -d' ' -f1 "$work/scrapes" | median)" -v bytes="$(cut -d' ' -f2 "$work/scrapes" | median)" -v ticks="$ticks" -v hz="$(getconf CLK_TCK)" -v n="$scrapes" \
  'BEGIN { printf "| %.0f | %.3f | %.3f | %.3f | %.0f | %.0f | %.1f |\n", plain, ratio, least, most, time * 1000, bytes / 1024, ticks / hz / n * 1000 }'
