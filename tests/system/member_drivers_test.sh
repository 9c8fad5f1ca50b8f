#!/usr/bin/env bash
# member_drivers_test.sh: curl sends what the drivers of clouds send in multi-cluster mode, to two members, while volumes change their owner.
# The drivers are those of Kubernetes (CSI), OpenStack (Cinder and os-brick) and CloudStack, and the Python package storpool with multiCluster=True.
# Each call has the prefix that its driver gives it. Each member has one host, and both hosts are client 1. Needs root and a FUSE device.
# shellcheck disable=SC1091,SC2016,SC2154 # what members.sh sets and evaluates
set -euo pipefail
. "$(dirname "$0")/members.sh"
unset SP_API_HTTP_HOST SP_API_HTTP_PORT SP_AUTH_TOKEN
leave() { exec 7<&-; }
tokens=() cluster_ids=()
size=$((8 << 20))

# Asks member $via, or member 0. As drivers do, it repeats a call that is refused as transient. The body "-" is a POST without a body.
ask() { # call, body
  local answer member=${via:-0} body=()
  case ${2:-} in
    '') ;;
    -) body=(-X POST) ;;
    *) body=(-d "$2") ;;
  esac
  [ -z "${rules:-}" ] || body+=(-H "Sp-Rules: $rules")
  for _ in $(seq "${tries:-100}"); do
    answer=$(curl -sS --noproxy '*' --max-time 60 -H "Authorization: Storpool v1:${tokens[member]}" "${body[@]}" \
      "http://127.0.0.1:$((port + 100 * member + 1))/ctrl/1.0/$1")
    [[ $answer == *'"transient":true'* ]] || break
    sleep 0.1
  done
  echo "$answer"
}
# Fails if the filter gives false or nothing.
data() { # filter, call, body
  local answer
  answer=$(ask "${@:2}")
  jq -er ".data // empty | $1" <<<"$answer" || fail "${*:2}: no $1 in $answer"
}
holds() { data "$@" >/dev/null; }
change() { # call, body
  local answer
  answer=$(ask "$@")
  [[ $answer == *'"data":{'*'"ok":true'* ]] || fail "$*: $answer"
}
fails_with() { # name of the error, words of its text, call, body
  local answer
  answer=$(ask "${@:3}")
  [[ $answer == *"\"name\":\"$1\""* && $answer == *"$2"* ]] || fail "${*:3}: not $1 with '$2': $answer"
}

device() { echo "$dir/dev$1-byid/${2#\~}"; } # member of the host, id
put() { echo "$3" | dd of="$(device "$1" "$2")" bs=4096 iflag=fullblock oflag=direct conv=sync,notrunc,nocreat status=none; }
has() { same "$(dd if="$(device "$1" "$2")" bs=4096 count=1 iflag=direct status=none | tr -d '\0')" "$3"; }
grows_to() { wait_for "[ \"\$(blockdev --getsize64 '$(device "$1" "$2")')\" = $3 ]"; }
is_gone() { [ ! -e "$(device "$1" "$2")" ] || fail "line ${BASH_LINENO[0]}: the host of member $1 still has $2"; }
arrives() { # volume, member
  wait_for "(holds '.[0].clusterId == \"${cluster_ids[$2]}\"' 'MultiCluster/Volume/$1')"
  wait_for "(via=$((1 - $2)) holds 'length == 0' SpVolumesMoving)"
}
acquire() { # volume, member
  via=$2 change "MultiCluster/VolumeAcquire/$1" '{"onRemoteAttached":"export"}'
  arrives "$@"
}
# The agent of CloudStack runs this command on its host.
agent() { SP_STORPOOL_CONF=$dir/host$1.conf storpool -M "${@:2}" >/dev/null; }

make_members 2 --nodes 1 --disks 1 --size 1G
join_member 1
for member in 0 1; do
  tokens+=("$(at $member sp-token create cloud --role volumes --plain-http yes)")
  at $member sp-template create other --place-all demo --copies 1 >/dev/null
  SP_STORPOOL_CONF=$dir/all$member.conf at $member storpool_mkconf >/dev/null
  SP_STORPOOL_CONF=$dir/all$member.conf storpool_confget -s node1 | sed "s/^SP_AUTH_TOKEN=.*/SP_AUTH_TOKEN=${tokens[member]}/" >"$dir/host$member.conf"
  cluster_ids+=("$(sed -n 's/^SP_CLUSTER_ID=//p' "$dir/host$member.conf")")
done

echo "== CSI: a pod goes to a node of the other member, and back"
# The controller asks member 0, and names the cluster of the node by its SP_CLUSTER_ID. It cannot send MultiCluster/.
set_rules() { for member in 0 1; do at $member sp-token update cloud --rules "$1" >/dev/null; done; }
on_node() { echo "RemoteCommand/~${cluster_ids[$1]}/VolumesReassignWait"; }
publish() { echo "{\"reassign\":[{\"volume\":\"$volume\",\"rw\":[${1:-1}],\"detach\":\"all\",\"force\":false}]}"; }
unpublish() { echo "{\"reassign\":[{\"volume\":\"$volume\",\"detach\":[1],\"force\":false}]}"; }
volume="~$(data .globalId VolumeCreate "{\"template\":\"demo\",\"size\":$size,\"tags\":{\"csi_name\":\"pvc-1\"}}")"
fails_with objectDoesNotExist '' "$(on_node 1)" "$(publish)"
set_rules multi-cluster
change "$(on_node 0)" "$(publish)"
put 0 "$volume" first
exec 7<"$(device 0 "$volume")"
fails_with busy 'is open at' "$(on_node 1)" "$(publish)"
exec 7<&-
change "$(on_node 1)" "$(publish)"
is_gone 0 "$volume"
has 1 "$volume" first
acquire "$volume" 1
put 1 "$volume" second
# Kubernetes repeats its requests.
change "$(on_node 1)" "$(publish)"
change "$(on_node 0)" "$(unpublish)"
has 1 "$volume" second
holds '.tags.csi_name == "pvc-1"' "VolumeGetInfo/$volume"
change "VolumeUpdate/$volume" "{\"size\":$((2 * size))}"
grows_to 1 "$volume" $((2 * size))
fails_with busy '' "VolumeDelete/$volume" -
change "$(on_node 1)" "$(unpublish)"
# The driver compares the whole text.
for member in 0 1; do fails_with invalidParam '"descr":"No such client registered"' "$(on_node $member)" "$(publish 9)"; done
change "$(on_node 0)" "$(publish)"
has 0 "$volume" second
change "$(on_node 0)" "$(unpublish)"
change "VolumeDelete/$volume" -
fails_with objectDoesNotExist '' "VolumeDelete/$volume" -
fails_with objectDoesNotExist '' "VolumeGetInfo/$volume"
fails_with objectDoesNotExist '' "$(on_node 1)" "$(unpublish)"

echo "== Cinder with spopenstack: no call has a prefix, and os-brick looks for its own number among the attachments"
volume=os--volume-0
change VolumeCreate "{\"name\":\"$volume\",\"size\":$size,\"template\":\"demo\"}"
change VolumesReassign "[{\"volume\":\"$volume\",\"rw\":[1]}]"
holds 'map(.client) == [1]' AttachmentsList
via=1 holds 'map(.client) == [4095]' AttachmentsList
via=1 holds 'map(.client) == [1]' MultiCluster/AttachmentsList
via=1 holds "map(.name) == [\"$volume\"]" VolumesList
via=1 holds '.clusters | map(.response.data | length) == [0, 1]' AllClusters/VolumesList
via=1 rules=careful holds 'length == 0' VolumesList
via=1 change VolumesReassign "[{\"volume\":\"$volume\",\"detach\":\"all\"}]"
via=1 change VolumeDelete/$volume -
set_rules default

echo "== Cinder and os-brick: a virtual machine migrates, and its volume follows"
# Cinder asks member 0. os-brick asks the member of its host, and has the client number as a string.
connect() { # member, volume. Prints the id of the device.
  via=$1 change MultiCluster/VolumesReassignWait "{\"reassign\":[{\"volume\":\"$2\",\"rw\":[\"1\"]}]}"
  via=$1 data .globalId "MultiCluster/VolumeGetInfo/$2"
}
disconnect() { echo "{\"reassign\":[{\"volume\":\"$1\",\"detach\":[\"1\"],\"force\":false}]}"; }
starts_with() { # volume, content
  local id
  id=$(connect 0 "$1")
  has 0 "$id" "$2"
  change MultiCluster/VolumesReassignWait "$(disconnect "~$id")"
}
delete() { # Volume or Snapshot, name
  change MultiCluster/VolumesReassign "[{\"${1,}\":\"$2\",\"detach\":\"all\"}]"
  change "MultiCluster/$1Delete/$2" -
}
volume=os--volume-1 snapshot=os--snap--none--snapshot-1
holds 'all(.generationLeft == -1 and .agCount > 0 and .agFree >= 0 and .agAllocated >= 0)' DisksList
holds 'map(.name) | sort == ["demo", "other"]' VolumeTemplatesList
change MultiCluster/VolumeCreate "{\"name\":\"$volume\",\"size\":$size,\"template\":\"demo\"}"
id=$(connect 0 $volume)
put 0 "$id" first
change MultiCluster/VolumeSnapshot/$volume "{\"name\":\"$snapshot\"}"
exec 7<"$(device 0 "$id")"
same "$(connect 1 $volume)" "$id"
put 1 "$id" second
has 0 "$id" second
fails_with busy 'is open at' MultiCluster/VolumesReassignWait "$(disconnect "~$id")"
exec 7<&-
change MultiCluster/VolumesReassignWait "$(disconnect "~$id")"
is_gone 0 "$id"
acquire $volume 1
has 1 "$id" second
change MultiCluster/VolumeUpdate/$volume "{\"size\":$((2 * size))}"
via=1 holds ".[0].size == $((2 * size))" MultiCluster/Volume/$volume
grows_to 1 "$id" $((2 * size))
[ -b "$dir/dev1/$volume" ] || fail "the device does not have the name of the volume"
fails_with objectExists '' MultiCluster/VolumeSnapshot/$volume "{\"name\":\"$snapshot\"}"
change MultiCluster/VolumeCreate "{\"name\":\"os--volume-2\",\"size\":$size,\"parent\":\"$snapshot\"}"
change MultiCluster/VolumeCreate "{\"name\":\"os--volume-3\",\"size\":$((2 * size)),\"baseOn\":\"$volume\"}"
starts_with os--volume-2 first
starts_with os--volume-3 second
via=1 change MultiCluster/VolumesReassignWait "$(disconnect "~$id")"
change MultiCluster/VolumeRevert/$volume "{\"toSnapshot\":\"$snapshot\"}"
starts_with $volume first
# After a migration, two volumes exchange their names. Here they are in different members.
change MultiCluster/VolumeCreate "{\"name\":\"os--volume-4\",\"size\":$size,\"replication\":1}"
holds "map(.name) | contains([\"$volume\", \"os--volume-4\"])" MultiCluster/VolumesList
change MultiCluster/VolumeUpdate/$volume '{"rename":"os--volume-4--temp--mig"}'
change MultiCluster/VolumeUpdate/os--volume-4 "{\"rename\":\"$volume\"}"
change MultiCluster/VolumeUpdate/os--volume-4--temp--mig '{"rename":"os--volume-4"}'
for member in 0 1; do via=$member holds ".globalId == \"$id\"" MultiCluster/VolumeGetInfo/os--volume-4; done
delete Snapshot $snapshot
for number in 1 2 3 4; do delete Volume os--volume-$number; done
fails_with objectDoesNotExist '' MultiCluster/VolumesReassign "[{\"volume\":\"$volume\",\"detach\":\"all\"}]"

echo "== CloudStack: a virtual machine from a template migrates, and returns to a group snapshot"
# The management server asks member 0. Volumes have no names.
create() { data .name MultiCluster/VolumeCreate "{\"name\":\"\",\"iops\":0,\"size\":$size,\"template\":\"demo\",$1}"; }
detach_all() { change MultiCluster/VolumesReassign "[{\"$1\":\"$2\",\"detach\":\"all\",\"force\":true}]"; }
holds '.name == "demo"' VolumeTemplateDescribe/demo
image=$(create '"tags":{"cs":"template"}')
agent 1 attach volume "$image" here onRemoteAttached export
put 1 "$image" image
agent 1 detach volume "$image" here
change "MultiCluster/VolumeFreeze/$image" -
volume=$(create "\"parent\":\"$image\",\"tags\":{\"cs\":\"volume\",\"cvm\":\"vm-1\"}")
second=$(create '"tags":{"cs":"volume","cvm":"vm-1"}')
for disk in "$volume" "$second"; do
  for member in 0 1; do agent $member attach volume "$disk" here onRemoteAttached export; done
  agent 0 detach volume "$disk" here
done
has 1 "$volume" image
put 1 "$volume" first
acquire "$volume" 1
arrives "$second" 1
# The driver finds a host for a snapshot by the cluster of the snapshot.
holds ".[0] | .clusterId == \"${cluster_ids[0]}\" and .size == $size" "MultiCluster/Snapshot/$image"
group="{\"tags\":{\"cs\":\"group\",\"cvm\":\"vm-1\"},\"volumes\":[{\"name\":\"\",\"volume\":\"$volume\"},{\"name\":\"\",\"volume\":\"$second\"}]}"
snapshot="~$(data ".snapshots[] | select(.volume == \"$volume\" and \"~\" + .volumeGlobalId == .volume) | .snapshotGlobalId" MultiCluster/VolumesGroupSnapshot "$group")"
holds ".[0].clusterId == \"${cluster_ids[1]}\"" "MultiCluster/Snapshot/$snapshot"
holds 'map(.tags.cs | select(. == "group" or . == "template")) | sort == ["group", "group", "template"]' MultiCluster/SnapshotsList
put 1 "$volume" second
change "MultiCluster/VolumeUpdate/$second" "{\"iops\":1000,\"size\":$((2 * size)),\"shrinkOk\":false}"
grows_to 1 "$second" $((2 * size))
# The driver adds up the answers, so each member must report only what it has.
holds ".clusters | map([.response.data[] | select(.spaceUsed >= 0 and .size > 0) | .name] | sort) | sort == [[], ([\"$volume\", \"$second\"] | sort)]" \
  MultiCluster/AllClusters/VolumesSpace
holds '.clusters | map([.response.data[] | select(.name == "demo") | .stored | .capacity > 0 and .capacity >= .free]) == [[true], [true]]' \
  MultiCluster/AllClusters/VolumeTemplatesStatus
detach_all volume "$volume"
change "MultiCluster/VolumeRevert/$volume" "{\"toSnapshot\":\"$snapshot\"}"
agent 0 attach snapshot "$snapshot" here onRemoteAttached export
has 0 "$snapshot" first
detach_all snapshot "$snapshot"
change "MultiCluster/SnapshotDelete/$snapshot" -
fails_with objectDoesNotExist '' "MultiCluster/Snapshot/$snapshot"
agent 1 attach volume "$volume" here onRemoteAttached export
detach_all volume "$second"
change "MultiCluster/VolumeAcquire/$volume" '{"onRemoteAttached":"detachForce"}'
agent 0 attach volume "$volume" here onRemoteAttached export
has 0 "$volume" first
arrives "$volume" 0

echo "== the Python package: lists of both members, and calls for a member by its name"
via=1 change MultiCluster/VolumesReassign "[{\"volume\":\"$second\",\"rw\":[1],\"force\":false}]"
change "VolumeUpdate/$second" '{"tags":{"cvm":"vm-2"}}'
change "VolumeMoveToRemote/$second" '{"cluster":"m1","onAttached":"export"}'
arrives "$second" 1
attached="[\"$volume 1 rw ${cluster_ids[0]}\", \"$second 1 rw ${cluster_ids[1]}\"]"
for member in 0 1; do
  via=$member holds "map(\"\(.volume) \(.client) \(.rights) \(.clusterId)\") | sort == ($attached | sort)" MultiCluster/AttachmentsList
  via=$member holds "map(.name) | sort == ([\"$volume\", \"$second\"] | sort)" MultiCluster/VolumesList
done
holds "[.[\"$volume\", \"$second\"].status] == [\"up\", \"up\"]" MultiCluster/VolumesGetStatus
holds "map(.name) == [\"$second\"]" RemoteCommand/m1/VolumesList
holds "any(.clusters[]; .name == \"m1\" and .clusterId == \"${cluster_ids[1]}\")" ClustersList
for disk in "$volume" "$second"; do change "MultiCluster/VolumeDelete/$disk" '{"onAttached":"detachForce"}'; done
holds 'length == 0' MultiCluster/VolumesList
holds 'length == 0' MultiCluster/AttachmentsList

echo "== Cinder: a volume of the other member is cloned into another volume type"
# os-brick sends SnapshotUpdate without MultiCluster/, unlike its other calls about volumes and snapshots.
volume=os--volume-5 snapshot=os--clone--none--snapshot-6
via=1 change MultiCluster/VolumeCreate "{\"name\":\"$volume\",\"size\":$size,\"template\":\"demo\"}"
change MultiCluster/VolumeSnapshot/$volume "{\"name\":\"$snapshot\"}"
change SnapshotUpdate/$snapshot '{"template":"other"}'
change MultiCluster/VolumeCreate "{\"name\":\"os--volume-6\",\"size\":$size,\"parent\":\"$snapshot\"}"
change SnapshotUpdate/$snapshot '{"tags":{"transient":"1.0"}}'
wait_for "(holds '.[0].templateName == \"other\"' MultiCluster/Volume/os--volume-6)"
via=1 change MultiCluster/VolumeSnapshot/$volume '{"name":"theirs"}'
fails_with objectDoesNotExist theirs SnapshotUpdate/theirs '{"tags":{"a":"b"}}'

echo "== os-brick encodes the body once more each time that it repeats a call"
encoded() { jq -n --arg body "$1" '$body'; }
request=$(encoded '{"tags":{"tries":"6"}}')
fails_with invalidParam '' VolumeCreate "$(encoded "{\"size\":$size,\"template\":\"demo\"}")"
for _ in 1 2 3 4; do request=$(encoded "$request"); done
change MultiCluster/VolumeUpdate/$volume "$request"
holds '.[0].tags.tries == "6"' MultiCluster/Volume/$volume
fails_with invalidParam '' MultiCluster/VolumeUpdate/$volume "$(encoded "$request")"

echo "== twelve virtual machines start at once in the other member, and their calls are not repeated"
cluster 1 stop 1 --only block
calls=()
for number in $(seq 12); do
  change VolumeCreate "{\"name\":\"crowd-$number\",\"size\":$size,\"template\":\"demo\"}"
  tries=1 via=1 ask MultiCluster/VolumesReassignWait "[{\"volume\":\"crowd-$number\",\"rw\":[1]}]" >"$dir/answer$number" &
  calls+=($!)
done
wait_for "grep -q . '$dir'/answer* || (holds 'length == 12' AttachmentsList)"
# Two of the volumes move under their calls. One is of the member that was asked.
via=1 ask MultiCluster/VolumesReassignWait "[{\"volume\":\"$volume\",\"rw\":[1]}]" >"$dir/answer0" &
calls+=($!)
wait_for "(via=1 holds 'length == 1' AttachmentsList)"
acquire crowd-1 1
acquire $volume 0
cluster 1 start 1
wait "${calls[@]}"
same "$(jq -r '.error.name // .data.ok' "$dir"/answer* | sort -u | xargs)" true
echo "member_drivers_test: passed"
