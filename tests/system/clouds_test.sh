#!/usr/bin/env bash
# clouds_test.sh: a virtual machine each of Proxmox, OpenStack, OpenNebula and CloudStack goes through its life on hardened clusters, with the hooks of examples/dr.
# Clusters 0 and 1 are the system berlin, and cluster 2 is the site rome. Each site has its own Proxmox cluster, and the other clouds have a host at both.
#   DRIVERS=PROGRAM  takes the place of cloud_requests.sh: for the code of real drivers
# Needs root and a FUSE device.
# shellcheck disable=SC1091,SC2154 # what members.sh sets
set -euo pipefail
. "$(dirname "$0")/members.sh"
unset SP_API_HTTP_HOST SP_API_HTTP_PORT SP_AUTH_TOKEN
export DRIVERS=${DRIVERS:-$root/tests/system/cloud_requests.sh} CLOUD_DIR=$dir/clouds PATH=$dir/clients:$PATH
clouds=(proxmox openstack opennebula cloudstack) sites=(berlin berlin rome) proxies=()
declare -A entity=([proxmox]=pve-vm=100 [openstack]=osvm=a1 [opennebula]=nvm=12+nloc=one [cloudstack]=cvm=c1)
declare -A original=([proxmox]=100 [openstack]=a1 [opennebula]=12 [cloudstack]=c1) twin=([proxmox]=900100 [openstack]=a2 [opennebula]=13 [cloudstack]=c2)
leave() { kill "${proxies[@]}" 2>/dev/null; }

on() { SP_STORPOOL_CONF=$dir/$1/storpool.conf PVE_CLUSTER=${sites[$1]} PVE_DIR=$dir/${sites[$1]} at "$@"; }
# The following functions act on $cloud.
drive() { on "$1" "$DRIVERS" "$cloud" "${@:2}"; }
hook() { on "$1" "$dir/$1/dr/vm-$cloud.sh" "$2" real "${entity[$cloud]}" "${@:3}"; }
record() { if [ "$cloud" = proxmox ]; then echo "$CLOUD_DIR/${sites[$1]}-$2"; else echo "$CLOUD_DIR/$2"; fi; } # member, virtual machine
volume_of() { sed -E 's/.*-sp-(.*)\.raw/~\1/' <<<"$1"; }
id_of() { at "$1" sp-volume show "$(volume_of "$2")" --json | jq -r '.[0].globalId'; }
device() { volume_of "$2" | sed "s|^~|$dir/dev$1-byid/|; t; s|^|$dir/dev$1/|"; }
put() { echo "$3" | dd of="$(device "$1" "$2")" bs=4096 iflag=fullblock oflag=direct conv=sync,notrunc,nocreat status=none; }
content() { dd if="$(device "$1" "$2")" bs=4096 count=1 iflag=direct status=none | tr -d '\0'; }
runs() { # member, content, virtual machine
  local state host disk
  read -r state host disk <"$(record "$1" "${3:-${original[$cloud]}}")"
  same "$cloud $state $host $(content "$1" "$disk")" "$cloud on ${sites[$1]} $2"
}
together() { # function, arguments of which each gets a call
  local one pids=() has_failed=''
  for one in "${@:2}"; do
    "$1" "$one" >/dev/null &
    pids+=($!)
  done
  for one in "${pids[@]}"; do wait "$one" || has_failed=yes; done
  [ -z "$has_failed" ] || fail "$1 has failed"
}

harden() {
  local token
  wait_for "at $1 sp-security require wire"
  rm "$dir/$1/key"
  cp -p "$dir/$1/token" "$dir/$1/token.second"
  at "$1" sp-token create nodes --role admin --output "$dir/$1/token" --overwrite
  at "$1" sp-token revoke first --yes
  rm "$dir/$1/token.second"
  at "$1" sp-security require api
  at "$1" sp-security require secrets
  at "$1" sp-tenant create acme --templates demo --nodes all
  token=$(at "$1" sp-token create drivers --role volumes --tenant acme --rules multi-cluster)
  printf '%s\n' SP_API_HTTP_HOST=127.0.0.1 "SP_API_HTTP_PORT=$((port + 100 * $1 + 30))" "SP_AUTH_TOKEN=$token" SP_OURID=1 >"$dir/$1/storpool.conf"
  wait_for "at $1 sp-security check"
}

connect() { # member, member of the other site
  mkdir "$dir/$1/via" "$dir/$1/dr"
  printf '#!/bin/sh\nSP_CONFIG="%s" exec "%s" serve %s\n' "$dir/$2/sp.toml" "$build/bin/sp-replicate" "${sites[$1]}" >"$dir/$1/via/link"
  chmod +x "$dir/$1/via/link"
  printf '%s\n' "[site:${sites[$2]}]" "id = $(at "$2" sp-replicate key --json | jq -r .id)" 'via = link' 'accept = *' | at "$1" sp-replicate site set "${sites[$2]}" -
  printf '%s\n' '[volumecare]' 'mode = primary_backup' "remote = ${sites[$2]}" '[policy:gold]' 'every = 15m' 'last = 100' '[template:*]' 'policy = gold' |
    at "$1" sp-vcctl config set -
  cp "$root"/examples/dr/*.sh "$dir/$1/dr"
  for cloud in "${clouds[@]:1}"; do
    echo "${sites[$1]}" >"$dir/$1/dr/$cloud.hosts"
    echo "${original[$cloud]} ${twin[$cloud]}" >"$dir/$1/dr/$cloud.twins"
  done
}

make_members 3 --nodes 1 --disks 1 --size 1G --encrypt
together harden 0 1 2
for member in 0 1 2; do
  sp-api-proxy --config "$dir/$member/sp.toml" --node 1 --listen "127.0.0.1:$((port + 100 * member + 30))" 2>"$dir/proxy$member.log" &
  proxies+=($!)
  wait_for "on $member storpool volume list"
  connect $member $((member == 2 ? 1 : 2)) >/dev/null
done
join_member 1
mkdir -p "$CLOUD_DIR" "$dir/clients" "$dir"/{berlin,rome}/nodes/{own,other}/qemu-server
for client in qm pvesh openstack curl onevm onehost cmk; do ln -s "$root/tests/system/cloud_clients.sh" "$dir/clients/$client"; done
for site in berlin rome; do
  ln -s nodes/own/qemu-server "$dir/$site/qemu-server"
  echo "{\"cluster\":{\"name\":\"$site\"}}" >"$dir/$site/.members"
done
for row in 'rome-100 -' 'rome-900100 -' 'a2 os--volume-d-a2' '13 one-img-3-13-0' 'c2 ~a.b.c'; do echo "off rome ${row#* }" >"$CLOUD_DIR/${row% *}"; done
home_file=$dir/berlin/qemu-server/100.conf standby_file=$dir/rome/nodes/other/qemu-server/100.conf
echo '[{"ID":"d-a1","Status":"in-use","Attached to":[{"server_id":"a1"}]}]' >"$CLOUD_DIR/cinder"

echo "== create, take a recovery point, list, grow, delete and restore"
for cloud in "${clouds[@]}"; do
  disk=$(drive 0 create)
  echo "off berlin $disk" >"$(record 0 "${original[$cloud]}")"
  [ "$cloud" != proxmox ] || echo "scsi0: fast:$disk,discard=on" >"$home_file"
  [ "$cloud" != openstack ] || same "$(on 0 "$root/examples/tag-openstack.sh")" "$disk osvm=a1"
  drive 0 attach "$disk"
  put 0 "$disk" first
  at 0 sp-vcctl take "${entity[$cloud]}" >/dev/null
  same "$(drive 0 list)" "$disk"
  exec 7<"$(device 0 "$disk")"
  drive 0 grow "$disk"
  wait_for "[ \$(blockdev --getsize64 '$(device 0 "$disk")') = $((2 << 30)) ]"
  exec 7<&-
  put 0 "$disk" second
  drive 0 detach "$disk"
  drive 0 delete "$disk"
  same "$(drive 0 list)" ""
  at 0 sp-vcctl revert "${entity[$cloud]}" latest --yes >/dev/null
  case $cloud in proxmox | cloudstack) hook 0 adopt ;; esac
  disk=$(drive 0 list)
  SP_DR_IDS="~$(id_of 0 "$disk")" hook 0 start "$(volume_of "$disk")"
  runs 0 first
done

echo "== the clone of a restored disk is another volume"
cloud=proxmox
clone=$(drive 0 clone "$(drive 0 list)")
same "$(at 0 sp-volume show "$(volume_of "$clone")" --json | jq '.[0].tags."vc-id"')" null
drive 0 delete "$clone"

echo "== move to another member"
move() {
  cloud=$1
  disk=$(drive 0 list)
  at 0 sp-volume move "$(volume_of "$disk")" --to m1 --wait
  runs 0 first
  put 0 "$disk" moved
}
together move "${clouds[@]}"
for cloud in "${clouds[@]}"; do
  same "$(drive 0 list)" "$(cut -d' ' -f3 "$(record 0 "${original[$cloud]}")")"
  wait_for "at 1 sp-vcctl take ${entity[$cloud]}"
  for member in 1 2; do
    printf '%s\n' "[plan:$cloud]" 'sites = berlin rome' "group.all = ${entity[$cloud]}" "vm = vm-$cloud.sh" 'hook-timeout = 1m' | at $member sp-dr set "$cloud" - >/dev/null
  done
done
at 1 sp-replicate run >/dev/null

echo "== rehearse"
cp "$home_file" "$dir/rome/qemu-server/900100.conf"
for cloud in "${clouds[@]}"; do
  on 2 sp-dr test "$cloud" --keep >/dev/null
  runs 2 moved "${twin[$cloud]}"
  on 2 sp-dr test "$cloud" --end >/dev/null
  runs 0 moved
done
same "$(at 2 sp-volume list --json | jq length)" 0

echo "== fail over"
sed -i 's/^on/lost/' "$CLOUD_DIR"/*
echo 'scsi0: fast:vm-100-disk-0-sp-a.b.c.raw' >"$standby_file"
refused 1 "has none of the disks" on 2 sp-dr failover proxmox --yes --fenced test
cp "$home_file" "$standby_file"
for cloud in "${clouds[@]}"; do
  on 2 sp-dr failover "$cloud" --yes --fenced test >/dev/null
  disk=$(drive 2 list)
  SP_DR_IDS="~$(id_of 2 "$disk")" hook 2 start "$(volume_of "$disk")"
  runs 2 moved
  put 2 "$disk" away
done

echo "== the old site rejoins without stopping what runs in Rome, and gets it back"
sed -i 's/^lost/off/' "$CLOUD_DIR/berlin-100"
for cloud in "${clouds[@]}"; do
  on 1 sp-dr rejoin "$cloud" --yes >/dev/null
  runs 2 away
  same "$(drive 0 list)" ""
  refused 5 "has not been tried" on 2 sp-dr switch "$cloud" --to berlin --yes
  refused 4 "there first" on 1 sp-dr switch "$cloud" --to berlin --yes
  on 2 sp-dr switch "$cloud" --to berlin --yes >/dev/null
  on 1 sp-dr switch "$cloud" --to berlin --yes >/dev/null
  runs 1 away
  same "$(drive 0 list | wc -l) $(drive 2 list | wc -l)" "1 0"
done

echo "== a virtual machine that is off moves, stays off, and can start at the other site"
for cloud in "${clouds[@]}"; do
  disk=$(drive 1 list)
  SP_DR_IDS="~$(id_of 1 "$disk")" hook 1 stop "$(volume_of "$disk")"
  refused 4 "there first" on 2 sp-dr switch "$cloud" --to rome --yes
  on 1 sp-dr switch "$cloud" --to rome --yes >/dev/null
  refused 0 "stays off" on 2 sp-dr switch "$cloud" --to rome --yes
  same "$(cut -d' ' -f1 "$(record 2 "${original[$cloud]}")")" off
  on 2 sp-dr switch "$cloud" --to rome --yes --all >/dev/null
  runs 2 away
done
echo "clouds_test: passed"
