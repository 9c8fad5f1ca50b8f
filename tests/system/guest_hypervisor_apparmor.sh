# shellcheck shell=bash
# A part of guest_hypervisor.sh: libvirt with Debian's AppArmor profiles, and the recipe of sp-kvm(7).
# shellcheck disable=SC2016,SC2154 # wait_for expands its words; what guest_hypervisor_host.sh sets
on() { timeout 300 virsh -q -c qemu:///system "$@"; }

start_libvirt() {
  mount -t securityfs none /sys/kernel/security
  getent passwd libvirt-qemu >/dev/null || useradd --system --user-group libvirt-qemu
  mkdir -p /etc/apparmor.d/local/abstractions /etc/libvirt/hooks/qemu.d "$dir/drivers"
  touch /etc/apparmor.d/local/{abstractions/libvirt-qemu,usr.sbin.libvirtd,usr.lib.libvirt.virt-aa-helper}
  apparmor_parser --replace --skip-cache /etc/apparmor.d/usr.{sbin.libvirtd,lib.libvirt.virt-aa-helper}
  install "$root/cmd/sp-confine.sh" /usr/sbin/sp-confine
  ln -sf /usr/sbin/sp-confine /etc/libvirt/hooks/qemu.d/
  ln -s /usr/lib/*/libvirt/connection-driver/libvirt_driver_qemu.so "$dir/drivers/"
  rm -f /usr/bin/qemu-system-i386 # libvirt would take long to probe it
  echo 'auth_unix_rw = "none"' >/etc/libvirt/libvirtd.conf
  printf '%s\n' 'security_driver = "apparmor"' 'security_require_confined = 1' 'stdio_handler = "file"' \
    'namespaces = []' 'cgroup_controllers = []' >/etc/libvirt/qemu.conf
  LIBVIRT_DRIVER_DIR=$dir/drivers libvirtd >"$dir/libvirt.log" 2>&1 &
  wait_for '[ -S /run/libvirt/libvirt-sock ]'
}

domain_xml() { # name of the domain and of its volume
  cat <<END
<domain type='qemu'>
  <name>$1</name>
  <memory unit='MiB'>16</memory>
  <memoryBacking><source type='memfd'/><access mode='shared'/></memoryBacking>
  <os><type arch='x86_64' machine='pc'>hvm</type></os>
  <features><acpi/></features>
  <devices>
    $(sp-attach "$1" --libvirt vda)
    <controller type='usb' model='none'/>
    <memballoon model='none'/>
  </devices>
</domain>
END
}

# It copies itself to the second sector with function 3 of the BIOS's disk service, and halts.
boot_sector() {
  printf '\x31\xc0\x8e\xc0\xb8\x01\x03\xbb\x00\x7c\xb9\x02\x00\xb6\x00\xcd\x13\xfa\xf4'
  printf '%491s\x55\xaa' ''
}
has_booted() { dd if="/dev/storpool/$1" skip=1 count=1 iflag=direct status=none | cmp -s - <(boot_sector); }

# Either the kernel refuses the connection, or sp-block closes it.
is_denied() { # domain, volume
  local said
  said=$(on qemu-monitor-command "$1" --hmp "chardev-add socket,id=try$RANDOM,path=/run/storpool/vhost/$2")
  [[ $said == *'Permission denied'* ]] ||
    wait_for "grep 'may not use this socket volume=$2 .*$(on domuuid "$1")' $dir/block.log"
}

step "libvirt starts"
start_libvirt
start_block vhost_group libvirt-qemu
attach one
attach extra
boot_sector | dd of=/dev/storpool/one conv=fsync status=none
for domain in one two; do domain_xml $domain >"$dir/$domain.xml"; done

step "a confined guest boots from its socket, and writes to it"
on create "$dir/one.xml"
grep -x 'libvirt-.* (enforce)' "/proc/$(</run/libvirt/qemu/one.pid)/attr/current"
wait_for 'sleep 1; has_booted one'

step "a start waits until the volume is attached"
on create "$dir/two.xml" --paused &
wait_for 'sleep 1; [ -s /run/libvirt/qemu/two.pid ]'
attach two
wait $!

step "no guest can open the socket of another"
is_denied one two
is_denied two one
sp-attach extra --libvirt vdb >"$dir/disk.xml"
! on attach-device one "$dir/disk.xml" --live || fail "a guest uses a socket that is not allowed"

step "hot-plug"
attach group
sp-confine two <(sp-attach group --libvirt vdb)
sp-confine two
is_denied two group
sp-confine one "$dir/disk.xml"
on attach-device one "$dir/disk.xml" --live

step "a migration through a file brings both disks, and no other"
on save one /var/lib/libvirt/qemu/one.saved
on restore /var/lib/libvirt/qemu/one.saved
attach quiet
is_denied one quiet
for domain in one two; do on destroy $domain; done
for volume in one two extra group quiet; do attach $volume --detach; done
[ -z "$(ls /run/libvirt/sp-confine)" ] || fail "rules are left"
