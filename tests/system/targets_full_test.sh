#!/usr/bin/env bash
# targets_full_test.sh: what hosts hear from a full cluster, over iSCSI (libiscsi) and NVMe/TCP, with and without 'sp-target export --wait-for-room'.
# shellcheck disable=SC1091,SC2016,SC2154 # what one_cluster.sh sets and evaluates
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
leave() { jobs -p | xargs -r kill 2>/dev/null; }
name_of() { sp-target exports --json | jq -r --arg volume "$1" '.[] | select(.volume == $volume).name'; }
url_of() { echo "iscsi://127.0.0.1:$((port + 300))/$(name_of "$1")/0"; }
senses() { if timeout 60 "$build/tests/system/reserve_tool" iqn.2026-01.test:esx "$(url_of "$1")" retry 2>/dev/null; then echo good; fi | xargs; }
waits() { cat "$dir"/cluster/log/*"$1"*.log | grep -c 'writes wait for free space.*why'; }
set_wait() { sp-target export "${@:2}" --wait-for-room "$1" >/dev/null; }

cluster up --nodes 1 --disks 1 --size 128M --memory --targets >/dev/null
{
  sp-target add-group san --protocol iscsi
  sp-target add-group fast --protocol nvmf
  sp-target add-portal san "127.0.0.1:$((port + 300))" --node 1 --fixed
  sp-target add-portal fast "127.0.0.1:$((port + 301))" --node 1 --fixed
  for volume in filler store plain nvme; do sp-volume create "$volume" --size 256M --template demo; done
  sp-target export filler plain --group san --all-hosts --wait-for-room 0
  sp-target export store --group san --all-hosts
  sp-target export nvme --group fast --all-hosts
} >/dev/null
code=0
set_wait soon store 2>/dev/null || code=$?
[ "$code" -eq 2 ] || fail "a wrong duration gives exit code $code"
set_wait default plain
[ "$(senses filler)" = good ] || fail "an empty cluster warns"

# Small writes take the space that large ones leave.
{ seq -f 'write %gM 1M' 0 127; seq -f 'write %gk 4k' 131072 4 135168; } | timeout 60 qemu-io -f raw "$(url_of filler)" >"$dir/fill.log" 2>&1 || :
grep -q 'No space' "$dir/fill.log" || fail "QEMU is not told that the disks are full"

senses plain >"$dir/plain" &
timeout 60 "$build/tests/system/nvme_load" "$(name_of nvme)" "127.0.0.1:$((port + 301))" >"$dir/nvme.log" 2>&1 &
wait_for '[ "$(waits iscsi) $(waits nvmf)" = "1 1" ]'
set_wait 0 store
set_wait 0 nvme
wait_for '[ "$(senses store)" = "06/3807 07/2707" ]'
wait_for 'grep -q "the verdict is 9$" "$dir/nvme.log"' # target::Verdict::no_space

[ ! -s "$dir/plain" ] || fail "an export without the setting does not wait: $(cat "$dir/plain")"
timeout 60 qemu-io -f raw -d unmap -c 'discard 0 128M' "$(url_of filler)" >"$dir/fill.log" 2>&1
wait_for '[ "$(cat "$dir/plain")" = good ]'
set_wait forever plain # a new watch makes the service look now
wait_for '[ "$(senses store)" = good ]'
echo "$name: hosts are warned, are refused, and go on"
