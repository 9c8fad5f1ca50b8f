#!/usr/bin/env bash
# host_metrics_test.sh: the I/O of a host that is no node reaches sp-top, the live graphs and the database, in a cluster that requires TLS.
# Needs root and a FUSE device.
# shellcheck disable=SC1091,SC2016,SC2154 # what one_cluster.sh sets
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
export SP_WATCH_DIR=$dir/series SP_NODE_EXPORTER_PORT=$((port + 27)) no_proxy='*' looks=1200
declare -A pids
on_host=(env -u SP_NODE "SP_CONFIG=$dir/host.toml")
watch=$root/cmd/sp-watch.sh
start() { # name, command...
  "${@:2}" >>"$dir/$1.log" 2>&1 &
  pids[$1]=$!
}
stop() { { kill -9 "${pids[$1]}" && wait "${pids[$1]}"; } 2>/dev/null || true; unset "pids[$1]"; }
leave() {
  for one in "${!pids[@]}"; do stop "$one"; done
  "${on_host[@]}" timeout 20 sp-block --release 2>/dev/null
}
has() { sleep 0.2 && jq -e "$1" >/dev/null; }
write() { dd if=/dev/zero of="$dir/host-dev/data" bs=4k count=4 oflag=direct conv=notrunc status=none; }
live() { curl -skG -H "Authorization: Storpool v1:$token" "https://127.0.0.1:$((port + 1))/ctrl/1.0/SpSeries" --data-urlencode "json=$1"; }
stored() { curl -s "http://127.0.0.1:$((port + 22))/api/v1/query" -d nocache=1 --data-urlencode "query=$1" || echo null; }
listed() { "$watch" run targets && jq -e "$1" "$SP_WATCH_DIR/targets/hosts.json" >/dev/null; }

cluster up --nodes 3 --disks 1 --size 96M --memory >/dev/null
# The host connects from 127.0.0.1, which is also the address of node 1.
sed -i "/^\[node\.1\]/a stat_port = $((port + 28))" "$SP_CONFIG"
sed -e "s|^key_file.*|key_file = \"$dir/none\"|" -e "s|^token_file.*|token_file = \"$dir/none\"|" "$SP_CONFIG" >"$dir/host.toml"
printf '\n[host]\nstate_dir = "%s/host"\nblock_dir = "%s/host-dev"\n' "$dir" "$dir" >>"$dir/host.toml"
for node in 1 2 3; do start "stat$node" sp-stat --node "$node"; done
wait_for '[ "$(sp-node keys --format=tsv --no-header | grep -c enrolled)" -eq 3 ]'
token=$(sp-token create graphs --role viewer)
wait_for 'sp-security require api >/dev/null'
sp-host add hv1 | "${on_host[@]}" sp-host join - >/dev/null
start block "${on_host[@]}" sp-block
wait_for "sp-host list --json | has '.[0] | .state == \"up\" and .key == \"enrolled\"'"
sp-volume create data --size 4M --template demo >/dev/null
sp-attach data --client 3007 >/dev/null

echo "another sp-stat at the address of the host is not taken for it"
start other sp-stat --node 2 --listen "127.0.0.1:$((port + 21))"
wait_for 'grep -q "host 3007 (hv1) is left out.*does not prove" <(sp-top --interval 100ms 2>&1)'
wait_for "listed '.[0].labels | .node == \"3007\" and .__meta_sp_authority == \"\"'"
grep -q 'hosts.*hv1' <("$watch" status 2>&1) || fail "the status does not name the host"
stop other

echo "sp-top, the live graphs and the database"
start stat "${on_host[@]}" sp-stat
wait_for "sp-top --json --interval 100ms | has 'any(.volume == \"data\" and .node == 3007)'"
[ "$(curl -sk -o /dev/null -w '%{http_code}' "https://127.0.0.1:$((port + 21))/metrics")" = 401 ] || fail "anybody gets the metrics of the host"
wait_for "write && live '{\"what\":\"volume.iops\",\"of\":\"data\"}' | has '.data.live | .silent == [] and (.lines[1].values | max) > 0'"
wait_for "listed '.[0].labels.__meta_sp_authority != \"\"'"
start second "$watch" run second
wait_for "stored 'sp_volume_write_ops_total{cluster=\"demo\",node=\"3007\",exported_node=\"\"} > 0' | has '.data.result | length == 1'"
wait_for "stored 'sp_service_up{node=\"3007\"} + on (node) up{job=\"sp-host\"}' | has '[.data.result[].value[1]] == [\"2\"]'"

echo "a silent host stays on the list, and a removed one leaves it"
stop stat
listed '.[0].labels.__meta_sp_authority != ""' || fail "the silent host is forgotten"
sp-host remove hv1 hv1 --force >/dev/null
wait_for "listed 'length == 0'"
