#!/usr/bin/env bash
# The floating address, with Debian's keepalived and examples/keepalived.conf, each node in a network namespace: a client that knows only that
# address is served after the active management service has died, and after its node was cut off. Exit code 77 without root or namespaces.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
build=$(cd "$root" && cd "${BUILD:-build}" && pwd)
export PATH=$build/bin:$PATH
if [ "$(id -u)" -ne 0 ] || ! unshare --net true; then echo "floating_test: needs root and network namespaces"; exit 77; fi
dir=$(mktemp -d "${TMPDIR:-/tmp}/sp-floating.XXXXXX")
# keepalived runs only programs that nobody but root can change, in folders of the same kind.
safe=$(mktemp -d /var/lib/sp-floating.XXXXXX)
export SP_CONFIG=$dir/cluster/sp.toml
# shellcheck source=tests/system/network.sh
. "$root/tests/system/network.sh"
floating=10.99.0.100

# shellcheck source=tests/system/helpers.sh
. "$root/tests/system/helpers.sh"
wait_for() { wait_seconds "$1" 90 0.1; }
cleanup() {
  status=$?
  set +e
  [ "$status" -eq 0 ] || tail -n 15 "$dir"/cluster/log/mgmt*.log "$dir"/keepalived*.log >&2
  remove_network
  rm -rf "$dir" "$safe"
  exit "$status"
}
trap cleanup EXIT

has_address() { [ -n "$(at "$1" ip -o addr show to "$floating")" ]; }
holders() { for node in 1 2 3; do if has_address "$node"; then echo "$node"; fi; done; }
is_active() { at "$1" sp-mgmt --node "$1" --is-active 2>/dev/null; }
call() { at 4 curl -sf --noproxy '*' --max-time 3 -H "Authorization: Storpool v1:$(cat "$dir/cluster/token")" "${@:2}" "http://$floating:4701/ctrl/1.0/$1"; }
# One node has the address, it is the active one, and the client is answered there. Sets $holder.
settled() {
  holder=$(holders)
  [[ $holder == [123] ]] && is_active "$holder" && call VolumesList >/dev/null
}

make_network
cluster up --disks 1 --size 256M >/dev/null
sed -i "/^\[api\]/a floating_address = \"$floating\"" "$SP_CONFIG"
cluster stop all --only mgmt
cluster start all
printf '#!/bin/sh\nexec "%s/bin/sp-mgmt" --config "%s" "$@"\n' "$build" "$SP_CONFIG" >"$safe/sp-mgmt"
chmod 755 "$safe/sp-mgmt"
for node in 1 2 3; do
  sed "s#/usr/sbin/sp-mgmt#$safe/sp-mgmt --node $node#; s#eth0#port#; s#10.0.0.100#$floating#" "$root/examples/keepalived.conf" >"$safe/$node.conf"
  at "$node" keepalived --dont-fork --log-console --no-syslog --vrrp --use-file "$safe/$node.conf" --pid "$dir/keepalived$node.pid" \
    --vrrp_pid "$dir/vrrp$node.pid" --bfd_pid "$dir/bfd$node.pid" >"$dir/keepalived$node.log" 2>&1 &
  disown
done
wait_for settled

first=$holder began=$SECONDS
cluster kill "$first" --only mgmt
wait_for 'settled && [ "$holder" != "$first" ]'
echo "sp-mgmt of node $first killed: node $holder answers at the address after $((SECONDS - began)) s"
cluster start "$first"
wait_for 'at "$first" sp-mgmt --node "$first" --is-active 2>/dev/null; [ $? -eq 4 ]'
wait_for settled

second=$holder began=$SECONDS
isolate "$second"
wait_for 'settled && [ "$holder" != "$second" ]'
echo "node $second cut off: it has given the address up, and node $holder answers there after $((SECONDS - began)) s"
wait_for 'call KV/Create/moved -d "" >/dev/null; call KV/List/moved >/dev/null'
join "$second"
wait_for 'at 4 sp-status --quiet --timeout 2s 2>/dev/null'
wait_for settled
echo "floating_test: passed"
