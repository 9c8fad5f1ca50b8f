#!/usr/bin/env bash
# loss_test.sh: one disk of each node is gone for good, and with them all copies of some disk sets. The loss is accepted: everything serves again, what is lost is where the
# command said, and reads as errors, and nowhere as zeros; all else is whole.
# shellcheck disable=SC1091,SC2154 # what one_cluster.sh sets
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"

cluster up --nodes 3 --disks 2 --size 192M >/dev/null
head -c 40M /dev/urandom >"$dir/content"
sp-volume import old "$dir/content" --template demo >/dev/null
sp-snap create old@before >/dev/null
sp-volume import other "$dir/content" --template demo >/dev/null
sp-snap create other@1 >/dev/null
sp-snap create other@2 >/dev/null
sp-snap send other@2 --from other@1 >"$dir/difference"
sp-snap send other@2 >"$dir/full"
head -c 30M "$dir/full" | sp-snap receive begun 2>/dev/null && fail "half a stream is received"
# All stop first. Otherwise the last ones can go on without the first, whose copies then do not count.
cat "$dir"/cluster/run/serve*.pid | xargs kill -STOP
cluster kill all --only serve
rm "$dir"/cluster/disks/?01
truncate -s 192M "$dir"/cluster/disks/{101,201,301}
cluster start all
wait_for '[ "$(sp-disk list --format=tsv --no-header | awk "\$3 != -1" | wc -l)" -eq 3 ]'
sp-disk forget 101 --accept-loss --dry-run --format=tsv --no-header >"$dir/going" 2>"$dir/said"
if [ -s "$dir/going" ] || ! grep -q 'also give up disks 201, 301, .* further ranges of .*old' "$dir/said"; then
  fail "no warning of what is lost with three disks: $(cat "$dir/going" "$dir/said")"
fi
sp-disk forget 101 101 >/dev/null
sp-disk forget 201 201 >/dev/null
status=0
sp-disk forget 301 301 2>"$dir/said" || status=$?
if [ "$status" -ne 5 ] || ! grep -q 'only complete copy' "$dir/said"; then fail "the last copy is forgotten without a word: $status"; fi
sp-disk forget 301 --accept-loss --dry-run --format=tsv --no-header >"$dir/going"
[ -s "$dir/going" ] || fail "nothing is said to be lost"
sp-disk forget 301 301 --accept-loss >/dev/null
sp-status --wait healthy --timeout 1m >/dev/null

status=0
sp-volume export old "$dir/image" 2>"$dir/said" || status=$?
if [ "$status" -ne 9 ] || ! grep -q 'damaged on every copy' "$dir/said"; then fail "what is lost is read: $status"; fi
status=0
ln -s . "$dir/alias"
sp-volume export old "$dir/image" --skip-damaged --map "$dir/alias/image" 2>/dev/null && fail "the map may replace the image"
[ ! -e "$dir/image" ] || fail "the export has begun although its map would replace it"
sp-volume export old "$dir/image" --skip-damaged --map "$dir/map" 2>"$dir/said" || status=$?
[ "$status" -eq 9 ] || fail "what was skipped is not told by the exit code: $status"
# Each object that was named differs as a whole, and no other one does.
{ cmp -l "$dir/image" "$dir/content" || true; } | awk '{ print int(($1 - 1) / 4194304) }' | sort -un >"$dir/differ"
awk -F'\t' '$1 == "old" { for (at = $2; at < $2 + $3; at += 4194304) print at / 4194304 }' "$dir/going" | sort -n | cmp - "$dir/differ" || fail "other objects are lost than was said"
sp-volume import new "$dir/content" --template demo >/dev/null
sp-volume export new - | cmp - "$dir/content" || fail "a volume made later has lost something"

# A stream is not put on top of what may be lost.
refuses() {
  local status=0
  sp-snap receive "$1" <"$2" 2>"$dir/said" || status=$?
  if [ "$status" -ne 5 ] || ! grep -q "$3" "$dir/said"; then fail "$1 is received on lost data: $status, $(cat "$dir/said")"; fi
}
refuses copy "$dir/difference" 'send the snapshot in full'
refuses begun "$dir/full" 'sp-volume delete begun.receiving begun.receiving --now'
sp-volume delete begun.receiving begun.receiving --now >/dev/null
sp-snap receive begun <"$dir/full" >/dev/null
sp-volume export begun - | cmp - "$dir/content" || fail "a stream that began again is not whole"

# The lost blocks may have been written after the first snapshot, so a difference must not leave them out.
sp-snap create old@after >/dev/null
status=0
sp-snap send old@after --from old@before >"$dir/stream" 2>"$dir/said" || status=$?
[ "$status" -eq 9 ] || fail "an incremental stream hides what is lost: $status"
sp-attach old --socket "$dir/nbd" >/dev/null 2>&1 &
server=$!
wait_for "qemu-img info 'nbd+unix:///old?socket=$dir/nbd' >/dev/null 2>&1"
mapfile -t writes < <(awk -F'\t' '$1 == "old" { print "--cmd=discard", $2, $3 }' "$dir/going")
timeout 60 qemu-io -d unmap -f raw "${writes[@]}" "nbd+unix:///old?socket=$dir/nbd" >/dev/null
kill "$server"
wait "$server" || true
sp-snap create old@repaired >/dev/null
sp-snap send old@repaired --from old@before >"$dir/stream" || fail "no incremental stream after the lost ranges were discarded"
