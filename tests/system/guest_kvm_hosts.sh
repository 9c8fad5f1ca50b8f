# shellcheck shell=bash
# guest_kvm_hosts.sh, to be sourced after one_cluster.sh: nodes 1 and 2 as two hosts with libvirt, and one emulated virtual machine named "guest".
# Each libvirtd has its own mounts, processes and network, so it neither sees nor changes a libvirt of this machine.
# shellcheck disable=SC2016,SC2154 # wait_for and the guest expand their words; what one_cluster.sh sets
kernel=${GUEST_CACHE:-$build/guest}-kernel
console=$dir/console.log
memory_kib=$((160 << 10))
asked=0

fetch_kernel() {
  local package module number=10
  [ ! -e "$kernel/vmlinuz" ] || return 0
  apt-cache show linux-image-cloud-amd64 >/dev/null 2>&1 || apt-get update -qq
  package=$(apt-cache depends linux-image-cloud-amd64 | awk '$1 == "Depends:" && !seen++ { print $2 }')
  mkdir -p "$dir/package" "$kernel/modules"
  (cd "$dir/package" && apt-get download -qq "$package" 2>"$dir/apt.log" && dpkg -x ./*.deb .)
  # In the order of loading. Newer kernels have some of them built in.
  for module in virtio_ring virtio virtio_pci_modern_dev virtio_pci_legacy_dev virtio_pci virtio_blk; do
    find "$dir/package" -name "$module.ko*" -exec cp {} "$kernel/modules/$((number++)).ko" \;
  done
  cp "$dir"/package/boot/vmlinuz-* "$kernel/vmlinuz"
  rm -rf "$dir/package"
}

create_boot_files() {
  local tree=$dir/initramfs load=$build/tests/system/guest_kvm_load
  fetch_kernel
  mkdir -p "$tree"/{bin,dev,proc,sys}
  cp -r "$kernel/modules" "$tree/"
  cp /bin/busybox "$load" "$tree/bin/"
  ldd "$load" | grep -o '/[^ ]*' | xargs cp -L --parents -t "$tree"
  cat >"$tree/init" <<'END'
#!/bin/busybox sh
/bin/busybox --install -s /bin
mount -t devtmpfs dev /dev
mount -t proc proc /proc
mount -t sysfs sys /sys
for module in /modules/*; do insmod "$module"; done
stty -echo -onlcr
cd /sys/block/vda
printf '\nbooted\n'
while read -r number words; do
  eval "$words" >/answer 2>&1
  echo "answer $number $? $(tr "\n" " " </answer)"
done
END
  # QEMU 7.2 can damage an emulated guest in a migration if its memory has a round size, and libvirt rounds every size.
  cat >"$dir/qemu" <<END
#!/bin/bash
set -- "\${@/#$((memory_kib >> 10))/$((memory_kib + 8))k}"
set -- "\${@/#size=${memory_kib}k/size=$((memory_kib + 8))k}"
exec /usr/bin/qemu-system-x86_64 "\${@/:$((memory_kib << 10))/:$(((memory_kib + 8) << 10))}"
END
  chmod +x "$tree/init" "$dir/qemu"
  (cd "$tree" && find . | cpio -o -H newc --quiet) >"$dir/initrd"
  cp "$kernel/vmlinuz" "$dir/"
}

uri() { echo "qemu+unix:///system?socket=$dir/host$1/libvirt-sock"; }
on() { LC_ALL=C timeout 120 virsh -q -c "$(uri "$1")" "${@:2}"; } # node, words of virsh...

# Real hosts have the same path for a volume. Here that path is /run/disks/ID.
start_host() { # node, folder of its links by id
  local home=$dir/host$1
  mkdir -p "$home"/{etc,drivers,log}
  ln -s /usr/lib/*/libvirt/connection-driver/libvirt_driver_qemu.so "$home/drivers/"
  ln -s "$home/log/libvirt/qemu/guest.log" "$dir/qemu$1.log"
  # libvirtd looks up its default user before it reads its settings.
  { cat /etc/passwd && echo 'libvirt-qemu:x:64055:64055::/:/bin/false'; } >"$home/passwd"
  { cat /etc/group && echo 'libvirt-qemu:x:64055:'; } >"$home/group"
  printf '%s\n' "unix_sock_dir = \"$home\"" 'auth_unix_rw = "none"' 'unix_sock_rw_perms = "0700"' \
    "host_uuid = \"$(cat /proc/sys/kernel/random/uuid)\"" >"$home/etc/libvirtd.conf"
  printf '%s\n' "user = \"$qemu_user\"" 'group = "disk"' 'dynamic_ownership = 0' 'security_driver = "none"' \
    'stdio_handler = "file"' 'namespaces = []' 'cgroup_controllers = []' >"$home/etc/qemu.conf"
  unshare --mount --propagation slave --uts --net --pid --mount-proc --kill-child bash -ec '
    hostname "$(basename "$1")"
    for folder in /run /var/lib /var/cache; do mount -t tmpfs -o mode=755 none $folder; done
    umount -Rl /sys/fs/cgroup || true
    mount --bind "$1/log" /var/log
    mount --bind "$1/etc" /etc/libvirt
    mount --bind "$1/passwd" /etc/passwd
    mount --bind "$1/group" /etc/group
    ln -s "$2" /run/disks
    LIBVIRT_DRIVER_DIR=$1/drivers libvirtd &
    wait' host "$home" "$2" >"$dir/libvirt$1.log" 2>&1 &
  wait_for "on $1 list >/dev/null 2>&1"
}

start_hosts() { # user of QEMU, folder of node 1, folder of node 2
  qemu_user=$1
  create_boot_files
  mkdir "$dir/migration"
  mkfifo "$dir"/serial.{in,out}
  chown "$qemu_user" "$dir/migration" "$dir"/serial.*
  chgrp disk "$dir"
  chmod g+x "$dir"
  cat <>"$dir/serial.out" >"$console" &
  start_host 1 "$2"
  start_host 2 "$3"
}
# The processes of a host end with its namespace.
stop_hosts() { { jobs -p | xargs -r kill -9 && wait; } 2>/dev/null; }

domain_xml() { # XML of the disk
  cat <<END
<domain type='qemu'>
  <name>guest</name>
  <memory unit='KiB'>$memory_kib</memory>
  <memoryBacking><source type='memfd'/><access mode='shared'/></memoryBacking>
  <vcpu>2</vcpu>
  <os>
    <type arch='x86_64' machine='q35'>hvm</type>
    <kernel>$dir/vmlinuz</kernel>
    <initrd>$dir/initrd</initrd>
    <cmdline>console=ttyS0 quiet nokaslr no_timer_check mitigations=off cryptomgr.notests</cmdline>
  </os>
  <features><acpi/></features>
  <devices>
    <emulator>$dir/qemu</emulator>
    ${1/"$dir"\/*-byid//run/disks}
    <serial type='pipe'><source path='$dir/serial'/></serial>
    <controller type='usb' model='none'/>
    <memballoon model='none'/>
  </devices>
</domain>
END
}

printed() { grep -ac "$1" "$console" || true; }
is_healthy() { if grep -aE 'FAULT|I/O error|not a head|Kernel panic|segfault' "$console" >&2; then fail "the guest reports a fault"; fi; }

# Runs shell words in /sys/block/vda of the guest, and sets $answer. Not during a migration, when two QEMUs read the pipe.
guest() {
  local code
  echo "$((++asked)) $*" 1<>"$dir/serial.in"
  wait_for 'is_healthy; read -r _ _ code answer < <(sed -n "/^answer $asked /p" "$console")'
  [ "$code" -eq 0 ] || fail "in the guest: $*: $answer"
}
