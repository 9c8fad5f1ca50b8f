#!/usr/bin/env bash
# vm-proxmox.sh start|stop|check real|test ENTITY VOLUME...: a `vm` hook of sp-dr(8) for Proxmox VE on this host. Put it into /etc/sp/dr/.
# Volumes have the tag pve-vm=ID. The machine of that id is defined at both sites, with disks in /dev/storpool and without "Start at boot".
# For tests define a second one, ID + 900000, with the disks VOLUME-drtest and a bridge that leads nowhere.
set -euo pipefail
action=$1 mode=$2 entity=$3
shift 3
[[ $entity =~ ^(pve-vm|vmid)=([1-9][0-9]*)$ ]] || { echo "$entity has no id of Proxmox" >&2; exit 1; }
id=${BASH_REMATCH[2]}
[ "$mode" = real ] || id=$((id + 900000))
status=$(qm status "$id")

case $action in
  start)
    sp-attach -- "$@" # a name may begin with a dash
    [ "$status" = "status: running" ] || qm start "$id"
    ;;
  check) [ "$status" = "status: running" ] ;;
  stop)
    if [ "$status" != "status: stopped" ]; then
      if [ "$mode" = real ]; then qm shutdown "$id" --timeout 300; else qm stop "$id"; fi
    fi
    sp-attach --detach -- "$@"
    ;;
esac
