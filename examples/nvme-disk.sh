#!/usr/bin/env bash
# nvme-disk.sh VOLUME SIZE TEMPLATE HOST FOLDER NODE=IP/PREFIX...: from a cluster that exports nothing to a new volume that is mounted on another host
# over NVMe/TCP. Run it on a node, as root. It needs jq, and ssh as root to the nodes and to HOST, which has nvme-cli. Each NODE, a number, gets a portal
# at an address that nobody uses. The group is $GROUP, or "nvme". Run it again for more volumes and hosts. sp-targets(7) explains the steps.
#   nvme-disk.sh web1 100G flash web1.example.org /srv/web 1=10.0.0.101/24 2=10.0.0.102/24 3=10.0.0.103/24
# shellcheck disable=SC2029 # words are quoted for the other side where they come from outside
set -euo pipefail
[ $# -ge 6 ] || { sed -n 's/^# //; 2,5p' "$0" >&2; exit 2; }
volume=$1 size=$2 template=$3 host=$4 folder=$5 group=${GROUP:-nvme}
shift 5
find_in() { sp-target "$1" --json | jq -er --arg key "$3" ".[] | select($2 == \$key) | ${4:-true}"; } # list, member, its value, what to print

# A group, and a service with a portal on each node.
find_in groups .name "$group" >/dev/null || sp-target add-group "$group" --protocol nvmf
for portal in "$@"; do
  node=${portal%%=*} address=${portal#*=}
  ssh "$(sp-node list --json | jq -er --argjson node "$node" '.[] | select(.id == $node) | .name')" systemctl enable --now sp-nvmf@1
  find_in portals .address "${address%/*}:4420" >/dev/null || sp-target add-portal "$group" "$address" --node "$node"
done

# The host, and a volume for it alone. A volume that exists is refused here: it is going to be formatted.
nqn=$(ssh "$host" cat /etc/nvme/hostnqn)
find_in hosts .name "$nqn" >/dev/null || sp-target add-host "$nqn"
sp-volume create "$volume" --size "$size" --template "$template"
sp-target export "$volume" --group "$group" --host "$nqn"

# The host asks one portal for the others, connects to all, and never gives them up.
first=${1#*=}
ssh "$host" "bash -es -- $(printf '%q ' "${first%/*}" "$(find_in exports .volume "$volume" .uuid)" "$folder")" <<'END'
modprobe nvme-tcp
nvme connect-all --transport tcp --traddr "$1" --ctrl-loss-tmo -1 --reconnect-delay 2
for _ in $(seq 300); do
  device=$(grep -lxs "$2" /sys/block/nvme*/uuid | cut -d/ -f4 | grep -xm1 'nvme[0-9]*n[0-9]*') && [ -b "/dev/$device" ] && break
  sleep 0.2
done
mkfs.ext4 -q "/dev/${device:?the namespace has not appeared}" </dev/null
mkdir -p "$3"
mount "/dev/$device" "$3"
echo "/dev/$device is mounted on $3. For each boot, add to /etc/nvme/discovery.conf and to /etc/fstab:"
echo "--transport tcp --traddr $1 --ctrl-loss-tmo -1 --reconnect-delay 2"
echo "/dev/disk/by-id/nvme-uuid.$2 $3 ext4 _netdev,nofail 0 2"
END
