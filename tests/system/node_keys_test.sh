#!/usr/bin/env bash
# node_keys_test.sh: the procedures of sp-node-keys(7) on real processes with two networks. Under a verifying load, node keys become required and rotate, and
# a node is confined, revoked and invited again. Then a node loses its key, and the state is rebuilt.
#   node_keys_test.sh all     also a node that is down during four rotations
# shellcheck disable=SC1091,SC2016,SC2034,SC2154 # what one_cluster.sh and upgrades.sh set and use
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
. "$(dirname "$0")/upgrades.sh"

key_column() { sp-node keys --format=tsv --no-header | cut -f"$1" | paste -sd' '; }
all_enrolled() { [ "$(key_column 3)" = "enrolled enrolled enrolled enrolled" ]; }
is_down() { sp-node list --json | jq -e --argjson node "$1" 'any(.[]; .id == $node and .status == "down")' >/dev/null; }

# Both ends of the TCP connections between node 3 and other nodes: program, network, inode. Other tests use the same addresses.
sockets_of_node_3() {
  ss -Htnpe state established | awk -v pids="pid=($(cat "$kept"/run/*.pid | paste -sd'|')|$attach_pid)," '
    $5 ~ pids && ($3 ~ /\.3:/) != ($4 ~ /\.3:/) && match($0, /ino:[0-9]+/) {
      split($5, process, "\""); split($3, address, ".")
      print process[2], address[3], substr($0, RSTART, RLENGTH)
    }'
}
record_sockets() {
  local kind
  sockets_of_node_3 >"$dir/sockets"
  for kind in sp-{beacon,serve}' '{0,1}; do grep -q "^$kind " "$dir/sockets" || return 1; done
}
recorded_sockets_are_closed() {
  local open
  open=$(sockets_of_node_3) || fail "cannot list the connections"
  ! grep -xFf "$dir/sockets" <<<"$open" >"$dir/open-sockets.log"
}

test_long_absence() {
  local node pid rotations
  cluster stop 3
  wait_for 'is_down 3'
  for _ in 1 2 3 4; do # wire::own_keys_max
    rotations=()
    for node in 1 2 4; do
      sp-node rotate-key "$node" >/dev/null &
      rotations+=($!)
    done
    for pid in "${rotations[@]}"; do wait "$pid"; done
  done
  : >"$kept/log/beacon3.log"
  cluster start 3
  wait_for 'grep -q "node [12] has no node key that the cluster trusts" "$kept/log/beacon3.log"'
  is_down 3 || fail "node 3 is up, though it knows no key of its peers"
  cp "$kept"/state{1,3}/keys/trust
  healthy
  load_goes_on
}

cluster up --nodes 3 --others 1 --disks 1 --size 256M --networks 2 >/dev/null
wait_for all_enrolled
create_load
start_load

[[ $(key_column 5) == "$(sp-node keys --own --format=tsv --no-header | cut -f2) "* ]] || fail "the fingerprints of node 1 differ"
[ "$(stat -c %a "$kept/state1/keys/node.key")" = 640 ] || fail "the mode of the private key"
sp-security settings --json | jq -e '.dataEncrypted and (.nodeKeysRequired | not)' >/dev/null || fail "the settings of a new cluster"
refused 1 "all volumes are open to node 4" sp-security check
sp-security require wire >/dev/null
mv "$kept/key" "$dir/old-key"

before=$(key_column 5)
sp-security encrypt-data no >/dev/null
sp-node rotate-key --all >/dev/null
sp-security encrypt-data yes >/dev/null
load_goes_on
for fingerprint in $before; do
  [[ $(key_column 5) != *"$fingerprint"* ]] || fail "a key is still valid after its rotation"
done

refused 5 "uses the role voter" sp-node roles 2 client
refused 2 "is not a role" sp-node roles 4 hypervisor
sp-volume create other --size 1M --template demo >/dev/null
sp-volume export other - --node 4 >/dev/null
sp-node roles node4 client >/dev/null
refused 8 "node 4 is confined" sp-volume export other - --node 4

refused 5 "needs no ticket" sp-node invite 3
wait_for record_sockets
started_ms=$(date +%s%3N)
sp-node revoke 3 3 >/dev/null
wait_for recorded_sockets_are_closed
echo "$name: $(wc -l <"$dir/sockets") sockets were closed $(($(date +%s%3N) - started_ms)) ms after the start of sp-node revoke"
wait_for 'is_down 3'
wait_for 'grep -q "node 3 is revoked" "$kept/log/beacon3.log"'
load_goes_on
refused 5 "no quorum" sp-node revoke 2 2 --force
(umask 077 && sp-node invite 3 >"$dir/ticket")
refused 5 "the ticket is for node 3" sp-node join "$dir/ticket"
head -n -2 "$dir/ticket" | refused 2 "not a complete ticket" sp-node join - --node 3
{ printf '\xef\xbb\xbf' && sed 's/$/\r/' "$dir/ticket"; } | sp-node join - --node 3 >/dev/null

# A node that has lost its key gets nowhere with the cluster key.
cluster kill 4
rm -r "$kept/state4"/*
cp -p "$dir/old-key" "$kept/key"
cluster start 4
wait_for 'grep -q "node 4 has no node key that the cluster trusts" "$kept/log/beacon4.log"'
cluster stop 4
rm "$kept/key"
wait_for 'is_down 4'
sp-node invite 4 | sp-node join - --node 4 >/dev/null
cluster start 4
wait_for all_enrolled
healthy
refused 5 "nothing was changed" sp-node join "$dir/ticket" --node 3
load_goes_on
[ "${1:-}" != all ] || test_long_absence

kill_everything
cluster start all
healthy
check_load

cluster stop all
rm -r "$kept"/state[12]/* "$kept"/state[34]/beacon.*
(umask 077 && openssl rand -hex 32 >"$kept/key")
rm -f "$kept"/state*/keys/trust
sp-state rebuild --sole-voter 1 --plan "$dir/plan" --from="$kept"/disks/{1,2,3}01 >"$dir/rebuild.log" 2>&1
grep -q 'sp-node-keys(7)' "$dir/rebuild.log" || fail "the rebuild does not mention the keys"
sp-state apply "$dir/plan" --yes >/dev/null
cluster start all
healthy
wait_for all_enrolled
[[ $(key_column 4) == *" client" ]] || fail "the rebuild has lost the roles of node 4"
sp-security require wire >/dev/null
check_load
