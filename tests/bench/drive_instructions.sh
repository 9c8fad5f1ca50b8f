#!/usr/bin/env bash
# [GUEST=RUNNER] drive_instructions.sh: the instructions for a read of 4 KiB from an emulated NVMe drive, through the kernel and by the direct driver.
# They include the kernel and interrupts. Prints Markdown. Exit 1 if the direct driver needs more than 0.15 of the kernel's way at depth 32.
# RUNNER: see tests/system/guest.sh. It must run QEMU without KVM and with thread=single, because -icount then makes each instruction take 1 ns.
set -euo pipefail
GUEST=${GUEST:-$(dirname "$0")/../guest/run.sh}
here=$(cd "$(dirname "$0")" && pwd)
build=$(cd "$here/../.." && cd "${BUILD:-build}" && pwd)
dir=$(mktemp -d "${TMPDIR:-/tmp}/sp-drive-instructions.XXXXXX")
trap 'rm -rf "$dir"' EXIT

ninja -C "$build" --quiet drive_bench sp-drive sp-disk-init >&2
mkdir -p "$dir/share/bin" "$dir/share/lib/sp"
for library in "$build"/lib/sp/libsp-*.so; do strip -o "$dir/share/lib/sp/${library##*/}" "$library"; done
for program in bin/sp-drive bin/sp-disk-init tests/bench/drive_bench; do strip -o "$dir/share/bin/${program##*/}" "$build/$program"; done
truncate -s 128M "$dir/drive.img"

SHARE=$dir/share MEM=1024 APPEND='intel_iommu=on iommu=pt no_timer_check tsc=reliable' MODULES='nvme vfio-pci vfio_iommu_type1' TIME_LIMIT=${TIME_LIMIT:-1200} \
  "$GUEST" "$here/drive_instructions_host.sh" -smp 1 -icount shift=0 -device 'intel-iommu,intremap=on,caching-mode=on' \
  -device pcie-root-port,id=counted_port,chassis=1 -drive "file=$dir/drive.img,if=none,id=counted,format=raw,cache=unsafe" \
  -device nvme,serial=COUNTED,drive=counted,bus=counted_port >&2

echo "| instructions for a read of 4 KiB | through the kernel | direct, with interrupts | ratio |"
echo "|---|---|---|---|"
awk '$1 == "kernel" { kernel[$2] = $3 }
  $1 == "direct" { ratio[$2] = $3 / kernel[$2]; printf "| depth %d | %d | %d | %.2f |\n", $2, kernel[$2], $3, ratio[$2] }
  END { exit !(ratio[32] > 0 && ratio[32] <= 0.15) }' "$dir/share/counts"
