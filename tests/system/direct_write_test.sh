#!/usr/bin/env bash
# direct_write_test.sh: real processes with direct writes, under a load that verifies. Each server is killed in turn, a snapshot is taken, and at last
# everything is killed at once. Every acknowledged write must be on each disk alone, and in the cluster when it runs again.
# shellcheck disable=SC1091,SC2016,SC2034,SC2154 # what one_cluster.sh and upgrades.sh set and use
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
. "$(dirname "$0")/upgrades.sh"

direct_writes() {
  local node port
  port=$(sed -n 's/^stat_port = //p' "$SP_CONFIG" | head -1)
  for node in 1 2 3; do curl -fsS "http://127.0.0.$node:$port/metrics"; done | awk '/^sp_server_direct_writes_total/ { sum += $2 } END { print sum + 0 }'
}
writes_directly() {
  local before
  before=$(direct_writes)
  wait_for "[ \"\$(direct_writes)\" -gt $((before + places)) ]"
}
# The place of the write that was open may hold the old pattern or the new one.
check_disk() { # file
  local number steps=()
  sp-disk-read load "$1" >"$dir/image" 2>"$dir/read.log" || fail "$1 cannot be read: $(cat "$dir/read.log")"
  for ((number = $(written) - places + 1; number < $(written); ++number)); do step read "$number"; done
  qemu-io -r -f raw "${steps[@]}" "$dir/image" >"$dir/image.log" || fail "$1 lacks an acknowledged write"
}

cluster up --nodes 3 --disks 1 --size 256M --stat --direct-writes >/dev/null
create_load
start_load
writes_directly
for node in 1 2 3; do
  cluster kill $node --only serve
  load_goes_on
  cluster start $node
  healthy
done
sp-snap create load@then >/dev/null
snapshot=$(sum_of load@then)
writes_directly

kill_everything
for disk in "$dir"/cluster/disks/*; do check_disk "$disk"; done

cluster start all
healthy
check_load
[ "$(sum_of load@then)" = "$snapshot" ] || fail "the snapshot has changed"
check_and_stop
echo "whole, after $(written) writes"
