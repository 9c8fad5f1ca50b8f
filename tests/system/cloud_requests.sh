#!/usr/bin/env bash
# cloud_requests.sh CLOUD create|list|attach|detach|grow|delete|clone [DISK]: sends what the storage driver of that cloud sends, for clouds_test.sh.
# DISK is what the cloud has recorded, and what `create` and `list` print. The host is client 1 of the cluster in $SP_STORPOOL_CONF.
set -euo pipefail
shopt -s inherit_errexit
disk=${3:-}
size=$((1 << 30))
eval "$(storpool_confget -S)"

ask() { # filter, call, body
  local answer
  answer=$(curl -sS --noproxy '*' --max-time 60 -H "Authorization: Storpool v1:$SP_AUTH_TOKEN" ${3:+-d "$3"} "http://$SP_API_HTTP_HOST:$SP_API_HTTP_PORT/ctrl/1.0/$2")
  jq -rc --arg loc "$PVE_CLUSTER" "(.data // error(.error.descr)) | $1" <<<"$answer"
}
change() { ask empty "$@"; }
reassign() { change "${2:-}VolumesReassignWait" "{\"reassign\":[{\"volume\":\"$disk\",$1}]}"; }

# shellcheck disable=SC2016 # variables of jq
proxmox() {
  local id=${disk##*-sp-}
  id="~${id%.raw}"
  [ -z "$disk" ] || ask '.[0] | select((.tags."pve-loc" // $loc) != $loc) | error("of another cluster")' "Volume/$id"
  case $1 in
    create)
      ask '"vm-100-disk-0-sp-\(.globalId).raw"' VolumeCreate "{\"template\":\"demo\",\"size\":$size,\"tags\":
        {\"virt\":\"pve\",\"pve-loc\":\"$PVE_CLUSTER\",\"pve\":\"fast\",\"pve-type\":\"images\",\"pve-vm\":\"100\",\"pve-disk\":\"0\"}}"
      ;;
    list)
      ask '.volumes[] | select(.tags | .virt == "pve" and ."pve-loc" == $loc and .pve == "fast") |
        if .snapshot or .name != "~" + .globalId then error("\(.name) is no disk") else "vm-\(.tags."pve-vm")-disk-\(.tags."pve-disk")-sp-\(.globalId).raw" end' \
        VolumesAndSnapshotsList
      ;;
    clone) ask '"vm-101-disk-0-sp-\(.globalId).raw"' VolumeCreate "$(ask '.[0] | {baseOn: .name, tags: (.tags + {"pve-vm": "101", "pve-base": "0"})}' "Volume/$id")" ;;
    attach) change VolumesReassignWait "[{\"volume\":\"$id\",\"rw\":[\"1\"],\"detach\":\"all\",\"force\":true}]" ;;
    detach) change VolumesReassignWait "[{\"volume\":\"$id\",\"detach\":[\"1\"],\"force\":false}]" ;;
    grow) change "VolumeUpdate/$id" "{\"size\":$((2 * size))}"; change ClientConfigWait/1 ;;
    delete) change VolumesReassignWait "[{\"volume\":\"$id\",\"detach\":\"all\",\"force\":false}]"; change "VolumeDelete/$id" '{}' ;;
  esac
}

openstack() {
  case $1 in
    create) ask .name VolumeCreate "{\"name\":\"os--volume-d-a1\",\"size\":$size,\"template\":\"demo\"}" ;;
    list) ask '.[].name | select(startswith("os--volume-"))' VolumesList ;;
    attach) reassign '"rw":["1"]' MultiCluster/ ;;
    detach) reassign '"detach":["1"],"force":false' MultiCluster/ ;;
    grow) change "VolumeUpdate/$disk" "{\"size\":$((2 * size))}" ;;
    delete) change VolumesReassign "[{\"volume\":\"$disk\",\"detach\":\"all\"}]"; change "VolumeDelete/$disk" '{}' ;;
  esac
}

opennebula() {
  case $1 in
    create)
      storpool -B volume one-img-3 size 1024M template demo create >/dev/null
      storpool -B volume one-img-3-12-0 baseOn one-img-3 create >/dev/null
      storpool -B volume one-img-3-12-0 'tag virt=one tag nloc=one tag nvm=12 tag diskid=0 ' update >/dev/null
      echo one-img-3-12-0
      ;;
    list) storpool -B -j volume list | jq -r '.data[].name | select(startswith("one-img-3-"))' ;;
    attach) reassign '"rw":["1"]'; storpool -B volume "$disk" "tag nloc=one tag nvm=$(cut -d- -f4 <<<"$disk") " update >/dev/null ;;
    detach) reassign '"detach":"all","force":true' ;;
    grow) storpool -B volume "$disk" size 2048M update >/dev/null ;;
    delete) reassign '"detach":"all","force":true'; storpool -B volume "$disk" delete "$disk" >/dev/null ;;
  esac
}

cloudstack() {
  case $1 in
    create) ask .name MultiCluster/VolumeCreate "{\"name\":\"\",\"size\":$size,\"template\":\"demo\",\"tags\":{\"cs\":\"volume\",\"cvm\":\"c1\",\"uuid\":\"d-c1\"}}" ;;
    list) ask '.[] | select(.tags.cs == "volume") | .name' MultiCluster/VolumesList ;;
    attach) storpool -M attach volume "$disk" here onRemoteAttached export >/dev/null ;;
    detach) storpool -M detach volume "$disk" here >/dev/null ;;
    grow) change "MultiCluster/VolumeUpdate/$disk" "{\"size\":$((2 * size))}" ;;
    delete) change "MultiCluster/VolumeDelete/$disk" '{"onAttached":"detachForce"}' ;;
  esac
}

"$1" "$2"
