#!/usr/bin/env bash
# https_watch_test.sh: the series and the alarms work with a password, when TLS is required, and through rotations of the nodes' keys.
# A revoked node is not scraped, and cannot scrape.
# shellcheck disable=SC1091,SC2016,SC2154 # what one_cluster.sh sets and uses
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
export SP_WATCH_DIR=$dir/cluster/series SP_NODE_EXPORTER_PORT=$((port + 27)) no_proxy='*' looks=1200
watch() { "$root/cmd/sp-watch.sh" "$@"; }
status_of() { curl -s -m 30 -o "$dir/answer" -w '%{http_code}' "$@"; }
gives() { # query, value
  [ "$(curl -fs -m 10 -u "sp:$(cat "$dir/cluster/series.password")" "http://127.0.0.1:$((port + 22))/api/v1/query" -d nocache=1 \
    --data-urlencode "query=$1" | jq -r '.data.result[0].value[1]')" = "$2" ]
}
await_new_scrapes() { wait_for "gives 'sum(up{job=\"sp\"} and timestamp(up) > $((EPOCHSECONDS + 1)))' $1"; }

cluster up --nodes 3 --disks 1 --size 96M >/dev/null
watch configure --password --mail admin@example.org --smtp "127.0.0.1:$((port + 26))"
cluster watch >"$dir/watch.log"
for part in 22/api/v1/labels 23/api/v1/labels 24/api/v1/rules 25/api/v2/silences; do
  [ "$(status_of "http://127.0.0.1:$((port + ${part%%/*}))/${part#*/}")" = 401 ] || fail "$part needs no password"
done
wait_for 'sp-cert authorities --metrics >/dev/null'
watch run targets
sp-security require api
await_new_scrapes 3

echo "the programs that need the password"
watch status
watch trial
watch run merge
wait_for 'watch run check'
wait_for "gives 'count(ALERTS{alertname=\"Watchdog\"})' 1"
wait_for 'curl -fs -u "sp:$(cat "$dir/cluster/series.password")" "http://127.0.0.1:$((port + 25))/api/v2/alerts" | grep Watchdog >/dev/null'
sp-usage --day today >/dev/null || [ $? -eq 3 ] || fail "sp-usage cannot ask the series"

echo "more rotations than an authority outlives"
for _ in 1 2 3 4; do
  old_key=$(sp-cert trust | awk '$1 == "node" && $2 == 1 { print $6 }')
  sp-node rotate-key 1
  wait_for "[[ \$(sp-cert trust) != *$old_key* ]]"
  await_new_scrapes 3
  watch run targets
done
await_new_scrapes 3

echo "a revoked node"
sp-cert scraper "$dir/third" --node 3
scraper=(--cacert "$dir/third/node-1.pem" --cert "$dir/third/client.pem" --connect-to "::$(sp-stat targets | jq -r '.[0].targets[0]')" https://node.sp.invalid/metrics)
[ "$(status_of "${scraper[@]}")" = 200 ] || fail "node 3 cannot scrape"
sp-node revoke 3 --yes
wait_for '[ "$(status_of "${scraper[@]}")" = 401 ]'
watch run targets
await_new_scrapes 2
echo "https_watch_test: passed"
