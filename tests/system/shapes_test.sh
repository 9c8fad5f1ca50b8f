#!/usr/bin/env bash
# shapes_test.sh: a cluster grows from one server to two with a witness, to three, and to two rooms, under a load that verifies. No request fails, and a snapshot of the first
# day stays the same. Two servers meet each failure that sp-guarantees(7) lists for them. `make soak` runs it. It needs root, for a network of its own.
# The load runs on node 9, which has no disks and no vote. The witness is node 8.
# shellcheck disable=SC1091,SC2016,SC2034,SC2154 # what one_cluster.sh and upgrades.sh set and use
set -euo pipefail
if [ "${1:-}" != --inside ]; then
  if [ "$(id -u)" -ne 0 ] || ! unshare --net nft list ruleset; then echo "shapes_test: needs root, network namespaces and nft"; exit 77; fi
  exec unshare --net "$0" --inside
fi
ip link set lo up
. "$(dirname "$0")/one_cluster.sh"
. "$(dirname "$0")/upgrades.sh"
looks=2400
witness=8

chapter() { echo "== $* ($SECONDS s)"; }
is_whole() { diff "$dir/contents" <(contents | grep -v probe) >&2 || fail "$1: not what was stored"; }
findings() { { sp-status --json || true; } | jq -r '.warnings[] | "\(.severity) \(.code) \(.text)"'; }
has_finding() { [[ $(findings) == *"$1"* ]]; }
copies_are() { [ "$(sp-template show demo --json | jq -r '.. | objects | select(has("minCopies")) | "\(.replication) \(.minCopies)"')" = "$*" ]; }
# The newest term that a beacon has begun.
leader() { grep -H ' leading' "$kept"/log/beacon*.log | grep -v 'no longer' | sed -E 's/.*beacon([0-9]+)\.log.*term=([0-9]+).*/\2 \1/' | sort -n | tail -n 1 | cut -d' ' -f2; }
at_rest() {
  healthy
  wait_for 'sp-status --json | jq -e ".sets | .migrating + .recovering + .degraded == 0" >/dev/null'
  load_goes_on
}

add_node() { # number, yes|no: it votes, disk...
  local node=$1 disk vote=()
  [ "$2" = yes ] || vote=(--no-vote)
  mkdir "$kept/state$node"
  {
    printf '\n[node.%d]\nname = "node%d"\naddress = "127.0.0.%d"\nbeacon_port = %d\n' "$node" "$node" "$node" "$port"
    printf 'state_dir = "%s/state%d"\nblock_dir = "%s/dev-node%d"\n' "$kept" "$node" "$dir" "$node"
    [ "$2" = yes ] || echo 'voting = false'
    [ $# -eq 2 ] || printf 'mgmt = true\n[node.%d.server.1]\nport = %d\ndisks = [%s]\n' "$node" $((port + 11)) "$(printf "\"$kept/disks/%d\"," "${@:3}" | sed 's/,$//')"
  } >>"$SP_CONFIG"
  for disk in "${@:3}"; do sp-disk-init --node "$node" --id "$disk" --size 256M --sparse "$kept/disks/$disk" >/dev/null; done
  sp-node add "$node" "node$node" "127.0.0.$node:$port" "${vote[@]}" >/dev/null
  cluster start "$node"
  [ $# -eq 2 ] || wait_for "sp-placement add demo ${*:3} >'$dir/add.log' 2>&1"
}

# Both ways, and without an answer, as a broken cable or a dead host.
cut_links() { # node, other nodes...
  local other
  for other in "${@:2}"; do
    nft "add table ip wall; add chain ip wall in { type filter hook input priority 0; }
      add rule ip wall in ip saddr 127.0.0.$1 ip daddr 127.0.0.$other drop; add rule ip wall in ip saddr 127.0.0.$other ip daddr 127.0.0.$1 drop"
  done
}
repair_links() { nft flush ruleset; }
# Stopped processes close no connection, so the others have to notice the silence.
freeze() { local file; for file in "$kept"/run/{beacon,serve,mgmt}"$1".pid; do [ ! -e "$file" ] || kill -STOP "$(cat "$file")"; done; }

writes_at() { # node, seconds: whether a client there ends 100 writes
  SP_NODE=$1 timeout --foreground -s KILL "$2" sp-bench "probe$1" --yes --force --reads 0 --depth 1 --ramp 0s --time 10m --timeout 10m --operations 100 >/dev/null 2>&1
}
load_waits() {
  local before
  sleep 3
  before=$(written)
  sleep 4
  same "$(written)" "$before" "$1: acknowledged writes"
  kill -0 "$load_pid" || fail "$1: the load has failed"
}
# Prints the longest write during a failure.
pause_of() { # what, command...
  local bench
  sp-bench probe9 --yes --force --reads 0 --depth 1 --ramp 0s --time 8s --json >"$dir/bench.json" &
  bench=$!
  wait_for 'sp-attach --list | grep -w probe9 >/dev/null'
  sleep 1
  "${@:2}"
  wait "$bench" || fail "$1: a write has failed"
  echo "$1: the longest write took $(jq '[.. | .most_us? | numbers] | max / 1000 | floor' "$dir/bench.json") ms"
}
comes_back() { # node...
  local node
  repair_links
  for node; do cluster kill "$node"; cluster start "$node"; done
  at_rest
}

one_server() {
  chapter "one server"
  cluster up --nodes 1 --disks 2 --size 256M --no-devices >/dev/null
  add_node 9 no
  export SP_NODE=9
  head -c 16M /dev/urandom >"$dir/image"
  sp-volume import plain "$dir/image" --template demo >/dev/null
  sp-snap create plain@first-day >/dev/null
  sp-volume create clone --snapshot plain@first-day >/dev/null
  contents >"$dir/contents"
  wait_for 'sp-node check-stop 1 >/dev/null'
  create_load
  start_load
  refused 5 "different drives" sp-template update demo --copies 3
  sp-template update demo --copies 2 >/dev/null
  at_rest
  same "$(findings | grep -c 'SINGLE-POINT\|MIN-COPIES')" 1 "notes about the shape"
  has_finding "note SINGLE-POINT node 1 is the only server" || fail "one server: $(findings)"
  [[ $(sp-node check-stop 1 || true) == *"one server"*load* ]] || fail "check-stop does not name the volume in use"
  sp-disk eject 101 >/dev/null
  load_goes_on
  sp-disk retest 101 >/dev/null
  at_rest
  cluster stop 1
  cluster start 1
  at_rest
  is_whole "one server"
}

two_servers() {
  chapter "two servers and a witness"
  add_node 2 yes 201 202
  wait_for 'has_finding "warning SINGLE-POINT only nodes 1, 2 vote"'
  add_node $witness yes
  at_rest
  same "$(findings | grep -c 'SINGLE-POINT\|MIN-COPIES')" 1 "notes about the shape"
  is_whole "two servers"
  for node in 1 2 $witness; do
    wait_for "sp-node maintenance $node --for 10m >/dev/null 2>&1"
    cluster stop "$node"
    load_goes_on
    ! sp-node check-stop $((node == 1 ? 2 : 1)) >/dev/null || fail "a second node may be stopped beside node $node"
    cluster start "$node"
    sp-node maintenance "$node" --end >/dev/null
    at_rest
  done
}

failures_of_two_servers() {
  local node
  for node in 1 2 9; do sp-volume create "probe$node" --size 8M --template demo >/dev/null; done
  chapter "the first server leads again"
  wait_for '[ "$(leader)" = 1 ]'
  chapter "the link breaks"
  pause_of "the link breaks" cut_links 1 2
  writes_at 1 30 || fail "the first server does not go on"
  ! writes_at 2 5 || fail "both sides take writes"
  load_goes_on
  chapter "the link and the witness"
  cut_links $witness 1 2
  load_waits "without the link and the witness"
  comes_back
  chapter "the witness, or one of its links"
  pause_of "a link of the witness breaks" cut_links $witness "$(leader | sed "s/$witness/1/")"
  repair_links
  pause_of "the witness is lost" freeze $witness
  comes_back $witness
  chapter "a server is lost"
  for node in 2 1; do
    pause_of "server $node is lost while node $(leader) leads" freeze "$node"
    load_goes_on
    comes_back "$node"
  done
  chapter "a server and the witness"
  cluster kill 2
  load_goes_on
  cluster kill $witness
  load_waits "without a server and the witness"
  chapter "only the stale server and the witness return"
  cluster kill 1
  cluster start 2
  cluster start $witness
  wait_for 'has_finding "critical SETS-DOWN" 2>/dev/null'
  load_waits "with the stale server"
  chapter "only the complete server and the witness return"
  cluster kill 2
  cluster kill $witness
  cluster start 1
  cluster start $witness
  load_goes_on
  comes_back 2
  is_whole "after the failures of two servers"
}

three_servers() {
  chapter "three servers"
  add_node 3 yes 301 302
  sp-template update demo --copies 3 >/dev/null 2>&1
  at_rest
  copies_are 3 2 || fail "three servers: $(sp-template show demo)"
  refused 5 "--yes" sp-template update demo --copies 2
  sp-template update demo --copies 2 --min-copies 1 --yes >/dev/null
  at_rest
  sp-template update demo --copies 3 >/dev/null 2>&1
  at_rest
  copies_are 3 2 || fail "three servers again: $(sp-template show demo)"
  cluster kill 1
  load_goes_on
  comes_back 1
  ! has_finding SINGLE-POINT || fail "three servers: $(findings)"
  is_whole "three servers"
}

# rooms_test.sh has their failures.
two_rooms() {
  chapter "two rooms"
  add_node 4 yes 401 402
  sed -i 's/^\[node\.[12]\]$/&\nroom = "east"/; s/^\[node\.[34]\]$/&\nroom = "west"/' "$SP_CONFIG"
  sp-node reload >/dev/null
  wait_for 'has_finding "warning ROOM-SETUP template demo spreads 3 copies"'
  sp-template update demo --copies 4 >/dev/null 2>&1
  at_rest
  copies_are 4 2 || fail "two rooms: $(sp-template show demo)"
  ! has_finding ROOM-SETUP || fail "two rooms: $(findings)"
  cluster kill 1
  cluster kill 2
  load_goes_on
  is_whole "without the room of the first day"
  comes_back 1 2
}

one_server
two_servers
failures_of_two_servers
three_servers
two_rooms
stop_load
check_load
check_and_stop
echo "shapes_test: passed after $(written) checked writes"
