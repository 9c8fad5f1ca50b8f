#!/usr/bin/env bash
# stat_test.sh: sp-stat and sp-top on a real cluster: what promtool says of the metrics, counters against what qemu-io and sp-bench did, services that are killed or stand still.
# shellcheck disable=SC1091,SC2154,SC2016,SC2034,SC2120 # what one_cluster.sh sets; conditions are evaluated later
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
attach='' bench=''
# shellcheck disable=SC2086
leave() { kill -9 $attach $bench 2>/dev/null; wait 2>/dev/null; }

"$root/tests/style/metrics_page.sh" | diff - "$root/man/sp-stat.8" || fail "sp-stat(8) is not what tests/style/metrics_page.sh prints"

SP_STAT_REFRESH=1s cluster up --nodes 3 --disks 1 --size 256M --stat >/dev/null
url() { echo "http://127.0.0.$1:$((port + 21))"; }
scrape() { curl -sf --noproxy '*' --max-time 20 "$(url "$1")/metrics${2:-}"; }
# The sum of the series that begin so; nothing when there is none.
sum() { awk -v p="$1" '$0 ~ "^" p { sum += $NF; n++ } END { if (n) printf "%.0f\n", sum }'; }
at() { scrape "$1" | sum "$2"; }
everywhere() { for node in 1 2 3; do scrape "$node" || true; done | sum "$1"; }
is() { wait_for "[ \"\$($1)\" = '$2' ]"; }

sp-volume create web --size 64M --template demo --tag 'tenant=a:b-c' >/dev/null
id=$(sp-volume show web --json | jq -r '.. | .globalId? // empty')
sp-volume create spare --size 4M --template demo >/dev/null
sp-attach web spare --socket "$dir/nbd" >/dev/null 2>"$dir/attach.log" &
attach=$!
is "at 1 'sp_volume_open.*name=.web'" 1
io() { timeout 60 qemu-io -f raw "$@" "nbd+unix:///web?socket=$dir/nbd" >/dev/null; }
wait_for 'io -c flush 2>/dev/null'

# The second write crosses the border of two objects, and counts once.
io -c 'write -P 1 0 8k' -c 'write -P 2 4092k 8k' -c 'read 0 4k' -c 'read 4k 4k' -c 'read 0 1M' -c 'discard 8M 1M'
for wanted in write_ops:2 write_pieces:3 write_bytes:16384 read_ops:3 read_bytes:1056768 discard_ops:1 errors:0; do
  is "at 1 'sp_volume_${wanted%:*}_total.*id=.$id'" "${wanted#*:}"
done
is "at 1 'sp_client_latency_seconds_count.*op=.read'" 3
is "at 1 sp_client_write_pieces_total" 3
is "at 1 sp_volume_inflight" 0
# What a limit holds back is slow.
sp-volume update web --iops 1 >/dev/null
wait_for 'io -c "read 0 4k" -c "read 0 4k" && [ "$(at 1 "sp_volume_slow_total.*op=.read.,over=.0.1\"")" -gt 0 ]'
sp-snap create web@one >/dev/null
sp-volume rename web shop >/dev/null
is "at 1 'sp_volume_open.*id=.$id.,name=.shop'" 1
is "at 1 'sp_volume_write_ops_total.*id=.$id'" 2
is "everywhere 'sp_volume_stored_bytes.*kind=.snapshot'" 16384
is "everywhere 'sp_volume_provisioned_bytes.*id=.$id'" 67108864

# One node speaks for the cluster.
is "everywhere sp_quorum" 1
is "everywhere sp_care_config_valid" 1
is "everywhere sp_cluster_disk_up" 3
is "everywhere sp_beacon_quorum" 3
for node in 1 2 3; do scrape "$node" | promtool check metrics || fail "promtool finds fault with node $node"; done
tags() { for node in 1 2 3; do sp-stat print --node "$node" --parts space --json; done | jq -r --arg id "$id" '.[].labels | select(.id == $id).value // empty'; }
is tags a:b-c
for node in 1 2 3; do
  [ -z "$(scrape "$node" '?parts=local,cluster' | sum sp_volume_info)" ] || fail "a part that was not asked for"
done
curl -s --noproxy '*' -H 'Accept: application/openmetrics-text' "$(url 1)/metrics" >"$dir/open"
grep -qx '# TYPE sp_volume_read_ops counter' "$dir/open" || fail "no OpenMetrics for who asks for it"
for asked in '/metrics?parts=all 400' '/ 404'; do
  [ "$(curl -s --noproxy '*' -o /dev/null -w '%{http_code}' "$(url 1)${asked% *}")" = "${asked#* }" ] || fail "not $asked"
done
[ "$(sp-stat targets | jq -r '.[2] | "\(.targets[0]) \(.labels.cluster) \(.labels.node)"')" = "127.0.0.3:$((port + 21)) demo 3" ] || fail "wrong targets"
! timeout 20 sp-stat 2>"$dir/second" || fail "a second sp-stat takes the port"
grep -q 'already in use' "$dir/second" || fail "a second sp-stat says: $(cat "$dir/second")"

# Servers and disks count what sp-bench has done, and sp-top shows it while it runs.
sp-volume create work --size 16M --template demo >/dev/null
wait_for 'writes=$(everywhere sp_server_write_ops_total) && [ "$writes" -ge 3 ]'
bytes=$(everywhere sp_disk_write_bytes_total)
timeout 120 sp-bench work --yes --reads 0 --block 4k --operations 100 --ramp 0 >/dev/null
wait_for '[ "$(everywhere sp_server_write_ops_total)" -ge $((writes + 100)) ]'
wait_for '[ "$(everywhere sp_disk_write_bytes_total)" -ge $((bytes + 3 * 100 * 4096)) ]'
wait_for '[ "$(everywhere sp_disk_latency_seconds_count)" -ge 3 ]'
sp-bench work --node 2 --reads 100 --depth 1 --time 200s >/dev/null 2>&1 &
bench=$!
top() { sp-top --interval 200ms --json "$@" 2>"$dir/top"; }
looks=60 wait_for 'top | jq -e ".[0] | .volume == \"work\" and .node == 2 and .reads > 0 and .writes == 0" >/dev/null'
looks=60 wait_for 'top | jq -e ".[0] | .localPercent > 90 and .sharedMemoryPaths > 0" >/dev/null'
looks=60 wait_for 'top nodes | jq -e "length == 3 and .[0].node == 2 and .[0].latencyUs > 0" >/dev/null'
looks=60 wait_for 'top servers | jq -e "length == 3 and .[0].reads > 0" >/dev/null'
looks=60 wait_for 'top disks -n 2 | jq -e "length == 2" >/dev/null'
sp-volume update work --read-iops 20 --for 1h --tag vmid=7 >/dev/null
looks=60 wait_for 'top --sort limited | jq -e ".[0] | .machine == \"vmid=7\" and .limitedPercent > 50 and .limitedBy == \"read-iops\"" >/dev/null'
kill "$bench"
wait "$bench" || true
bench=''

# What stands still does not hold a scrape up, and what was killed leaves no numbers.
kill -STOP "$attach"
is "at 1 'sp_service_up.*kind=.attach'" 0
[ -z "$(at 1 sp_volume_write_ops_total)" ] || fail "numbers of a service that stands still"
kill -CONT "$attach"
# Who looks once a minute still gets the last numbers of a volume that is detached.
sp-attach shop --detach --client 65 --force >/dev/null
is "at 1 sp_volume_open" 1
is "at 1 'sp_volume_write_ops_total.*id=.$id'" 2
cluster kill 3 --only serve
is "at 3 'sp_service_up.*kind=.server'" 0
[ -z "$(at 3 'sp_(disk|server)_')" ] || fail "numbers of a killed server"
is "everywhere 'sp_cluster_disk_up.*disk=.301'" 0
is "everywhere 'sp_findings.*SERVICE-DOWN'" 1

active=$(sp-status --json | jq .cluster.activeMgmt || true)
cluster kill "$active" --only mgmt
[ -z "$(at "$active" 'sp_(health|quorum|volume_info)')" ] || fail "a node without management speaks for the cluster"
is "everywhere sp_quorum" 1
is "everywhere 'sp_cluster_service_up.*kind=.mgmt'" 2

cluster kill 2
cluster kill 3
is "at 1 sp_beacon_quorum" 0
is "at 1 sp_health" ''
looks=60 wait_for 'top disks >/dev/null'
grep -q 'node 2 (node2) is left out' "$dir/top" || fail "sp-top does not name a dead node: $(cat "$dir/top")"
cluster kill 1
code=0
top >/dev/null || code=$?
[ "$code" -eq 7 ] || fail "sp-top without any node ends with $code"
