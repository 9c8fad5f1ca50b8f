#!/usr/bin/env bash
# rooms_test.sh [PART...]: two rooms meet each failure that sp-rooms(7) and sp-guarantees(7) list for them. `make soak` runs it, as root.
# Each node has a network namespace: 1 and 2 in the room east, 3 and 4 in west, and the witness 5. Each room writes and verifies a volume of its own, and its half of
# a shared one. No request may fail. The script prints the longest pause of the writes for each failure. PAUSE_MS=2000 also checks that for the loss of a room.
# shellcheck disable=SC1091,SC2016,SC2034,SC2154 # what network.sh sets and uses
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
build=$(cd "$root" && cd "${BUILD:-build}" && pwd)
export PATH=$build/bin:$PATH LC_ALL=C
[ "$(id -u)" -eq 0 ] || { echo "rooms_test: skipped: network namespaces need root"; exit 77; }
dir=$(mktemp -d "${TMPDIR:-/tmp}/sp-rooms.XXXXXX")
export SP_CONFIG=$dir/cluster/sp.toml
. "$root/tests/system/network.sh"
. "$root/tests/system/helpers.sh"
network_nodes=(1 2 3 4 5)
declare -A nodes_of=([east]='1 2' [west]='3 4' [witness]=5) other_than=([east]=west [west]=east) client_in=([east]=2 [west]=4)
objects=16 # of 4 MiB in each volume, and as many disk sets
wait_for() { wait_seconds "$1" 180 0.2; }

cleanup() {
  status=$?
  set +e
  trap '' INT TERM
  [ "$status" -eq 0 ] || tail -n 12 "$dir"/cluster/log/*.log "$dir"/*.log >&2
  touch "$dir/enough"
  remove_network
  wait
  if [ -n "${KEEP:-}" ]; then echo "rooms_test: the logs are in $dir"; else rm -rf "$dir"; fi
  exit "$status"
}
trap cleanup EXIT
trap 'exit 130' INT TERM

# --- the cluster -------------------------------------------------------------------------------------
in_room() { at "${client_in[$1]}" env SP_NODE="${client_in[$1]}" "${@:2}"; }
findings() { { in_room "$1" sp-status --json --timeout 10s 2>/dev/null || true; } | jq -r '.warnings[] | "\(.severity) \(.code) \(.text)"'; }
await_finding() { wait_for "[[ \$(findings $1) == *'$2'* ]]"; } # room, words
leader() { grep -H ' leading' "$dir"/cluster/log/beacon?.log | grep -v 'no longer' | sed -E 's/.*beacon(.)\.log.*term=([0-9]+).*/\2 \1/' | sort -n | tail -n 1 | cut -d' ' -f2; }

each_node() { local place node; for place in "${@:2}"; do for node in ${nodes_of[$place]}; do $1 "$node"; done; done; } # command, places...
# Like a power loss, it closes no connection.
lose() { each_node isolate "$@"; each_node 'cluster kill' "$@"; }
bring_back() { each_node join "$@"; each_node 'cluster start' "$@"; }
each_way() { # close_way|open_way, place, other place
  local one other
  for one in ${nodes_of[$2]}; do for other in ${nodes_of[$3]}; do "$1" "$one" "$other"; "$1" "$other" "$one"; done; done
}
is_at_rest() { in_room east sp-status --json --timeout 10s 2>/dev/null | jq -e '.severity == "ok" and (.sets | .migrating + .recovering + .degraded == 0)' >/dev/null; }
at_rest() {
  wait_for is_at_rest
  goes_on east
  goes_on west
}

# --- the loads ---------------------------------------------------------------------------------------
uri() { echo "nbd+unix:///$2?socket=$dir/$1-$2.sock"; } # room, volume
# Each write goes to the next object. It is read back, and so is the one that is half a round older.
commands() { # offset
  local n=0 half=$((objects / 2)) never
  exec {never}<> <(:)
  until [ -e "$dir/enough" ]; do
    echo "write -P $((n % 251)) $((n % objects * 4194304 + $1)) 4k"
    echo "read -q -P $((n % 251)) $((n % objects * 4194304 + $1)) 4k"
    [ "$n" -lt $half ] || echo "read -q -P $(((n - half) % 251)) $(((n - half) % objects * 4194304 + $1)) 4k"
    n=$((n + 1))
    read -r -t 0.05 -u "$never" || true
  done
}
with_times() { local line; while IFS= read -r line; do echo "${EPOCHREALTIME/./} $line"; done; }
start_load() { # room, volume, offset, options of sp-attach
  in_room "$1" sp-attach "$2" --socket "$dir/$1-$2.sock" "${@:4}" >"$dir/attach-$1-$2.log" 2>&1 &
  wait_for "[ -S '$dir/$1-$2.sock' ]"
  commands "$3" | in_room "$1" qemu-io -f raw "$(uri "$1" "$2")" 2>&1 | with_times >"$dir/$1-$2.load" &
}
written() { grep -c 'wrote 4096/4096' "$dir/$1.load" || true; }
no_errors() { ! grep -i 'fail\|error' "$dir"/*.load || fail "a request has failed, or a read had wrong data"; }
goes_on() { # room: each of its loads passes all disk sets twice
  local own shared
  own=$(written "$1-$1") shared=$(written "$1-shared")
  wait_for "no_errors; [ \$(written $1-$1) -gt $((own + 2 * objects)) ] && [ \$(written $1-shared) -gt $((shared + 2 * objects)) ]"
}

# New writes to all disk sets of both volumes. `none_done` checks that none was acknowledged, and `all_done` waits for all of them.
try_writes() { # room
  local volume object writes=()
  for ((object = 0; object < objects; object++)); do writes+=(-c "aio_write -P 7 $((object * 4194304 + 8192)) 4k"); done
  for volume in "$1" shared; do
    in_room "$1" stdbuf -oL qemu-io -f raw "${writes[@]}" -c aio_flush "$(uri "$1" "$volume")" >"$dir/try-$1-$volume.log" 2>&1 &
  done
}
tried() { cat "$dir/try-$1"-*.log | grep -c 'wrote 4096/4096' || true; }
none_done() { same "$(tried "$1")" 0 "$2: writes that room $1 has taken"; }
all_done() { wait_for "[ \$(tried $1) = $((2 * objects)) ]"; }
all_wait() { # what, rooms...
  local room
  for room in "${@:2}"; do try_writes "$room"; done
  sleep 6 # several leases and elections
  for room in "${@:2}"; do none_done "$room" "$1"; done
  echo "  $1: all writes wait"
}

pause_of() { # room that goes on, what, command...: sets `pause_ms`
  local since=${EPOCHREALTIME/./} led
  led=$(leader)
  "${@:3}"
  goes_on "$1"
  sleep 2 # an election may come later
  goes_on "$1"
  pause_ms=$(awk -v since="$since" 'FNR == 1 { last = 0 } /wrote 4096/ { if (last && $1 > since && $1 - last > most) most = $1 - last; last = $1 }
    END { printf "%d", most / 1000 }' "$dir/$1"-*.load)
  echo "  $2, while node $led leads: writes in $1 pause for $pause_ms ms"
}

# --- the parts ---------------------------------------------------------------------------------------
convert() {
  local room node
  make_network
  SP_NODE=4 cluster up --nodes 4 --disks 2 --size 256M --witness >/dev/null
  in_room east sp-template delete demo --yes >/dev/null
  in_room east sp-template create demo --place-all demo --disk-sets $objects >/dev/null
  for volume in east west shared; do in_room east sp-volume create "$volume" --size $((objects * 4))M --template demo >/dev/null; done
  start_load east east 0
  start_load west west 0
  start_load east shared 0 --shared
  start_load west shared 4096 --shared
  refused 5 "exactly two rooms" in_room east sp-template update demo --copies 4
  for room in east west; do
    for node in ${nodes_of[$room]}; do sed -i "s/^\[node\.$node\]\$/&\nroom = \"$room\"/" "$SP_CONFIG"; done
  done
  in_room east sp-node reload >/dev/null
  same "$(in_room east sp-node list --format=tsv --no-header | cut -f10 | xargs)" "east east west west" "the rooms after the reload"
  await_finding east "warning ROOM-SETUP template demo spreads 3 copies"
  in_room east sp-template update demo --copies 4 >/dev/null 2>&1
  at_rest
  same "$(findings east | grep -c 'note SINGLE-POINT')" 1 "notes about the shape"
  in_room east sp-status | grep '^room '
  in_room east sp-plan cluster | grep -E '^loss of a room +read-write'
}

the_link_breaks() {
  pause_of east "the link breaks" each_way close_way east west
  try_writes west
  await_finding east "warning ROOM-DOWN room west"
  goes_on east
  sleep 3
  none_done west "the link breaks"
  each_way open_way east west
  all_done west
  at_rest
}

a_room_is_lost() {
  local room
  for room in west east; do
    pause_of "${other_than[$room]}" "room $room is lost" lose "$room"
    [ "$pause_ms" -le "${PAUSE_MS:-$pause_ms}" ] || fail "the loss of room $room pauses the writes for more than $PAUSE_MS ms"
    await_finding "${other_than[$room]}" "warning ROOM-DOWN room $room"
    bring_back "$room"
    at_rest
  done
  # For a minute, the leader stays outside the first room.
  the_link_breaks
}

the_second_room_has_the_data() {
  for node in 1 2; do cluster kill "$node" --only serve; done
  goes_on west
  each_way close_way east west
  each_node 'cluster start' east
  try_writes east
  goes_on west
  sleep 6
  goes_on west
  none_done east "the link breaks while the first room is behind"
  echo "  the link breaks while east is behind: west goes on"
  each_way open_way east west
  all_done east
  at_rest
}

the_witness_is_lost() {
  local room
  pause_of east "the witness is lost" lose witness
  goes_on west
  bring_back witness
  at_rest
  for room in east west; do
    pause_of "$room" "the link of the witness to $room breaks" each_way close_way witness "$room"
    goes_on "${other_than[$room]}"
    each_way open_way witness "$room"
    at_rest
  done
}

the_link_and_the_witness() {
  lose witness
  each_way close_way east west
  sleep 2 # the leases end
  all_wait "the link and the witness" east west
  bring_back witness
  wait_for '[ "$(tried east)" != 0 ] || [ "$(tried west)" != 0 ]'
  sleep 6
  same "$(for room in east west; do tried $room; done | sort -n | xargs)" "0 $((2 * objects))" "with the witness back, the writes of the two rooms"
  each_way open_way east west
  all_done east
  all_done west
  at_rest
}

a_room_and_a_voter() {
  lose west
  goes_on east
  lose witness
  sleep 2
  all_wait "a room and the witness" east
  bring_back witness
  all_done east
  for node in 3 4; do wait_for "in_room east sp-node voting $node no >/dev/null 2>&1"; done
  sleep 2 # the leader removes the voters
  pause_of east "a room, whose votes were taken, and the witness" lose witness
  bring_back west witness
  await_finding east "warning ROOM-SETUP room east has 2 of the 3 votes"
  for node in 3 4; do wait_for "in_room east sp-node voting $node yes >/dev/null 2>&1"; done
  at_rest
}

the_room_that_wrote_alone_is_lost() {
  lose west
  goes_on east
  lose east
  bring_back west
  await_finding west "critical SETS-DOWN"
  all_wait "only the stale room and the witness" west
  lose west witness
  bring_back east witness
  goes_on east
  echo "  after a power loss, the complete room and the witness serve"
  bring_back west
  all_done west
  at_rest
  in_room east sp-template update demo --min-copies 3 >/dev/null
  lose west
  await_finding east "critical WRITES-WAIT"
  all_wait "a room, with --min-copies 3" east
  bring_back west
  all_done east
  wait_for 'in_room east sp-template update demo --min-copies 2 >/dev/null'
  at_rest
}

planned_work() {
  local room node
  for room in east west; do
    in_room "$room" sp-node maintenance --room "$room" --for 10m >/dev/null
    refused 4 "may not be stopped" in_room "$room" sp-node check-stop --room "${other_than[$room]}"
    pause_of "${other_than[$room]}" "room $room stops in a maintenance" each_node 'cluster stop' "$room"
    [[ $(findings "${other_than[$room]}") != *ROOM-DOWN* ]] || fail "a room in maintenance is reported as down"
    each_node 'cluster start' "$room"
    wait_for "in_room east sp-node maintenance --room $room --end >/dev/null"
    at_rest
  done
  # As sp-setup --upgrade does it.
  for node in "${network_nodes[@]}"; do
    wait_for "in_room east sp-node maintenance $node --for 10m >/dev/null 2>&1"
    cluster stop "$node"
    goes_on "$([ "$node" -le 2 ] && echo west || echo east)"
    cluster start "$node"
    wait_for "in_room east sp-node maintenance $node --end >/dev/null"
  done
  at_rest
}

# The disk stays broken, so this part comes last.
a_room_and_a_disk() {
  lose west
  goes_on east
  in_room east "$root/examples/local-cluster.sh" break 101 --dir "$dir/cluster" >/dev/null
  await_finding east "critical WRITES-WAIT"
  in_room east sp-template update demo --min-copies 1 >/dev/null
  goes_on east
  in_room east sp-template update demo --min-copies 2 >/dev/null
  await_finding east "critical WRITES-WAIT"
  in_room east sp-disk healing --after 1s >/dev/null
  goes_on east
  await_finding east "room west is down, and copies never leave their room"
  echo "  a room and a disk: writes go on with --min-copies 1, and after the healing within the room"
  in_room east sp-disk healing --after 0 >/dev/null
  bring_back west
  await_finding east "the copies of disk 101 were rebuilt"
  goes_on west
}

parts=(the_link_breaks a_room_is_lost the_second_room_has_the_data the_witness_is_lost the_link_and_the_witness a_room_and_a_voter
  the_room_that_wrote_alone_is_lost planned_work a_room_and_a_disk)
[ $# -eq 0 ] || parts=("$@")
for part in convert "${parts[@]}"; do
  step "${part//_/ }"
  "$part"
done
no_errors
in_room east sp-compare >/dev/null || fail "copies differ"
echo "rooms_test: passed after $(cat "$dir"/*.load | grep -c 'wrote 4096/4096') checked writes"
