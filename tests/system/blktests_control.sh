#!/usr/bin/env bash
# NVME_TARGET_CONTROL for blktests, inside the virtual machine of guest_nvmf.sh. Call it with `prepare` once, before blktests.
# Names are the cluster's own. The volume stays exported; setup opens its portal, cleanup closes it.
# shellcheck disable=SC1091,SC2154 # what guest_asks.sh sets
set -euo pipefail
id=0f01fb42-9f7f-4856-b0b3-51e60b8de349
host=nqn.2014-08.org.nvmexpress:uuid:$id
facts=/run/blktests_control

if [ "$1" = config ]; then
  read -r subsystem port _ uuid ip <"$facts"
  declare -A values=([blkdev-type]=file [trtype]=tcp [hostnqn]=$host [hostid]=$id [host-traddr]='' [traddr]=$ip [trsvid]=$port
    [subsys-uuid]=$uuid [subsysnqn]=$subsystem)
  echo "${values[${2#--show-}]}"
  exit 0
fi

. /share/guest_asks.sh
case $1 in
  prepare)
    ask admit "$host"
    echo "$(ask describe) $(ask uuid) $target_ip" >"$facts"
    ask close
    ;;
  setup)
    declare -A given=([--hostkey]='' [--ctrkey]='')
    for ((i = 2, j = 3; j <= $#; i += 2, j += 2)); do given[${!i}]=${!j}; done
    ask secrets "$host" "${given[--hostkey]}" "${given[--ctrkey]}"
    ask open
    ;;
  cleanup) ask close ;;
  *) echo "$0: $1 is not supported" >&2; exit 2 ;;
esac
