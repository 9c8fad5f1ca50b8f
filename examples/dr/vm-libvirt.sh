#!/usr/bin/env bash
# vm-libvirt.sh start|stop|check real|test ENTITY VOLUME...: a `vm` hook of sp-dr(8) for libvirt on this host. Put it into /etc/sp/dr/.
# The domain is called like the value of the entity's tag (cvm=web is "web"), or like a volume of its own. It is defined at both sites, with disks in /dev/storpool.
# For tests define a second one, NAME-drtest, with the disks VOLUME-drtest and a network that leads nowhere.
set -euo pipefail
action=$1 mode=$2 entity=$3
shift 3
domain=${entity#*=}
[[ $entity != volume=* ]] || domain=${1%-drtest}
[ "$mode" = real ] || domain+=-drtest

# Fails when libvirt cannot be asked: that is not "off".
active() { virsh list --name | { grep -xF -- "$domain" || true; }; }

case $action in
  start)
    sp-attach -- "$@" # a name may begin with a dash
    running=$(active)
    [ -n "$running" ] || virsh start --domain "$domain"
    ;;
  check) [ "$(LC_ALL=C virsh domstate --domain "$domain")" = running ] ;;
  stop)
    running=$(active)
    if [ -n "$running" ]; then
      if [ "$mode" = real ]; then virsh shutdown --domain "$domain"; else virsh destroy --domain "$domain"; fi
    fi
    # For as long as the plan's hook-timeout allows.
    while [ -n "$running" ]; do sleep 1; running=$(active); done
    sp-attach --detach -- "$@"
    ;;
esac
