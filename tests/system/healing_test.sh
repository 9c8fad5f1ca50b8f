#!/usr/bin/env bash
# healing_test.sh: real processes under a load that verifies. A disk breaks, and then a node is killed. Each time the cluster returns to three copies
# with no command. A second node cannot be healed, and sp-status says why. Nodes that return are used again.
# shellcheck disable=SC1091,SC2016,SC2034,SC2154 # what one_cluster.sh and upgrades.sh set and use
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
. "$(dirname "$0")/upgrades.sh"

status_is() { { sp-status --json --timeout 5s || true; } >"$dir/status.log" && jq -e "$1" "$dir/status.log" >/dev/null; }
healed_are() { [ "$(sp-disk healing --json | jq -c .healed)" = "$1" ]; }
three_copies() { status_is '.sets | .degraded + .recovering + .migrating + .waiting == 0'; }
objects_on() { sp-disk list --json | jq "[.[] | select(.id == $1) | .objectsAllocated] | add"; }
looks=1200

# The witness keeps the quorum while two nodes are down.
cluster up --nodes 4 --disks 2 --size 256M --witness >/dev/null
[ "$(sp-disk healing --json | jq -c '[.healing, .afterSeconds]')" = '[true,1800]' ] || fail "healing is not on by default"
sp-disk healing --after 2s --move-rate 50M >/dev/null
create_load
start_load

cluster break 201 >/dev/null
wait_for 'healed_are "[201]" && three_copies'
load_goes_on

cluster kill 3
wait_for 'healed_are "[201,301,302]" && three_copies'
load_goes_on
sp-disk healing >"$dir/healing.log"
grep -qx 'healed *201, 301, 302' "$dir/healing.log" || fail "sp-disk healing does not name the disks"

cluster kill 4
wait_for 'status_is "any(.warnings[]; .code == \"HEALING\" and .severity == \"warning\" and (.text | test(\"too few other disks\")))"'
load_goes_on

cluster start 4
cluster start 3
wait_for 'healed_are "[201]" && three_copies'
[ "$(($(objects_on 301) + $(objects_on 302)))" -gt 0 ] || fail "node 3 is not used again"
stop_load
check_load
looks=20 wait_for 'sp-compare --json >"$dir/compare.log"'
echo "healed, after $(written) writes"
