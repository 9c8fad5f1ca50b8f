#!/usr/bin/env bash
# state_test.sh: the agreed state is lost, and had back with sp-disk-scan and sp-state alone: on two of three beacons; on all of them; and with all nodes but one disk,
# the configuration too. Each time volumes and snapshots hold what they held.
# shellcheck disable=SC1091,SC2154 # what one_cluster.sh sets
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
c=$dir/cluster

begin() { # node...: its services without block devices
  local node service
  for node in "$@"; do
    for service in beacon serve mgmt; do
      setsid "sp-$service" --node "$node" >>"$c/log/$service$node.log" 2>&1 </dev/null &
      echo $! >"$c/run/$service$node.pid"
      disown
    done
  done
}
end_all() { # signal: all services that were started here, by their numbers
  local file pid
  for file in "$c"/run/*.pid; do kill -s "$1" "$(cat "$file")" 2>/dev/null || true; done
  for file in "$c"/run/*.pid; do
    pid=$(cat "$file")
    wait_for "! kill -0 $pid 2>/dev/null || grep -q '^State:.Z' /proc/$pid/status 2>/dev/null"
    rm "$file"
  done
}
cluster() { # as in one_cluster.sh, but for its end
  if [ "$1" = down ]; then end_all KILL; else "$root/examples/local-cluster.sh" "$@" --dir "$c" --port-base "$port" --devices "$dir/dev"; fi
}
same() { # all that there was is there
  local name
  for name in raw raw@monday; do
    sp-volume export "$name" "$dir/out" --overwrite --timeout 60s >/dev/null
    cmp "$dir/out" "$dir/$name.img" || fail "$1: $name has another content"
  done
}

cluster up --nodes 3 --disks 1 --size 256M >/dev/null
head -c 8M /dev/urandom >"$dir/raw@monday.img"
sp-volume import raw "$dir/raw@monday.img" --template demo >/dev/null
sp-snap create raw@monday >/dev/null
sp-state save "$dir/saved"
[ "$(stat -c %a "$dir/saved")" = 600 ] || fail "others may read a saved state, which has the secrets of hosts"
(umask 022 && sp-state save >"$dir/redirected")
[ "$(stat -c %a "$dir/redirected")" = 600 ] || fail "others may read a state that was saved to standard output"
ln -s far/state "$dir/link"
! sp-state save "$dir/link" 2>/dev/null || fail "a state is saved through a link into a folder that is not there"
mkdir "$dir/far"
sp-state save "$dir/link"
{ [ -L "$dir/link" ] && [ -s "$dir/far/state" ]; } || fail "the link was replaced"
sp-disk-init --id 999 --size 256M "$dir/spare.img" >/dev/null
refused 5 "a disk of a cluster" sp-state save --overwrite "$dir/spare.img"
refused 5 "a disk of a cluster" sp-volume export raw "$dir/spare.img" --overwrite
rm "$dir/spare.img"
sp-volume create young --size 8M --template demo >/dev/null
sp-volume export raw "$dir/raw.img" >/dev/null
sp-state save "$dir/newer"
[ "$(sp-state diff "$dir/saved" "$dir/newer" --format=tsv --no-header | grep -v '^changed.cluster' | cut -f1,2,4)" = "$(printf 'added\tvolume\tyoung')" ] ||
  fail "diff says: $(sp-state diff "$dir/saved" "$dir/newer")"
refused 5 "in use" sp-state rebuild --from "$c/state1" --plan "$dir/plan"

# The state of node 2 is gone, that of node 3 cannot be reached.
end_all KILL
rm -rf "$c/state2" "$dir/old3"
mv "$c/state3" "$dir/old3"
mkdir "$c/state2" "$c/state3"
sp-state rebuild --from "$c/state1" --from "$c/disks/101" --plan "$dir/plan" >"$dir/rebuild.log"
grep -q "^voter *node 1" "$dir/rebuild.log" || fail "who votes? $(cat "$dir/rebuild.log")"
refused 5 "this is node 2" sp-state apply "$dir/plan" --yes --node 2
sp-state apply "$dir/plan" --yes >/dev/null
refused 5 "was applied" sp-state apply "$dir/plan" --yes
begin 1 2 3
sp-status --wait healthy --timeout 60s >/dev/null
same "after the loss of two beacons"
# Node 3 comes back with what it had.
kill "$(cat "$c/run/beacon3.pid")"
wait_for "! kill -0 $(cat "$c/run/beacon3.pid") 2>/dev/null"
rm -rf "$c/state3"
mv "$dir/old3" "$c/state3"
timeout 60 sp-beacon --node 3 >>"$c/log/beacon3.log" 2>&1 && fail "a beacon of the old life ended well" || code=$?
[ "$code" -eq 5 ] && grep -q "beacon.log of incarnation 1; move that file away" "$c/log/beacon3.log" || fail "the old beacon ended with $code"
rm "$c/state3/beacon.log"

# No beacon has a state any more. The servers ended first, and a client that runs on has seen that.
sp-attach raw --socket "$dir/survivor" >"$c/log/survivor.log" 2>&1 &
survivor=$!
wait_for "qemu-io -f raw -c 'write -P 4 0 4k' 'nbd+unix:///raw?socket=$dir/survivor' >/dev/null 2>&1"
cat "$c"/run/serve[123].pid | xargs kill -s KILL
wait_for 'grep -q "101, 201, 301" <(sp-status --timeout 2s 2>&1)'
end_all KILL
rm -rf "$c"/state[123]
mkdir "$c"/state{1,2,3}
sp-state save --from "$c/disks/201" --from "$c/disks/301" "$dir/others"
sp-state rebuild --from "$c/disks/101" --from "$dir/others" --plan "$dir/plan" --overwrite >/dev/null
sp-state apply "$dir/plan" --yes >/dev/null
begin 1 2 3
sp-status --wait healthy --timeout 60s >/dev/null
timeout 60 qemu-io -f raw -c 'write -P 5 0 1M' "nbd+unix:///raw?socket=$dir/survivor" >/dev/null ||
  fail "the client does not go on: $(cat "$c/log/survivor.log")"
qemu-io -f raw -c 'write -P 5 0 1M' "$dir/raw.img" >/dev/null
kill "$survivor"
wait "$survivor"
same "after the loss of all beacons"
sp-volume show young >/dev/null

# A rebuild from disk 101 alone, which has missed a write. The second one takes the others in, and the write is back.
kill "$(cat "$c/run/serve1.pid")"
wait_for "sp-state show $c/disks/101 >/dev/null 2>&1"
sp-attach raw --socket "$dir/nbd" >/dev/null 2>&1 &
wait_for "qemu-io -f raw -c 'write -P 7 0 8M' 'nbd+unix:///raw?socket=$dir/nbd' >/dev/null 2>&1"
kill $!
wait $!
qemu-io -f raw -c 'write -P 7 0 8M' "$dir/raw.img" >/dev/null
end_all TERM
rm -rf "$c"/state[123]
mkdir "$c"/state{1,2,3}
sp-state rebuild --from "$c/disks/101" --plan "$dir/plan" --overwrite >/dev/null
sp-state apply "$dir/plan" --yes >/dev/null
begin 1 2 3
wait_for 'grep -q "disks 201, 301 are refused" <(sp-status --timeout 2s 2>&1)'
end_all TERM
rm -rf "$c"/state[23]
mkdir "$c"/state{2,3}
sp-state rebuild --from "$c/state1" --from "$c/disks" --plan "$dir/plan" --overwrite >"$dir/rebuild.log"
grep -q "^taken in *disk 201, 301" "$dir/rebuild.log" || fail "the second rebuild says: $(cat "$dir/rebuild.log")"
sp-state apply "$dir/plan" --yes >/dev/null
begin 1 2 3
sp-status --wait healthy --timeout 60s >/dev/null
same "after a second rebuild"
sp-compare >/dev/null

# Only a disk of node 3 is left.
end_all TERM
mkdir "$dir/left"
mv "$c/disks/301" "$dir/left/bay1"
rm -rf "$c/sp.toml" "$c/key" "$c/token" "$c/disks" "$c"/state[123]
export SP_NODE=3
[ "$(sp-disk-scan "$dir/left" --format=tsv --no-header | cut -f2,5,10)" = "$(printf '301\t5\tyes')" ] || fail "scan: $(sp-disk-scan "$dir/left")"
(umask 077 && openssl rand -hex 32 >"$c/key" && openssl rand -hex 16 >"$c/token")
sp-disk-scan --toml "$dir/left" | sed "s,/etc/sp/,$c/,; s,/var/lib/sp,$c/state3,; s,/dev/storpool,$dir/dev," >"$c/sp.toml"
mkdir "$c/state3"
sp-state rebuild --from "$dir/left" --plan "$dir/plan" --overwrite >/dev/null
sp-state apply "$dir/plan" --yes >/dev/null
begin 3
wait_for 'sp-volume list --timeout 2s >/dev/null 2>&1'
sp-template update demo --min-copies 1 >/dev/null
same "after the loss of all but one disk"
sp-volume import again "$dir/raw.img" --template demo --timeout 60s >/dev/null
echo "state_test: ok"
