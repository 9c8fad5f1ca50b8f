#!/usr/bin/env bash
# [GUEST=RUNNER] guest_direct.sh: the direct driver on vfio, in a machine with two NUMA nodes, and three emulated NVMe drives behind an IOMMU.
# guest_direct_host.sh is what happens there. RUNNER: see guest.sh.
set -euo pipefail
GUEST=${GUEST:-$(dirname "$0")/../guest/run.sh}
here=$(cd "$(dirname "$0")" && pwd)
build=$(cd "$here/../.." && cd "${BUILD:-build}" && pwd)
dir=$(mktemp -d "${TMPDIR:-/tmp}/sp-guest-direct.XXXXXX")
trap 'rm -rf "$dir"' EXIT

mkdir -p "$dir/share/bin" "$dir/share/lib/sp"
for library in "$build"/lib/sp/libsp-*.so; do strip -o "$dir/share/lib/sp/${library##*/}" "$library"; done
for program in attach beacon block disk disk-init disk-read disk-scan drive mgmt placement serve setup-plan status template volume; do
  strip -o "$dir/share/bin/sp-$program" "$build/bin/sp-$program"
done
cp "$here/../../cmd/sp-setup.sh" "$dir/share/bin/sp-setup"
install -D -t "$dir/share/share/sp/setup" "$here"/../../lib/tools/setup/*.sh

machine=(-device 'intel-iommu,intremap=on,caching-mode=on') drives=0
add_drive() { # serial, size, sector bytes, [table of sfdisk]
  truncate -s "$2" "$dir/$1.img"
  [ -z "${4:-}" ] || printf 'label: gpt\n%b' "$4" | sfdisk -q "$dir/$1.img"
  drives=$((drives + 1))
  machine+=(-device "pcie-root-port,id=port$1,chassis=$drives" -drive "file=$dir/$1.img,if=none,id=$1,format=raw,cache=unsafe,discard=unmap"
    -device "nvme,serial=$1,drive=$1,bus=port$1,logical_block_size=$3,physical_block_size=$3")
}
add_drive SHARED 260M 512 ',128M\n,128M\n'
add_drive WHOLE 128M 4096
add_drive MIXED 100M 512 ',64M\n,32M\n'

memory=${MEM:-2048}
# Later types of machines cannot divide the one memory backend of the runner.
machine+=(-machine pc-q35-5.0 -smp '2,sockets=2' -numa "node,cpus=0,mem=$((memory / 2))M" -numa "node,cpus=1,mem=$((memory / 2))M")

SHARE=$dir/share MEM=$memory APPEND='intel_iommu=on iommu=pt no_timer_check' MODULES='nvme vfio-pci vfio_iommu_type1 ublk_drv ext4' TIME_LIMIT=${TIME_LIMIT:-1200} \
  "$GUEST" "$here/guest_direct_host.sh" "${machine[@]}"
