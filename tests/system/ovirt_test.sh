#!/usr/bin/env bash
# ovirt_test.sh: a disk of oVirt's managed block storage goes through its life, with the commands of sp-ovirt(7). The drivers have a token of the role
# volumes, and go through sp-api-proxy. Node 1 is the engine and a host, and node 2 is another host.
#   DRIVERS=PROGRAM  takes the place of ovirt_requests.sh: for the code of the real adapter and helper
# Needs root and a FUSE device.
# shellcheck disable=SC1091,SC2016,SC2154 # what one_cluster.sh sets; wait_for expands its words
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
unset SP_API_HTTP_HOST SP_API_HTTP_PORT SP_AUTH_TOKEN
drivers=${DRIVERS:-$root/tests/system/ovirt_requests.sh} proxy=''
leave() { exec 7<&-; [ -z "$proxy" ] || kill "$proxy"; }

on() { SP_STORPOOL_CONF=$dir/host$1/storpool.conf "$drivers" "${@:2}" 7<&-; }
engine() { on 1 "$@"; }
device() { echo "$dir/dev$([ "$1" = 1 ] || echo "-node$1")/os--volume-$2"; } # host, id
attach() { on "$1" attach "$2"; wait_for "[ -e '$(device "$@")' ]"; }
detach() { on "$1" detach "$2"; wait_for "[ ! -e '$(device "$@")' ]"; }
put() { echo "$3" | dd of="$(device "$1" "$2")" bs=4096 iflag=fullblock oflag=direct conv=sync,notrunc,nocreat status=none; }
content() { dd if="$(device "$@")" bs=4096 count=1 iflag=direct status=none | tr -d '\0'; }
holds() { attach 1 "$1"; same "$(content 1 "$1")" "$2"; detach 1 "$1"; }
new_id() { cat /proc/sys/kernel/random/uuid; }

cluster up --nodes 3 --disks 1 --size 1G >/dev/null
token=$(sp-token create ovirt --role volumes --rules driver)
sp-api-proxy --listen "127.0.0.1:$((port + 30))" 2>"$dir/proxy.log" &
proxy=$!
for host in 1 2; do
  mkdir "$dir/host$host"
  printf '%s\n' SP_API_HTTP_HOST=127.0.0.1 "SP_API_HTTP_PORT=$((port + 30))" "SP_AUTH_TOKEN=$token" "SP_OURID=$host" >"$dir/host$host/storpool.conf"
done
wait_for 'SP_STORPOOL_CONF=$dir/host1/storpool.conf storpool template list >/dev/null'
printf '%s\n' '[policy:gold]' 'every = 15m' 'daily = 7' '[template:demo]' 'policy = gold' | sp-vcctl config set - >/dev/null

echo "== add the domain, create a disk, and grow it in use"
same "$(engine storage_stats | jq '.pools[] | select(.pool_name == "template_demo") | .total_capacity_gb > 0')" true
disk=$(new_id)
engine create_volume "$disk" 1
attach 1 "$disk"
put 1 "$disk" first
exec 7<"$(device 1 "$disk")"
engine extend_volume "$disk" 2
wait_for '[ "$(blockdev --getsize64 "$(device 1 "$disk")")" = $((2 << 30)) ]'

echo "== take a snapshot and a clone, and migrate"
snapshot=$(engine create_snapshot "$disk")
put 1 "$disk" second
clone=$(new_id)
engine clone_volume "$disk" "$clone"
attach 2 "$disk"
put 1 "$disk" third
same "$(content 2 "$disk")" third
exec 7<&-
detach 1 "$disk"
holds "$clone" second

echo "== a host fails, and its disk is taken from it"
attach 1 "$disk"
sp-attach "os--volume-$disk" --detach --force --client 2 >/dev/null
same "$(sp-attach --list --json | jq -c 'map(.client)')" '[1]'
on 2 forget

echo "== a device that stays open is detached by force"
exec 7<"$(device 1 "$disk")"
detach 1 "$disk"
exec 7<&-

echo "== preview the snapshot, and delete it while the preview is in use"
preview=$(engine create_volume_from_snapshot "$disk" "$snapshot")
attach 2 "$preview"
engine remove_snapshot "$snapshot" "$disk"
same "$(content 2 "$preview")" first
detach 2 "$preview"

echo "== restore two disks of one virtual machine to one moment"
for id in "$disk" "$clone"; do sp-volume update "os--volume-$id" --tag vmid=web1 >/dev/null; done
sp-vcctl take vmid=web1 >/dev/null
attach 1 "$disk"
put 1 "$disk" damaged
if sp-vcctl revert vmid=web1 latest --yes 2>/dev/null; then fail "a disk in use was rolled back"; fi
detach 1 "$disk"
engine extend_volume "$disk" 3
sp-vcctl status vmid=web1 &>/dev/null
sp-vcctl revert vmid=web1 latest --yes >/dev/null
same "$(sp-volume show "os--volume-$disk" --json | jq '.[0].size')" $((2 << 30))
sp-volume resize "os--volume-$disk" 3G >/dev/null
holds "$disk" third

echo "== a clone does not join the virtual machine of its original"
copy=$(new_id)
engine clone_volume "$disk" "$copy"
same "$(sp-volume show "os--volume-$copy" --json | jq '.[0].tags.vmid')" null
engine delete_volume "$copy"

echo "== restore a deleted disk into a new one"
sp-vcctl take "os--volume-$preview" >/dev/null
engine delete_volume "$preview"
sp-vcctl revert "os--volume-$preview" latest --yes >/dev/null
new=$(new_id)
engine create_volume "$new" 2
sp-volume delete "os--volume-$new" --yes >/dev/null
sp-volume rename "os--volume-$preview" "os--volume-$new" >/dev/null
holds "$new" first

echo "== delete all"
for id in "$disk" "$clone" "$new"; do engine delete_volume "$id"; done
same "$(sp-volume list --json | jq length) $(sp-snap list --json | jq 'map(select(.name | test("--snapshot-"))) | length')" "0 0"
echo "ovirt_test: passed"
