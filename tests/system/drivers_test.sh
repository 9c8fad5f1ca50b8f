#!/usr/bin/env bash
# drivers_test.sh: curl sends what the drivers of clouds send, to one address: that of a management service that is not the active one. A machine moves between
# two hosts and writes at both, while the active service is killed; what is open stays attached; a volume without a name changes its template, goes back to a
# snapshot of before, and is deleted while it moves; a volume and its snapshot go to a host by iSCSI. The drivers have a token of the role volumes.
# Needs root and a FUSE device.
# shellcheck disable=SC1091,SC2016,SC2034,SC2154 # what one_cluster.sh sets and reads
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
leave() { exec 7>&-; }
looks=1200

cluster up --nodes 3 --disks 1 --size 256M --targets >/dev/null
sp-status --wait healthy --timeout 60s >/dev/null
admin=$(cat "$dir/cluster/token")
token=$(sp-token create cloud --role volumes --plain-http yes)
node=1
send() { # CALL [curl's arguments]
  curl -sS --noproxy '*' -H "Authorization: Storpool v1:$token" "${@:2}" "http://127.0.0.$node:$((port + 1))/ctrl/1.0/$1"
}
ask() { # CALL [JSON]: the answer; asked again, as drivers do, while it is refused as transient
  local answer
  for _ in $(seq 100); do
    answer=$(send "$1" ${2:+-d "$2"})
    [[ $answer == *'"transient":true'* ]] || break
    sleep 0.2
  done
  echo "$answer"
}
data() { # CALL [JSON [FILTER]]
  local answer
  answer=$(ask "$1" "${2:-}")
  jq -er ".data // empty | ${3:-.}" <<<"$answer" || fail "$1 ${2:-}: $answer"
}
change() { data "$1" "$2" .ok >/dev/null; }
refused() { # TEXT CALL JSON
  local answer
  answer=$(ask "$2" "$3")
  [[ $answer == *"$1"* ]] || fail "$2 $3 was answered without '$1': $answer"
}
active=$(data ServicesList '' '.mgmt[] | select(.active) | .id')
node=$(data ServicesList '' '[.mgmt[] | select(.active | not) | .id][0]')
[[ $(send VolumesList -H 'Sp-Rules: careful') == *notActive* ]] || fail "service $node is not a passive one"

# A machine moves.
id=$(data MultiCluster/VolumeCreate '{"name":"","template":"demo","size":"16777216","iops":0,"tags":{"vm":7}}' .globalId)
disk="~$id"
here=$dir/dev-byid/$id there=$dir/dev-node2-byid/$id
reassign() { echo "[{\"volume\":\"$disk\",$1}]"; }
head -c $((64 * 4096)) /dev/urandom >"$dir/expected"
write() { # DEVICE FIRST: every other block
  for ((block = $2; block < 64; block += 2)); do
    dd if="$dir/expected" of="$1" bs=4096 skip=$block seek=$block count=1 oflag=direct conv=notrunc,nocreat status=none
  done
}
holds_all() { dd if="$1" bs=4096 count=64 iflag=direct status=none | cmp - "$dir/expected" || fail "$2"; }
change VolumesReassignWait "$(reassign '"rw":["1"]')"
exec 7<"$here"
if sp-attach "$disk" --client 2 >/dev/null 2>"$dir/person.log"; then fail "a person got a second writer without asking for it"; fi
grep -qF "volume $disk is attached read-write at client 1" "$dir/person.log" || fail "a person was told: $(cat "$dir/person.log")"
write "$here" 0 & source=$!
change "RemoteCommand/~${id%.*}/MultiCluster/VolumesReassignWait" "{\"reassign\":$(reassign '"rw":[2]')}"
write "$there" 1 & target=$!
cluster kill "$active" --only mgmt >/dev/null 7<&-
wait "$source" || fail "a write at the old host failed"
wait "$target" || fail "a write at the new host failed"
[ "$(data AttachmentsList '' 'map("\(.client) \(.rights) \(.tags.vm)") | join(",")')" = "1 rw 7,2 rw 7" ] || fail "not both hosts have it"
cluster start "$active" >/dev/null 7<&-
holds_all "$here" "the old host does not see what both have written"

refused '"busy"' "VolumeDelete/$disk" '{}'
refused 'is open at client 1' VolumesReassign "$(reassign '"detach":[1]')"
refused 'is open at client 1' VolumesReassignWait "$(reassign '"detach":[1],"rw":[3]')"
# As before a machine is started that runs already: its device stays.
change VolumesReassignWait "$(reassign '"rw":[1],"detach":"all","force":true')"
cmp -n 4096 - "$dir/expected" <&7 || fail "the host that was named has lost its device"
change VolumesReassignWait "$(reassign '"rw":[2]')"
exec 7<&-
change VolumesReassignWait "$(reassign '"detach":["1"]')"
[ ! -e "$here" ] || fail "the old host still has the device"
holds_all "$there" "the machine has lost writes on its way"

# Another template, and back to a snapshot of before.
shot="~$(data "VolumeSnapshot/$disk" '{"name":""}' .snapshotGlobalId)"
dd if=/dev/urandom of="$there" bs=4096 count=8 oflag=direct conv=notrunc,nocreat status=none
token=$admin change VolumeTemplateCreate '{"name":"two","placeAll":"demo","replication":"2","diskSets":4}'
change "VolumeUpdate/$disk" '{"template":"two"}'
arrived() { [ "$(data "Volume/$1" '' '.[0].templateName')" = two ] && [ "$(data SpVolumesMoving '' length)" = 0 ]; }
wait_for 'arrived "$disk"'
change VolumesReassign "$(reassign '"detach":"all"')"
change "VolumeRevert/$disk" "{\"toSnapshot\":\"$shot\",\"revertSize\":true}"
change VolumesReassignWait "$(reassign '"rw":[2]')"
holds_all "$there" "the volume does not hold what its snapshot holds"
wait_for 'arrived "$disk"'
holds_all "$there" "the volume has changed on its way back to its template"
change "VolumeDelete/$disk" '{"onAttached":"detachForce"}'

# What follows a change of template at once.
clone() { data VolumeCreate "{\"name\":\"\",\"parent\":\"$shot\",\"template\":\"two\"}" .name; }
change "VolumeDelete/$(clone)" '{}'
disk=$(clone)
wait_for 'arrived "$disk"'
change "SpVolumeMove/$disk" '{"template":"demo","bw":4096}'
[ "$(send "VolumeFreeze/$disk" -X POST | jq .data.ok)" = true ] || fail "a POST without a body does not freeze a volume that moves"
change VolumesReassignWait "[{\"snapshot\":\"$disk\",\"ro\":[1]}]"
holds_all "${here%/*}/${disk#\~}" "a clone in another template does not hold what its snapshot holds"
change VolumesReassign "[{\"snapshot\":\"$disk\",\"detach\":\"all\"}]"
change "SnapshotDelete/$disk" '{}'
[ "$(data VolumesAndSnapshotsList '' '.volumes | map(.snapshot) | tostring')" = '[true]' ] || fail "something is left: $(ask VolumesAndSnapshotsList)"

# iSCSI: the driver reads the configuration, asks for what is missing, and tells the host where to log in.
host=iqn.2026-01.com.example:compute
iscsi() { local IFS=,; change iSCSIConfig "{\"commands\":[$*]}"; }
of_target() { echo "{\"$1\":{\"volumeName\":\"$2\"}}"; }
of_export() { echo "{\"$1\":{\"initiator\":\"$host\",\"portalGroup\":\"san\",\"volumeName\":\"$2\"}}"; }
connect() { iscsi "$(of_target createTarget "$1")"; iscsi "$(of_export export "$1")"; }
disconnect() { iscsi "$(of_export exportDelete "$1")"; iscsi "$(of_target deleteTarget "$1")"; }
target_of() { data iSCSIConfig '' ".iscsi.targets[] | select(.volume == \"$1\") | .name"; }
at_host() { # TARGET [qemu-io's arguments]
  timeout 60 qemu-io --image-opts "driver=iscsi,transport=tcp,portal=$portal,target=$1,lun=0,initiator-name=$host" "${@:2}" >>"$dir/host.log" 2>&1
}
token=$admin iscsi '{"createPortalGroup":{"name":"san"}}'
for controller in 1 2; do
  token=$admin iscsi "{\"createPortal\":{\"portalGroup\":\"san\",\"controller\":$controller,\"ip\":\"127.0.0.$controller\",\"port\":$((port + 60))}}"
done
wait_for '[ "$(data ServicesList "" "[.iscsiTargets[] | select(.status == \"running\")] | length")" = 3 ]'
portal=$(data iSCSIConfig '' '.iscsi.portalGroups[].portals[0] | "\(.ip):\(.port)"')
change VolumeCreate '{"name":"os--volume-1","template":"demo","size":16777216}'
iscsi "{\"createInitiator\":{\"name\":\"$host\",\"username\":\"\",\"secret\":\"\"}}" "{\"initiatorAddNetwork\":{\"initiator\":\"$host\",\"net\":\"0.0.0.0/0\"}}"
connect os--volume-1
at_host "$(target_of os--volume-1)" -c 'write -P 1 0 64k' || fail "the host cannot write when the export is answered"
change VolumeSnapshot/os--volume-1 '{"name":"os--snapshot-1"}'
sp-target move os--volume-1 >/dev/null
at_host "$(target_of os--volume-1)" -c 'read -P 1 0 64k' -c 'write -P 2 0 64k' || fail "the host does not find its data at another owner"
connect os--snapshot-1
at_host "$(target_of os--snapshot-1)" -r -c 'read -P 1 0 64k' || fail "the snapshot does not hold what was written before it"
if at_host "$(target_of os--snapshot-1)" -c 'write 0 4k'; then fail "a snapshot was written to"; fi
refused '"busy"' VolumesReassign '[{"volume":"os--volume-1","detach":"all"}]'
refused "target group 'san'" SnapshotDelete/os--snapshot-1 '{}'
disconnect os--volume-1
disconnect os--snapshot-1
change VolumesReassign '[{"volume":"os--volume-1","detach":"all"}]'
change VolumeDelete/os--volume-1 '{}'
change SnapshotDelete/os--snapshot-1 '{}'

# The token is changed while the services run, and the log tells who has done what.
takes() { [[ $(token=$1 send VolumesList) == *'"data"'* ]]; }
old=$admin
(umask 077 && echo the-new-token >"$dir/cluster/token.second")
wait_for 'takes the-new-token'
takes "$old" || fail "the first token is not valid beside the second"
mv "$dir/cluster/token.second" "$dir/cluster/token"
wait_for '! takes "$old"'
takes the-new-token || fail "the new token is not valid alone"
wait_for 'grep -q "wrong token from=127" "$dir"/cluster/log/mgmt*.log'
grep -q 'change from=.*call=VolumeDelete/os--volume-1 outcome=ok' "$dir"/cluster/log/mgmt*.log || fail "a deletion is not logged"
if grep -qE "the-new-token|$old|$token" "$dir"/cluster/log/mgmt*.log; then fail "a token is in the log"; fi
echo "drivers_test: ok"
