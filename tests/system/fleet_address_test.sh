#!/usr/bin/env bash
# fleet_address_test.sh [port|buffer]: a fleet server changes its address. A port that is in use is
# refused at once, and the samples that a node has buffered reach the new address. Needs root.
# shellcheck disable=SC1091,SC2016,SC2034,SC2154 # what one_cluster.sh sets and uses
set -euo pipefail
[ "$(id -u)" -eq 0 ] || { echo "skipped: needs root"; exit 77; }
. "$(dirname "$0")/one_cluster.sh"
. "$(dirname "$0")/fleet_steps.sh"
leave() { stop "${!pid_of[@]}"; }
export SP_WATCH_DIR=$dir/series SP_NODE_EXPORTER_PORT=$((port + 27))
# Nothing here is to reach the systemd of this machine.
mkdir "$dir/bin"
for program in systemctl systemd-sysusers; do
  printf '#!/bin/sh\n[ "$2" != is-active ]\n' >"$dir/bin/$program"
done
chmod +x "$dir"/bin/*
PATH=$dir/bin:$PATH
old=$(gate_of 1) new=127.0.0.1:$((port + 215))

part_port() {
  start_hooks
  exits 5 server 1 enable --fleet --address "${hooks#http://}"
  said "port ${hooks##*:} is in use"
  [ "$(cat "$dir/server1/fleet/address")" = "$old" ] || fail "a refused address is stored"
  exits 0 server 1 enable --fleet --address "$old"
}

has_samples_before() { # seconds since 1970
  ask 1 internal/force_flush
  [ -n "$(ask 1 api/v1/export -d 'match[]=up{cluster="acme"}' -d "end=$1")" ]
}
part_buffer() {
  local moved_at
  cluster up --nodes 1 --disks 1 --size 96M --stat >/dev/null
  server 1 admit acme >"$dir/ticket"
  stop gate1
  "$watch" configure --send-only --send-to "$dir/ticket"
  "$watch" run targets
  start agent "$watch" run send "${old/:/_}"
  wait_for 'grep -q "couldn.t send a block" "$dir/agent.log"'
  stop agent
  moved_at=$(($(date +%s) + 1))
  server 1 configure --fleet --address "$new"
  server 1 dismiss acme
  server 1 admit acme >"$dir/ticket"
  start gate1 as_server 1 run fleet gate
  wait_for 'server_answers 1 && [ "$(date +%s)" -gt $((moved_at + 5)) ]'
  # In place of systemd.
  start agent bash -c 'until [ -d "$1" ] && [ ! -d "$2" ]; do sleep 0.1; done; exec "${@:3}"' - \
    "$dir/cluster/watch/send/${new/:/_}" "$SP_WATCH_DIR/send/${old/:/_}" \
    "$watch" run send "${new/:/_}"
  exits 0 "$watch" enable --send-only --send-to "$dir/ticket"
  ! grep dropped "$dir/err" || fail "the buffer is dropped"
  looks=30 wait_for "has_samples_before $moved_at || ! sleep 1"
}

server 1 configure --fleet --address "$old"
start_server 1
wait_for 'server_answers 1'
[ $# -gt 0 ] || set -- port buffer
for part; do
  "part_$part"
  echo "$part: passed after $SECONDS s"
done
