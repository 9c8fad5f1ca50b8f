#!/usr/bin/env bash
# cloud_clients.sh: stands in for qm, pvesh, openstack, onevm and cmk in clouds_test.sh, by the name under which it is called.
# $CLOUD_DIR/ID has the state of a virtual machine (on, off, or lost with its host), its host and its disk. $DRIVERS attaches and detaches the disk.
set -euo pipefail
load() { vm=$1; read -r state host disk <"$CLOUD_DIR/$vm"; }
save() { echo "$state $host $disk" >"$CLOUD_DIR/$vm"; }
by_state() { case $state in on) echo "$1" ;; off) echo "$2" ;; lost) echo "$3" ;; esac }
start() { # cloud, the state that it needs, host
  [ "$state" = "$2" ]
  [[ $disk == *-drtest ]] || "$DRIVERS" "$1" attach "$disk"
  state=on host=$3 save
}
stop() { # cloud
  [ "$state" = on ]
  [[ $disk == *-drtest ]] || "$DRIVERS" "$1" detach "$disk"
  state=off save
}

proxmox() { # verb, id, folder of the node
  load "$PVE_CLUSTER-$2"
  disk=$(sed -nE '/^\[/q; s#^scsi0: (fast:|/dev/storpool/)([^,]*).*#\2#p' "$3/qemu-server/$2.conf")
  case $1 in
    status) echo "status: $(by_state running stopped stopped)" ;;
    current) echo "{\"status\":\"$(by_state running stopped stopped)\"}" ;;
    start) start proxmox off "$PVE_CLUSTER" ;;
    shutdown | stop) stop proxmox ;;
  esac
}

openstack_server() {
  load "${!#}"
  case "${*:1:$#-1}" in
    "show -f json")
      echo "{\"status\":\"$(by_state ACTIVE SHELVED_OFFLOADED ACTIVE)\",\"OS-EXT-STS:task_state\":null,\"OS-EXT-SRV-ATTR:host\":$(by_state "\"$host\"" null "\"$host\"")}"
      ;;
    "volume list -f json") echo "[{\"Device\":\"/dev/vda\",\"Volume ID\":\"d-$vm\"}]" ;;
    "unshelve --no-availability-zone --host "*) start openstack off "$4" ;;
    "evacuate --host "*) start openstack lost "$3" ;;
    shelve)
      stop openstack
      storpool volume "$disk" tag osvm= update >/dev/null # as StorPool's connector does
      ;;
    *) exit 2 ;;
  esac
}

case "${0##*/} $*" in
  "qm "*) proxmox "$1" "$2" "$PVE_DIR" ;;
  "pvesh get "*"/status/current --output-format json" | "pvesh create "*) proxmox "${2##*/}" "$(cut -d/ -f5 <<<"$2")" "$PVE_DIR${2%/qemu/*}" ;;
  "openstack --os-compute-api-version 2.91 server "*) openstack_server "${@:4}" ;;
  "openstack volume list --all-projects -f json "*) cat "$CLOUD_DIR/cinder" ;;
  "onevm show --xml "*)
    load "$3"
    echo "<VM><STATE>$(by_state 3 9 3)</STATE><LCM_STATE>$(by_state 3 0 16)</LCM_STATE>
      <TEMPLATE><DISK><DISK_ID>0</DISK_ID><CLONE><![CDATA[YES]]></CLONE><SOURCE>one-ds-1/one-img-3</SOURCE></DISK></TEMPLATE>
      <HISTORY_RECORDS><HISTORY><HOSTNAME>first</HOSTNAME></HISTORY><HISTORY><HOSTNAME>$host</HOSTNAME></HISTORY></HISTORY_RECORDS></VM>"
    ;;
  "onevm deploy "*) load "$2"; start opennebula off "$3" ;;
  "onevm migrate "*) load "$2"; start opennebula lost "$3" ;;
  "onevm undeploy "*) load "${!#}"; stop opennebula ;;
  "cmk -o json listVirtualMachines listall=true id="*)
    load "${5#*=}"; echo "{\"virtualmachine\":[{\"state\":\"$(by_state Running Stopped Running)\",\"hostid\":\"$host\"}]}"
    ;;
  "cmk -o json listVolumes listall=true virtualmachineid="*)
    load "${5#*=}"; echo "{\"volume\":[{\"id\":\"d-$vm\",\"deviceid\":0,\"path\":\"/dev/storpool-byid/${disk#\~}\"}]}"
    ;;
  "cmk -o json updateVolume id=d-"*" path=/dev/storpool-byid/"*) load "${4#id=d-}"; [ "$state" = off ]; disk="~${5##*/}" save ;;
  "cmk -o json startVirtualMachine id="*" hostid="*) load "${4#*=}"; start cloudstack off "${5#*=}" ;;
  "cmk -o json stopVirtualMachine id="*" forced=true") load "${4#*=}"; [ "$state" = lost ]; state=off save ;;
  "cmk -o json stopVirtualMachine id="*) load "${4#*=}"; stop cloudstack ;;
  *) exit 2 ;;
esac
