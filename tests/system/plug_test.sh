#!/usr/bin/env bash
# plug_test.sh: sp-bench --record and --check on real processes. Node 4 records, and the others are killed.
# A drive that lies is a disk file that returns to an earlier state. The full file system needs root.
# shellcheck disable=SC1091,SC2016,SC2154 # what one_cluster.sh sets
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
export SP_NODE=4
recorder='' round=0
leave() { [ -z "$recorder" ] || kill -9 "$recorder"; }
cluster up --nodes 3 --disks 1 --size 128M --others 1 --no-devices >/dev/null

record() { # options
  volume=v$((++round)) file=$dir/record$round
  sp-status --wait healthy --timeout 120s >/dev/null
  sp-volume create "$volume" --size 8M --template demo >/dev/null
  sp-bench "$volume" --record "$file" --depth 4 "$@" >"$dir/recorder.log" 2>&1 &
  recorder=$!
  await_writes
}
noted() { grep -cs ^acknowledged "$file" || true; }
await_writes() {
  local before
  before=$(noted)
  wait_for "[[ \$(noted) -gt $((before + 3)) ]]"
}
end_recorder() { # signal
  kill -s "$1" "$recorder"
  wait "$recorder" || [ "$1" = KILL ] || fail "the recorder: $(cat "$dir/recorder.log")"
  recorder=''
}
servers() { for node; do cat "$dir/cluster/run/serve$node.pid"; done; }
begin_to_lie() { # nodes
  servers "$@" | xargs kill -STOP
  for node; do cp --sparse=always "$dir/cluster/disks/${node}01" "$dir/earlier$node"; done
  servers "$@" | xargs kill -CONT
  sp-status --wait healthy --timeout 120s >/dev/null
  await_writes
}
cut_power() { for node; do cat "$dir/cluster/run/"*[a-z]"$node.pid"; done | xargs kill -9; }
power_on() { # nodes
  for node; do
    cluster kill "$node" >/dev/null
    [ ! -e "$dir/earlier$node" ] || mv "$dir/earlier$node" "$dir/cluster/disks/${node}01"
  done
  if [ $# = 3 ]; then cluster start all; else cluster start "$1"; fi >/dev/null
}
check() { # exit code, results of the disks, states of the faulty writes as a pattern
  local code=0
  sp-bench "$volume" --check "$file" --json >"$dir/check.log" || code=$?
  same "$code $(jq -r '[.disks[].result] | join(" ")' "$dir/check.log")" "$1 $2"
  [[ $(jq -r '[.writes[].state] | unique | join(" ")' "$dir/check.log") =~ ^($3)$ ]] || fail "other faulty writes"
}

step "honest drives, and a recorder that ends by itself"
record --timeout 5s
refused 4 'still runs' sp-bench "$volume" --check "$file"
cut_power 1 2 3
wait "$recorder"
recorder=''
power_on 1 2 3
check 0 'kept kept kept' ''
refused 2 'another volume' sh -c "sp-volume create other --size 8M --template demo && sp-bench other --check $file"

step "a disk that does not return, and a killed recorder"
record --block 64K
cut_power 3
wait_for "grep -q '^silent [0-9]* 301' $file"
end_recorder KILL
refused 4 'are not in service: 301' sp-bench "$volume" --check "$file" --timeout 5s
power_on 3
check 0 'untested untested kept' ''

step "a full file system"
mkdir "$dir/small"
volume=other file=$dir/record0
refused 1 'ends early' unshare -m sh -c "mount -t tmpfs -o size=4k tmpfs $dir/small &&
  sp-bench other --record $dir/small/record; code=\$?; cp $dir/small/record $file; exit \$code"
check 0 'untested untested untested' ''

step "one drive lies, and the others repair it"
record
begin_to_lie 2
cut_power 2
end_recorder TERM
power_on 2
sp-status --wait healthy --timeout 120s >/dev/null
check 9 'untested lost untested' ''

step "all drives lie"
record
begin_to_lie 1 2 3
cut_power 1 2 3
end_recorder TERM
power_on 1 2 3
check 9 'lost lost lost' 'old|missing|missing old'
same "$(jq -r '.writes[0].disks' "$dir/check.log")" 101,201,301
step "passed: $(jq -c '{acknowledged, faulty}' "$dir/check.log")"
