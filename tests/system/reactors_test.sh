#!/usr/bin/env bash
# reactors_test.sh [KILLS]: a cluster with both reactors. Node 1 has io_uring, node 2 has epoll by
# its setting, and on node 3 io_uring is forbidden. A client of each kind writes and verifies while
# servers and whole nodes are killed (6 times).
# shellcheck disable=SC1091,SC2154 # what one_cluster.sh sets
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
unset SP_REACTOR
confined=$build/tests/system/without_io_uring
cd "$dir"

leave() {
  touch enough
  jobs -p | xargs -r kill 2>/dev/null
}
healthy() { sp-status --wait healthy --timeout 120s >/dev/null; }
notes() { sp-status --json | jq -r '.warnings[] | select(.code == "NO-IO-URING") | .text' | sort; }
start() { # node
  local wrapper=()
  [ "$1" != 3 ] || wrapper=("$confined")
  "${wrapper[@]}" "$root/examples/local-cluster.sh" start "$1" --dir "$dir/cluster" >/dev/null
}
rings_of() { find "/proc/$(cat "cluster/run/$1.pid")/fd" -lname '*io_uring*' | wc -l; } # service

# Each pass writes the whole volume with a pattern of its own, and reads it back.
run_pass() { # volume, pass, further options
  fio --name=load --ioengine=nbd --uri="nbd+unix:///$1?socket=$dir/$1.sock" --size=16M \
    --rw=randwrite --bsrange=4k-64k --iodepth=16 --verify=pattern --verify_pattern="\"$2:\"%o" \
    --verify_fatal=1 --verify_state_save=0 "${@:3}" >"fio-$1.log" 2>&1
}
load() { # volume
  local pass=0
  until [ -e enough ]; do
    run_pass "$1" $((++pass)) || { touch failed && return; }
    echo "$pass" >>"$1.passes"
  done
}
await_passes() {
  local volume before
  for volume in uring epoll; do
    before=$(wc -l <"$volume.passes")
    looks=2400 wait_for "[ -e failed ] || [ \$(wc -l <$volume.passes) -gt $before ]"
  done
  [ ! -e failed ] || fail "fio has found an error"
}

cluster up --nodes 3 --disks 1 --size 512M --others 1 >/dev/null
[ "$(rings_of serve1)" -gt 0 ] || { echo "needs io_uring: not run" && exit 77; }
[ -z "$(notes)" ] || fail "a note, although all servers have io_uring: $(notes)"

sed -i '/^\[node\.2\]/a reactor = "epoll"' "$SP_CONFIG"
for node in 2 3; do
  cluster stop "$node" >/dev/null
  start "$node"
  healthy
done
for service in {serve,beacon,mgmt}{2,3}; do
  [ "$(rings_of "$service")" -eq 0 ] || fail "$service uses io_uring"
done
wait_for "[[ \$(notes) == 'server 1 on node 2 '*setting*'server 1 on node 3 '*forbidden* ]]"
if SP_REACTOR=io_uring "$confined" sp-serve --node 3 2>refused; then fail "it has fallen back"; fi
grep -q 'io_uring_setup, io_uring_enter and io_uring_register' refused

loads=()
for volume in uring epoll; do
  sp-volume create "$volume" --size 16M --template demo >/dev/null
  SP_REACTOR=${volume/uring/io_uring} sp-attach "$volume" --node 4 --socket "$dir/$volume.sock" \
    >"attach-$volume.log" 2>&1 &
  wait_for "nbdinfo --size 'nbd+unix:///$volume?socket=$dir/$volume.sock' >/dev/null 2>&1"
  touch "$volume.passes"
  load "$volume" &
  loads+=($!)
done

await_passes
for ((kills = 0; kills < ${1:-6}; ++kills)); do
  node=$((kills % 3 + 1))
  if ((kills % 2)); then cluster kill "$node"; else cluster kill "$node" --only serve; fi >/dev/null
  await_passes
  start "$node"
  healthy
done
touch enough
wait "${loads[@]}"
[ ! -e failed ] || fail "fio has found an error"

# What was acknowledged is on the disks of the two servers with epoll.
for node in 1 2 3; do cluster kill "$node" --only serve >/dev/null; done
start 2
start 3
for volume in uring epoll; do run_pass "$volume" "$(tail -n 1 "$volume.passes")" --verify_only; done
start 1
healthy
sp-compare >/dev/null
echo "$kills kills, $(cat ./*.passes | wc -l) verified passes over 16 MiB, and all copies are equal"
