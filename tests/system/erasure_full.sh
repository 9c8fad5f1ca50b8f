#!/usr/bin/env bash
# erasure_full.sh: a volume is written and coded, 2+2, until the disks are full and coding makes no more room. Discards in coded data go on, though each writes
# a note before it frees anything; what they leave is whole. SIZE (256M): of each disk.
# shellcheck disable=SC1091,SC2016,SC2154 # what one_cluster.sh sets and evaluates
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
leave() { [ -z "${attached:-}" ] || kill "$attached"; }
url="nbd+unix:///data?socket=$dir/nbd"
# One command of qemu-io for each MiB; %d is its place, in KiB.
each_mib() { # first, count, offset in KiB, command
  seq $(($1 * 1024 + $3)) 1024 $((($1 + $2) * 1024 - 1)) | sed "s/.*/${4/\%d/\&}/" | qemu-io -f raw -d unmap "$url" >"$dir/io.log" 2>&1 || true
}
count() { grep -c "$1" "$dir/io.log" || true; }
erasure() { sp-template status --json | jq -e ".[] | select(.name == \"demo\").erasure | $1" >/dev/null; }

cluster up --nodes 4 --disks 1 --size "${SIZE:-256M}" --memory >/dev/null
sed -i '/^\[node\.1\]$/a wait_for_room = "0"' "$SP_CONFIG" # what would wait fails
sp-template update demo --erasure 2+2 --erasure-after 0s >/dev/null
sp-volume create data --size 16G --template demo >/dev/null
sp-attach data --socket "$dir/nbd" >"$dir/attach.log" 2>&1 &
attached=$!
wait_for 'qemu-img info "$url" >/dev/null 2>&1'

# Coding gives room back for a while, so one refusal does not mean full.
written=0 refusals=0
while [ "$refusals" -lt 4 ]; do
  each_mib "$written" 32 0 'write -P 7 %dk 1M'
  more=$(awk '/failed/ { exit } /wrote/ { n++ } END { print n + 0 }' "$dir/io.log")
  written=$((written + more))
  [ "$more" -eq 32 ] || grep -q 'failed: No space' "$dir/io.log" || fail "a write fails, and not for lack of space"
  if [ "$more" -gt 0 ]; then refusals=0; else refusals=$((refusals + 1)); sleep 1; fi
done
erasure '.codedPercent >= 50' || fail "too little is coded: $(sp-template status)"
sp-disk list

each_mib 0 "$written" 512 'discard %dk 512k'
[ "$(count 'discard 524288/524288')" -eq "$written" ] || fail "$(count failed) of $written discards fail"
each_mib 0 "$written" 0 'read -P 7 %dk 512k'
[ "$(count 'read 524288/524288') $(count failed)" = "$written 0" ] || fail "what was not discarded differs"
each_mib 0 "$written" 512 'read -P 0 %dk 512k'
[ "$(count 'read 524288/524288') $(count failed)" = "$written 0" ] || fail "what was discarded is not zero"
echo "$name: $written discards on full disks, in $SECONDS s"
