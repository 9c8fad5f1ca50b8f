#!/usr/bin/env bash
# nfs-share.sh NAME SIZE TEMPLATE IP/PREFIX CLIENTS HOST FOLDER NODE...: from a cluster that shares nothing to a new file system that is mounted on another
# host over NFS. Run it on a node, as root. It needs jq, and ssh as root to HOST, which has nfs-common, and to the NODEs, by number, which have nfs-ganesha,
# nfs-ganesha-vfs and xfsprogs. Nobody else uses IP. CLIENTS is the network of the hosts that may mount it. sp-share(8) explains the steps.
#   nfs-share.sh home 500G flash 10.0.0.50/24 10.0.0.0/24 web1.example.org /home 1 2 3
# shellcheck disable=SC2029 # words are quoted for the other side where they come from outside
set -euo pipefail
[ $# -ge 8 ] || { sed -n 's/^# //; 2,5p' "$0" >&2; exit 2; }
name=$1 size=$2 template=$3 address=$4 clients=$5 host=$6 folder=$7
shift 7

# Debian's own ganesha would take port 2049 of all addresses.
for node in "$@"; do
  server=$(sp-node list --json | jq -er --argjson node "$node" '.[] | select(.id == $node) | .name')
  ssh "$server" 'systemctl disable --now nfs-ganesha && systemctl enable --now sp-nfs'
done

sp-volume create "$name" --size "$size" --template "$template"
source=$(sp-share create "$name" --volume "$name" --address "$address" --client "$clients" --json | jq -er .source)

ssh "$host" "bash -es -- $(printf '%q ' "$source" "$folder")" <<'END'
mkdir -p "$2"
mount -t nfs -o vers=4.1,hard "$1" "$2"
echo "$1 is mounted on $2. For each boot, add to /etc/fstab:"
echo "$1 $2 nfs vers=4.1,hard,_netdev,nofail 0 0"
END
