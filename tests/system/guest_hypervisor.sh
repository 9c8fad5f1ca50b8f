#!/usr/bin/env bash
# [GUEST=RUNNER] guest_hypervisor.sh [PART...]: a host of virtual machines under a stock kernel. The script runs itself in the machine.
# PART is apparmor, lvm or ublk, and stands for guest_hypervisor_PART.sh. RUNNER: see guest.sh.
# shellcheck disable=SC1090,SC1091,SC2034,SC2154 # what one_cluster.sh sets and reads
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
if [ "${1:-}" != --inside ]; then
  "$here/../../packaging/deps.sh" --for none libvirt-daemon libvirt-daemon-driver-qemu libvirt-clients libxml2-utils lvm2 fdisk strace
  share=$(mktemp -d "${TMPDIR:-/tmp}/sp-guest.XXXXXX")
  trap 'rm -rf "$share"' EXIT
  # These packages would change how this machine runs, so only the guest gets their files.
  (cd "$share" && apt-get download -qq -o APT::Sandbox::User=root apparmor libvirt-daemon-system udev)
  for package in "$share"/*.deb; do dpkg -x "$package" "$share/files"; done
  tar -C "$share/files" --exclude=./usr/share/{doc,man,locale} --exclude=hwdb.d -cf "$share/files.tar" .
  printf 'BUILD=%q exec %q --inside %s\n' "${BUILD:-build}" "$(realpath "$0")" "${*:-apparmor lvm ublk}" >"$share/script"
  SHARE=$share MEM=2048 MODULES='nbd ublk_drv loop dm_mod' APPEND=mitigations=off TIME_LIMIT=${TIME_LIMIT:-1500} \
    "${GUEST:-$here/../guest/run.sh}" "$share/script"
  exit
fi
. "$here/one_cluster.sh"
looks=2000

step() { echo "$SECONDS s: $*"; }
configure() { # key, value
  sed -i -e "/^$1 =/d" -e "/^\[node.1\]/a $1 = \"$2\"" "$SP_CONFIG"
  { cluster stop 1 --only block && cluster start 1; } >/dev/null
}
create() { sp-volume create "$1" --size 16M --template demo >/dev/null; }
attach() { sp-attach "$@" --timeout 2m >/dev/null; }

tar -C / --keep-directory-symlink -xf /share/files.tar
cluster up --nodes 1 --disks 1 --size 256M >/dev/null
for part in "${@:2}"; do . "$here/guest_hypervisor_$part.sh"; done
step "Linux $(uname -r): passed"
