#!/usr/bin/env bats
# The decisions of examples/dr/vm-*.sh and examples/tag-openstack.sh, without a cluster. tests/system/clouds_test.sh has their usual course.
load helper
bats_require_minimum_version 1.5.0

setup() {
  cd "$BATS_TEST_TMPDIR" || return
  mkdir -p bin nodes/own/qemu-server
  ln -s nodes/own/qemu-server qemu-server
  echo '{"cluster":{"name":"rome"}}' >.members
  cat >bin/any <<'END'
#!/usr/bin/env bash
case "${0##*/} $1" in
  "sp-volume list") jq -s . volumes ;;
  "sp-volume show" | "sp-snap show") jq -s --arg id "${!#}" 'map(select("~" + .globalId == $id))' volumes ;;
  "sp-attach --list") echo '[]' ;;
  "qm status") echo "status: ${POWER:-stopped}" ;;
  "virsh domstate") echo "$POWER" ;;
  "virsh list") grep -q shutdown changes || echo web ;;
  *) echo "${0##*/} $*" >>changes ;;
esac
END
  chmod +x bin/any
  for program in sp-volume sp-snap sp-attach qm virsh; do ln -s any "bin/$program"; done
  for program in openstack curl cmk onevm onehost; do ln -s "$SP_SOURCE/tests/system/cloud_clients.sh" "bin/$program"; done
  cp "$SP_SOURCE"/examples/dr/*.sh .
  for cloud in openstack cloudstack opennebula; do echo rome >$cloud.hosts; done
  export PATH=$PWD/bin:$PATH PVE_DIR=$PWD CLOUD_DIR=$PWD DRIVERS=true
  touch volumes changes
}

disk() { # id, first id, Proxmox cluster, disk number
  echo "{\"globalId\":\"$1\",\"tags\":{\"vc-id\":\"$2\",\"virt\":\"pve\",\"pve\":\"fast\",\"pve-vm\":\"100\",\"pve-loc\":\"$3\",\"pve-disk\":\"${4:-0}\"}}" >>volumes
}
define() { printf '%s\n' "${@:2}" >"qemu-server/$1.conf"; }
is_defined() { assert_equal "$(cat "qemu-server/$1.conf")" "$(printf '%s\n' "${@:2}")"; }
changed() { assert_equal "$(sort changes)" "$(printf '%s\n' "$@")"; }

@test "Proxmox: disks of one number keep their places, and other settings stay" {
  disk r.b.a b.b.b rome
  disk r.b.b b.b.a berlin
  disk r.b.c b.b.c rome cloudinit
  others=('ide2: fast:vm-100-cloudinit.raw,media=cdrom' 'sata0: local:vm-100-disk-1.raw' '' '[old]' 'scsi0: fast:vm-100-disk-0-sp-b.b.a.raw')
  define 100 'scsi0: slow:vm-100-disk-0-sp-b.b.a.raw,size=1G' 'scsi1: fast:vm-100-disk-0-sp-b.b.b.raw' "${others[@]}"
  for _ in 1 2; do
    : >changes
    ./vm-proxmox.sh start real pve-vm=100 '~r.b.a' '~r.b.b' '~r.b.c'
    is_defined 100 '#sp-disk r.b.b was b.b.a' '#sp-disk r.b.a was b.b.b' \
      'scsi0: slow:vm-100-disk-0-sp-r.b.b.raw,size=1G' 'scsi1: fast:vm-100-disk-0-sp-r.b.a.raw' "${others[@]}"
    changed 'qm start 100' 'sp-volume update ~r.b.b --tag pve-loc=rome --tag pve=slow'
  done
}

@test "Proxmox: another virtual machine of that number is not changed, counted or stopped" {
  disk r.b.a b.b.a berlin
  define 100 'scsi0: fast:vm-100-disk-0-sp-r.b.aa.raw'
  export POWER=running
  run ./vm-proxmox.sh start real pve-vm=100 '~r.b.a'
  assert_failure
  assert_output --partial 'has none of the disks'
  run ./vm-proxmox.sh check real pve-vm=100 '~r.b.a'
  assert_failure
  timeout 20 ./vm-proxmox.sh stop real pve-vm=100 '~r.b.a'
  changed
}

@test "Proxmox: a disk does not join the volumes of another virtual machine" {
  disk r.b.a b.b.a berlin
  disk r.b.x r.b.x rome
  define 100 'scsi0: fast:vm-100-disk-0-sp-b.b.a.raw'
  run ./vm-proxmox.sh start real pve-vm=100 '~r.b.a'
  assert_failure
  assert_output --partial '~r.b.x belongs to another'
  changed
}

@test "Proxmox: adopt leaves a running virtual machine alone, and names a disk that it lacks" {
  disk r.b.b r.b.a rome
  define 100 'scsi0: fast:vm-100-disk-0-sp-r.b.a.raw'
  POWER=running run ./vm-proxmox.sh adopt real pve-vm=100
  assert_failure
  is_defined 100 'scsi0: fast:vm-100-disk-0-sp-r.b.a.raw'
  define 100 'cores: 2'
  run ./vm-proxmox.sh adopt real pve-vm=100
  assert_success
  assert_output --partial 'qm rescan --vmid 100'
}

@test "Proxmox: a test starts only if each of its disks is a clone" {
  disk r.b.s b.b.a berlin
  define 900100 'scsi0: fast:vm-100-disk-0-sp-b.b.a.raw' 'scsi1: fast:vm-100-disk-1-sp-r.b.x.raw' 'scsi10: nfs:100/vm-100-disk-2.qcow2'
  SP_DR_IDS='~r.b.c' SP_DR_SNAPSHOTS='~r.b.s' run ./vm-proxmox.sh start test pve-vm=100 b.b.a-drtest
  assert_failure
  assert_output --partial 'no disk for scsi1 scsi10 of'
  changed
  sed -i /scsi1/d qemu-server/900100.conf
  for _ in 1 2; do SP_DR_IDS='~r.b.c' SP_DR_SNAPSHOTS='~r.b.s' ./vm-proxmox.sh start test pve-vm=100 b.b.a-drtest; done
  is_defined 900100 'scsi0: /dev/storpool/b.b.a-drtest'
}

@test "Proxmox: named volumes are attached by the hook" {
  define 900100 'scsi0: /dev/storpool/web-drtest'
  SP_DR_IDS='~r.b.c' ./vm-proxmox.sh start test vmid=100 web-drtest
  SP_DR_IDS='~r.b.d' ./vm-proxmox.sh stop real pve-vm=100 -web
  changed 'qm start 900100' 'sp-attach -- web-drtest' 'sp-attach --detach -- -web'
}

@test "OpenStack: a tag alone does not stop an instance, and a test never uses the original" {
  echo 'on rome os--volume-d-a1' >a1
  SP_DR_IDS='~r.b.a' ./vm-openstack.sh stop real osvm=a1 stranger
  echo 'a1 a1' >openstack.twins
  run ./vm-openstack.sh start test osvm=a1 os--volume-d-a1-drtest
  assert_failure
  assert_output --partial 'names no twin'
  ./vm-openstack.sh stop test osvm=a1 os--volume-d-a1-drtest
  assert_equal "$(cat a1)" 'on rome os--volume-d-a1'
}

@test "CloudStack: a volume that exists is not replaced" {
  echo 'off rome ~r.b.x' >c1
  echo '{"globalId":"r.b.x"} {"globalId":"r.b.a","tags":{"cvm":"c1","uuid":"d-c1"}}' >volumes
  run ./vm-cloudstack.sh adopt real cvm=c1
  assert_failure
  assert_output --partial 'still has the volume ~r.b.x'
  assert_equal "$(cat c1)" 'off rome ~r.b.x'
}

@test "Proxmox: a virtual machine that was off gets its new disks, and stays off" {
  disk r.b.a b.b.a rome
  define 100 'scsi0: fast:vm-100-disk-0-sp-b.b.a.raw'
  SP_DR_WAS=off run -90 ./vm-proxmox.sh start real pve-vm=100 '~r.b.a'
  is_defined 100 '#sp-disk r.b.a was b.b.a' 'scsi0: fast:vm-100-disk-0-sp-r.b.a.raw'
  changed
}

@test "Proxmox: ready finds a configuration that is missing or of other disks, and changes nothing" {
  disk r.b.s b.b.a berlin
  export SP_DR_SNAPSHOTS='~r.b.s'
  run -1 ./vm-proxmox.sh ready real pve-vm=100 '~b.b.a'
  assert_output --partial 'has no virtual machine 100'
  define 100 'scsi0: fast:vm-100-disk-0-sp-b.b.x.raw'
  run -1 ./vm-proxmox.sh ready real pve-vm=100 '~b.b.a'
  assert_output --partial 'has none of the disks'
  define 100 'scsi0: fast:vm-100-disk-0-sp-b.b.a.raw'
  ./vm-proxmox.sh ready real pve-vm=100 '~b.b.a'
  is_defined 100 'scsi0: fast:vm-100-disk-0-sp-b.b.a.raw'
  changed
}

@test "libvirt: a paused guest is resumed, so that it sees the power button" {
  POWER=paused ./vm-libvirt.sh stop real cvm=web a
  changed 'sp-attach --detach -- a' 'virsh resume --domain web' 'virsh shutdown --domain web'
}

@test "OpenNebula: a virtual machine that was off at the lost site stays off, also in a test" {
  command -v xmllint >/dev/null || skip "xmllint is not here"
  echo 'halted berlin one-img-3-12-0' >./12
  echo '12 13' >opennebula.twins
  for call in 'start real' 'check real' 'start test'; do
    # shellcheck disable=SC2086 # two words
    run -90 ./vm-opennebula.sh $call nvm=12 one-img-3-12-0
  done
  echo 'off berlin one-img-3-12-0' >./12
  SP_DR_WAS=off run -90 ./vm-opennebula.sh start real nvm=12 one-img-3-12-0
  ./vm-opennebula.sh start real nvm=12 one-img-3-12-0
  assert_equal "$(cat 12)" 'on rome one-img-3-12-0'
  ./vm-opennebula.sh ready real nvm=12 one-img-3-12-0
  echo down >>opennebula.hosts
  run -1 ./vm-opennebula.sh ready real nvm=12 one-img-3-12-0
  assert_output --partial 'the host down is not on'
}

@test "CloudStack: a stopped virtual machine starts, unless it was off before the site was lost" {
  echo 'off berlin ~b.b.a' >c1
  echo '{"globalId":"r.b.a","tags":{"cvm":"c1","uuid":"d-c1"}}' >volumes
  SP_DR_WAS=detached run -90 ./vm-cloudstack.sh start real cvm=c1
  assert_equal "$(cat c1)" 'off berlin ~r.b.a'
  ./vm-cloudstack.sh start real cvm=c1
  assert_equal "$(cat c1)" 'on rome ~r.b.a'
  ./vm-cloudstack.sh ready real cvm=c1
  echo down >>cloudstack.hosts
  run -1 ./vm-cloudstack.sh ready real cvm=c1
  assert_output --partial 'the host down is not up'
}

@test "tag-openstack.sh follows attachments, and keeps the tags of shelved, shared and unknown volumes" {
  jq -n '"moved", "free", "shelved", "shared", "unknown" | {globalId: ., name: "os--volume-\(.)", tags: {osvm: "b"}}' >volumes
  jq -n '[["moved", "in-use", "a"], ["free", "available"], ["shelved", "reserved"], ["shared", "in-use", "a", "b"], ["elsewhere", "in-use", "a"] |
    {ID: .[0], Status: .[1], "Attached to": [{server_id: .[2:][]}]}]' >cinder
  "$SP_SOURCE/examples/tag-openstack.sh" --dry-run
  changed
  "$SP_SOURCE/examples/tag-openstack.sh"
  changed 'sp-volume update ~free --tag osvm=' 'sp-volume update ~moved --tag osvm=a'
}
