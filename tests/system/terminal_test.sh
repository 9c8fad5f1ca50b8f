#!/usr/bin/env bash
# terminal_test.sh: what a person at a terminal sees of a real cluster. Long work draws a line of progress and clears it, and draws nothing into a file;
# --wait returns when the work is complete, and fails when the work was cancelled; a wrong name is told without the API's numbers of elements.
# shellcheck disable=SC1091,SC2034,SC2154 # what one_cluster.sh sets and reads
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
export TERM=xterm SHELL=/bin/bash
looks=1200
redraw=$'\r\033[K'
leave() { [ -z "${waiter:-}" ] || kill "$waiter" 2>/dev/null; }

# What the command writes to the terminal is in terminal.log.
at_terminal() { script -qefc "$1" /dev/null </dev/null >"$dir/terminal.log"; }
drew() { grep -qE "${redraw/[/\\[}$1" "$dir/terminal.log"; }
shows() { # pattern of the line, command
  at_terminal "$2" || fail "$2: exit code $?"
  drew "$1" || fail "$2 drew no line like '$1'"
  local all
  all=$(<"$dir/terminal.log")
  ! grep -qE "^$1" <<<"${all##*"$redraw"}" || fail "$2 left its line on the terminal"
}
silent() { # command
  bash -c "$1" >"$dir/out.log" 2>"$dir/err.log" || fail "$1: exit code $?"
  ! grep -q $'[\r\033]' "$dir/out.log" "$dir/err.log" || fail "$1 drew into a file"
}
# Starts a command at a terminal, and returns when it has drawn its line.
begin_waiting() { # pattern of the line, command
  : >"$dir/terminal.log"
  at_terminal "$2" &
  waiter=$!
  wait_for "drew '$1'"
}
ends_with() { # exit code, text
  local code=0
  wait "$waiter" || code=$?
  waiter=
  [ "$code" = "$1" ] || fail "exit code $code instead of $1"
  grep -qF "$redraw$2" "$dir/terminal.log" || fail "'$2' is not on a cleared line"
}
template_of() { sp-volume show "$1" --json | jq -r '.[0].templateName'; }

cluster up --nodes 3 --disks 2 --size 512M >/dev/null
cd "$dir"
sp-status --wait healthy --timeout 60s >/dev/null

for line in "sp-attach nope" "sp-attach nope --socket $dir/socket" "sp-snap create nope"; do
  ! $line 2>err.log || fail "$line succeeded"
  grep -q "^${line%% *}: volume 'nope' does not exist" err.log || fail "$line: $(<err.log)"
done

refused 2 'sp-disk: --after must be' sp-disk healing --after 400d
refused 3 "sp-template: --place-all: placement group 'nope'" sp-template create other --place-all nope
refused 2 'sp-template: --min-copies must be' sp-template create other --place-all demo --copies 2 --min-copies 3
refused 2 "refuse or warn, not 'wrn'" sp-kv set sp-settings safeguards wrn

wait_for "sp-disk show 101 | grep -E '^FULL +[0-9]+ %'"
sp-disk show 101 | grep -E '^UP +yes' >/dev/null || fail "sp-disk show lacks the headings of the list"
at_terminal "stty cols 40; sp-disk list"
grep -q 'more columns' terminal.log || fail "a list of disks was not narrowed"
grep -qE '^ *101 .* MiB +[0-9]+ %' terminal.log || fail "a narrow list of disks lacks SIZE and FULL: $(<terminal.log)"

head -c 8M /dev/urandom >image
bytes='[0-9.]+ [KM]?i?B of 8(\.0+)? MiB, [0-9]+ %'
shows "$bytes" "sp-volume import db image --template demo"
shows "$bytes" "sp-volume export db - >exported"
cmp image exported
shows "$bytes" "sp-volume sparsify db"
sp-snap create db@a >/dev/null
shows "$bytes" "sp-snap send db@a >stream"
shows "$bytes" "sp-snap receive copy@a --template demo <stream"
shows 'compared [0-9]+ of [1-9][0-9]* disk sets' sp-compare
for line in "sp-volume export db exported2" "sp-volume sparsify db" sp-compare; do silent "$line"; done
at_terminal "TERM=dumb sp-volume sparsify db"
! drew '' || fail "a line was drawn on a terminal that cannot clear it"

# A name that is in use, and in the trash too.
for kind in "sp-volume twin --size 4M --template demo" "sp-snap db@twin"; do
  read -r program twin options <<<"$kind"
  create="$program create $twin $options" delete="$program delete $twin --yes"
  left() { echo "$($program list | grep -c "^$twin ") $($program deleted | grep -c "^$twin ")"; }
  silent "$create && $delete && $create"
  at_terminal "$delete --now" || fail "$delete --now: exit code $?"
  refused 3 "$program purge" "$program" delete "$twin" --yes --now
  same "$(left)" "0 1" "after $delete --now, twice"
  silent "$create && $program purge $twin --dry-run"
  refused 2 --yes "$program" purge "$twin"
  silent "$program purge $twin $twin"
  refused 3 'the trash has no' "$program" purge "$twin" --yes
  same "$(left)" "1 0" "after $program purge, twice"
  silent "$delete && $create && $delete"
  refused 5 'one of the ids' "$program" purge "$twin" --yes
  read -r first second < <($program deleted --json | jq -r 'map("~" + .globalId) | join(" ")')
  silent "$program purge '$first' --yes && $program delete '$second' --now --dry-run && $program delete '$second' --now --yes"
  same "$(left)" "0 0" "after the ids"
done

mapfile -t disks < <(sp-disk list --format=tsv --no-header | cut -f1)
sp-placement add flash "${disks[1]}" "${disks[3]}" "${disks[5]}" >/dev/null
sp-template create flash --place-all flash >/dev/null
sp-volume import moved image --template demo >/dev/null
begin_waiting "copying: $bytes" "sp-volume move moved --template flash --iops 1 --bandwidth 4k --wait"
sp-volume move moved --cancel >/dev/null
ends_with 1 "sp-volume: the move of volume moved was cancelled"
silent "sp-volume move moved --template flash --wait"
[ "$(template_of moved)" = flash ] || fail "--wait returned before the volume had moved"
sp-volume create clone --snapshot db@a >/dev/null
silent "sp-volume rebase clone --wait"
[ "$(sp-volume show clone --json | jq -r '.[0].parentName')" = "" ] || fail "--wait returned before the rebase was complete"
# It has no parent any more, so a rebase changes nothing that 'sp-volume show' prints.
begin_waiting "copying: $bytes" "sp-volume rebase clone --iops 1 --bandwidth 4k --wait"
sp-volume move clone --cancel >/dev/null
ends_with 1 "sp-volume: the move of volume clone was cancelled"
silent "sp-volume rebase db --snapshot db@a --wait"

silent "sp-disk drain ${disks[0]} --wait"
[ "$(sp-disk drain --json | jq '.[0].empty')" = true ] || fail "--wait returned before the disk was empty"
sp-disk drain "${disks[0]}" --cancel >/dev/null
silent "sp-balance apply --wait"
[ "$(tail -n 1 out.log)" = "nothing moves" ] || fail "sp-balance apply --wait: $(<out.log)"

# A full pipe holds the command between its request and its first look, while its move is taken back.
group=$(sp-volume show db --json | jq '.[0].vagId')
first_set() {
  curl -fsS --noproxy '*' -H "Authorization: Storpool v1:$(<cluster/token)" \
    "http://127.0.0.$(sp-status --json | jq .cluster.activeMgmt):$((port + 1))/ctrl/1.0/VagList/$group" | jq -c '.data.targetDiskSets[0]'
}
plan() { echo "{\"sets\":[{\"group\":$group,\"set\":0,\"before\":$1,\"after\":$2}]}"; }
from=$(first_set)
to=$(jq -c --argjson a "${disks[4]}" --argjson b "${disks[5]}" 'map(if . == $a then $b elif . == $b then $a else . end)' <<<"$from")
plan "$from" "$to" >there.json
plan "$to" "$from" >back.json
{
  dd if=/dev/zero of=/dev/stdout bs=4k oflag=nonblock 2>/dev/null || true
  ! sp-balance apply there.json --wait 2>balance.log
} | {
  wait_for "first_set | grep -qF '$to'"
  silent "sp-balance apply back.json --wait"
  cat >/dev/null
}
grep -q 'were cancelled' balance.log || fail "a move that was taken back: $(<balance.log)"

scrubbed() { sp-scrub status --json | jq ".[] | select(.id == ${disks[2]}) | .lastScrubCompleted"; }
before=$(scrubbed)
silent "sp-scrub start ${disks[2]} --wait"
[ "$(scrubbed)" -gt "$before" ] || fail "--wait returned before the scrub was complete"
sp-scrub pause "${disks[2]}" >/dev/null
! sp-scrub start "${disks[2]}" --wait >/dev/null 2>err.log || fail "a paused scrub was taken for complete"
grep -q 'is paused' err.log || fail "a paused scrub: $(<err.log)"
sp-scrub continue "${disks[2]}" >/dev/null

# With one server of three, neither a drain nor the cluster's health gets anywhere.
for node in 2 3; do cluster stop "$node" --only serve >/dev/null; done
wait_for '[ "$(sp-status --json | jq .servers.up)" = 1 ]'
[[ $(sp-scrub start --wait) = *'skipped disks that were down'* ]] || fail "a scrub does not name skipped disks"
begin_waiting 'its copies cannot leave while disks .* are down' "sp-disk drain ${disks[0]} --force --wait"
sp-disk drain "${disks[0]}" --cancel >/dev/null
ends_with 1 "sp-disk: the drain of disk ${disks[0]} was cancelled"
begin_waiting '(warning|critical); tasks: ' "sp-status --wait healthy --timeout 120s"
cluster start all >/dev/null
ends_with 0 cluster

cluster stop all >/dev/null
files=$(echo cluster/disks/*)
shows 'verified [0-9]' "sp-disk-check ${files##* }"
silent "sp-disk-check ${files##* }"
shows 'reading the tables' "sp-disk-read db $files >read"
cmp image read
echo "progress shows on terminals only, and --wait returns when the work has ended"
