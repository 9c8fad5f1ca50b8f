#!/usr/bin/env bash
# care_test.sh: sp-vcctl with a real cluster: its page's examples, policies, runs on two nodes at once, runs that are killed, clocks that leap, the brake, the way
# back to a point, and that after an intrusion. Only sp-vcctl has the wrong clock (faketime).
# shellcheck disable=SC1091,SC2154,SC2016 # what one_cluster.sh sets; conditions for wait_for
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
. "$(dirname "$0")/care_steps.sh"
cluster up --nodes 3 --disks 1 --size 1G >/dev/null
cd "$dir"
points() { rows sp-vcctl status "$1" | wc -l; }
# The clock stands still, so no slot ends in the middle of a step.
clock_at() { # hours from the first of June 2030
  clock=(env TZ=UTC "LD_PRELOAD=$library" FAKETIME_DONT_FAKE_MONOTONIC=1 "FAKETIME=$(date -u -d "@$((1906502400 + $1 * 3600))" '+%F %T')")
}
policies() { printf '[volumecare]\nid_tag = uuid\npace = 1000\n[policy:p]\nevery = 1h\n%b\n[template:*]\npolicy = no\n' "$1"; }

# --- the page ---
expect 0 sp-vcctl run
expect 3 sp-vcctl config show
awk '/^\.S[hs]/ { on = /EXAMPLES|Common tasks/ } on && /^\.Ed/ { text = 0 } text; on && /^\.Bd/ { text = 1 }' "$root/man/sp-vcctl.8" >replay
expect 0 bash -euo pipefail replay
same "$(rows sp-vcctl status | cut -f1,7 | sort | xargs)" "shop-data-old unprotected shop-root-old unprotected vmid=17 ok" "after the examples"

# --- policies ---
printf '[policy:p]\nevery = 1s\nlast = many\n[template:*]\npolicy = q\n' >bad
expect 2 sp-vcctl config set bad
for line in 2 3 5; do says "bad:$line: "; done
policies 'last = 2' | sed 's/$/\r/' | iconv -t UTF-16 >wide
expect 0 sp-vcctl config set wide
policies 'last = 3' >faster
EDITOR="sp-vcctl config set faster && sed -i s/1h/2h/" TMPDIR=$dir expect 4 sp-vcctl config edit
grep -q 2h sp-*.conf || fail "the edited text is lost"
sp-vcctl config show | cmp - faster
EDITOR="sed -i 's/last = 3/last = 2/'" expect 0 sp-vcctl config edit
expect 4 sp-vcctl config set faster --if-version 1

# --- two nodes at once ---
for vm in 1 2 3 4 5 6 7 8; do
  for disk in a b; do sp-volume create "$disk$vm" --template demo --size 4M --tag "cvm=$vm" --tag vc-policy=p --tag "uuid=u-$disk$vm" >/dev/null; done
done
policies 'last = 5000' >deep
expect 5 sp-vcctl config set deep
says "layers below one volume"
at 0 run --dry-run --json >dry
at 0 run --node 1 --json >one &
at 0 run --node 2 --json >two
wait $!
same "$(jq -cs 'map(.taken) | add | sort' one two)" "$(jq -c '.taken | sort' dry)" "what two runs took"
same "$(jq '.taken | length' dry) $(at 0 run)" "8 " "points, and a second run"
sp-status --acknowledge TOKEN-DESTROYS >/dev/null # the policies of the page's example have ended
active=$(sp-status --json | jq .cluster.activeMgmt)
same "$(at 1 run --if-active --node $((active % 3 + 1)))" "" "a run on a node that is not active"
same "$(rows at 1 run --if-active --node "$active" | wc -l)" 8 "a run on the active node"
snapshot=$(at 2 status --json | jq -r '.[] | select(.type == "vm" and .id.name == "cvm=1") | .id.location as $here |
  [.history[] | select(.id.location == $here and .age_in_h == 1 and .entity_id.name == "cvm=1")][0].extra_info.sp.map["~u-b1"]')
[[ $(sp-snap show "$snapshot" --json | jq -r '.. | .name? // empty') = b1@vc-* ]] || fail "the JSON of status names no snapshot of b1"

# --- killed among takes and deletions; a pause, a clock far ahead, and one that goes back ---
at 1 hold cvm=1 latest 'ticket #7: "größer"' >/dev/null
hours=(2 3 900 9000 6 7) changes=(2 8 9 10 11 15)
for n in "${!hours[@]}"; do
  clock_at "${hours[n]}"
  expect 137 "${clock[@]}" "LD_PRELOAD=$library $dying" "SP_DIE_AT=${changes[n]}" sp-vcctl run
  at "${hours[n]}" run >/dev/null
  same "$(at "${hours[n]}" status --json | jq -c '[.[] | select(.policy == "p") | [.history[0].age_in_h == 0, (.history | map(select(.hold == "")) | length) <= 2]] | unique')" \
    '[[true,true]]' "the newest point is of hour ${hours[n]}, and at most two stay"
done
same "$(sp-snap list --json | jq 'map(select(.tags.cvm)) | length')" 34 "snapshots of two points each, and a held one"
IFS=$'\t' read -r held _ _ _ _ _ kept reason _ < <(rows sp-vcctl status cvm=1 | tail -n 1)
same "$kept $reason" 'held ticket #7: "größer"' "the oldest point"
(umask 077 && sp-token create helper --role volumes >helper.token 2>/dev/null)
as_helper() { SP_TOKEN_FILE=$dir/helper.token sp-vcctl "$@"; }
expect 0 as_helper hold cvm=1 "$held" again
expect 8 as_helper release cvm=1 "$held"
says "role admin may release a recovery point"
expect 8 as_helper forget cvm=1 "$held" --yes
says "role admin may delete a recovery point"
sp-vcctl release cvm=1 "$held" >/dev/null
same "$(rows at 7 run | cut -f1,2 | xargs)" "deleted cvm=1" "after the release"

# --- the brake ---
policies 'last = 9' | sp-vcctl config set - >/dev/null
for hour in 8 9 10 11 12 13 14; do at $hour run >/dev/null; done
policies 'last = 1' | expect 0 sp-vcctl config set -
says "run --yes"
expect 5 at 15 run
same "$(points cvm=3) $(rows at 15 plan cvm=3 | grep -c delete)" "10 9" "points behind the brake"
expect 0 at 15 run --yes
same "$(points cvm=3)" 1 "points after --yes"

# --- volumes that disagree ---
sp-volume update b8 --tag vc-policy=no >/dev/null
expect 4 at 16 run
says "cvm=8: a8 has policy 'p' and b8 has 'no'"
same "$(grep -c ^taken out)" 7 "points of the others"

# --- back to a point ---
head -c 1M /dev/urandom >first
for disk in x y; do
  sp-volume import $disk first --template demo >/dev/null
  sp-volume update $disk --tag vmid=9 --tag vc-policy=p >/dev/null
done
slot=$(sp-vcctl take x --json | jq -r .slot)
sp-attach x --socket "$dir/nbd" >attach.log 2>&1 &
attached=$!
leave() { kill "$attached" 2>/dev/null; }
wait_for 'qemu-io -f raw -c "write -P 7 0 64k" "nbd+unix:///x?socket=$dir/nbd" >/dev/null 2>&1'
expect 5 sp-vcctl revert vmid=9 "$slot" --yes
kill $attached && wait $attached || true
sp-volume export x second
expect 2 sp-vcctl revert vmid=9 "$slot"
# Killed between x and y.
expect 137 env "LD_PRELOAD=$dying" SP_DIE_AT=5 sp-vcctl revert vmid=9 "$slot" --yes
expect 4 sp-vcctl take x
says "a revert is not finished: sp-vcctl revert vmid=9 $slot --yes"
sp-vcctl revert vmid=9 "$(rows sp-vcctl status x | head -n 1 | cut -f2)" --yes >/dev/null
sp-volume export x | cmp - second
# All or none: y cannot be made anew while a snapshot has its name.
sp-volume delete y y >/dev/null
sp-volume create y --template demo --size 4M >/dev/null
sp-volume freeze y >/dev/null
expect 1 sp-vcctl revert vmid=9 "$slot" --yes
says "nothing was reverted"
sp-volume export x | cmp - second
sp-snap delete y --yes >/dev/null
sp-template create other --place-all demo >/dev/null
sp-volume move x --template other >/dev/null
wait_for '[ -z "$(rows sp-volume moving)" ]'
undo=$(sp-vcctl revert vmid=9 latest --yes --json | jq -r .before)
for disk in x y; do sp-volume export $disk | cmp - first; done
same "$(rows sp-vcctl status | grep vmid=9 | cut -f2,3,7 | xargs)" "p 2 ok" "the machine after a revert"
sp-vcctl revert vmid=9 "$undo" --yes >/dev/null 2>&1
sp-volume export x | cmp - second

# The API has a short way for just the members that sp-vcctl asks for.
members='["visibleVolumeId","name","globalId","templateName","size","tags","creationTimestamp","targetDeleteDate","iops","bw","limitType","guaranteedIops","readIops","writeIops","readBw","writeBw","burstIops","burstBw","burstSeconds","olderThanLoss","standsOnLoss","tenant","tenantGeneration"]'
listed() { curl -fsS -G -H "Authorization: Storpool v1:$(cat cluster/token)" --data-urlencode "json={\"members\":$2}" "http://127.0.0.$active:$((port + 1))/ctrl/1.0/$1" | jq -S .data; }
for list in VolumesList SnapshotsList; do
  listed $list "$members" >short
  listed $list "$(jq -c reverse <<<"$members")" | cmp - short
done
grep -q targetDeleteDate short || fail "no point has a date"

# --- a kept snapshot, a copy of one, limits, and forget ---
sp-volume create z --template demo --size 4M --tag vmid=5 --tag vc-policy=p --iops 500 --bandwidth 20M >/dev/null
kept=$(sp-vcctl take z --json | jq -r '.names[0]')
sp-snap keep "$kept" | grep -q 'sp-vcctl release' || fail "keep does not say that it holds the point"
sp-snap send "$kept" 2>/dev/null | sp-snap receive year-end >/dev/null 2>&1
same "$(sp-snap show year-end --json | jq -c '[.. | .tags? // empty | keys[] | select(startswith("vc-"))]')" '[]' "tags of a copy"
sp-vcctl take z >/dev/null
expect 5 sp-vcctl forget z all --yes
sp-volume delete z --yes >/dev/null
sp-vcctl revert z latest --yes >/dev/null
same "$(sp-volume show z --json | jq -r '.. | select(.iops?) | "\(.iops) \(.bw)"')" "500 20971520" "limits of a restored volume"
sp-volume delete z --yes >/dev/null
expect 5 sp-vcctl forget z all --yes
says "is held"
sp-vcctl release z "${kept#*@vc-}" >/dev/null
expect 0 sp-vcctl forget z all --yes
expect 3 sp-vcctl status z
expect 0 sp-snap undelete "$kept"

# --- after-delete ---
sp-volume update b8 --tag vc-policy=p >/dev/null
policies 'last = 1\nafter-delete = 1d' | expect 0 sp-vcctl config set -
for disk in a b; do sp-volume delete ${disk}2 --yes >/dev/null; done
for hour in 17 9000; do at $hour run >/dev/null; done
same "$(rows sp-vcctl status | grep cvm=2 | cut -f4,7 | xargs)" "1 gone" "a deleted machine, when one clock leaps"
policies 'last = 1\nafter-delete = 1s' | expect 0 sp-vcctl config set -
wait_for 'at 9000 run >/dev/null && ! sp-vcctl status cvm=2 >/dev/null 2>&1'

# --- a volume that has left its machine gets no twin, and keeps its points ---
policies 'last = 3' | expect 0 sp-vcctl config set -
for disk in m n; do sp-volume create $disk --template demo --size 4M --tag vmid=6 --tag vc-policy=p >/dev/null; done
sp-vcctl take vmid=6 >/dev/null
sp-volume update n --tag vmid=7 >/dev/null
expect 1 sp-vcctl revert vmid=6 latest --yes
says "volume n of that point has left vmid=6"
sp-volume update m --tag vmid=7 >/dev/null
expect 5 sp-vcctl forget vmid=6 all --yes
says "which still exists"

# --- keep holds all disks of a dated point; a revert names a disk that it leaves out ---
expect 0 sp-vcctl revert vmid=7 latest --yes
dated() { sp-snap list --json | jq -r '.. | select(.targetDeleteDate? and .tags["vc-entity"] == "vmid:7") | .name'; }
same "$(dated | wc -l)" 2 "snapshots of the point before the revert"
expect 2 sp-snap keep "$(dated | head -n 1)" --bind
same "$(dated | wc -l)" 2 "dated snapshots after a keep that was refused"
mapfile -t both < <(dated)
sp-snap keep "${both[0]}" >/dev/null
same "$(dated)" "" "dated snapshots of a kept point"
expect 5 sp-snap delete "${both[1]}" --yes
says "is part of a recovery point that is held"
old=$(sp-snap list --json | jq -r 'first(.. | select(.tags?["vc-entity"] == "vmid:6") | .tags["vc-slot"])')
sp-volume delete n --yes >/dev/null
expect 0 sp-vcctl revert vmid=7 "$old" --yes
says "of that point is left out"

# --- an intrusion, and the way back by the manual ---
printf '[policy:gold]\nevery = 1h\nlast = 1\nlocked = 7d\n[policy:p]\nmode = no\n' >policies.conf
expect 0 sp-vcctl config set policies.conf
for disk in root data; do sp-volume update shop-$disk --tag vmid=18 --tag vc-policy=no >/dev/null; done
for disk in web logs; do
  sp-volume import $disk first --template demo >/dev/null
  sp-volume update $disk --tag vmid=17 --tag vc-policy=gold >/dev/null
done
point=$(sp-vcctl take vmid=17 --json | jq -r .slot)
export point
sp-token create ops --role admin --output ops.token >/dev/null 2>&1
intruder() { SP_TOKEN_FILE=$dir/ops.token "$@"; }
expect 5 intruder sp-vcctl forget vmid=17 "$point" --yes
says "is locked for 7d"
expect 5 intruder sp-snap delete "web@vc-$point" --now --yes
says "is locked for"
sp-volume create empty --template demo --size 1M >/dev/null
sp-volume freeze empty >/dev/null
storpool_call() { curl -fsS -H "Authorization: Storpool v1:$(cat ops.token)" --data "$2" "http://127.0.0.$active:$((port + 1))/ctrl/1.0/$1" >/dev/null; }
storpool_call VolumeRevert/web '{"toSnapshot":"empty","now":true}'
intruder sp-volume delete logs --now --yes >/dev/null
printf '[policy:gold]\nevery = 1h\nlast = 1\n[policy:p]\nmode = no\n' | expect 0 intruder sp-vcctl config set -
for _ in 1 2; do intruder sp-vcctl take vmid=17 >/dev/null; done
expect 0 intruder sp-vcctl run --yes
intruder sp-volume update web --tag vc-policy=no >/dev/null
[[ $(sp-status) == *"token 'ops' has "*"ended the policy or the locks"* ]] || fail "no finding: $(sp-status)"
for step in 1 2 3 4; do follow sp-recovery.7 'After an intrusion' $step >>steps.log; done
expect 8 intruder sp-volume list
for disk in web logs; do sp-volume export $disk | cmp - first; done
same "$(rows sp-vcctl status | grep vmid=17 | cut -f2,3,7 | xargs)" "gold 2 ok" "the machine after an intrusion"
sp-status --wait healthy >/dev/null

# --- root ends locks, by the manual ---
expect 5 sp-mgmt --unlock - <<<"web@vc-$point"
says "stop it first"
systemctl() { cluster "$1" 1 --only mgmt; }
export root dir port
export -f systemctl cluster
follow sp-vcctl.8 'What root can do' 1 >>steps.log
sp-vcctl release vmid=17 "$point" >/dev/null
expect 0 sp-vcctl forget vmid=17 "$point" --yes
echo "care_test: ok"
