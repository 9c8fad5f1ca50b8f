#!/usr/bin/env bash
# routed_test.sh [bird|frr]: portals in no network of their nodes, announced by Debian's BIRD or FRR with the file of examples/. The router, a BIRD in the
# fourth namespace, learns each /32 and nothing else; after a service is killed it learns it from another node, and then from its home again.
# shellcheck disable=SC2016 # wait_for expands its condition
set -euo pipefail
daemon=${1:-bird}
# shellcheck source=tests/system/target_cluster.sh
. "$(dirname "$0")/target_cluster.sh"
: "${root:?}" "${dir:?}"
yours() { sed "s/10\.0\.0\.254/10.99.0.4/; s/10\.0\.0\.1\b/10.99.0.$1/" "$root/examples/$daemon.conf"; }
start() { at "$1" "${@:2}" >>"$dir/routing$1.log" 2>&1 & disown; }
start_bird() { start "$1" bird -f -c "$dir/bird$1.conf" -s "$dir/bird$1.ctl"; }
start_frr() {
  local own=$dir/frr$1 program
  install -d -o frr -g frr "$own"
  yours "$1" >"$own/frr.conf"
  touch "$own/vtysh.conf"
  for program in zebra bgpd; do
    # They keep notes in /var/tmp, wherever the rest is.
    start "$1" "$root/tests/system/own_mounts.sh" sh -c 'mount -t tmpfs tmp /var/tmp; exec "$@"' sh "/usr/lib/frr/$program" --vty_port 0 --vty_socket "$own" \
      --socket "$own/zserv" --pid_file "$own/$program.pid" --config_file /dev/null --log stdout
    wait_for '[ -S "$own/$program.vty" ]'
  done
  vtysh --vty_socket "$own" --config_dir "$own" --boot
}
ways() { at 4 birdc -s "$dir/bird4.ctl" show route "$1/32" 2>/dev/null | sed -nE 's/.*via 10\.99\.0\.([0-9]).*/\1/p' | xargs || true; }

start_cluster 256M
{
  echo 'router id 10.99.0.4; protocol device {} protocol kernel { ipv4 { export all; }; }'
  for node in 1 2 3; do echo "protocol bgp { local as 65000; neighbor 10.99.0.$node as 65001; passive; error wait time 1, 1; ipv4 { import all; export none; }; }"; done
} >"$dir/bird4.conf"
start_bird 4
wait_for '[ -S "$dir/bird4.ctl" ]'
chmod 711 "$dir"
for node in 1 2 3; do
  yours "$node" >"$dir/bird$node.conf"
  "start_$daemon" "$node"
done
target add-group far --protocol nvmf >/dev/null
for node in 1 2 3; do target add-portal far "10.77.0.$node" --node "$node" >/dev/null; done
for node in 1 2 3; do wait_for "[ \"\$(ways 10.77.0.$node)\" = $node ] && speaks_nvme 10.77.0.$node 4420"; done
[ -n "$(at 1 ip -o addr show dev sp-float to 10.77.0.1)" ] || fail "the address is not on sp-float"
! at 4 ip route show proto bird | grep -v '^10\.77\.0\.[123] ' || fail "more than the floating addresses is announced"

began=${EPOCHREALTIME/./}
cluster kill 1 --only nvmf
wait_for '[[ $(ways 10.77.0.1) == [23] ]] && speaks_nvme 10.77.0.1 4420'
echo "sp-nvmf of node 1 killed: after $(((${EPOCHREALTIME/./} - began) / 1000)) ms the router knows only another way to its portal"
cluster start 1
wait_for '[ "$(ways 10.77.0.1)" = 1 ] && speaks_nvme 10.77.0.1 4420'
echo "routed_test: passed with $daemon"
