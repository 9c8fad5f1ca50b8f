#!/usr/bin/env bash
# watch_test.sh: the daemons of sp-watch beside a real cluster: the series get what sp-stat tells, a node exporter is found and not forgotten,
# all listen on loopback, and `down` ends them.
# shellcheck disable=SC1091,SC2016,SC2154 # what one_cluster.sh sets and uses
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
export SP_WATCH_DIR=$dir/cluster/series SP_NODE_EXPORTER_PORT=$((port + 27)) SP_STAT_REFRESH=1s no_proxy='*' looks=1800
watch() { "$root/cmd/sp-watch.sh" "$@"; }
second=http://127.0.0.1:$((port + 22))
gives() { [ "$(curl -fs -m 10 "$second/api/v1/query" -d nocache=1 --data-urlencode "query=$1" | jq -r '.data.result[0].value[1]')" = "$2" ]; }
exporters() { jq -c '[.[] | .labels.node, .targets[]]' "$SP_WATCH_DIR/targets/node.json"; }

cluster up --nodes 2 --disks 1 --size 96M --witness >/dev/null
if watch status >/dev/null 2>&1; then fail "the status is good before anything runs"; fi
cluster watch >"$dir/watch.log"
watch status --json | jq -en 'input | .delivery == ["mail"] and (.parts | length == 7 and all(.answers))' >/dev/null || fail "$(watch status)"
mapfile -t pids < <(awk 1 "$dir"/cluster/run/{watch-*,stat*}.pid)
for pid in "${pids[@]}"; do
  listens=$(ss -Hltunp | awk -v own="pid=$pid," 'index($0, own) { print $5 }')
  [[ $listens =~ ^127\.0\.0\.[1-3]:[0-9]+$ ]] || fail "$(ps -o args= "$pid") listens on '$listens'"
done

[ "$(exporters)" = '[]' ] || fail "node exporters out of nothing: $(exporters)"
prometheus-node-exporter --web.listen-address="127.0.0.2:$SP_NODE_EXPORTER_PORT" --collector.disable-defaults 2>"$dir/exporter.log" &
exporter=$!
leave() { kill "$exporter" 2>/dev/null; }
found="[\"2\",\"127.0.0.2:$SP_NODE_EXPORTER_PORT\"]"
wait_for 'watch run targets && [ "$(exporters)" = "$found" ]'
kill "$exporter"
wait "$exporter" || true
leave() { :; }
watch run targets
[ "$(exporters)" = "$found" ] || fail "a silent node exporter is forgotten"

wait_for "gives 'sum(up{job=\"sp\",cluster=\"demo\",node=~\"1|2|3\"})' 3"
wait_for "gives 'count(sp_cluster_disk_up{node=\"2\",disk=\"201\"} == 1)' 1"
watch run merge
if curl -fs -m 10 "$second/api/v1/admin/tsdb/delete_series" -d 'match[]=up'; then fail "anybody may delete series"; fi

# Mail that is delivered, and mail that nobody takes.
monitor() { watch run check --state "$dir/monitor" --mail admin@example.org --sendmail true >"$dir/verdict"; }
watch trial
grep -rq 'a trial of sp-watch' "$dir/cluster/mail/new" || fail "the trial is not in the mailbox"
wait_for monitor
kill "$(cat "$dir/cluster/run/watch-mailbox.pid")"
if watch trial; then fail "a trial is delivered without a mail server"; fi
if monitor || ! grep -q 'not delivered by mail' "$dir/verdict"; then fail "lost mail is not noticed: $(cat "$dir/verdict")"; fi

cluster kill 3
if watch status >"$dir/status" 2>&1 || ! grep -qE '^stat-3 .* no$' "$dir/status"; then fail "a dead node answers: $(cat "$dir/status")"; fi
cluster down
for pid in "${pids[@]}"; do ! grep -qE '^State:.[^Z]' "/proc/$pid/status" 2>/dev/null || fail "$(ps -o args= "$pid") outlives the cluster"; done
echo "watch_test: passed"
