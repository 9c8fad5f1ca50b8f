#!/usr/bin/env bash
# usage_test.sh: sp-usage against the real series of minutes, filled with samples whose sums are known. Times are minutes
# from the midnight at which last month began; day 2 of it is the one with all the cases.
# shellcheck disable=SC1091,SC2016,SC2034,SC2154 # what one_cluster.sh sets and uses
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
export SP_CONFIG=$dir/sp.toml SP_WATCH_DIR=$dir/series no_proxy='*' TZ=Pacific/Auckland
cat >"$SP_CONFIG" <<END
[cluster]
name = "test"
id = "00000000000000aa"
key_file = "$dir/key"
[monitoring]
second_series = "127.0.0.1:$((port + 1))"
minute_series = "127.0.0.1:$port"
[node.1]
name = "one"
address = "127.0.0.1"
END
month=$(date -u -d "$(date -u +%Y-%m-01) -1 month" +%Y-%m)
exits() { local code=0; "${@:2}" >"$dir/out" 2>"$dir/err" || code=$?; [ "$code" -eq "$1" ] || fail "${*:2}: exit $code, not $1: $(cat "$dir/err")"; }
said() { grep -qF -- "$1" "$dir/err" || fail "it does not say '$1': $(cat "$dir/err")"; }
holds() { jq -e "def gib: . * 1073741824; def row(f): [.rows[] | select(f)] | if length == 1 then .[0] else error end; $1" "$dir/out" >/dev/null || fail "not true: $1: $(cat "$dir/out")"; }

for wrong in '--day 2026-02-30' '--day 24.12.2026' '--month 2026-13' '--month 9999-01' '--day today --month this' '--csv --json' tag \
  '--to 2026-01-01' '--from 1d --day today' '--from 2026-01-02 --to 2026-01-02' '--from 1971-01-01' '--from 9999-01-01' '--from 20260101'; do
  # shellcheck disable=SC2086
  exits 2 sp-usage $wrong
done
exits 7 sp-usage --month last
said 'sp-watch status'

url=http://127.0.0.1:$port
start_series() {
  "$root/cmd/sp-watch.sh" run minute -storage.minFreeDiskSpaceBytes=1MB "$@" >"$dir/series.log" 2>&1 &
  series=$!
  leave() { kill -9 "$series"; wait "$series"; } 2>/dev/null
  wait_for 'curl -fs -m 5 "$url/health" >/dev/null'
}
start_series
# Of a day that is not asked for again: the database remembers for some seconds that it has found nothing.
exits 3 sp-usage --day "$month-20"

/usr/bin/python3 "$root/tests/system/usage_samples.py" "$(date -u -d "$month-01" +%s)" >"$dir/samples"
curl -fsS -m 60 --data-binary "@$dir/samples" "$url/api/v1/import"
exported() { curl -fs -m 60 "$url/internal/force_flush" && curl -fs -m 60 "$url/api/v1/export" -d 'match[]={cluster!=""}' -d start=1; }
count() { jq -n '[inputs.values | length] | add'; }
all=$(count <"$dir/samples")
wait_for '[ "$(exported | count)" = "$all" ]'

exits 0 sp-usage --day "$month-02" --json
holds '.minutes == 1440 and .space_minutes == 1440 and .operations_minutes == 1440'
[ ! -s "$dir/err" ] || said 'in 2 of the rows stored space was not counted'
holds 'row(.id == "steady" and .tenant == "owner") | .volume == "steady" and .provisioned_gib_hours == 240 and .stored_gib_hours == 48
  and .stored_mean_bytes == (2 | gib) and .write_ops == 14400 and .write_bytes == 14400 * 4096 and .read_ops == 28800 and .space_covered_percent == 100'
holds 'row(.id == "steady" and .tenant == null) | .volume == "steady" and .snapshots_gib_hours == 6 and .snapshots_peak_bytes == (1 | gib) and .snapshots_mean_bytes == (0.25 | gib)'
holds 'row(.id == "reset").write_ops == 100 + 30 + 500 + 7'
holds 'row(.id == "returned").write_ops == 5 + 10'
holds 'row(.id == "moved").write_ops == 50 + 70'
holds 'row(.id == "old").write_ops == 5'
holds 'row(.id == "huge").write_ops == 3 and row(.id == "huge").write_bytes == 3 * 4096'
holds 'row(.id == "changed") | .volume == "after" and .template == "slow" and .provisioned_gib_hours == 6 * 4 + 18 * 8 and .write_ops == 1440'
holds 'row(.id == "first") | .volume == "twice" and .stored_gib_hours == 6 and .stored_mean_bytes == (0.25 | gib) and .write_ops == 12 and .space_covered_percent == 100'
holds 'row(.id == "second") | .volume == "twice" and .stored_gib_hours == 3'
holds 'row(.id == "half") | .stored_gib_hours == 12 and .stored_mean_bytes == (1 | gib) and .space_covered_percent == 50 and .provisioned_gib_hours == 24'
holds 'row(.id == "never") | .stored_gib_hours == null and .stored_peak_bytes == null and .space_covered_percent == 0'
holds 'row(.id == "gone") | .volume == "gone@last" and .snapshots_gib_hours == 24 and .provisioned_gib_hours == 0'
holds 'row(.id == "frozen") | .provisioned_gib_hours == 6 and .stored_gib_hours == 6 and .snapshots_gib_hours == 18'
holds '[.rows[] | select(.id == "given") | [.tenant, .template, .stored_gib_hours, .write_ops]] == [["giver", "fast", 8, 480], ["taker", "cheap", 16, 960]]'
holds 'row(.id == "blink") | .volume == null and .write_ops == 9'

exits 0 sp-usage tenants --day "$month-02" --json
holds 'row(.tenant == "owner") | .volumes == 1 and .provisioned_gib_hours == 240 and .write_ops == 14400'
holds 'row(.tenant == "owner").snapshots_gib_hours == 0'
holds '.backups_minutes == 1380 and (row(.tenant == "owner") | .backups_gib_hours == 24 + 24 and .backups_peak_bytes == (3 | gib) and .backups_mean_bytes == (2 | gib))'
holds 'row(.tenant == "left") | .volumes == 0 and .backups_gib_hours == 72 and .space_covered_percent == 100 and .backups_covered_percent == 95.83'
said 'stores may be missing for 60 of 1440'
exits 0 sp-usage templates --by-tenant --day "$month-02" --json
holds '[.rows[] | select(.tenant == "taker") | [.template, .stored_gib_hours, .write_ops, .backups_gib_hours]] == [["cheap", 8, 480, 0], ["fast", 8, 480, 0]]'
holds 'row(.tenant == null and .template == "slow").backups_gib_hours == 1'
exits 0 sp-usage tag vmid --by-tenant --from "$month-02T07:00+01:00" --to "$month-02T09:30:59" --json
holds '.minutes == 210 and [.rows[] | select(.value == "100") | [.tenant, .volumes, .stored_gib_hours, .write_ops]] == [["giver", 2, 5.5, 120], ["taker", 1, 1.5, 90]]'
exits 0 sp-usage tag tenant --day "$month-02" --json
holds 'row(.value == "acme") | .volumes == 2 and .provisioned_gib_hours == 240 + 24 and .provisioned_peak_bytes == (14 | gib) and .write_ops == 14400 + 360 and .snapshots_gib_hours == 6'
holds 'row(.value == "zeta") | .provisioned_gib_hours == 144 and .write_ops == 1080'
# Two volumes that never were there together have the peak of one.
holds 'row(.value == "brief") | .volumes == 2 and .stored_peak_bytes == (3 | gib) and .write_ops == 12'
holds 'row(.value == "many") | .volumes == 120 and .provisioned_gib_hours == 120'
holds 'row(.value == null).snapshots_gib_hours == 24 + 18'
exits 0 sp-usage templates --day "$month-02" --json
holds 'row(.template == "slow") | .provisioned_gib_hours == 144 and .write_ops == 1080'

sed 's/"test"/"second"/; s/aa"$/bb"/' "$SP_CONFIG" >"$dir/second.toml"
exits 0 sp-usage --day "$month-02" --json --with "$dir/second.toml"
holds '.cluster == "test, second" and .space_minutes == 1380 and .operations_minutes == 1439 and .silent_minutes == {"second/1": 1}'
holds 'row(.id == "arrived") | .volume == "arrived" and .provisioned_gib_hours == 6 * 2 + 18 * 4 and .provisioned_peak_bytes == (4 | gib)'
holds 'row(.id == "back") | .volume == "home" and .template == "fast" and .stored_gib_hours == 3'
holds 'row(.id == "steady" and .tenant == "owner").stored_mean_bytes == (2 | gib)'
exits 0 sp-usage tenants --day "$month-02" --json --with "$dir/second.toml"
holds 'row(.tenant == "seller").write_ops == 719 and row(.tenant == "buyer").write_ops == 280'
exits 0 sp-usage tag team --day "$month-02" --json --with "$dir/second.toml"
holds 'row(.value == "x") | .volumes == 2 and .provisioned_gib_hours == 84 + 96 and .provisioned_peak_bytes == (12 | gib) and .write_ops == 8'
sed 's/127.0.0.1:/127.0.0.2:/' "$SP_CONFIG" >"$dir/same.toml"
exits 2 sp-usage --with "$dir/same.toml"
exits 2 sp-usage --with "$SP_CONFIG"
said 'count a cluster twice'
sed -i "s/:$port\"/:$((port + 2))\"/" "$dir/second.toml"
exits 7 sp-usage --day "$month-02" --with "$dir/second.toml"

exits 0 sp-usage --day "$month-01" --json
holds 'row(.id == "fallen").write_ops == 50 + 20 + 70 and row(.id == "swollen").stored_peak_bytes == (5 | gib) and row(.id == "midnight").write_ops == 3'
holds 'row(.id == "guest").snapshots_gib_hours == 24'
holds '.operations_minutes == 1410 and .silent_minutes == {"3007": 30}'
exits 0 sp-usage tenants --day "$month-01" --json
holds '.backups_minutes == 0 and (row(.tenant == "owner") | .stored_gib_hours == 48 and .backups_gib_hours == null)'
exits 0 sp-usage --month last --json
holds 'row(.id == "guest").snapshots_gib_hours == 66 and all(.rows[]; .id != "local")'
exits 0 sp-usage tag tenant --day "$month-01" --json
holds 'row(.value == "holed") | .provisioned_gib_hours == 23 and .write_ops == 1439 - 60'

# Day 3: nothing at all for six hours, and node 2 is silent for one more.
exits 0 sp-usage --day "$month-03" --json
holds '.space_minutes == 1080 and .operations_minutes == 1020 and .silent_minutes == {"2": 60}'
holds 'row(.id == "steady") | .stored_gib_hours == 36 and .stored_mean_bytes == (2 | gib) and .space_covered_percent == 75 and .write_ops == 14400'
said 'not known for 360 of 1440 minutes'
said 'node 2 did not answer in 60'
# Day 4: nodes are asked, and none answers.
exits 0 sp-usage --day "$month-04" --json
holds '.space_minutes == 0 and .operations_minutes == 0 and .rows == []'

# Days and any other parts add up to their month, however rows are made.
sums='[inputs.rows[]] | [map(.write_ops), map(.stored_gib_hours), map(.snapshots_gib_hours)] | map(add * 100 | round)'
days=$(for day in 01 02 03; do sp-usage --day "$month-$day" --json 2>/dev/null; done | jq -cn "$sums")
for rows in volumes 'templates --by-tenant' 'tag tenant --by-tenant'; do
  # shellcheck disable=SC2086
  [ "$(sp-usage $rows --month last --json 2>/dev/null | tee "$dir/month.$rows" | jq -cn "$sums")" = "$days" ] || fail "the month by $rows is not the sum of its days, $days"
done
for part in "01 --to $month-01T13:07" "01T13:07 --to $month-02T23:59" "02T23:59 --to $month-05"; do
  # shellcheck disable=SC2086
  sp-usage tenants --from "$month"-$part --json 2>/dev/null
done >"$dir/parts"
[ "$(jq -cn "$sums" "$dir/parts")" = "$days" ] || fail "the tenants of three periods do not add up to the cluster's month, $days"
for report in parts 'month.templates --by-tenant'; do
  [ "$(jq -n '[inputs.rows[].backups_gib_hours] | add | round' "$dir/$report")" = 121 ] || fail "the backups of $report do not add up"
done

exits 0 sp-usage --day "$month-02"
grep -qE '^steady +steady +10 GiB +240.00 +2 GiB' "$dir/out" || fail "the table: $(cat "$dir/out")"
exits 0 sp-usage tag 'we"ird\ {tag}' --day "$month-02" --csv
/usr/bin/python3 - "$dir/out" <<'END' || fail "the CSV: $(cat "$dir/out")"
import csv, sys
raw = open(sys.argv[1], "rb").read()
assert raw.startswith(b"\xef\xbb\xbfvalue,") and raw.endswith(b"\r\n")
rows = list(csv.DictReader(open(sys.argv[1], encoding="utf-8-sig", newline=""), strict=True))
guarded = {"'" + text for text in ["=1+1", "+1", "-1", "@SUM(A1)", "\tx", "\rx", " =1", "'x", "007", "1.10", "1e5", "2026-01-02", "12:30", "1234567890123456"]}
assert {row["value"] for row in rows} == guarded | {"", "17", "0", "2gq.b", 'a,"b"\nc', "Müller 東京", '],"timestamps":[1]}'}
assert all(row["provisioned_gib_hours"] == "1.0000" and None not in row for row in rows if row["value"])
END
exits 1 sh -c "sp-usage --day $month-02 --csv >/dev/full"

# A database that refuses to sum up gives all samples, and the same report.
refusals() { curl -fs -m 60 "$url/metrics" | awk '/^vm_http_request_errors_total.path="\/api\/v1\/query_range"/ { print $2 }'; }
[ "$(refusals)" -eq 0 ] || fail "the database has refused to sum up: $(cat "$dir/series.log")"
kill "$series"
wait "$series" || true
start_series -search.maxQueryLen=10
sp-usage tag tenant --by-tenant --month last --json 2>/dev/null | cmp - "$dir/month.tag tenant --by-tenant" || fail "sums and samples give different reports"
[ "$(refusals)" -gt 0 ] || fail "the database has summed up after all"
echo "usage_test: passed"
