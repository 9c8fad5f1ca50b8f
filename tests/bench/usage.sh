#!/usr/bin/env bash
# usage.sh [VOLUMES [DAYS]]: what a report by tenant costs sp-usage and the database, of 200 volumes and 14 days by default. Prints Markdown.
# PEER=PROGRAM also runs another sp-usage, which has to print the same reports.
# shellcheck disable=SC1091,SC2016,SC2154 # what one_cluster.sh sets and uses
set -euo pipefail
. "$(dirname "$0")/../system/one_cluster.sh"
volumes=${1:-200} days=${2:-14} url=http://127.0.0.1:$port
export SP_CONFIG=$dir/sp.toml SP_WATCH_DIR=$dir/series no_proxy='*'
printf '[cluster]\nname = "bench"\nid = "00000000000000aa"\nkey_file = "/none"\n[node.1]\nname = "one"\naddress = "127.0.0.1"\n' >"$SP_CONFIG"
printf '[monitoring]\nsecond_series = "127.0.0.1:%d"\nminute_series = "127.0.0.1:%d"\n' $((port + 1)) "$port" >>"$SP_CONFIG"
"$root/cmd/sp-watch.sh" run minute >"$dir/series.log" 2>&1 &
series=$!
leave() { kill -9 "$series"; wait "$series"; } 2>/dev/null
metric() { curl -fs -m 60 "$url/metrics" | awk -v name="$1" '$1 ~ name { sum += $2 } END { printf "%.0f\n", sum }'; }
ticks() { awk '{ print $14 + $15 }' "/proc/$series/stat"; }
wait_for 'curl -fs -m 5 "$url/health" >/dev/null'

/usr/bin/python3 "$root/tests/bench/usage_source.py" "$volumes" "$(date -u -d "$(date -u +%Y-%m-01) -1 month" +%s)" "$days" |
  curl -fsS -X POST -T - "$url/api/v1/import"
wait_for 'curl -fs -m 60 "$url/internal/force_flush" && [ "$(metric "^vm_rows.type=.storage")" -eq $(((volumes * 10 + 2) * days * 1440)) ]'
curl -fs -m 60 "$url/internal/force_merge"
sleep 3
looks=6000 wait_for '[ "$(metric "^vm_active_(force_)?merges")" -eq 0 ]'

echo '| program | volumes | days | seconds | its CPU s | CPU s of the database | CPU minutes for 10 000 volumes and 30 days |'
echo '|---|---|---|---|---|---|---|'
TIMEFORMAT='%R %U %S'
for program in sp-usage ${PEER:+"$PEER"}; do
  before=$(ticks)
  own=$({ time "$program" tag tenant --month last --json >"$dir/report" 2>/dev/null; } 2>&1)
  jq -e "([.rows[].volumes] | add) == $volumes and .space_minutes == $days * 1440" "$dir/report" >/dev/null || fail "$program has not seen all"
  echo "$own $(($(ticks) - before))" | awk -v program="$program" -v volumes="$volumes" -v days="$days" -v hz="$(getconf CLK_TCK)" '{
    printf "| %s | %d | %d | %.1f | %.1f | %.1f | %.1f |\n", program, volumes, days, $1, $2 + $3, $4 / hz, ($2 + $3 + $4 / hz) * 300000 / volumes / days / 60 }'
  cp -n "$dir/report" "$dir/first"
  cmp -s "$dir/report" "$dir/first" || fail "$program prints another report"
done
