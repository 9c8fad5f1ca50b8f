#!/usr/bin/env bash
# care_tier_test.sh: recovery points on a lower tier, in a real cluster: differences, free space, kills at each step, a missing, a full and a stopped
# template, tenants, a store, and the way back.
#   care_tier_test.sh [N]     kills before every Nth change (8)
# shellcheck disable=SC1091,SC2154,SC2016 # what one_cluster.sh sets; conditions for wait_for
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
. "$(dirname "$0")/care_steps.sh"
cluster up --nodes 3 --disks 2 --size 512M >/dev/null
cd "$dir"
mapfile -t disks < <(rows sp-disk list | cut -f1)
sp-placement add ssd "${disks[0]}" "${disks[2]}" "${disks[4]}" >/dev/null
sp-placement add hdd "${disks[1]}" "${disks[3]}" "${disks[5]}" >/dev/null
sp-template create ssd --place-all ssd >/dev/null
policies() { printf '[policy:p]\nevery = 1h\nlast = %s\n%b\n[template:ssd]\npolicy = p\n' "$1" "$2" | sp-vcctl config set -; }
write() { # volume, qemu-io command
  sp-attach "$1" --socket "$dir/nbd" >attach.log 2>&1 &
  attached=$!
  wait_for "qemu-io -f raw -c '$2' 'nbd+unix:///$1?socket=$dir/nbd' >/dev/null 2>&1"
  kill $attached && wait $attached || true
}
leave() { kill "${attached:-}" 2>/dev/null; }
point() { # hour: takes a point, and notes what it has
  at "$1" run >out 2>errors || [ $? = 4 ] || fail "run: $(cat errors)"
  slots[$1]=$(rows sp-vcctl status vmid=1 | awk -F'\t' 'NR == 1 { print $2 }')
  for disk in a b; do sp-volume export $disk | sha256sum >"sum.$disk.$1"; done
}
has() { sp-volume export "$1" | sha256sum | cmp -s - "sum.$2" || fail "$1 is not as $2"; }
is_intact() { for disk in a b; do has "$disk@vc-${slots[$1]}" "$disk.$1"; done; }
tiers() { rows sp-vcctl status vmid=1 | cut -f10 | xargs; }
stored_mib() { sp-template status --json | jq --arg name "$1" '.[] | select(.name == $name) | (.stored.capacity - .stored.free) / 1048576 | floor'; }
template_of() { sp-volume show "$1" --json | jq -r 'first(.. | .templateName? // empty)'; }
snapshot() { sp-snap show "$1" --json | jq -r "first(.. | objects | select(.globalId)) | $2"; }
others() { rows sp-volume list | cut -f1 | grep -vx '[ab]' | xargs || true; }

sp-tenant create acme --max-snapshots 0 >/dev/null
sp-tenant create next >/dev/null
head -c 32M /dev/urandom >image
sp-volume import a image --template ssd >/dev/null
sp-volume create b --template ssd --size 8M --iops 5000 >/dev/null
for disk in a b; do
  sp-volume update $disk --tag vmid=1 >/dev/null
  sp-tenant assign acme $disk --merge >/dev/null
done
expect 0 policies 20 'tier = hdd'
says "which is no template yet"
slots=()
point 0
write a 'write -P 1 1M 1M'
write b 'write -P 2 7M 1M'
point 1
write a 'discard 0 32M'
sp-volume resize b 4M --yes >/dev/null
point 2
wait_for 'sp-volume resize b 12M >/dev/null 2>&1'
write b 'write -P 3 10M 64k'
point 3

# --- a missing template costs nothing, and everybody hears of it ---
expect 4 sp-vcctl tier
says "there is no such template"
same "$(tiers) $(others)" "- - - - " "after a missing template"
care_warns "do not move to template 'hdd'" || fail "sp-check does not warn"
expect 4 at 3 run

# --- one full copy, then differences, and the fast template gets its space back ---
sp-template create hdd --place-all hdd --iops 9000 >/dev/null
sp-vcctl hold vmid=1 "${slots[0]}" audit >/dev/null
same "$(rows sp-vcctl tier --dry-run | cut -f1 | xargs) $(tiers)" "would move would move would move would copy - - - -" "a dry run"
before=$(stored_mib ssd)
expect 0 sp-vcctl tier --json
same "$(jq -r '.[] | "\(.action) \(.bytes / 1024)"' out | xargs)" "moved 32768 moved 2048 moved 0 copied 64" "KiB that were copied"
same "$(tiers) $(others)$(sp-vcctl tier)" "- hdd hdd hdd " "after the move"
for hour in 0 1 2 3; do is_intact $hour; done
wait_for '[ "$(stored_mib ssd)" -le $((before - 30)) ]'
echo "care_tier_test: the fast template has $(stored_mib ssd) MiB of $before MiB left, and the lower one $(stored_mib hdd) MiB"
expect 0 at 3 run
same "$(rows sp-vcctl status vmid=1 | tail -n 1 | cut -f2,7,8 | xargs)" "${slots[0]} held audit" "the oldest point"
same "$(snapshot "b@vc-${slots[1]}" '"\(.tenant) \(.iops)"') $(snapshot "a@vc-${slots[1]}" .iops)" "acme 5000 -" "tenant and limits of moved snapshots"
same "$(rows sp-snap list a | grep -c '^a@vc-') $(snapshot "a@vc-${slots[0]}" .onVolume)" "4 a" "the snapshots of a volume with moved points"
storpool_mkconf --print >storpool.conf
same "$(SP_STORPOOL_CONF=$dir/storpool.conf storpool_req SpSpaceFigures | jq '[.volumes[].of | values] | unique | length')" 2 "volumes that pay for snapshots"
same "$(sp-snap send "b@vc-${slots[0]}" | grep -a '^template ')" "template ssd" "the template in the stream of a moved point"
for disk in a b; do sp-tenant assign next $disk --merge >/dev/null; done
same "$(snapshot "a@vc-${slots[0]}" .tenant)" next "the tenant of a moved snapshot after that of its volume has changed"

# --- killed before each change ---
hour=3
for ((change = 1; ; change += ${1:-8})); do
  write a "write -P $change ${change}M 64k"
  point $((++hour))
  code=0
  { env "LD_PRELOAD=$dying" "SP_DIE_AT=$change" sp-vcctl tier >out 2>errors; } 2>/dev/null || code=$?
  [ $code = 137 ] || [ $code = 0 ] || fail "exit code $code: $(cat errors)"
  same "$(rows sp-vcctl status vmid=1 | cut -f4 | uniq -c | xargs)" "$((hour + 1)) 2/2" "points after a kill at $change"
  wait_for 'sp-vcctl tier --json >>copied 2>errors && [ "$(tiers | cut -c1-5)" = "- hdd" ]'
  same "$(others) $(rows sp-snap list | wc -l)" " $((2 * hour + 4))" "volumes and snapshots after a kill at $change"
  is_intact $((hour - 1))
  [ $code != 0 ] || break
done
[ "$change" -gt 12 ] || fail "only $change changes"
same "$(jq -s 'add | map(.bytes) | max' copied)" 65536 "the largest copy after a kill"

# --- an attached point stays; retention deletes moved points ---
sp-attach "a@vc-${slots[hour]}" --read-only --socket "$dir/nbd" >attach.log 2>&1 &
attached=$!
wait_for "qemu-img info 'nbd+unix:///?socket=$dir/nbd' >/dev/null 2>&1"
expect 0 policies 4 'tier = hdd'
point $((++hour))
expect 0 sp-vcctl tier
same "$(tiers)" "- - hdd hdd hdd" "with an attached point"
kill $attached && wait $attached || true

# --- a store knows a moved point as the one that it has, and keeps its base ---
printf '[store:vault]\npath = %s\n' "$dir/vault" | sp-backup store set vault - >/dev/null 2>&1
expect 0 policies 4 'tier = hdd\n[volumecare]\nmode = primary\nremote = vault'
sp-backup run vault >/dev/null
based=$hour
point $((++hour))
expect 0 sp-vcctl tier
same "$(tiers)" "- - hdd hdd hdd" "with the base of a store"
same "$(rows sp-backup run vault vmid=1 | cut -f4)" increment "the next backup"
expect 0 sp-vcctl tier
point $((++hour))
same "$(rows sp-backup run vault vmid=1 | cut -f4) $(tiers)" "increment - - hdd hdd hdd" "a backup after the move of its predecessor"
same "$(snapshot "a@vc-${slots[based]}" '.tags | keys | map(select(startswith("sp-sent"))) | .[]')" sp-sent.vault "what the store has"
expect 0 sp-backup verify vault
expect 0 policies 4 'tier = hdd'
sp-backup store remove vault --yes >/dev/null

# --- clone, revert, and its undoing ---
sp-vcctl clone vmid=1 "${slots[0]}" >/dev/null
has a-clone a.0
same "$(template_of a-clone)" hdd "the template of a clone"
for disk in a b; do sp-volume delete $disk-clone --yes --now >/dev/null; done
undo=$(sp-vcctl revert vmid=1 "${slots[0]}" --yes --json 2>errors | jq -r .before)
says "a has the copies and the speed of template 'hdd' until"
same "$(rows sp-vcctl status | cut -f1,2 | xargs)" "vmid=1 p" "the policy on the way back"
wait_for "sp-vcctl revert vmid=1 '$undo' --yes >/dev/null 2>errors"
has a "a.$hour"
is_home() { [ "$(template_of a) $(template_of b)" = "ssd ssd" ] && [ -z "$(others)" ]; }
wait_for is_home
sp-volume delete b --yes >/dev/null
sp-vcctl revert vmid=1 "${slots[0]}" --yes >/dev/null
wait_for is_home
for disk in a b; do has $disk $disk.0; done
same "$(sp-volume show b --json | jq -c 'first(.. | objects | select(.globalId)) | [.tenant, .iops, .tags["clone-template"]]')" '["next",5000,null]' "a restored volume"

# --- a template whose disks are down, and one that is too small ---
sp-placement add one "${disks[5]}" >/dev/null
sp-template create one --place-all one --copies 1 >/dev/null
expect 0 policies 4 'tier = one'
point $((++hour))
point $((++hour))
sp-volume create filler --template one --size 1G >/dev/null
free_mib=$(sp-template status --json | jq '.[] | select(.name == "one") | (.stored.free - .stored.capacity / 15) / 1048576 | floor')
write filler "write -P 9 0 $((free_mib - 16))M"
wait_for '[ "$(sp-template status --json | jq ".[] | select(.name == \"one\") | .stored.free")" -lt 60000000 ]'
expect 4 sp-vcctl tier
says "too little free space"
same "$(others) $(tiers | cut -c1-3)" "filler - -" "after a full template"
sp-volume delete filler --yes --now >/dev/null
wait_for '[ "$(sp-template status --json | jq ".[] | select(.name == \"one\") | .stored.free")" -gt 200000000 ]'
cluster kill 3 --only serve >/dev/null
expect 4 sp-vcctl tier --timeout 3s
care_warns "do not move to template 'one'" || fail "sp-check does not warn"
cluster start 3 >/dev/null
wait_for 'sp-vcctl tier >/dev/null 2>errors && [ "$(tiers | cut -c1-5)" = "- one" ]'
is_intact $((hour - 1))
! care_warns "do not move" || fail "the warning stays"

# --- the disks of a volume are down, and its older point is not ---
expect 0 policies 4 'tier = hdd\ntier-after = 0\n[template:one]\npolicy = p'
head -c 1M image >small
sp-volume import c small --template one >/dev/null
sp-volume update c --tag vmid=2 >/dev/null
old=$(sp-vcctl take vmid=2 --json | jq -r .slot)
write c 'write -P 4 0 4k'
sp-vcctl take vmid=2 >/dev/null
expect 0 sp-vcctl tier
cluster kill 3 --only serve >/dev/null
! sp-vcctl revert vmid=2 "$old" --yes --timeout 2s >out 2>errors || fail "a revert has kept no undo"
says "--no-undo"
wait_for "sp-vcctl revert vmid=2 '$old' --yes --no-undo >out 2>errors"
timeout 60 sp-volume export c | cmp - small || fail "c is not back"
# It waits to return to its template.
sp-volume delete c --yes --now >/dev/null
cluster start 3 >/dev/null
sp-vcctl forget vmid=2 all --yes >/dev/null

# --- without the key, the spare copies go ---
expect 0 policies 4 ''
expect 0 sp-vcctl tier
same "$(rows sp-snap list | grep -c '\.tier' || true)" 0 "spare copies"
echo "care_tier_test: ok"
