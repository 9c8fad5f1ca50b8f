#!/usr/bin/env bash
# iscsi-disk.sh VOLUME SIZE TEMPLATE HOST FOLDER IP/PREFIX NODE=IP...: from a cluster that exports nothing to a new volume that is mounted on another
# host over iSCSI. Run it on a node, as root. It needs jq, and ssh as root to the nodes and to HOST, which has open-iscsi. The group, $GROUP or "iscsi",
# and each NODE, a number, get an address that nobody uses. Run it again for more volumes and hosts. sp-targets(7) explains the steps.
#   iscsi-disk.sh db1 100G flash db1.example.org /srv/db 10.0.0.110/24 1=10.0.0.111 2=10.0.0.112 3=10.0.0.113
# shellcheck disable=SC2029 # words are quoted for the other side where they come from outside
set -euo pipefail
[ $# -ge 7 ] || { sed -n 's/^# //; 2,5p' "$0" >&2; exit 2; }
volume=$1 size=$2 template=$3 host=$4 folder=$5 floating=$6 group=${GROUP:-iscsi}
shift 6
find_in() { sp-target "$1" --json | jq -er --arg key "$3" ".[] | select($2 == \$key) | ${4:-true}"; } # list, member, its value, what to print

# A group with the address that hosts are told, and a service with a portal on each node.
find_in groups .name "$group" >/dev/null || sp-target add-group "$group" --protocol iscsi --address "$floating"
for portal in "$@"; do
  node=${portal%%=*} address=${portal#*=}
  ssh "$(sp-node list --json | jq -er --argjson node "$node" '.[] | select(.id == $node) | .name')" systemctl enable --now sp-iscsi@1
  find_in portals .address "${address%/*}:3260" >/dev/null || sp-target add-portal "$group" "$address" --node "$node"
done

# The host, and a volume for it alone. A volume that exists is refused here: it is going to be formatted.
iqn=$(ssh "$host" cat /etc/iscsi/initiatorname.iscsi | sed -n 's/^InitiatorName=//p')
find_in hosts .name "$iqn" >/dev/null || sp-target add-host "$iqn"
sp-volume create "$volume" --size "$size" --template "$template"
sp-target export "$volume" --group "$group" --host "$iqn"

# The host logs in at the address of the group, now and at each boot, and is sent to the owner. It waits for a day before it fails a write.
ssh "$host" "bash -es -- $(printf '%q ' "${floating%/*}" "$(find_in exports .volume "$volume" .name)" "$folder")" <<'END'
iscsiadm --mode discovery --type sendtargets --portal "$1" --op new
iscsiadm --mode node --targetname "$2" --op update --name node.startup --value automatic \
  --name node.session.timeo.replacement_timeout --value 86400
iscsiadm --mode node --targetname "$2" --portal "$1" --login
session=$(dirname "$(grep -lxF "$2" /sys/class/iscsi_session/*/targetname)")
for _ in $(seq 300); do
  device=$(ls "$session"/device/target*/*/block 2>/dev/null) && [ -b "/dev/$device" ] && break
  sleep 0.2
done
mkfs.ext4 -q "/dev/${device:?the disk has not appeared}" </dev/null
mkdir -p "$3"
mount "/dev/$device" "$3"
echo "/dev/$device is mounted on $3. For each boot, add to /etc/fstab:"
echo "UUID=$(blkid -s UUID -o value "/dev/$device") $3 ext4 _netdev,nofail 0 2"
END
