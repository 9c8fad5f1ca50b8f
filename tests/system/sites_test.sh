#!/usr/bin/env bash
# sites_test.sh: sp-replicate between two real clusters: differences, a link that breaks, a sender that is killed while writes go on, bases that are deleted, a sender
# that wants to delete, room, the way back, the calls of the control API, and the examples of the pages through a real sshd on loopback. KILLS (20), SEED.
# shellcheck disable=SC1090,SC1091,SC2154 # what two_sites.sh sets; examples of pages
set -euo pipefail
. "$(dirname "$0")/two_sites.sh"
RANDOM=${SEED:=$$}
echo "SEED=$SEED"
cd "$dir"

take() { sp-vcctl take "$1" >/dev/null; }
newest() { rows "${@:2}" sp-snap list | awk -F'\t' -v start="$1@" 'index($1, start) == 1 { name = $1 } END { print name }'; }
sum() { sp-volume export "$1" | cksum; }
equal() { same "$(there sum "berlin:$1")" "$(sum "$1")" "the copy of $1"; }
send() { sp-replicate run --json "$@" | jq -r '.[] | "\(.how) \(.bytes)"' | xargs; }
landings() { rows there sp-volume list | grep -c '\.receiving' || true; }
call() { # here|there, call, JSON; prints the data, or the name of the error
  local at=$((port + 1)) answer
  [ "$1" = here ] || at=$((port + 101))
  for node in 1 2 3; do
    answer=$(curl -s --noproxy '*' -H "Authorization: Storpool v1:$(cat "$dir/$1/token")" ${3:+--data "$3"} "http://127.0.0.$node:$at/ctrl/1.0/$2")
    [ "$(jq -r .error.name <<<"$answer")" = notActive ] || break
  done
  jq -cr '.data // .error.name' <<<"$answer"
}

# --- a link that breaks, and differences ---
head -c 12M /dev/urandom >image
sp-volume import root image --template demo --size 16M >/dev/null
sp-volume update root --tag vmid=7 --tag vc-policy=gold >/dev/null
sp-volume create data --template demo --size 4M --tag vmid=7 --tag vc-policy=gold >/dev/null
take vmid=7
first=$(newest root)
same "$(rows sp-replicate status | cut -f2,6,7 | xargs)" "vmid=7 2 new" "the status at first"
same "$(send --dry-run)" "full 0" "a dry run"
echo 7000000 >here/cut
expect 7 sp-replicate run
rm here/cut
same "$(rows there sp-snap list)" "" "what has a name after the break"
[ -n "$(rows sp-replicate site list | cut -f6)" ] || fail "the break is not noted"
io root "write -P 1 1M 64k" "discard 2M 1M"
take vmid=7
read -r how bytes rest < <(send)
[ "$how" = resumed ] && [ "$bytes" -lt $((12 << 20)) ] || fail "it does not go on where it broke off: $how $bytes"
same "$rest" "difference 65536" "the newer point"
equal "$first"
equal "$(newest root)"
same "$(send)$(landings)" 0 "a run with nothing to do"
same "$(rows sp-replicate status | cut -f6,7 | xargs)" "0 ok" "the status"
same "$(rows sp-snap list | grep -c sp-base.rome=there)" 2 "snapshots that are kept as bases"

# --- sizes change; a base is deleted at either end ---
sp-volume resize root 8M --yes >/dev/null
sp-volume resize data 6M >/dev/null
io data "write -P 2 5M 4k"
until take vmid=7 2>/dev/null; do sleep 0.1; done
same "$(send)" "difference 4096" "after changes of size"
equal "$(newest root)"
equal "$(newest data)"
sp-snap delete "$(newest data)" --yes >/dev/null
take vmid=7
same "$(send)" "difference 4096" "on an older base, as the newest is gone here"
there sp-snap delete "berlin:$(newest data)" --yes >/dev/null
same "$(send)" "difference 4096" "what was deleted there"
rows there sp-snap list | cut -f1 | grep ^berlin:data@ | xargs env "SP_CONFIG=$dir/there/sp.toml" sp-snap delete --yes >/dev/null
take vmid=7
rows sp-replicate status | grep "no common base" >/dev/null || fail "the status does not say that all goes again"
same "$(send)" "full 4096" "without any base there"
equal "$(newest data)"
take vmid=7
expect 3 sp-replicate run --entity vmid=70
same "$(send --entity data --full)" "full $((7 * 1048576 + 4096))" "all of it, on request"

# --- the sender, and now and then the receiver, is killed while writes go on ---
known=$(rows there sp-snap list | wc -l)
know here 'accept = *\nbandwidth = 8M'
sp-bench data --reads 0 --block 64k --depth 1 --time 10m --no-verify --yes >bench.log 2>&1 &
echo $! >nbd.pid
for round in $(seq "${KILLS:-20}"); do
  [ $((round % 3)) -ne 1 ] || take vmid=7
  sp-replicate run >/dev/null 2>&1 &
  sleep "0.$(printf %03d $((RANDOM % 900)))"
  receiver=$(cat there/serve.pid)
  if [ $((round % 4)) -eq 0 ] && [ "$(ps -o ppid= -p "$receiver" | xargs)" = $! ]; then kill -9 "$receiver" 2>/dev/null || true; fi
  kill -9 $! 2>/dev/null || true
  wait $! 2>/dev/null || true
  there sp-snap list --json | jq -e --argjson known "$known" '.[$known:] | group_by(.tags["vc-slot"]) | all(length == 2)' >/dev/null || fail "half a point has names"
done
kill "$(cat nbd.pid)"
wait "$(cat nbd.pid)" || true
rm nbd.pid
know here 'accept = *'
take vmid=7
for _ in $(seq 20); do sp-replicate run >/dev/null 2>errors && break; done # sessions of those that were killed may still be at work
arrived=$(rows there sp-snap list | tail -n +$((known + 1)) | cut -f1)
for name in $arrived; do equal "${name#berlin:}"; done
grep -qxF "berlin:$(newest data)" <<<"$arrived" || fail "the newest point has not arrived"
echo "$(wc -w <<<"$arrived") snapshots arrived between the kills"
same "$(rows sp-replicate verify | cut -f5 | xargs)" "equal equal" "verify"

# A copy that is not what was sent. sp-check tells of it until a verify finds a good one.
bad_copies() { { sp-check sites || true; } | grep SiteCopyBad || true; }
same "$(bad_copies)" "" "bad copies after a good verify"
name=berlin:$(newest root)
mapfile -t tags < <(there sp-snap show "$name" --json | jq -r '.[0].tags | to_entries[] | "--tag=\(.key)=\(.value)"')
there sp-snap clone "$name" spoilt >/dev/null
there io spoilt "write -P 9 4k 4k"
there sp-snap delete "$name" --yes >/dev/null
there sp-snap create spoilt@it "${tags[@]}" >/dev/null
expect 9 sp-replicate verify rome root
expect 2 sp-check sites
[[ $(bad_copies) == *"spoilt@it at site rome is not what was sent"* ]] || fail "sp-check does not name the bad copy: $(sp-check sites)"
there sp-snap delete spoilt@it --yes >/dev/null
sp-replicate run >/dev/null
[ -n "$(bad_copies)" ] || fail "the bad copy is forgotten without a verify"
expect 0 sp-replicate verify rome root
same "$(bad_copies)" "" "bad copies after the new one was verified"

# --- the receiver decides ---
before=$(there sp-snap list --json)
expect 5 sp-replicate expire rome "$(rows sp-replicate list rome | head -1 | cut -f7)"
says "go by the policy of the site that has them"
io data "write -P 3 0 2M"
take vmid=7
know there 'accept = silver'
expect 5 sp-replicate run
says "does not accept 'gold'"
know there 'accept = gold\nroom = 8M'
expect 1 sp-replicate run
says "no free space"
same "$(there sp-snap list --json)" "$before" "what is there after the refusals"
know there 'accept = *\nmin-delete-delay = 7d\nroom = 500M'
sp-replicate run >/dev/null
same "$(landings)" 0 "volumes that are left"
printf '[site:berlin]\nid = anew.b\naccept = *\n' | there sp-replicate site set berlin - >/dev/null
expect 5 sp-replicate run
says "created again"
know there 'accept = *\nmin-delete-delay = 7d'

# --- a point comes back as a difference; so does what was made of it over there ---
wanted=$(sum "$first")
sp-snap delete "$first" --yes >/dev/null
expect 3 sp-replicate fetch rome root "${first#root@vc-}" # its other volume is gone there
sp-replicate fetch rome "$(rows sp-replicate list rome | grep -F "berlin:$first	" | cut -f7)" >/dev/null
same "$(sum "rome:$first")" "$wanted" "what was fetched"
sp-snap rollback root "rome:$first" --yes >/dev/null
old=$(grep -m1 ^berlin:data@ <<<"$arrived" | cut -d: -f2)
wanted=$(sum "$old")
sp-snap send "$old" | sp-snap receive archived >/dev/null # the same content, and no part of the point
sp-snap delete "$old" "${old/data/root}" --yes >/dev/null
same "$(rows sp-replicate fetch rome vmid=7 "${old#data@vc-}" | cut -f4 | xargs)" "fetched fetched" "a whole point"
same "$(sum "rome:$old")" "$wanted" "the point that was fetched"
sp-snap delete archived --yes >/dev/null
there sp-snap clone "berlin:$(newest data)" spare --tag vmid=8 --tag vc-policy=gold >/dev/null
there io spare "write -P 4 0 8k"
there take vmid=8
same "$(there send)" "difference 8192" "the way back"
same "$(sum "rome:$(newest spare there)")" "$(there sum spare)" "what came back"

# --- the control API ---
ran() { # the command whose wish it fulfils
  "$@" >wished &
  while kill -0 $! 2>/dev/null; do sp-replicate run >/dev/null 2>&1 || true; done
  wait $!
  jq -Rr '(fromjson? | .ok) // .' wished
}
backup=$(call here VolumesGroupBackup '{"location":"rome","volumes":["data"],"tags":{"nvm":"1"}}' | jq -r .backups.data.remoteId)
wanted=$(sum "~$backup")
same "$(call here ExportsList | jq -c '[.exports[].backingUp]')" "[true]" "a backup on its way"
same "$(send)" "difference 0" "a backup beside points"
same "$(call here ExportsList | jq -c '[.exports[].backingUp]')" "[false]" "a backup that is there"
same "$(call here SnapshotsRemoteList | jq -r '.snapshots[].remoteId')" "$backup" "what the site has"
copy=$(call there SnapshotsList | jq -r --arg id "$backup" '.[] | select(.backupOfGlobalId == $id) | .name')
same "$(there sum "$copy")" "$wanted" "the backup"
from="{\"remoteLocation\":\"rome\",\"remoteId\":\"$backup\""
same "$(call here SnapshotFromRemote "$from}")" objectExists "a snapshot that is here"
sp-snap delete "~$backup" --yes --now >/dev/null
same "$(ran call here VolumeFromRemote "$from,\"name\":\"restored\"}")" true VolumeFromRemote
same "$(sum restored)" "$wanted" "the restored volume"
same "$(call here VolumeRevert/data "{\"toSnapshot\":\"~$backup\"}" | jq .ok)" true "a revert by the id of the origin"
same "$(ran call here SnapshotsRemoteUnexport "{\"remoteSnapshots\":[{\"location\":\"rome\",\"globalSnapshotId\":\"$backup\",\"deleteAfter\":0}]}")" true "a wish to delete"
[ "$(call there "Snapshot/$copy" | jq '.[0].targetDeleteDate')" -gt $(($(date +%s) + 6 * 86400)) ] || fail "the delay is not kept"
there sp-snap create spare@own >/dev/null
from="{\"remoteLocation\":\"rome\",\"remoteId\":\"$(call there Snapshot/spare@own | jq -r '.[0].globalId')\",\"name\":\"theirs\"}"
same "$(ran call here SnapshotFromRemote "$from")" objectDoesNotExist "a snapshot that is not exported"
call there SnapshotExport '{"snapshot":"spare@own","location":"berlin"}' >/dev/null
same "$(ran call here SnapshotFromRemote "$from")" true "one that is"
same "$(sum theirs)" "$(there sum spare@own)" "what was exported"

# --- the pages, through sshd ---
start_sshd
examples() { awk '/^\.S[hs]/ { on = /EXAMPLES|Common tasks/ } on && /^\.Ed/ { text = 0 } text { gsub(/\\e/, "\\"); print } on && /^\.Bd/ { text = 1 }' "$root/man/$1"; }
sp-volume create web1 --template demo --size 4M --tag vmid=17 --tag vc-policy=gold >/dev/null
io web1 "write -P 5 0 1M"
take vmid=17
(
  ssh() { if [ "$3" = key ]; then there "${@:2}" --host-key host_key.pub; else there "${@:2}"; fi; }
  . <(examples sp-replicate.8 | sed "s/rome.example.org/$address/")
) >pages.log 2>&1
grep -q "Accepted publickey" sshd.log || fail "sshd has let nobody in"
equal "$(newest web1)"
(. <(examples sp-site-protocol.7 | sed "s/2gq\.b/$(id_of here)/; s/4kd\.b/$(id_of there)/; s/ sp-replicate/ there&/")) | grep '^{.*"you":"berlin"' >/dev/null || fail "no answer to hello"
# A copy that is large enough for further connections.
sp-volume import wide image --template demo >/dev/null
sp-snap create wide@far --tag sp-to.rome=1 >/dev/null
sp-replicate run >/dev/null
equal wide@far
# With the sender's key there is no shell; a host or a key that is not known gets nothing.
printf '[127.0.0.1]:%d %s\n' $((port + 222)) "$(cat host_key.pub)" >known
ssh -F /dev/null -i here/replicate.key -oIdentityAgent=none -oBatchMode=yes "-oUserKnownHostsFile=$dir/known" "ssh://$address" "touch $dir/shell" </dev/null
[ ! -e shell ] || fail "the sender has run a command"
sp-replicate site show rome >rome
sed "s|^host-key.*|host-key = $(cat here/replicate.key.pub)|" rome | sp-replicate site set rome - >/dev/null
expect 7 sp-replicate run
says "its host key has changed to $(ssh-keygen -lf host_key.pub | cut -d' ' -f2)"
sp-replicate site set rome rome >/dev/null
there sp-replicate site remove berlin --yes >/dev/null
expect 7 sp-replicate run
says "does not take the key of this cluster"
echo "sites: all is well"
