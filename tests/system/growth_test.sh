#!/usr/bin/env bash
# growth_test.sh: the cluster that version 0.1.0 has left in tests/data grows from 4 disks to 48, under a load that verifies. Its templates, one of them erasure
# coded, get more disk sets by themselves. Then a disk and a node fail, and the cluster returns to three copies without a command. `make soak` runs it.
# OLD=FOLDER: the programs of an earlier release in that folder make the cluster instead, on 3 disks. That is too few for erasure coding.
# shellcheck disable=SC1091,SC2016,SC2034,SC2154 # what one_cluster.sh and upgrades.sh set and use
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
. "$(dirname "$0")/upgrades.sh"
port=28800 # is part of what the cluster knows
looks=12000

is_whole() { diff "$kept/contents" <(contents) >&2 || fail "$1: not what was stored"; }
sets_are() { { sp-status --json || true; } | jq -e ".sets | $1" >/dev/null; }
api() { curl -sS --noproxy '*' -H "Authorization: Storpool v1:$(cat "$kept/token")" "http://127.0.0.1:$((port + 1))/ctrl/1.0/$1"; }

add_node() { # number, count of disks
  local node=$1 disk ids=()
  mapfile -t ids < <(seq $((node * 100 + 1)) $((node * 100 + $2)))
  mkdir "$kept/state$node"
  {
    printf '\n[node.%d]\nname = "node%d"\naddress = "127.0.0.%d"\nbeacon_port = %d\n' "$node" "$node" "$node" "$port"
    printf 'state_dir = "%s/state%d"\nblock_dir = "%s/dev-node%d"\nmgmt = true\n' "$kept" "$node" "$dir" "$node"
    printf '[node.%d.server.1]\nport = %d\ndisks = [%s]\n' "$node" $((port + 11)) "$(printf "\"$kept/disks/%d\"," "${ids[@]}" | sed 's/,$//')"
  } >>"$SP_CONFIG"
  for disk in "${ids[@]}"; do sp-disk-init --node "$node" --id "$disk" --size 96M --sparse "$kept/disks/$disk" >/dev/null; done
  sp-node add "$node" "node$node" "127.0.0.$node:$port" >/dev/null
  cluster start "$node"
  wait_for 'sp-placement add demo "${ids[@]}" >"$dir/add.log" 2>&1'
}

create_on_three_disks() {
  local PATH=$OLD/bin:$OLD:$PATH
  [ -x "$OLD/sp-serve" ] || [ -x "$OLD/bin/sp-serve" ] || fail "OLD: there is no sp-serve in $OLD"
  cluster up --nodes 3 --disks 1 --size 96M >/dev/null
  [ "$(level)" -lt "$newest_level" ] || fail "OLD: name the programs of an earlier release"
  head -c 16M /dev/urandom >"$dir/image"
  sp-volume import plain "$dir/image" --template demo >/dev/null
  sp-snap create plain@first >/dev/null
  contents >"$kept/contents"
  cluster stop all
}

if [ -n "${OLD:-}" ]; then
  OLD=$(realpath -m "$OLD")
  create_on_three_disks
  coded='' new_disks=(1 7 7 7 7 8 8) node=4
else
  unpack "$root/tests/data/cluster-level-8.tar.xz"
  coded=striped new_disks=(7 7 7 7 8 8) node=5
fi
cluster start all
healthy
create_load
start_load
sp-node raise-level "$newest_level" >/dev/null
[ -z "$coded" ] || sp-template update coded --erasure-rate 100M >/dev/null

for count in "${new_disks[@]}"; do
  add_node $((node++)) "$count"
  load_goes_on
done
wait_for 'sp-template sets --json | jq -e "all(.[]; .diskSets == 512 and .disks == 48)" >/dev/null'
wait_for 'sets_are ".migrating + .recovering + .degraded + .waiting == 0"'
load_goes_on
is_whole "with 48 disks"
[ -z "$coded" ] || wait_for 'sp-template status --json | jq -e "any(.[]; .erasure.coded > 7 * 1048576)" >/dev/null'
group=$(api Volume/load | jq '.data[0].vagId')
api "VagList/$group" | jq .data.targetDiskSets >"$dir/sets.log"
[ "$(jq '[.[][0]] | unique | length' "$dir/sets.log")" -eq 48 ] || fail "some disks answer no reads"
# The share of all space that is used when the first disk is full. The old disks have another size.
usable=$(api DisksList | jq --slurpfile sets "$dir/sets.log" '($sets[0] | flatten) as $copies | .data as $disks |
  ($copies | group_by(.) | map($disks[.[0] | tostring].sectorsCount / length) | min) * ($copies | length) * 100 / ([$disks[].sectorsCount] | add) | floor')
[ "$usable" -ge 95 ] || fail "only $usable % of the space is usable: $(jq -c 'flatten | group_by(.) | map(length)' "$dir/sets.log")"
echo "from 128 to 512 disk sets, $usable % usable: whole, after $(written) writes"

sp-disk healing --after 10s >/dev/null
for failure in "break 501" "kill 10"; do
  # shellcheck disable=SC2086 # two words
  cluster $failure
  wait_for 'sets_are ".degraded > 0"'
  load_goes_on
  wait_for 'sets_are ".recovering + .degraded + .waiting == 0"'
  is_whole "after '$failure'"
  echo "after '$failure': three copies again, after $(written) writes"
done
stop_load
check_load

cluster stop all
mapfile -t left < <(printf '%s\n' "$kept"/disks/* | grep -vE '/(501|10..)$')
for disk in "${left[@]}"; do sp-disk-check "$disk" >"$dir/check.log" || fail "$disk is damaged"; done
for volume in plain $coded; do
  sp-disk-read "$volume" "${left[@]}" >"$dir/$volume.image" 2>"$dir/read.log" || fail "$volume cannot be read from the disks"
  grep -qx "$(sha256sum <"$dir/$volume.image" | cut -c1-64) $volume" "$kept/contents" || fail "the disks have other content for $volume"
done
