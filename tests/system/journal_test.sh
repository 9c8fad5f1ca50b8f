#!/usr/bin/env bash
# journal_test.sh: disks get journals in service, keep their content through kills, wait for a
# journal that they need, and are read by the rescue tools.
# shellcheck disable=SC1091,SC2016,SC2034,SC2154 # what the sourced files set and evaluate
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
. "$(dirname "$0")/upgrades.sh"

refused() { # words of the message, command...
  local said
  ! said=$("${@:2}" 2>&1) || fail "not refused: ${*:2}"
  [[ $said == *"$1"* ]] || fail "'${*:2}' said: $said"
}
disk() { sp-disk list --json | jq -r ".[] | select(.id == $1) | .$2"; }
finding() { { sp-status --json || true; } | jq -e --arg code "$1" --arg words "$2" \
  '.warnings | any(.code == $code and (.text | contains($words)))' >/dev/null; }
write() { # pattern
  qemu-io -c "write -P $1 $(($1 * 8))k 12k" "${load_options[@]}" >/dev/null
  qemu-io -f raw -c "write -P $1 $(($1 * 8))k 12k" "$dir/model" >/dev/null
}
healthy() { sp-status --wait healthy --timeout 60s >/dev/null; }
# Its server is killed with the last write in the journal.
kill_after_write() {
  write "$1"
  cluster kill 3 --only serve >/dev/null
}

cluster up --nodes 3 --disks 1 --size 128M >/dev/null
drive=$(disk 301 device) drive2=$(disk 201 device)
create_load
attach_load
truncate -s 32M "$dir/model"
write 1

refused "needs at least" sp-disk-init --as-journal --size 1M "$dir/tiny"
for node in 1 2 3; do sp-disk-init --as-journal --size 33M "$dir/journal$node" >/dev/null; done
refused "absolute path" sp-disk journal 101 journal1
refused "it is no journal" sp-disk journal 101 "$dir/model"
for node in 1 2 3 3; do sp-disk journal "${node}01" "$dir/journal$node" >/dev/null; done
wait_for '[ "$(disk 301 journal)" = "$dir/journal3" ]'
refused "disk 101 cannot take this journal" sp-disk journal 101 "$dir/journal3"
cp "$dir/journal3" "$dir/earlier"
cluster stop 3 --only serve >/dev/null
cluster start 3 --only serve >/dev/null
healthy

kill_after_write 2
[ "$(sp-disk-scan --journals --format=tsv --no-header "$dir"/journal[13] | cut -f2 | xargs)" = "101 301" ] ||
  fail "the scan does not tell whose the journals are"
sp-disk-scan --toml "$drive" | grep -Fx "journals = [\"$dir/journal3\"]" >/dev/null
refused "the journal of disk 301" sp-disk-init --id 9 "$dir/journal3"
mv "$dir/journal3" "$dir/moved"
refused "which is missing" sp-disk-check "$drive"
sp-disk-check --journal "$dir/moved" "$drive" >/dev/null
sp-disk-read --journal "$dir/moved" load "$drive" >"$dir/image"
cmp "$dir/image" "$dir/model"
sp-disk-check --without-journal "$drive" >"$dir/check.log" 2>&1
grep -q "may show old data" "$dir/check.log"
# A copy from an earlier opening does not hide the right journal.
cp "$dir/earlier" "$dir/journal3"
refused "out of date" sp-disk-check "$drive"
sp-disk-read --without-journal --journal "$dir/moved" load "$drive" | cmp - "$dir/model"
cluster kill 2 --only serve >/dev/null
sp-disk-read load "$drive" "$dir/model" "$drive2" | cmp - "$dir/model"
cluster start 2 --only serve >/dev/null
rm "$dir/journal3"
cluster start 3 --only serve >/dev/null 2>&1 || true
wait_for 'finding DISK-DOWN "in its journal, which is missing"'
write 3
mv "$dir/moved" "$dir/journal3"
healthy

# After an orderly stop the disk does without it.
cluster stop 3 --only serve >/dev/null
rm "$dir/journal3"
cluster start 3 --only serve >/dev/null
wait_for 'finding JOURNAL "disk 301 on node 3 works without its journal"'
sp-disk journal 301 none >/dev/null
healthy

# A new disk in place of one whose journal is lost.
cluster kill 3 --only serve >/dev/null
sp-disk-init --as-journal --size 33M "$dir/journal3" >/dev/null
sp-disk-init --id 301 --sparse --force-overwrite cluster-disk:301 --journal "$dir/journal3" "$drive" >/dev/null
cluster start 3 --only serve >/dev/null
wait_for '[ "$(disk 301 journal)" = "$dir/journal3" ]'
healthy
write 4
cluster kill all --only serve >/dev/null
cluster start all --only serve >/dev/null
nbdcopy --no-extents "${load_options[2]}" - | cmp - "$dir/model"
detach_load
