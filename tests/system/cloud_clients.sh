#!/usr/bin/env bash
# cloud_clients.sh: stands in for qm, pvesh, openstack, onevm, onehost and cmk in clouds_test.sh, by the name under which it is called. As curl it stands in for Nova.
# $CLOUD_DIR/ID has the state of a virtual machine (on, off, lost with its host, or halted on its host), its host and its disk. $DRIVERS attaches and detaches the disk.
set -euo pipefail
load() { vm=$1; read -r state host disk <"$CLOUD_DIR/$vm"; }
save() { echo "$state $host $disk" >"$CLOUD_DIR/$vm"; }
by_state() { case $state in on) echo "$1" ;; off) echo "$2" ;; lost) echo "$3" ;; halted) echo "$4" ;; esac }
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

nova() { # path, body
  if [[ $1 == os-services* ]]; then
    jq -nc '{services: [{host: ("berlin", "rome"), state: "up", status: "enabled"}]}'
    return
  fi
  load "$(cut -d/ -f2 <<<"$1")"
  case "${1#"servers/$vm"} $2" in
    " {}")
      echo "{\"server\":{\"status\":\"$(by_state ACTIVE SHELVED_OFFLOADED ACTIVE SHUTOFF)\",\"OS-EXT-SRV-ATTR:host\":$(by_state "\"$host\"" null "\"$host\"" "\"$host\"")}}"
      ;;
    "/os-volume_attachments {}") echo "{\"volumeAttachments\":[{\"device\":\"/dev/vda\",\"volumeId\":\"d-$vm\"}]}" ;;
    '/action {"unshelve":{"availability_zone":null,'*) start openstack off "$(jq -r .unshelve.host <<<"$2")" ;;
    '/action {"evacuate":'*) start openstack lost "$(jq -r .evacuate.host <<<"$2")" ;;
    '/action {"shelve":null}')
      stop openstack
      storpool volume "$disk" tag osvm= update >/dev/null # as StorPool's connector does
      ;;
    *) exit 2 ;;
  esac
}

case "${0##*/} $*" in
  "qm "*) proxmox "$1" "$2" "$PVE_DIR" ;;
  "pvesh get "*"/status/current --output-format json" | "pvesh create "*) proxmox "${2##*/}" "$(cut -d/ -f5 <<<"$2")" "$PVE_DIR${2%/qemu/*}" ;;
  "curl "*" nova:/"*)
    path=${!#} body={}
    [ "${*: -3:1}" != -d ] || body=${*: -2:1}
    nova "${path#nova:/}" "$body"
    printf '\n200'
    ;;
  "curl "*) command -p curl "$@" ;;
  "openstack configuration show -f json") echo '{}' ;;
  "openstack catalog list -f json") echo '[{"Type":"compute","Endpoints":[{"interface":"public","url":"nova:"}]}]' ;;
  "openstack token issue -f json") echo '{"id":"t"}' ;;
  "openstack volume list --all-projects -f json "*) cat "$CLOUD_DIR/cinder" ;;
  "onevm show --xml "*)
    load "$3"
    echo "<VM><STATE>$(by_state 3 9 3 8)</STATE><LCM_STATE>$(by_state 3 0 16 0)</LCM_STATE>
      <TEMPLATE><DISK><DISK_ID>0</DISK_ID><CLONE><![CDATA[YES]]></CLONE><SOURCE>one-ds-1/one-img-3</SOURCE></DISK></TEMPLATE>
      <HISTORY_RECORDS><HISTORY><HOSTNAME>first</HOSTNAME></HISTORY><HISTORY><HOSTNAME>$host</HOSTNAME></HISTORY></HISTORY_RECORDS></VM>"
    ;;
  "onehost show --xml "*) echo "<HOST><STATE>$(if [ "$3" = down ]; then echo 3; else echo 2; fi)</STATE></HOST>" ;;
  "onevm deploy "*) load "$2"; start opennebula off "$3" ;;
  "onevm migrate "*) load "$2"; start opennebula lost "$3" ;;
  "onevm undeploy "*) load "${!#}"; stop opennebula ;;
  "cmk -o json listVirtualMachines listall=true id="*)
    load "${5#*=}"; echo "{\"virtualmachine\":[{\"state\":\"$(by_state Running Stopped Running)\",\"hostid\":\"$host\"}]}"
    ;;
  "cmk -o json listHosts id="*) [ "$4" = id=down ] || echo '{"host":[{"state":"Up","resourcestate":"Enabled"}]}' ;;
  "cmk -o json listVolumes listall=true virtualmachineid="*)
    load "${5#*=}"; echo "{\"volume\":[{\"id\":\"d-$vm\",\"deviceid\":0,\"path\":\"/dev/storpool-byid/${disk#\~}\"}]}"
    ;;
  "cmk -o json updateVolume id=d-"*" path=/dev/storpool-byid/"*) load "${4#id=d-}"; [ "$state" = off ]; disk="~${5##*/}" save ;;
  "cmk -o json startVirtualMachine id="*" hostid="*) load "${4#*=}"; start cloudstack off "${5#*=}" ;;
  "cmk -o json stopVirtualMachine id="*" forced=true") load "${4#*=}"; [ "$state" = lost ]; state=off save ;;
  "cmk -o json stopVirtualMachine id="*) load "${4#*=}"; stop cloudstack ;;
  *) exit 2 ;;
esac
