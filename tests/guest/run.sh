#!/usr/bin/env bash
# Runs a bash script as root in an emulated virtual machine with a stock kernel of Debian, so that
# tests can use drivers that this machine lacks. Needs root on Debian 12 for amd64, and no KVM.
#
#   run.sh SCRIPT [OPTION...]  the options are for QEMU, with a q35 machine
#   run.sh --prepare           only install the packages and fetch the kernel
#
# The guest sees the files of this machine, and its changes to them are discarded. It has its own
# /tmp and /run. Its console goes to the standard output.
#   KERNEL       debian12 (Linux 6.12, the default) or debian11 (Linux 5.10)
#   MODULES      modules to load first, such as "nvme-tcp ublk_drv"
#   APPEND       more words for the kernel's command line
#   MEM          memory in MiB (1024)
#   TIME_LIMIT   in seconds (180)
#   SHARE        a folder that both sides can write; the guest has it as /share
#   NETNS        a network namespace that gets a tap device at 10.9.0.1; the guest is 10.9.0.2.
#                Without NETNS, the guest reaches the loopback of this machine at 10.0.2.2
#   GUEST_CACHE  the kernel is kept in GUEST_CACHE-KERNEL, which may be deleted (BUILD/guest)
# Exit codes: that of SCRIPT; 2 wrong usage; 77 cannot run here; 125 SCRIPT did not end.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd -P)
build=$(cd "$root" && realpath -m "${BUILD:-build}")
release=${KERNEL:-debian12} memory_mib=${MEM:-1024} limit_seconds=${TIME_LIMIT:-180}
kernel=$(realpath -m "${GUEST_CACHE:-$build/guest}-$release")
virtiofsd=/usr/lib/qemu/virtiofsd
export PATH=$PATH:/usr/sbin:/sbin
machine=() in_namespace=() tap=''

stop() { echo "guest: $2" >&2; exit "$1"; } # exit code, message

cleanup() {
  jobs -pr | xargs -r kill 2>/dev/null || true
  wait
  [ -z "$tap" ] || "${in_namespace[@]}" ip link delete "$tap" 2>/dev/null || true
  rm -rf "$work"
}

# shellcheck disable=SC2034 # create_initrd passes address and gateway on
add_network() {
  if [ -n "${NETNS:-}" ]; then
    in_namespace=(nsenter --net="/run/netns/$NETNS")
    tap=guest$$ address=10.9.0.2/24 gateway=10.9.0.1
    "${in_namespace[@]}" ip tuntap add "$tap" mode tap
    "${in_namespace[@]}" ip address add "$gateway/24" dev "$tap"
    "${in_namespace[@]}" ip link set "$tap" up
    "${in_namespace[@]}" ip link set lo up
    machine+=(-netdev "tap,id=n0,ifname=$tap,script=no,downscript=no")
  else
    address=10.0.2.15/24 gateway=10.0.2.2
    machine+=(-netdev 'user,id=n0')
  fi
  machine+=(-device 'virtio-net-pci,netdev=n0,romfile=')
}

add_folder() { # tag, folder, cache mode
  "$virtiofsd" --socket-path="$work/$1.sock" -o "source=$2" -o sandbox=chroot -o "cache=$3" \
    >"$work/$1.log" 2>&1 &
  until [ -S "$work/$1.sock" ]; do
    kill -0 $! 2>/dev/null || stop 125 "virtiofsd cannot serve $2: $(cat "$work/$1.log")"
    sleep 0.05
  done
  machine+=(-chardev "socket,id=$1,path=$work/$1.sock"
    -device "vhost-user-fs-pci,chardev=$1,tag=$1")
}

# The files of the modules that init.sh needs, in the order of loading.
boot_modules() {
  modprobe -d "$kernel" -S "$version" --show-depends -a virtio_pci virtio_net virtiofs overlay |
    sed -nE 's/^insmod (.*\.ko(\.xz)?) .*/\1/p' | awk '!seen[$0]++'
}

create_initrd() { # script
  # shellcheck disable=SC2034 # one of the settings
  local tree=$work/tree modules=${MODULES:-} number=10 file name
  mkdir -p "$tree"/{bin,modules}
  cp /bin/busybox "$tree/bin/"
  for name in sh chroot cp insmod ip ln mkdir mount poweroff sync; do
    ln -s busybox "$tree/bin/$name"
  done
  while read -r file; do
    number=$((number + 1))
    xz -dcf "$file" >"$tree/modules/$number.ko"
  done < <(boot_modules)
  for name in root build kernel version modules address gateway; do
    echo "$name=${!name@Q}"
  done >"$tree/settings"
  cp "$here/init.sh" "$tree/init"
  cp "$1" "$tree/script"
  (cd "$tree" && find . | cpio -o -H newc --quiet) >"$work/initrd"
}

# QEMU runs in the background, so that a signal to this script ends it at once.
boot() { # options of QEMU...
  local printer cpu=max,la57=off
  # With -icount, QEMU 7.2 can damage the flags after cmpxchg16b, and the kernel panics.
  [[ " $* " != *" -icount "* ]] || cpu+=,cx16=off
  mkfifo "$work/serial"
  sed -u -e 's/\r//g' -e "w $work/console" <"$work/serial" &
  printer=$!
  # On a busy host, the kernel's check of its timer fails at random.
  timeout --foreground --kill-after 10 "$limit_seconds" "${in_namespace[@]}" qemu-system-x86_64 \
    -accel tcg -M q35 -cpu "$cpu" -smp 2 -m "$memory_mib" \
    -object "memory-backend-memfd,id=mem,size=${memory_mib}M,share=on" -machine memory-backend=mem \
    -nodefaults -display none -serial stdio -no-reboot \
    -kernel "$kernel/boot/vmlinuz-$version" -initrd "$work/initrd" \
    -append "console=ttyS0 quiet panic=-1 no_timer_check ${APPEND:-}" \
    "${machine[@]}" "$@" </dev/null >"$work/serial" 2>&1 &
  wait $! "$printer" || true
}

if [ $# -eq 0 ] || [ "$1" = --help ]; then
  sed -n '2,/^set /s/^# \?//p' "$0" >&2
  exit 2
fi
[ "$1" = --prepare ] || [ -f "$1" ] || stop 2 "there is no script $1"
[[ $release == debian1[12] ]] || stop 2 "KERNEL must be debian12 or debian11, not '$release'"
[ "$(uname -m)" = x86_64 ] || stop 77 "needs an amd64 machine, whose programs the guest runs"
[ "$(id -u)" -eq 0 ] || stop 77 "needs root, to show the files of this machine to the guest"
"$root/packaging/deps.sh" --for none qemu-system-x86 busybox-static cpio kmod xz-utils iproute2
[ -x "$virtiofsd" ] || stop 77 "needs $virtiofsd, which is part of Debian 12's QEMU"
"$here/kernel.sh" "$release" "$kernel"
[ "$1" != --prepare ] || exit 0

version=$(basename "$kernel"/lib/modules/*)
work=$(mktemp -d "${TMPDIR:-/tmp}/sp-guest.XXXXXX")
trap cleanup EXIT
share=${SHARE:-$work/share}
mkdir -p "$share"
add_folder hostroot / always
add_folder share "$share" none
add_network
create_initrd "$1"
boot "${@:2}"

status=$(sed -n 's/.*GUEST_STATUS=\([0-9]*\).*/\1/p' "$work/console" | tail -n 1)
[ -n "$status" ] || stop 125 "the script did not end: the guest failed, or $limit_seconds s passed"
exit "$status"
