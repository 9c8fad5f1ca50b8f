#!/usr/bin/env bash
# networks_test.sh: several networks on real processes, under a load that verifies. Network 1 is switched IPv4, and network 2 is routed IPv6.
# The cluster starts with one network. tests/bench/networks_bench.sh measures the pauses.
# shellcheck disable=SC1091,SC2016,SC2034,SC2154 # what the sourced files set and evaluate
set -euo pipefail
. "$(dirname "$0")/switches.sh"
. "$(dirname "$0")/upgrades.sh"
leave() {
  kill -9 ${load_pid:+"$load_pid"} ${attach_pid:+"$attach_pid"} 2>/dev/null
  cluster kill all
  rm -f "$SP_CONFIG"
  remove_nodes
}
step_is() { echo "$SECONDS s: $*"; }
refuses() { # expected text, command...
  if "${@:2}" 2>"$dir/refused.log"; then fail "not refused: ${*:2}"; fi
  grep -qF "$1" "$dir/refused.log" || fail "${*:2}: $(cat "$dir/refused.log")"
}
set_other_address() { # node, address
  sed -i "/^\[node\.$1\]/,/^beacon_port/{/^other_addresses/d; s/^beacon_port/other_addresses = [\"$2\"]\n&/}" "$SP_CONFIG"
}
start_node_4_with() { # command of sed(1) that changes its sp.toml
  sed "$1" "$SP_CONFIG" >"$dir/stale.toml"
  cluster kill 4
  sp-beacon --config "$dir/stale.toml" >>"$dir/cluster/log/beacon4.log" 2>&1 &
  echo $! >"$dir/cluster/run/beacon4.pid"
  disown
}
uses_address() { at "$1" ss -Htn state established src "$2" | grep -q .; }
all_serve() { says '^nodes +4 of 4' && says '^servers +3 of 3'; }

make_nodes 4
make_network 1 switched
make_network 2 routed6
cluster up --nodes 3 --others 1 --disks 1 --size 256M >/dev/null
create_load
start_load

step_is "the only address of a node changes"
refuses "no other network" sp-node drain-network 1
# It has the active management service, which the changed file does not lead to.
for node in 1 3; do cluster kill "$node" --only mgmt; done
wait_for 'at 2 sp-mgmt --node 2 --is-active >/dev/null 2>&1'
for node in 1 3; do cluster start "$node"; done
sed -i 's/"10.99.0.2"/"10.99.0.22"/' "$SP_CONFIG"
refuses "node 2 keeps its earlier addresses: its host does not have the address 10.99.0.22" at 2 sp-node reload --node 2
at 2 sysctl -qw net.ipv4.conf.eth1.promote_secondaries=1
at 2 ip addr add 10.99.0.22/24 dev eth1
at 2 sp-node reload --node 2 >/dev/null
wait_for '! uses_address 2 10.99.0.2'
at 2 ip addr del 10.99.0.2/24 dev eth1
load_goes_on
# The other services of the node must find their beacon at its new address.
cluster kill 2 --only beacon
cluster start 2
wait_for '[ "$(grep -c "connected beacon=10.99.0.22:" "$dir/cluster/log/serve2.log")" -gt 0 ] && all_serve'

step_is "the only network drops large packets at one node"
fault net1-3 'meta length > 1514 drop'
load_goes_on
wait_for 'says "network 1 drops large packets at node 3; the services use small packets"'
repair

step_is "a second network is added"
at 1 ip addr add 10.99.0.11/24 dev eth2 noprefixroute
set_other_address 1 10.99.0.11
refuses "10.99.0.1/24 and 10.99.0.11 in one subnet" sp-node reload
refuses "in one subnet" at 1 sp-beacon --node 1
at 1 ip addr del 10.99.0.11/24 dev eth2
for node in 1 2 3 4; do set_other_address "$node" "fd00:99::$node"; done
sp-node reload >/dev/null
wait_for 'sp-node drain-network 1 >/dev/null 2>&1'
says 'network 1 is drained' || fail "sp-status does not mention the drain"
refuses "cannot be drained" sp-node drain-network 2
sp-node drain-network 1 --end >/dev/null

step_is "a drain does not move a portal"
sp-target add-group group --protocol nvmf >/dev/null
sp-target add-portal group 10.99.0.1:4420 --node 1 --fixed >/dev/null
wait_for 'sp-node drain-network 1 >/dev/null 2>"$dir/drain.log"'
grep -q 'do not move.*10.99.0.1:4420' "$dir/drain.log" || fail "a drain does not warn of the portal"
sp-node drain-network 1 --end >/dev/null
sp-target delete-portal 10.99.0.1:4420 >/dev/null

step_is "a node starts with a file from before the second network"
start_node_4_with /^other_addresses/d
wait_for 'says "expects node 4 at fd00:99::4 on network 2, but that node has no address there"'

step_is "a node starts with a file that has the wrong address of another node"
start_node_4_with 's/fd00:99::1"/fd00:99::11"/'
wait_for 'says "node 4 expects node 1 at fd00:99::11 on network 2, but that node uses fd00:99::1"'

step_is "the first switch dies"
fault 'net1-*' drop
load_goes_on
wait_for 'says "network 1 is down between all nodes"'
sp-node networks >"$dir/matrix.log" 2>&1
grep -qE '^2 +x. +-- +x. +x.$' "$dir/matrix.log" || fail "the matrix does not show the dead network"
# A driver asks any management service, which passes the request on.
for node in 1 2 3; do
  curl -sfg --noproxy '*' -H "Authorization: Storpool v1:$(cat "$dir/cluster/token")" -H 'Sp-Rules: driver' \
    "http://[fd00:99::$node]:4701/ctrl/1.0/VolumesList" | jq -e '.data[0].name == "load"' >/dev/null || fail "node $node does not answer a driver"
done

step_is "all nodes start without their first address"
kill_everything
for node in 1 2 3 4; do at "$node" ip addr flush dev eth1; done
touch "$dir/cluster/stat"
cluster start all
wait_for all_serve
check_load
scrape() { sp-stat targets | jq -r '.[] | "http://\(.targets[0])/metrics"' | xargs curl -sg --noproxy '*' >"$dir/metrics"; }
wait_for 'scrape && grep -q "^sp_cluster_network_fault{.*network=\"1\",place=\"between all nodes\",state=\"down\"} 1" "$dir/metrics"'
grep -q '^sp_network_sent_bytes_total{.*network="2"} [1-9]' "$dir/metrics" || fail "the bytes of network 2 are not counted"

step_is "four networks, of which the first is IPv6, and three die"
cluster kill all
repair
make_network 3 switched
make_network 4 routed
for node in 1 2 3 4; do
  at "$node" ip addr add "10.99.0.$node/24" dev eth1
  sed -i "/^\[node\.$node\]/,/^beacon_port/s/^address = .*/address = \"fd00:99::$node\"/" "$SP_CONFIG"
  set_other_address "$node" "10.99.0.$node\", \"10.99.2.$node\", \"10.99.3.$node"
done
cluster start all
wait_for 'all_serve && [ "$(sp-node networks --format=tsv | grep -cw good)" -eq 24 ]'
start_load
for network in 1 2 3; do
  fault "net$network-*" drop
  load_goes_on
done
wait_for 'says "network 3 is down between all nodes; another network carries"'
stop_load
looks=1200 wait_for 'sp-compare >"$dir/compare.log" 2>&1'
step_is "ok, after $(written) writes"
