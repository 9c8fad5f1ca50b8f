#!/bin/sh
# The first process of the virtual machine of run.sh, under BusyBox. It mounts the host's files,
# runs the script among them, prints the script's exit code, and powers off.
# shellcheck disable=SC1091,SC2154 # run.sh writes /settings
set -e
trap 'sync; poweroff -f' EXIT
export PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root
. /settings

mount_at() { # folder, arguments of mount...
  target=$1
  shift
  mkdir -p "$target"
  mount "$@" "$target"
}

mount_at /proc -t proc proc
mount_at /sys -t sysfs sysfs
mount_at /dev -t devtmpfs devtmpfs
mount_at /dev/pts -t devpts devpts
mount_at /dev/shm -t tmpfs tmpfs
ln -s /proc/self/fd /dev/fd
ln -s fd/0 /dev/stdin
ln -s fd/1 /dev/stdout
ln -s fd/2 /dev/stderr
for module in /modules/*; do insmod "$module"; done

mount_at /lower -t virtiofs -o ro hostroot
mount_at /over -t tmpfs tmpfs
mkdir /over/upper /over/work
mount_at /host -t overlay -o lowerdir=/lower,upperdir=/over/upper,workdir=/over/work overlay
for folder in proc sys dev; do mount_at "/host/$folder" --rbind "/$folder"; done
for folder in run tmp lib/modules; do mount_at "/host/$folder" -t tmpfs tmpfs; done
# The new /tmp must not hide the sources or the programs.
for folder in "$root" "$build"; do
  if [ -d "/lower$folder" ] && [ ! -d "/host$folder" ]; then
    mount_at "/host$folder" --bind "/lower$folder"
  fi
done
mount_at "/host/lib/modules/$version" --bind "/lower$kernel/lib/modules/$version"
mount_at /host/share -t virtiofs share
mount -t configfs configfs /host/sys/kernel/config 2>/dev/null || true

ip link set lo up
ip address add "$address" dev eth0
ip link set eth0 up
ip route add default via "$gateway"

for module in $modules; do
  chroot /host /sbin/modprobe "$module" || echo "guest: there is no module $module"
done
cp /script /host/run/script
status=0
# AppArmor names a file by its path from the top of all mounts, which must not begin with /host.
cd /host
mount -o move . /
chroot . /bin/bash /run/script || status=$?
echo "GUEST_STATUS=$status"
