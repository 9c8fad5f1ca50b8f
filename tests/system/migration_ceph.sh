#!/usr/bin/env bash
# migration_ceph.sh: runs the Ceph recipes of sp-migration(7), as the page prints them, with a monitor, an OSD in memory, libvirt and a guest that writes.
# The servers have their own network and mounts. Needs root, and the packages of its row in tests/soak/checks.tsv.
# shellcheck disable=SC1091,SC2154,SC2016 # what one_cluster.sh sets and evaluates
set -euo pipefail
[ "${1:-}" = inside ] || exec unshare --net --mount "$0" inside
ip link set lo up
. "$(dirname "$0")/one_cluster.sh"
cluster check-devices || exit 77
export LIBVIRT_DEFAULT_URI=qemu:///system
leave() {
  [ -z "${has_libvirt:-}" ] || virsh -q destroy web1
  jobs -p | xargs -r kill
  wait
}
cd "$dir"
for folder in /etc/ceph /etc/libvirt /run /var/lib/libvirt /var/log /var/cache; do
  mkdir -p $folder
  mount -t tmpfs none $folder
done
launch() { timeout -k 5 600 "$@" >"$1.log" 2>&1 & }
recipe() { # heading
  sed -n "/^\.S[hs] $1/,/^\.Ed/p" "$root/man/sp-migration.7" | sed "1,/^\.Bd/d; \$d; s/\\\\e/\\\\/; s|/dev/storpool|$dir/dev|g" >recipe
  [ -s recipe ] || fail "the page has no recipe '$1'"
  bash -euo pipefail recipe
}

start_ceph() {
  local fsid uuid keys=/etc/ceph/keyring
  fsid=$(cat /proc/sys/kernel/random/uuid) uuid=$(cat /proc/sys/kernel/random/uuid)
  mkdir mon osd /run/ceph /var/log/ceph
  cat >/etc/ceph/ceph.conf <<END
[global]
fsid = $fsid
mon host = v2:127.0.0.1:3300
mon data = $dir/mon
mon data avail crit = 0
osd data = $dir/osd
crash dir = $dir
keyring = $keys
osd objectstore = memstore
osd pool default size = 1
[osd]
public addr = 127.0.0.1
cluster addr = 127.0.0.1
END
  ceph-authtool --create-keyring $keys --gen-key -n mon. --cap mon 'allow *'
  for user in client.admin osd.0; do ceph-authtool $keys --gen-key -n $user --cap mon 'allow *' --cap osd 'allow *'; done
  monmaptool --create --fsid "$fsid" --addv a '[v2:127.0.0.1:3300]' monmap
  ceph-mon -i a --mkfs --monmap monmap --keyring $keys
  launch ceph-mon -f -i a
  timeout 60 ceph osd create "$uuid"
  ceph-osd -i 0 --mkfs --osd-uuid "$uuid"
  launch ceph-osd -f -i 0
  ceph osd pool create vms 4
  timeout 90 rbd pool init vms
}

# At each tick of the timer, the guest writes the number N to the start of sector N.
create_disk() {
  as --32 -o guest.o <<'END'
        .code16
start:  xor %ax, %ax
        mov %ax, %ds
        sti
next:   hlt
        mov $0x7c00 + packet - start, %si
        incl 8(%si)
        mov 8(%si), %eax
        mov %eax, 0x8000
        mov $0x4300, %ax
        int $0x13
        jmp next
packet: .word 16, 1, 0x8000, 0
        .quad 0
        .org 510
        .word 0xaa55
END
  objcopy -O binary -j .text guest.o disk
  truncate -s 8M disk
  head -c 24M /dev/urandom >>disk
  truncate -s 128M disk
}
count_writes() { # raw image; fails if a write is missing
  od -An -v -tu4 -w512 -j512 -N$(((8 << 20) - 512)) "$1" | awk '$1 && ($1 != NR || ++count != NR) { exit 1 } END { print count + 0 }'
}
guest_writes() { virsh domblkstat web1 vda | awk '$2 == "wr_req" { print $3 }'; }

start_guest() {
  printf '%s\n' 'user = "root"' 'group = "root"' 'security_driver = "none"' 'stdio_handler = "file"' 'cgroup_controllers = []' 'namespaces = []' \
    'remember_owner = 0' >/etc/libvirt/qemu.conf
  echo 'auth_unix_rw = "none"' >/etc/libvirt/libvirtd.conf
  # libvirtd looks up its default user before it reads qemu.conf.
  { cat /etc/passwd && echo 'libvirt-qemu:x:64055:64055::/:/bin/false'; } >users.txt
  { cat /etc/group && echo 'libvirt-qemu:x:64055:'; } >groups.txt
  mount --bind users.txt /etc/passwd
  mount --bind groups.txt /etc/group
  launch libvirtd
  wait_for '[ -S /run/libvirt/libvirt-sock ]'
  has_libvirt=1
  virsh define /dev/stdin <<END
<domain type='qemu'>
  <name>web1</name><memory unit='MiB'>64</memory><os><type arch='x86_64'>hvm</type></os>
  <devices>
    <disk type='network'>
      <driver name='qemu' type='raw' cache='none'/><source protocol='rbd' name='vms/web1'/><target dev='vda' bus='virtio'/>
    </disk>
  </devices>
</domain>
END
  virsh start web1
  wait_for '[ "$(guest_writes)" -gt 5 ]'
}
check_thin() {
  sp-volume space --json | jq -e 'all(.storedSize < 40 * 1048576)' >/dev/null || fail "zeros use space: $(sp-volume space)"
}

cluster up --nodes 1 --disks 1 >/dev/null
start_ceph
create_disk
for image in web1 db1; do rbd import --no-progress disk vms/$image; done

start_guest
before=$(guest_writes)
recipe 'A running virtual machine'
[[ $(virsh domblklist web1 --inactive) == *"$dir/dev/web1"* ]] || fail "the next boot would use Ceph"
after=$(guest_writes)
wait_for '[ "$(guest_writes)" -gt $((after + 5)) ]'
virsh suspend web1
rbd export --no-progress vms/web1 old
on_ceph=$(count_writes old)
on_volume=$(count_writes dev/web1) || fail "a write of the guest is lost"
echo "writes: $before before the recipe, $on_ceph at the switch, $after after the recipe, $on_volume on the volume"
((before < on_ceph && on_ceph < on_volume)) || fail "the guest did not write all the time"
cmp -i 8M dev/web1 disk
virsh destroy web1
virsh start web1
wait_for '[ "$(guest_writes)" -gt 5 ]'

sp-volume create data --size 128M --template demo
recipe 'AN EXISTING VOLUME'
check_thin
recipe 'A stopped virtual machine'
rbd snap create --no-progress vms/db1@one
sp-volume import snap --from rbd:vms/db1@one:id=admin:conf=/etc/ceph/ceph.conf --source-format raw --template demo
sp-attach db1
sp-volume import device --from dev/db1 --source-format raw --template demo
for volume in data db1 snap device; do sp-volume export $volume | cmp - disk; done
check_thin

rbd export-diff --no-progress vms/db1 one.stream
rbd export --no-progress --export-format 2 vms/db1 two.stream
for stream in *.stream; do
  [[ $(sp-volume import wrong "$stream" --template demo 2>&1) == *"stream of Ceph"* ]] || fail "$stream was not refused"
done
echo "migration_ceph: passed"
