#!/usr/bin/env bash
# tenant_usage_test.sh: SpTenantUsage at a real cluster, against the real series of minutes. They have the samples of usage_test.sh, and then those of the cluster itself.
# shellcheck disable=SC1091,SC2016,SC2034,SC2154 # what one_cluster.sh sets and uses
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
export SP_WATCH_DIR=$dir/series SP_NODE_EXPORTER_PORT=$((port + 27)) no_proxy='*'
month=$(date -u -d "$(date -u +%Y-%m-01) -1 month" +%Y-%m) url=http://127.0.0.1:$((port + 23))
cluster up --nodes 2 --disks 1 --size 96M --witness --stat >/dev/null
declare -A token
add_tenant() { sp-tenant create "$1" >/dev/null; token[$1]=$(sp-token create "${2:-of-$1}" --role viewer --tenant "$1" --json | jq -r .token); }
usage() { curl -sk -G -m 70 -H "Authorization: Storpool v1:${token[$1]}" "https://127.0.0.1:$((port + 1))/ctrl/1.0/SpTenantUsage" --data-urlencode "json=$2" >"${3:-$dir/out}"; }
holds() { jq -e "$1" "$dir/out" >/dev/null || fail "not true: $1: $(cat "$dir/out")"; }
refused() { usage "$1" "$2"; holds ".error.name == \"$3\""; }
for tenant in owner seller buyer nobody; do add_tenant "$tenant"; done
token[viewer]=$(sp-token create viewer --role viewer --json | jq -r .token)

refused owner '{"name":"seller"}' forbidden
refused owner '{"name":"absent"}' forbidden
refused viewer '{}' invalidParam
refused viewer '{"name":"owner\",value=~\".*"}' objectDoesNotExist
for wrong in '"to":"2026-02-03"' '"day":"2026-02-30"' '"month":"9999-01"' '"day":"today","month":"this"' '"by":"tag"' '"day":"today\"} or {a=\""'; do refused owner "{$wrong}" invalidParam; done
refused owner '{"month":"last"}' failed
holds '.error.descr | contains("administrator") and (contains("127.0.0.1") | not)'
refused viewer '{"name":"owner","month":"last"}' failed
holds '.error.descr | contains("sp-watch")'

"$root/cmd/sp-watch.sh" configure --password
"$root/cmd/sp-watch.sh" run targets
"$root/cmd/sp-watch.sh" run minute -storage.minFreeDiskSpaceBytes=1MB >"$dir/series.log" 2>&1 &
series=$!
leave() { kill -9 "$series"; wait "$series"; } 2>/dev/null
ask() { curl -fs -m 60 -u "sp:$(cat "$dir/cluster/series.password")" "$url/$1" "${@:2}"; }
wait_for 'ask health >/dev/null'
refused owner "{\"day\":\"$month-20\"}" objectDoesNotExist

# More volumes than one query can name, and a volume that changes hands at noon of day 2 under another name, but leaves a snapshot.
/usr/bin/python3 - "$root/tests/system/usage_samples.py" "$(date -u -d "$month-01" +%s)" <<'END' | sed 's/"cluster": "test"/"cluster": "demo"/' >"$dir/samples"
import sys
sys.argv = sys.argv[1:]
exec(open(sys.argv[0]).read())
volume("sold", SEEN[:DAY + 720], name="of-the-seller", size=2, tags={"(tenant)": "first"})
volume("sold", SEEN[DAY + 720:], name="of-the-buyer", size=4, tags={"(tenant)": "second"})
writes("sold", {minute: (0, minute * 3) for minute in SEEN})
volume("kept", SEEN, name="kept", kind="snapshot", parent="sold", tags={"(tenant)": "first"})
volume("stray", TWO, name="stray", kind="snapshot", parent="steady", tags={"(tenant)": "second"})
for n in range(700):
    volume(f"one.of.many.volumes.{n}", TWO[:6], tags={"(tenant)": "large"})
END
for tenant in first second large; do add_tenant "$tenant"; done
ask api/v1/import --data-binary "@$dir/samples"
count() { jq -n '[inputs.values | length] | add'; }
all=$(count <"$dir/samples")
wait_for '[ "$(ask internal/force_flush && ask api/v1/export -d "match[]={cluster!=\"\"}" -d start=1 -d "end=$(date -u -d "$month-10" +%s)" | count)" = "$all" ]'

# --- a tenant gets the row that sp-usage bills, and no other ---------------------------------------------------------
for period in "day $month-01" "day $month-02" "day $month-03" 'month last'; do
  sp-usage tenants "--${period% *}" "${period#* }" --json >"$dir/bill" 2>/dev/null
  for tenant in owner seller buyer nobody first second large; do
    usage "$tenant" "{\"${period% *}\":\"${period#* }\"}"
    holds ".data | .tenant == \"$tenant\" and (has(\"silent_minutes\") | not) and .rows == $(jq -c "[.rows[] | select(.tenant == \"$tenant\")]" "$dir/bill")"
  done
done
holds '.data.rows[0].volumes == 700'
usage viewer "{\"name\":\"owner\",\"day\":\"$month-02\"}"
holds '.data.rows[0] | .provisioned_gib_hours == 240 and .write_ops == 14400'
usage first "{\"day\":\"$month-02\",\"by\":\"volume\"}"
holds '.data.rows | map([.id, .volume, .provisioned_gib_hours, .snapshots_gib_hours, .write_ops]) == [["sold", "of-the-seller", 24, 24, 2160]]'
usage second "{\"day\":\"$month-02\",\"by\":\"volume\"}"
holds '.data.rows | map([.id, .volume, .provisioned_gib_hours, .snapshots_gib_hours, .write_ops]) == [["sold", "of-the-buyer", 48, 0, 2160], ["stray", "stray", 0, 24, 0]]'
usage second "{\"day\":\"$month-02\",\"by\":\"template\"}"
holds '.data.rows | map([.template, .provisioned_gib_hours]) == [["fast", 48]]'
usage owner "{\"from\":\"$month-02T06:00\",\"to\":\"$month-02T18:00\",\"by\":\"template\"}"
holds '.data.rows | map([.tenant, .template, .provisioned_gib_hours, .backups_gib_hours]) == [["owner", "fast", 120, 12 + 12]]'

# --- a database that hangs does not hold up the API, and a tenant has one report at a time ---------------------------------
kill -STOP "$series"
usage owner '{"month":"last"}' "$dir/one" &
one=$!
usage owner '{"month":"last"}' "$dir/two" &
two=$!
wait_for 'grep -qs tooManyRequests "$dir/one" "$dir/two"'
sp-volume list --timeout 5s >/dev/null
kill -CONT "$series"
wait "$one" "$two"
grep -q '"rows"' "$dir/one" "$dir/two" || fail "the report is lost: $(cat "$dir/one" "$dir/two")"

# --- a new customer with the name of an old one, through sp-stat ---------------------------------------------------------
sp-token revoke of-owner --yes >/dev/null
sp-tenant delete owner --yes >/dev/null
add_tenant owner of-new-owner
usage owner '{"month":"last"}'
holds '.data | .tenant == "owner/1" and .rows == []'
sp-volume create fresh --template demo --size 16M >/dev/null
sp-tenant assign owner fresh >/dev/null
looks=150 wait_for 'usage owner "{\"by\":\"volume\"}"; jq -e "[.data.rows[]?.volume] == [\"fresh\"]" "$dir/out" >/dev/null || ! sleep 2'
echo "tenant_usage_test: passed"
