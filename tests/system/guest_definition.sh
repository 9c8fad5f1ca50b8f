#!/usr/bin/env bash
# guest_definition.sh: a libvirt machine with two disks is backed up with the shipped hook. Then its cluster and its hypervisor are lost, and sp-kvm(7) brings it
# back from the store alone. QEMU loads the kernel, and the guest reads both disks. Needs root.
# shellcheck disable=SC1091,SC2154,SC2016 # what the sourced files set; wait_for and the guest expand their words
set -euo pipefail
umask 022
[ "$(id -u)" -eq 0 ] || { echo "guest_definition: needs root, for namespaces and block devices" >&2; exit 1; }
. "$(dirname "$0")/one_cluster.sh"
. "$root/tests/system/guest_kvm_hosts.sh"
"$root/packaging/deps.sh" --for demo qemu-system-x86 libvirt-daemon libvirt-daemon-driver-qemu libvirt-clients busybox-static cpio rclone
# shellcheck disable=SC2034 # of wait_for
looks=2400
leave() { stop_hosts; }
cd "$dir"

# ssh stays on this computer, and virsh asks the libvirt of the test that the file `hypervisor` names.
mkdir bin store
printf '#!/bin/bash\nexec "${@: -2}"\n' >bin/ssh
printf '#!/bin/bash\n[ "$1" != -c ] || shift 2\nexec %s -c "$(<%s/hypervisor)" "$@"\n' "$(command -v virsh)" "$dir" >bin/virsh
chmod +x bin/*
with_stand_ins() { PATH=$dir/bin:$PATH SP_BLOCK_DIR=$dir/dev SP_GUEST_RECORDS=$dir/records PVE_DIR=$dir/none "$@"; }
new_cluster() {
  cluster up --nodes 1 --disks 1 --size 1G >/dev/null
  printf '[store:vault]\npath = %s\n' "$dir/store" | sp-backup store set vault - >/dev/null
}
boots() { wait_for "is_healthy; [ \"\$(printed ^booted)\" -eq $1 ]"; }
disks_of_guest() { guest 'cat serial; md5sum /dev/vda /dev/vdb'; }

new_cluster
start_hosts root "$dir/dev-byid" "$dir/dev-byid"
uri 1 >hypervisor
mkdir cluster/freeze
ln -s "$root/lib/tools/vcctl/guest-agent.sh" cluster/freeze/guest-agent
printf '[volumecare]\nmode = primary\nremote = vault\n[policy:p]\nevery = 1h\nlast = 2\ndefinition = guest-agent\n[template:*]\npolicy = p\n' | sp-vcctl config set - >/dev/null
disks=''
for disk in root:vda data:vdb; do
  head -c 8M /dev/urandom | sp-volume import "web1-${disk%:*}" --template demo >/dev/null
  sp-volume update "web1-${disk%:*}" --tag vmid=17 >/dev/null
  sp-attach "web1-${disk%:*}" >/dev/null
  disks+=$(sp-attach "web1-${disk%:*}" --libvirt "${disk#*:}" --device)
done
xml=$(domain_xml DISKS | sed 's,<name>guest<,<name>web1<,')
echo "${xml%DISKS*}$disks${xml#*DISKS}" >first.xml
on 1 define first.xml
on 1 start web1
boots 1
guest 'for disk in a b; do echo "written to $disk" | dd of=/dev/vd$disk conv=fsync; done'
disks_of_guest
before=$answer uuid=$(on 1 domuuid web1)
with_stand_ins sp-vcctl run >/dev/null
sp-backup run >/dev/null

echo "the cluster and the hypervisor are lost"
on 1 destroy web1
sp-attach web1-root web1-data --detach >/dev/null
cluster down >/dev/null
rm first.xml
new_cluster
# Even a cluster with the old id then gives the disks other ids.
sp-volume create other --size 4M --template demo >/dev/null
uri 2 >hypervisor
same "$(on 2 list --all --name | xargs)" "" "the virtual machines of the new hypervisor"
with_stand_ins follow sp-kvm.7 'RESTORING A VIRTUAL MACHINE' 1 >restore.log
boots 2
disks_of_guest
same "$answer $(on 2 domuuid web1)" "$before $uuid" "the serial number, the disks and the UUID"
on 2 destroy web1
sp-attach web1-root web1-data --detach >/dev/null
echo "guest_definition: passed"
