#!/usr/bin/env bash
# upgrade_test.sh: a cluster that an earlier release made and left in the middle of its work opens whole: each file tests/data/cluster-*.tar.xz, by the programs
# of today. What is kept with it says what it holds. Its beacons copy their state, and raise it to the floor. Its servers then raise their disks.
# The cluster of level 8 goes through this twice more: everything is killed while some disks are raised and others are not, and its state is rebuilt from the disks.
#   upgrade_test.sh make FILE   makes one, with the programs of that release in front in PATH
# Each node has one disk. Volumes and snapshots have content, shared and discarded parts, and tags. Everything was killed at once, with writes in the logs.
# The cluster of level 7 has three nodes; it gets a fourth one here, and erasure coding. That of level 8 has four nodes, stripes, copies of the state, saved
# indexes, a saved state, and a volume and a snapshot in the trash. Those of levels 9 and 10 have the same, with node keys and disks of format 1.3.
# In that of level 11, the disks of nodes 1 and 2 also have journals with writes in them.
# shellcheck disable=SC1091,SC2016,SC2034,SC2154 # what one_cluster.sh and upgrades.sh set and use
set -euo pipefail
make=''
if [ "${1:-}" = make ]; then make=$(realpath "${2:?name the file}") BUILD=$(dirname "$(dirname "$(command -v sp-beacon)")"); export BUILD; fi
. "$(dirname "$0")/one_cluster.sh"
. "$(dirname "$0")/upgrades.sh"
port=28800 # is part of what a cluster knows; nothing else uses it

tags() { sp-volume list --json | jq -cS '[.[] | select(.name != "load") | {name, size, tags}] | sort'; }
has_coded() { sp-template status --json | jq -e --argjson mib "$1" 'any(.[]; .erasure.coded > $mib * 1048576)' >/dev/null; }

change() { # volume, command of qemu-io...
  local volume=$1 command commands=()
  for command in "${@:2}"; do commands+=(-c "$command"); done
  sp-attach "$volume" --socket "$dir/$volume.sock" >"$dir/$volume.log" 2>&1 &
  attach_pid=$!
  wait_for 'qemu-img info "nbd+unix:///$volume?socket=$dir/$volume.sock" >/dev/null 2>&1'
  qemu-io -f raw "${commands[@]}" "nbd+unix:///$volume?socket=$dir/$volume.sock" >/dev/null
  detach_load
}

make_cluster() {
  local trash_days=3650 block node small=()
  cluster up --nodes 4 --disks 1 --size 96M >/dev/null
  sp-template create coded --place-all demo --erasure 2+2 --erasure-after 100ms >/dev/null
  # Each block is unlike all others, and packs well.
  awk 'BEGIN { for (block = 0; block < 4096; ++block) printf "%-4095s\n", "block " block }' >"$dir/image"
  head -c 7M "$dir/image" >"$dir/plain"
  truncate -s 12M "$dir/plain"
  sp-volume import plain "$dir/plain" --template demo >/dev/null
  sp-volume import striped "$dir/image" --template coded >/dev/null
  sp-volume create grown --size 64M --template demo --tag vm=web1 --iops 5000 >/dev/null
  sp-volume create dropped --size 8M --template demo >/dev/null
  sp-snap create plain@first --tag kept=yes >/dev/null
  sp-snap clone plain@first copy >/dev/null
  change copy "write -P 7 1M 3M" "discard 6M 2M"
  change dropped "write -P 8 3M 2M"
  sp-snap create copy@second plain@second >/dev/null
  looks=2400 wait_for 'has_coded 7'
  # What is written from here on stays above the stripes.
  sp-template update coded --erasure-rate 0 >/dev/null

  # A server saves its index when it stops.
  cluster stop all
  sed -i "/^\[api\]$/a keep_deleted = \"${trash_days}d\"" "$SP_CONFIG"
  for node in 1 2; do
    sp-disk-init --as-journal --size 33M "$kept/journal${node}01" >/dev/null
    sed -i "/^\[node\.$node\]$/a journals = [\"$kept/journal${node}01\"]" "$SP_CONFIG"
  done
  cluster start all
  healthy
  for node in 1 2; do sp-disk journal "${node}01" "$kept/journal${node}01" >/dev/null; done
  printf '%s %s\n' "$(sum_of dropped)" dropped "$(sum_of plain@first)" plain@first >"$kept/trash"
  date -d "+$((trash_days - 1)) days" +%s >"$kept/trash_until"
  sp-volume delete dropped --yes >/dev/null
  sp-snap delete plain@first --yes >/dev/null
  sp-state save "$kept/saved-state" >/dev/null
  change striped "write -P 11 64k 8k" "discard 5M 64k" "write -P 12 9M 4k"
  for block in $(seq 40); do small+=("write -P $block ${block}M 4k"); done
  change grown "write -P 9 0 64k" "write -P 10 48M 1M" "${small[@]}"
  contents >"$kept/contents"
  tags >"$kept/tags"
  cluster kill all
  echo "$kept" >"$kept/was_at"
  rm -rf "$kept"/{run,log} "$kept"/state*/block*
  tar -C "$dir" --sparse --hole-detection=raw --owner=0 --group=0 -cf - cluster | xz >"$make"
}
if [ -n "$make" ]; then
  make_cluster
  exit
fi

is_whole() { # when
  diff "$kept/contents" <(contents) >&2 || fail "$1: not what was stored"
  diff "$kept/tags" <(tags) >&2 || fail "$1: volumes are described otherwise"
}

# What is read without a cluster: the disks, their copies of the state, the saved state.
check_stopped() {
  local place
  for place in "${disks[@]}"; do with_journal "$place" sp-disk-check >"$dir/check.log" || fail "$place is taken for damaged"; done
  [ -e "$kept/saved-state" ] || return 0
  for place in "${disks[@]}" "$kept/saved-state"; do
    with_journal "$place" sp-state show >"$dir/state.log" || fail "the state in $place cannot be read"
    grep -q striped "$dir/state.log" || fail "the state in $place lacks a volume"
  done
}

# The trash keeps nothing for more than ten years.
check_trash() {
  local sum deleted
  if [ ! -e "$kept/trash" ] || [ "$(date +%s)" -gt "$(cat "$kept/trash_until")" ]; then return 0; fi
  while read -r sum deleted; do
    "sp-$([[ $deleted == *@* ]] && echo snap || echo volume)" undelete "$deleted" >/dev/null
    [ "$(sum_of "$deleted")" = "$sum" ] || fail "$deleted has come out of the trash with other content"
  done <"$kept/trash"
}

# A fourth node comes, and the template is coded while one of its volumes is written to.
code_in_use() {
  local writer
  mkdir "$kept/state4"
  sed -n '/^\[node\.3\]$/,$p' "$SP_CONFIG" | sed -E 's/(node\.?|state|127\.0\.0\.)3/\14/; s,/301",/401",' >"$dir/fourth"
  cat "$dir/fourth" >>"$SP_CONFIG"
  sp-disk-init --node 4 --id 401 --size 96M --sparse "$kept/disks/401" >/dev/null
  sp-node add 4 node4 "127.0.0.4:$port" >/dev/null
  cluster start 4
  wait_for 'sp-placement add demo 401 >/dev/null 2>&1'
  sp-volume create busy --size 8M --template demo >/dev/null
  sp-bench busy --yes --reads 50 --depth 1 --ramp 0s --time 1s >"$dir/busy.log" 2>&1 &
  writer=$!
  sp-template update demo --erasure 2+2 --erasure-after 100ms >/dev/null
  wait "$writer" || fail "a volume in use has noticed the coding"
  sp-volume delete busy --now --yes >/dev/null
  looks=2400 wait_for 'has_coded 4'
  healthy
  is_whole coded
}

has_raised_disks() { [ "$(minors "${disks[@]}")" = "$newest_minor" ]; }

open_whole() { # when
  cluster start all
  healthy
  [ "$(level)" -eq "$least_level" ] || fail "$1: the cluster runs at level $(level)"
  is_whole "$1"
  looks=2400 wait_for has_raised_disks
}

# Under the names of a beacon's files, the copies are a state of the old level.
check_copies() { # level
  local state
  for state in "$kept"/state[0-9]; do
    if [ "$1" -ge "$least_level" ]; then
      [ ! -e "$state/beacon.log.before-raise" ] || fail "$state has a copy that nobody needs"
      continue
    fi
    mkdir -p "$dir/copy"
    ln -f "$state/beacon.log.before-raise" "$dir/copy/beacon.log"
    ln -f "$state/beacon.snapshot.before-raise" "$dir/copy/beacon.snapshot"
    sp-state show "$dir/copy/beacon.log" >"$dir/state.log" || fail "the copy in $state cannot be read"
    grep -qE "level $1\b" "$dir/state.log" || fail "the copy in $state is not of level $1"
  done
}

# Scripts of a cluster that began below level 8 rely on the careful rules.
check_rules() { # level
  local rules
  rules=$(sp-kv get sp-settings default-rules 2>/dev/null || true)
  [ "$rules" = "$([ "$1" -ge 8 ] || echo careful)" ] || fail "a cluster of level $1 has the default rules '$rules'"
}

raise_under_load() {
  create_load
  start_load
  sp-node raise-level "$newest_level" >/dev/null
  load_goes_on
  stop_load
  cluster stop all
}

# The last node is down, so its disk is not raised whenever the kill comes. The kill comes as soon as one superblock has changed.
start_and_kill() {
  local deadline=$((SECONDS + 120)) node
  for ((node = 1; node < ${#disks[@]}; ++node)); do cluster start "$node"; done
  while [ "$(minors "${disks[@]}")" = "$old_minor" ]; do [ "$SECONDS" -lt "$deadline" ] || fail "no disk is raised"; done
  cluster kill all
  [ "$(minors "${disks[@]}")" = "$old_minor $newest_minor" ] || fail "the kill has not met disks of both formats"
  check_stopped
}

start_again() { # when
  cluster start all
  healthy
  check_load
  is_whole "$1"
}

mapfile -t archives < <(printf '%s\n' "$root"/tests/data/cluster-*.tar.xz | sort -V)
for archive in "${archives[@]}"; do
  old_level=${archive##*-}
  unpack "$archive"
  check_stopped
  open_whole "as it was"
  check_copies "${old_level%%.*}"
  check_rules "${old_level%%.*}"
  raise_under_load
  start_again "raised and started again"
  [ "${#disks[@]}" -gt 3 ] || code_in_use
  check_trash
  check_and_stop
  jq -e '.[0] | .stripes > 0 and .degraded == 0' "$dir/compare.log" >/dev/null || fail "no stripes were compared"
  echo "$(basename "$archive"): whole, and raised under load"
done

unpack "$root/tests/data/cluster-level-8.tar.xz"
start_and_kill
open_whole "killed while it was raised"
check_trash
check_and_stop
echo "cluster-level-8.tar.xz: whole after everything was killed while it was raised"

unpack "$root/tests/data/cluster-level-8.tar.xz"
rm "$kept"/state*/{beacon.*,state.db*}
sp-state rebuild --from "$kept/disks" --plan "$dir/plan" >"$dir/rebuild.log"
sp-state apply "$dir/plan" --yes >/dev/null
open_whole rebuilt
check_and_stop
echo "cluster-level-8.tar.xz: whole with a state that was rebuilt from its disks"
