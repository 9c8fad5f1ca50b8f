#!/usr/bin/env bash
# fleet_test.sh [SECONDS]: two real clusters of the same name send to two fleet servers, with the shipped rules and times. Server 2 is down for SECONDS (300),
# and has no gap afterwards. Meanwhile, at server 1, one cluster loses its quorum and pages, and then falls silent.
# shellcheck disable=SC1091,SC2016,SC2034,SC2154 # what one_cluster.sh sets and uses
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
. "$(dirname "$0")/fleet_steps.sh"
outage=${1:-300}
other() { SP_CONFIG=$dir/other/sp.toml "$root/examples/local-cluster.sh" "$@" --dir "$dir/other" --port-base "$((port + 100))" --devices "$dir/other-dev"; }
leave() { stop "${!pid_of[@]}"; other down >/dev/null 2>&1; }
declare -A folder_of=([acme]=$dir/cluster [zeta]=$dir/other)
as_site() { SP_CONFIG=${folder_of[$1]}/sp.toml SP_WATCH_DIR=${folder_of[$1]}/series SP_NODE_EXPORTER_PORT=$((port + 27)) exec "$watch" "${@:2}"; }
site() { (as_site "$@"); }
start_agent() { start "$1$2" as_site "$1" run send "$(gate_of "$2" | tr : _)"; } # cluster, server
await() { local end=$((SECONDS + $1)); until eval "$2"; do [ "$SECONDS" -lt "$end" ] || fail "not true after $1 s: $2"; sleep 2; done; }
shows() { { server "$1" status --fleet --json || true; } | jq -en "def of(\$name): .clusters[] | select(.cluster == \$name); input | $2" >/dev/null; }
value() { ask "$1" api/v1/query --data-urlencode "query=$2" | jq -r '.data.result[0].value[1]'; }
titles() { jq -r '.attachments[0].title' "$dir/slack$1"; }

cluster up --nodes 2 --disks 1 --size 96M --witness --stat >/dev/null
other up --nodes 2 --disks 2 --size 96M --witness --stat >/dev/null
[ "$(grep -m1 '^name' "$dir/cluster/sp.toml")" = "$(grep -m1 '^name' "$dir/other/sp.toml")" ] || fail "the clusters have different names"
start_hooks
for n in 1 2; do
  server "$n" configure --fleet --address "$(gate_of "$n")" --slack-url-file "$(hook_file "slack$n")" --pager-url-file "$(hook_file "pager$n")"
  start_server "$n"
  await 60 "server_answers $n"
  # Until both clusters send: an early ClusterSilent would start the wait of Alertmanager.
  stop "vmalert$n"
  for who in acme zeta; do server "$n" admit "$who" >"$dir/$who.$n"; done
done
for who in acme zeta; do
  site "$who" configure --send-only --send-to "$dir/$who.1" --send-to "$dir/$who.2"
  site "$who" run targets
  for n in 1 2; do start_agent "$who" "$n"; done
done

# --- both servers show both clusters, and keep them apart ------------------------------------------------
for n in 1 2; do
  await 90 "shows $n '.clusters | length == 2 and all(.sending and .health != null)'"
  await 30 '[ "$(value "$n" "count(sp_cluster_disk_up{cluster=\"acme\"})") $(value "$n" "count(sp_cluster_disk_up{cluster=\"zeta\"})")" = "2 4" ]'
  [ "$(ask "$n" api/v1/label/cluster/values | jq -c .data)" = '["acme","zeta"]' ] || fail "server $n knows other clusters"
  await 60 '[ "$(value "$n" "count(count_over_time(sp_quorum[20s]) >= 3)")" = 2 ]'
  start "vmalert$n" as_server "$n" run fleet vmalert
  await 60 "server_answers $n"
done
server 1 status --fleet
site acme status
for agent in {acme,zeta}{1,2}; do
  [ "$(ps -o comm= "${pid_of[$agent]}")" = vmagent ] || fail "$agent is no vmagent"
  [[ $(ss -Hltunp) != *"pid=${pid_of[$agent]},"* ]] || fail "the agent $agent listens"
done
secrets=$(cat "$dir"/server?/fleet.password "$dir"/server?/fleet/clusters/*)
for pid in "${pid_of[@]}"; do ! grep -qF "$secrets" "/proc/$pid/cmdline" || fail "a secret is on the command line of $(ps -o comm= "$pid")"; done

# --- server 2 is down ---------------------------------------------------------------------------------------
# First its database alone, so that the gate still answers.
down_at=$(date +%s)
stop series2
exits 7 site acme status
said 'answers, but its database does not'

since=$SECONDS
other kill 2 --only beacon
other kill 3 --only beacon
await 150 'grep -q NoQuorum "$dir/pager1"'
echo "paged after $((SECONDS - since)) s"
await 30 'titles 1 | grep -xF "[SC] CRITICAL zeta: no quorum: all reads and writes hang"'

stop {gate,alertmanager,vmalert}2
exits 7 site acme status
grep -qE "$(gate_of 2) does not answer; [1-9][0-9]* bytes wait" "$dir/err" || fail "no buffer is shown: $(cat "$dir/err")"
# The buffer outlasts its agent.
stop zeta2
start_agent zeta 2

since=$SECONDS
stop zeta1
await 60 "shows 1 '(of(\"zeta\") | .sending == false and .alarms == [\"ClusterSilent\"]) and (of(\"acme\") | .sending)'"
exits 7 server 1 status --fleet
cat "$dir/out"
await 240 'titles 1 | grep -xF "UNKNOWN zeta: the cluster sends no metrics to the fleet server"'
echo "told of the silent cluster after $((SECONDS - since)) s"
! titles 1 | grep -E 'RESOLVED|acme' || fail "silence is taken for a cure, or one cluster for the other"
jq -en '[inputs] | all(.status == "firing" and (.commonLabels | (.sc == "yes" or .alertname == "ClusterSilent") and .cluster == "zeta"))' "$dir/pager1" >/dev/null ||
  fail "the pager got more than the highest severity: $(cat "$dir/pager1")"

# --- server 2 is back ---------------------------------------------------------------------------------------
await $((outage + 10)) '[ "$(date +%s)" -ge $((down_at + outage)) ]'
up_at=$(date +%s) since=$SECONDS
start_server 2
await 150 "shows 2 '.clusters | all(.sending and .alarms != null and all(.alarms[]; . != \"ClusterSilent\"))' 2>/dev/null"
echo "server 2 was down for $((up_at - down_at)) s, and had caught up after $((SECONDS - since)) s"
longest_step() { # cluster: the most milliseconds between two scrapes of a node, from before the outage until after it
  ask 2 internal/force_flush
  ask 2 api/v1/export -d "match[]=up{job=\"sp\",cluster=\"$1\"}" | jq -n --argjson from "$down_at" --argjson to "$up_at" '
    [inputs | {node: .metric.node, at: .timestamps[]}] | group_by(.node) | select(length == 3) |
    map(map(.at) + [$from * 1000, $to * 1000] | unique | [.[:-1], .[1:]] | transpose | map(.[1] - .[0])) | flatten | max'
}
# A scrape every 5 s. The restart of an agent may cost one.
await 30 '[ "$(longest_step acme)" -lt 7500 ] && [ "$(longest_step zeta)" -lt 15000 ]'
echo "longest time between two samples: $(longest_step acme) ms; with the restart of the agent: $(longest_step zeta) ms"
await 150 'grep -q NoQuorum "$dir/pager2"'
! titles 2 | grep 'sends no metrics' || fail "the outage of the server is blamed on a cluster"
echo "fleet_test: passed"
