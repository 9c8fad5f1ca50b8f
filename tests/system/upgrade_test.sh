#!/usr/bin/env bash
# upgrade_test.sh: a cluster that an earlier release made and left in the middle of its work opens whole: each file tests/data/cluster-*.tar.xz, by the programs
# of today. What is kept with it says what it holds. Then it gets a fourth node, and erasure coding.
#   upgrade_test.sh make FILE   makes one, with the programs of that release in front in PATH
# Three nodes with a disk each. Volumes and snapshots with content, shared and discarded parts, tags; everything was killed at once, with writes in the logs.
# shellcheck disable=SC1091,SC2016,SC2034,SC2154 # what one_cluster.sh sets and uses
set -euo pipefail
make=''
if [ "${1:-}" = make ]; then make=$(realpath "${2:?name the file}") BUILD=$(dirname "$(dirname "$(command -v sp-beacon)")"); export BUILD; fi
. "$(dirname "$0")/one_cluster.sh"
port=28800 # is part of what a cluster knows; nothing else uses it

# Every volume and snapshot with its size and the sum of its content.
contents() {
  { sp-volume list --format=tsv --no-header | cut -f1; sp-snap list --format=tsv --no-header | cut -f1; } | sort |
    while read -r name; do printf '%s %s\n' "$(sp-volume export "$name" - --timeout 60s | sha256sum | cut -c1-64)" "$name"; done
}
tags() { sp-volume list --json | jq -cS '[.[] | {name, size, tags}] | sort'; }

if [ -n "$make" ]; then
  cluster up --nodes 3 --disks 1 --size 96M >/dev/null
  seq -f 'line %.0f' 1000000 >"$dir/plain"
  truncate -s 12M "$dir/plain"
  sp-volume import plain "$dir/plain" --template demo >/dev/null
  sp-volume create grown --size 1G --template demo --tag vm=web1 --iops 5000 >/dev/null
  sp-snap create plain@first --tag kept=yes >/dev/null
  sp-snap clone plain@first copy >/dev/null
  sp-attach copy --socket "$dir/copy.sock" >"$dir/copy.log" 2>&1 &
  sp-attach grown --socket "$dir/grown.sock" >"$dir/grown.log" 2>&1 &
  wait_for '[ -S "$dir/copy.sock" ] && [ -S "$dir/grown.sock" ]'
  qemu-io -f raw -c "write -P 7 1M 3M" -c "discard 6M 2M" "nbd+unix:///copy?socket=$dir/copy.sock" >/dev/null
  sp-snap create copy@second plain@second >/dev/null
  qemu-io -f raw -c "write -P 9 0 64k" -c "write -P 10 512M 1M" "nbd+unix:///grown?socket=$dir/grown.sock" >/dev/null
  pkill -TERM -f -- "--socket $dir/"
  wait
  sp-snap delete plain@first --yes >/dev/null
  contents >"$dir/cluster/contents"
  tags >"$dir/cluster/tags"
  cluster kill all
  echo "$dir/cluster" >"$dir/cluster/was_at"
  rm -rf "$dir"/cluster/{run,log} "$dir"/cluster/state*/block*
  tar -C "$dir" --sparse --hole-detection=raw --owner=0 --group=0 -cf - cluster | xz >"$make"
  exit
fi

# A fourth node comes, and the template is coded while one of its volumes is written to.
code_in_use() {
  local writer
  mkdir "$dir/cluster/state4"
  sed -n '/^\[node\.3\]$/,$p' "$SP_CONFIG" | sed -E 's/(node\.?|state|127\.0\.0\.)3/\14/; s,/301",/401",' >"$dir/fourth"
  cat "$dir/fourth" >>"$SP_CONFIG"
  sp-disk-init --node 4 --id 401 --size 96M --sparse "$dir/cluster/disks/401" >/dev/null
  sp-node add 4 node4 "127.0.0.4:$port" >/dev/null
  cluster start 4
  wait_for 'sp-placement add demo 401 >/dev/null 2>&1'
  sp-volume create busy --size 8M --template demo >/dev/null
  sp-bench busy --yes --reads 50 --depth 1 --ramp 0s --time 1s >"$dir/busy.log" 2>&1 &
  writer=$!
  sp-template update demo --erasure 2+2 --erasure-after 100ms >/dev/null
  wait "$writer" || fail "a volume in use has noticed the coding"
  sp-volume delete busy --now --yes >/dev/null
  looks=2400 wait_for 'sp-template status --json | jq -e ".[0].erasure.coded > 4 * 1048576" >/dev/null'
  sp-status --wait healthy --timeout 120s >/dev/null
  diff "$dir/cluster/contents" <(contents) >&2 || fail "coded: not what was stored"
}

for kept in "$root"/tests/data/cluster-*.tar.xz; do
  tar -C "$dir" --sparse -xf "$kept"
  sed -i "s,$(cat "$dir/cluster/was_at"),$dir/cluster," "$dir/cluster/sp.toml"
  sed -i "s,^block_dir = .*/,block_dir = \"$dir/," "$dir/cluster/sp.toml"
  mkdir -p "$dir"/cluster/{run,log}
  cluster start all
  sp-status --wait healthy --timeout 120s >/dev/null
  for round in "as it was" "after the level was raised and all was started again"; do
    diff "$dir/cluster/contents" <(contents) >&2 || fail "$(basename "$kept"), $round: not what was stored"
    diff "$dir/cluster/tags" <(tags) >&2 || fail "$(basename "$kept"), $round: volumes are described otherwise"
    [ "$round" = "as it was" ] || break
    sp-node raise-level "$(sed -nE 's/.*feature_level_newest = ([0-9]+).*/\1/p' "$root/lib/base/versions.h")" >/dev/null
    cluster stop all
    cluster start all
    sp-status --wait healthy --timeout 120s >/dev/null
  done
  code_in_use
  looks=20 wait_for 'sp-compare >/dev/null' # copies differ for a moment while they are given back
  cluster stop all
  for disk in "$dir"/cluster/disks/*; do sp-disk-check "$disk" >/dev/null || fail "$disk is damaged"; done
  rm -rf "$dir/cluster"
  echo "$(basename "$kept"): whole"
done
