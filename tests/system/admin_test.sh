#!/usr/bin/env bash
# admin_test.sh: what commands say to an administrator when something is down, in use, or not where it was looked for; and a node that is gone for good.
# shellcheck disable=SC1091,SC2154 # what one_cluster.sh sets
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"

expect() { # exit code, words of the message, command...
  local code=0 wanted=$1 words=$2
  shift 2
  "$@" >"$dir/out.log" 2>"$dir/said.log" || code=$?
  [ "$code" -eq "$wanted" ] || fail "exit code $code, not $wanted: $*: $(cat "$dir/said.log")"
  [ -z "$words" ] || grep -q -- "$words" "$dir/said.log" || fail "'$words' is not in what was said: $*"
}

cluster up --memory --nodes 4 --disks 1 --size 256M >/dev/null
sp-status --wait healthy --timeout 60s >/dev/null
if grep 'is to leave those that vote' "$dir"/cluster/log/beacon*.log; then fail "the first node of a new cluster wants to leave it"; fi
sp-volume create data --size 16M --template demo >/dev/null
sp-attach data --client 2 --timeout 20s >/dev/null

expect 3 "to 2: name that" sp-attach data --detach
expect 5 "attached at client 2" sp-volume delete data --dry-run
sp-snap create data@dry >/dev/null
expect 5 "attached at client 2" sp-snap rollback data data@dry --dry-run
sp-snap delete data@dry --yes >/dev/null
sp-snap purge data@dry --dry-run >/dev/null
sp-snap purge data@dry --yes >/dev/null
sp-attach data --detach --client 2 >/dev/null
sp-volume delete data --dry-run >/dev/null
expect 3 "does not exist" sp-volume create other --size 16M --template nope
expect 2 "begins with a dot" sp-volume create .other --size 16M --template demo
expect 2 "sp-snap(8)" sp-volume delete data@one --yes
expect 2 "number with" sp-snap create data --delete-after 3

. "$root/tests/system/repeated_commands.sh"

# What two copies of two mean.
expect 0 "while a server is stopped" sp-template create two --place-all demo --copies 2

# One copy of three is a warning, but none that an upgrade waits for. While it is acknowledged it is a note.
severity() { { sp-status --json || true; } | jq -r '.warnings[] | select(.code == "MIN-COPIES" and (.text | contains("template demo"))).severity'; }
sp-template update demo --min-copies 1 >/dev/null
expect 0 "" sp-status --wait healthy --timeout 60s
expect 4 "" sp-status
[ "$(severity)" = warning ] || fail "--min-copies 1 is no warning: $(sp-status)"
expect 3 "no warning DISK-FULL" sp-status --acknowledge DISK-FULL
expect 0 "" sp-status --acknowledge MIN-COPIES --for 2h
expect 0 "" sp-status
[ "$(severity)" = note ] || fail "what is acknowledged is no note: $(sp-status)"
expect 0 "" sp-status --acknowledge MIN-COPIES --for 0
expect 4 "" sp-status
sp-template update demo --min-copies 2 >/dev/null

# A process that had attached for itself, and was killed: nobody has to know of it.
state() { sp-attach --list --format=tsv --no-header | cut -f 4; }
sp-volume create short --size 16M --template demo >/dev/null
sp-attach short --socket "$dir/short" >/dev/null 2>&1 &
wait_for '[ "$(state)" = ready ]'
expect 5 "a process on node 1" sp-volume delete short short
kill -9 $!
sp-volume delete short short >/dev/null

# One whose volume is taken by force.
sp-attach data --socket "$dir/taken" >/dev/null 2>"$dir/taken.log" & taken=$!
wait_for '[ "$(state)" = ready ]'
# A command that cannot serve the volume does not take it first.
for wrong in "--socket $dir/taken" "--vhost $dir/no/folder" "--socket $dir/free --wait-for-room 5x" \
  "--socket $dir/$(printf %0108d 0)" "--iscsi 192.0.2.1"; do
  # shellcheck disable=SC2086
  if sp-attach data --force $wrong >/dev/null 2>&1; then fail "sp-attach $wrong has succeeded"; fi
  [ "$(state)" = ready ] || fail "sp-attach $wrong has taken the volume"
done
# Each process detaches as it ends, which must not take the volume from its successor.
for turn in 1 2 3; do
  sp-attach data --force --socket "$dir/turn$turn" >/dev/null 2>"$dir/turn$turn.log" & next=$!
  wait "$taken" || true
  taken=$next
  wait_for "grep -q ' ready ' '$dir/turn$turn.log'"
  [[ -S $dir/turn$turn && -n $(state) ]] || fail "sp-attach --force is ready, and serves nothing"
done
sp-attach data --client 2 --force --timeout 20s >/dev/null
code=0; wait "$taken" || code=$?
[ "$code" -eq 5 ] || fail "sp-attach --socket ended with $code, not 5, when its volume was taken"
sp-attach data --detach --client 2 >/dev/null

sp-attach data --socket "$dir/nbd" >/dev/null 2>&1 &
wait_for '[ "$(state)" = ready ]'
kill -9 $!
wait_for '[ "$(state)" = gone ]'

# A host that stands still: others answer for it.
signal() { for file in "$dir"/cluster/run/*1.pid; do kill "-$1" "$(cat "$file")"; done; }
signal STOP
expect 0 "no answer from node 1" sp-volume list --timeout 20s
expect 0 "no answer from node 1" sp-volume update data --tag still=1 --timeout 20s
signal CONT
sp-status --wait healthy --timeout 60s >/dev/null

# All that a disk holds is verified when somebody asks; one that is taken out stays so until it has passed a test.
state_of() { sp-disk list --format=tsv --no-header | awk -F'\t' -v disk="$1" '$1 == disk { print $11 }'; }
sp-scrub start 201 >/dev/null
wait_for 'sp-scrub status --format=tsv --no-header | cut -f 1,7 | grep -q "^201	2"'
expect 5 "is needed" sp-disk eject 201 # by what has two copies, and takes no writes with one
sp-template delete two two >/dev/null
sp-disk eject 201 >/dev/null
[ "$(state_of 201)" = retired ] || fail "disk 201 is $(state_of 201) after it was ejected"
expect 5 "is needed" sp-disk eject 101
sp-disk retest 201 >/dev/null
wait_for '[ "$(state_of 201)" = up ]'
sp-status --wait healthy --timeout 60s >/dev/null

# A server that is down: which disk that is, and what can be compared.
cluster kill 4
wait_for '! sp-disk list --format=tsv --no-header | grep -q "^401.*	-1	"'
expect 5 "disk 401 (.*is down" sp-disk show 401 --timeout 20s
# Its server runs again, and its device is not there.
disk=$(awk -F'"' '/-401"/ { print $2 }' "$SP_CONFIG")
rm "${disk#memory:}"
cluster start 4 >/dev/null
wait_for 'grep -q "disk 401 on node 4 is down: .*401: .*No such file.*DISK-DOWN$" <(sp-status --format=tsv)'
cluster kill 4
wait_for 'grep -q "node 4 (node4) is down, with disk 401.*NODE-DOWN$" <(sp-status --format=tsv)'
# An upgrade waits for that, also beside a warning for which it does not wait.
sp-template update demo --min-copies 1 >/dev/null
expect 2 "cannot be acknowledged" sp-status --acknowledge NODE-DOWN
expect 6 "" sp-status --wait healthy --timeout 2s
sp-template update demo --min-copies 2 >/dev/null

# Another cluster key than the cluster's is said once, with its file, and not waited for.
(umask 077; od -An -N32 -tx1 /dev/urandom | tr -d ' \n' >"$dir/other.key")
sed "s|^key_file = .*|key_file = \"$dir/other.key\"|" "$SP_CONFIG" >"$dir/other.toml"
expect 8 "key in $dir/other.key: .*does not know the cluster key" \
  timeout 20 sp-volume export data "$dir/out.raw" --config "$dir/other.toml" --timeout 60s
[ "$(wc -l <"$dir/said.log")" -eq 1 ] || fail "more than one line for a wrong key: $(cat "$dir/said.log")"

# A node that is gone for good is missed by nobody.
sp-disk forget 401 401 >/dev/null
sp-node remove node4 node4 >/dev/null
sp-status --wait healthy --timeout 60s >/dev/null || fail "not healthy without the node that was removed: $(sp-status)"
sp-compare >/dev/null

# Copies that do not answer are not said to differ.
for node in 1 2 3; do cluster kill "$node" --only serve; done
expect 7 "not all copies answer" sp-compare
expect 6 "nothing has moved" sp-volume export data "$dir/image" --timeout 2s
expect 6 "the last requests" sp-bench data --time 100ms --timeout 2s --yes

# Without quorum a service that answers says why, though others do not. It has to be the active one: a standby only names the node that was active last.
for node in 2 3; do cluster kill "$node" --only mgmt; done
expect 0 "" sp-volume list --timeout 60s
cluster kill 2
cluster kill 3
wait_for '! sp-volume list --timeout 1s >/dev/null 2>&1'
expect 7 "no quorum" sp-volume list --timeout 6s
expect 7 "" sp-status
grep -q "beacon of node 2 at 127.0.0.2:.*NO-QUORUM" "$dir/out.log" || fail "sp-status does not say which beacons are missing: $(cat "$dir/out.log")"
echo "admin_test: ok"
