#!/usr/bin/env bash
# series.sh [second|minute]: CPU, memory and disk of both series at 10 000 and 250 000 series, as sp-watch runs them.
# Takes about six minutes, of which two and a half are CPU time. Prints Markdown.
# CPU time is divided by the samples that came in, so scrapes that a busy machine misses do not flatter it.
# shellcheck disable=SC1091,SC2016,SC2154 # what one_cluster.sh sets and uses
set -euo pipefail
. "$(dirname "$0")/../system/one_cluster.sh"
export no_proxy='*'
source=(/usr/bin/python3 "$root/tests/bench/series_source.py")
declare -A pid url
leave() { for one in "${pid[@]}"; do kill -9 "$one"; wait "$one"; done; } 2>/dev/null
end() { for one in "$@"; do kill -9 "${pid[$one]}"; wait "${pid[$one]}" || true; unset "pid[$one]"; done; } 2>/dev/null
metric() { curl -fs -m 60 "${url[$1]}/metrics" | awk -v name="$2" '$1 ~ name { sum += $2 } END { printf "%.3f\n", sum }'; }
spent() { echo "$(metric "$1" '^process_cpu_seconds_total') $(metric "$1" '^vm_rows_added_to_storage_total')"; }
flush() { curl -fs -m 60 "${url[$1]}/internal/force_flush"; }

start() { # name, part, series to scrape, nodes
  local home=$dir/$1
  port=$((port + 5))
  mkdir -p "$home/targets"
  printf '[cluster]\nname = "bench"\nid = "00000000000000aa"\nkey_file = "/none"\n[node.1]\nname = "one"\naddress = "127.0.0.1"\n' >"$home/sp.toml"
  printf '[monitoring]\nsecond_series = "127.0.0.1:%d"\nminute_series = "127.0.0.1:%d"\n' "$port" $((port + 1)) >>"$home/sp.toml"
  url[$1]=http://127.0.0.1:$([ "$2" = second ] && echo "$port" || echo $((port + 1)))
  echo '[]' >"$home/targets/node.json"
  jq -n --argjson nodes "$4" --arg at "127.0.0.1:$((port + 4))" \
    '[range($nodes) | {targets: [$at], labels: {cluster: "bench", node: "\(.)", __metrics_path__: "/\(.)"}}]' >"$home/targets/sp.json"
  if [ "$4" -gt 0 ]; then
    "${source[@]}" serve $((port + 4)) $((($3 + 14) / 15)) "$4" 2>/dev/null &
    pid[$1-source]=$!
    wait_for 'curl -fs -m 5 "http://127.0.0.1:$((port + 4))/0" >/dev/null'
  fi
  SP_CONFIG=$home/sp.toml SP_WATCH_DIR=$home "$root/cmd/sp-watch.sh" run "$2" >"$dir/$1.log" 2>&1 &
  pid[$1]=$!
  wait_for "curl -fs -m 5 ${url[$1]}/health >/dev/null"
}

# Bytes a sample, of 100 volumes with a whole block of the database for each series.
declare -A bytes
fill() { # part, start, step
  start "past-$1" "$1" 0 0
  "${source[@]}" past 100 "$2" "$3" 8000 | curl -fsS -X POST -T - "${url[past-$1]}/api/v1/import"
  wait_for "flush past-$1 && [ \"\$(metric past-$1 '^vm_rows.type=.storage')\" = 12000000.000 ]"
  curl -fs "${url[past-$1]}/internal/force_merge"
  sleep 3
  wait_for "[ \"\$(metric past-$1 '^vm_active_force_merges')\" = 0.000 ]"
  bytes[$1]=$(metric "past-$1" '^vm_data_size_bytes.type=.storage' | awk '{ print $1 / 12e6 }')
}

row() { # name, part, series, seconds between samples, days, spent before
  local after
  after=$(spent "$1")
  flush "$1"
  echo "$6 $after $(metric "$1" '^process_resident_memory_peak_bytes') $(metric "$1" '^vm_data_size_bytes.type=.indexdb')" |
    awk -v part="$2" -v series="$3" -v step="$4" -v days="$5" -v bytes="${bytes[$2]}" '{
      each = ($3 - $1) / ($4 - $2)
      printf "| %s | %d | %.2f | %.3f | %.0f | %.2f | %.1f | %.1f | %.2f |\n", part, series, each * 1e6, each * series / step, $5 / 2^20,
        bytes, $6 / 1e6, bytes * series * days * 86400 / step / 1e9, $6 * days / 1e9 }'
  end "$1" "$1-source"
}
# The first scrapes make the index, and are left out.
warm() { looks=6000 wait_for "sleep 1; [ \"\$(metric $1 '^vm_rows_added_to_storage_total' | cut -d. -f1)\" -ge $2 ]"; }

echo '| samples | series | CPU us a sample | cores | peak MiB | bytes a sample | index MB | GB of samples | GB of index, at most |'
echo '|---|---|---|---|---|---|---|---|---|'
if [ "${1:-second}" = second ]; then
  fill second $(($(date +%s) - 9000)) 1
  end past-second
  for size in '10000 5' '250000 63'; do
    read -r series nodes <<<"$size"
    start "second-$series" second "$series" "$nodes"
    warm "second-$series" $((series * 8))
    before=$(spent "second-$series")
    warm "second-$series" $((series * 38))
    row "second-$series" second "$series" 1 7 "$before"
  done
fi
[ "${1:-minute}" = minute ] || exit 0
began=$(date -u -d "$(date -u +%Y-%m-01) -1 month" +%s)
fill minute "$began" 60
end past-minute
start minute-small minute 10000 5
start minute-large minute 250000 63
sleep 70
small=$(spent minute-small) large=$(spent minute-large)
sleep 60
row minute-small minute 10000 60 730 "$small"
row minute-large minute 250000 60 730 "$large"
