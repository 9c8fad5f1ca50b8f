#!/usr/bin/env bash
# make guest-test: what needs a kernel or a system that this machine is not. Without GUEST it is guest_kvm.sh and guest_boot.sh.
# make guest-test GUEST=RUNNER: also the block devices of lib/access/attach on the kernel drivers that this machine may lack (ublk, NBD), in a virtual machine.
# Then the scripts named at the end: stock hosts against our targets.
#   RUNNER SCRIPT   runs a script as root on a stock kernel, with the modules of $MODULES loaded, within $TIME_LIMIT seconds, the host's libraries
#                   in sight and the folder $SHARE as /share; its exit status is the script's.
#                   The loopback of this machine is at its gateway.
#                   With $NETNS its eth0 is a tap device in that network namespace.
#                   Words behind SCRIPT are options of QEMU for a q35 machine; $APPEND is added to the kernel's command line, and $MEM is its memory in MiB.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
"$here/guest_kvm.sh" # QEMU and libvirt, with and without GUEST
"$here/guest_boot.sh"
if [ -z "${GUEST:-}" ]; then
  echo "not run without GUEST=RUNNER: the tests of ublk, NBD, direct drives, iSCSI, NFS and NVMe/TCP under a stock kernel"
  exit 0
fi
build=$(cd "$here/../.." && cd "${BUILD:-build}" && pwd)
runner=$GUEST
share=$(mktemp -d "${TMPDIR:-/tmp}/sp-guest.XXXXXX")
trap 'rm -rf "$share"' EXIT
ninja -C "$build" --quiet attach_tool
cp "$build/tests/system/attach_tool" "$share/"
sed '1a export TOOL=/share/attach_tool' "$here/guest_attach.sh" >"$share/script.sh"
SHARE=$share MODULES="ublk_drv nbd loop" TIME_LIMIT=${TIME_LIMIT:-600} "$runner" "$share/script.sh"
BUILD=$build "$here/guest_threads.sh"
BUILD=$build "$here/guest_direct.sh"
BUILD=$build "$here/guest_iscsi.sh"
BUILD=$build "$here/guest_share.sh"
BUILD=$build "$here/guest_nfs.sh"
BUILD=$build "$here/guest_failover.sh"
BUILD=$build "$here/guest_erasure.sh"
BUILD=$build "$here/guest_nvmf.sh"
