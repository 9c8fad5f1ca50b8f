#!/usr/bin/env bash
# OLD=FOLDER rolling_upgrade.sh: the upgrade of sp-upgrade(7) with real programs of the previous release, under a load that verifies. `make soak OLD=FOLDER` runs it.
# FOLDER has these programs, or has them in bin: sp-beacon, sp-serve, sp-mgmt, sp-block, sp-attach, sp-disk-init, sp-disk-check, sp-status, sp-disk,
# sp-placement, sp-template, sp-volume and sp-snap.
#
# The old programs make a cluster of four nodes, with copies and stripes. One node after the other gets the new programs, then the old ones again, then the
# new ones. The client is an old one until node 1 gets them for the second time, so a new client meets old servers, and still runs when the feature level is
# raised. Then the nodes get a second network, which takes over from the first one.
# shellcheck disable=SC1091,SC2016,SC2034,SC2154 # what one_cluster.sh and upgrades.sh set and use
set -euo pipefail
old_programs=$(realpath -m "${OLD:?name the folder of the programs of the previous release: OLD=FOLDER}")
[ ! -d "$old_programs/bin" ] || old_programs=$old_programs/bin
for program in sp-{beacon,serve,mgmt,block,attach,disk-init,disk-check,status,disk,placement,template,volume,snap}; do
  [ -x "$old_programs/$program" ] || { echo "OLD: there is no $program in $old_programs" >&2 && exit 2; }
done
. "$(dirname "$0")/one_cluster.sh"
. "$(dirname "$0")/upgrades.sh"
new_programs=$(realpath "$build/bin")

with() { PATH=$1:$PATH "${@:2}"; } # folder of programs, command...
is_whole() { diff "$dir/contents" <(contents) >&2 || fail "$1: not what was stored"; }

replace() { # node, folder of programs
  local server
  looks=2400 wait_for "sp-node check-stop $1 >/dev/null 2>&1"
  cluster stop "$1"
  with "$2" cluster start "$1"
  healthy
  server=$(cat "$dir/cluster/run/serve$1.pid")
  [ "/proc/$server/exe" -ef "$2/sp-serve" ] || fail "node $1 does not run the programs of $2"
  load_goes_on
  [ "$(minors "${disks[@]}")" = "$old_minor" ] || fail "disks have changed their format at level $old_level"
}

replace_all() { # folder of programs, what they are called, "with-client" if the client of node 1 is replaced too
  local node
  for node in 1 2 3 4; do
    replace "$node" "$1"
    if [ "$node" = 1 ] && [ "${3:-}" = with-client ]; then
      stop_load
      start_load
    fi
    # A change of the agreed state, whoever leads and whoever manages.
    sp-snap create "plain@step$((++steps_done))" >/dev/null
    sp-snap delete "plain@step$steps_done" --yes >/dev/null
    is_whole "node $node has the $2 programs"
  done
  echo "all nodes have the $2 programs: whole, after $(written) writes"
}

fill() {
  cluster up --nodes 4 --disks 1 --size 256M >/dev/null
  sp-template create coded --place-all demo --erasure 2+2 --erasure-after 100ms >/dev/null
  head -c 16M /dev/urandom >"$dir/image"
  sp-volume import plain "$dir/image" --template demo >/dev/null
  sp-volume import striped "$dir/image" --template coded >/dev/null
  sp-snap create plain@first >/dev/null
  looks=2400 wait_for 'sp-template status --json | jq -e "any(.[]; .erasure.coded > 4 * 1048576)" >/dev/null'
  contents >"$dir/contents"
  create_load
  start_load
}

with "$old_programs" fill
disks=("$dir"/cluster/disks/*)
old_level=$(level) old_minor=$(minors "${disks[@]}") steps_done=0
[ "$("$old_programs/sp-serve" --version)" != "$(sp-serve --version)" ] || fail "the programs of OLD have this version: name those of the previous release"

replace_all "$new_programs" new
replace_all "$old_programs" old
[ "$old_level" -eq "$newest_level" ] || ! sp-node raise-level "$newest_level" >/dev/null 2>&1 || fail "the level was raised over old nodes"
replace_all "$new_programs" new with-client

[ "$old_level" -eq "$newest_level" ] || wait_for 'sp-node raise-level "$newest_level" >"$dir/raise.log" 2>&1'
looks=2400 wait_for '[ "$(minors "${disks[@]}")" = "$newest_minor" ]'
load_goes_on

sed -i -E 's/^address = "127\.0\.0\.([0-9]+)"$/&\nother_addresses = ["127.0.1.\1"]/' "$SP_CONFIG"
sp-node reload >/dev/null
wait_for 'sp-node drain-network 1 >"$dir/drain.log" 2>&1'
load_goes_on
# In bytes, at the servers.
received_on() { ss -Htin state established src "$1" sport = $((port + 11)) | grep -oE 'bytes_received:[0-9]+' | awk -F: '{ sum += $2 } END { printf "%.0f", sum }'; }
first=$(received_on 127.0.0.0/24) second=$(received_on 127.0.1.0/24)
load_goes_on
first=$(($(received_on 127.0.0.0/24) - first)) second=$(($(received_on 127.0.1.0/24) - second))
[ "$second" -gt $((places * 4096)) ] || fail "the second network has carried only $second bytes"
[ "$second" -gt $((10 * first)) ] || fail "the drained network has carried $first bytes, and the other one $second"
echo "with a second network, and the first one drained: $second bytes against $first"
stop_load
check_load
is_whole "at level $newest_level"
check_and_stop
if [ "$old_minor" != "$newest_minor" ] && "$old_programs/sp-disk-check" "${disks[0]}" >/dev/null 2>&1; then
  fail "the old programs take a raised disk for one of theirs"
fi
echo "from level $old_level to $newest_level, disks from 1.$old_minor to 1.$newest_minor: whole, after $(written) writes"

# The old programs run a cluster whose level was never raised. Each job of sp-setup begins with this question.
port=28800 # is part of what that cluster knows
unpack "$root/tests/data/cluster-level-8.tar.xz"
with "$old_programs" cluster start all
with "$old_programs" healthy
code=0
sp-setup-plan order >"$dir/order.log" 2>&1 || code=$?
[[ $code = 5 && $(<"$dir/order.log") = *'First install release'* ]] || fail "sp-setup does not refuse a cluster below the floor"
wait_for 'with "$old_programs" sp-node raise-level "$old_level" >"$dir/raise.log" 2>&1'
wait_for 'sp-setup-plan order >"$dir/order.log" 2>&1'
echo "sp-setup refuses a running cluster at level 8, and takes it at level $old_level"
