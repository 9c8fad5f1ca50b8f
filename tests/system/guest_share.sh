#!/usr/bin/env bash
# [GUEST=RUNNER] guest_share.sh [ublk] [nbd]: share_test.sh, cluster and all, in a virtual machine whose kernel has the drivers that this machine may lack.
# RUNNER: see guest.sh. The machine takes the packages of that test from this one.
set -euo pipefail
runner=${GUEST:-$(dirname "$0")/../guest/run.sh}
root=$(cd "$(dirname "$0")/../.." && pwd)
build=$(cd "$root" && cd "${BUILD:-build}" && pwd)
[ $# -gt 0 ] || set -- ublk nbd
share=$(mktemp -d "${TMPDIR:-/tmp}/sp-guest.XXXXXX")
trap 'rm -rf "$share"' EXIT

mkdir -p "$share"/tree/{build/bin,build/lib/sp,tests/system,examples}
for program in "$build"/bin/sp-{attach,beacon,disk,disk-init,mgmt,nfs,placement,serve,share,status,template,volume} "$build/tests/system/nfs_tool"; do
  strip -o "$share/tree/build/bin/${program##*/}" "$program"
done
for library in "$build"/lib/sp/libsp-*.so; do strip -o "$share/tree/build/lib/sp/${library##*/}" "$library"; done
cp "$root"/tests/system/{share_test,share_cluster,network}.sh "$share/tree/tests/system/"
cp "$root/examples/local-cluster.sh" "$share/tree/examples/"
echo "$*" >"$share/ways"

cat >"$share/script.sh" <<'END'
set -eu
ln -sfn /proc/self/fd /dev/fd
cp -r /share/tree /run/
ublk_resizes=$(printf '6.16\n%s\n' "$(uname -r)" | sort -CV && echo 1 || true)
for way in $(</share/ways); do
  echo "shares on $way"
  if [ "$way" = ublk ]; then
    modprobe -r nbd
    modprobe ublk_drv
    GROWS_BY_A_MOVE=$([ -n "$ublk_resizes" ] || echo 1) DEVICE=ublk /run/tree/tests/system/share_test.sh
  else
    # sp-nfs prefers a ublk that resizes, and no other one.
    if [ -n "$ublk_resizes" ]; then modprobe -r ublk_drv; else modprobe ublk_drv; fi
    modprobe nbd
    DEVICE=nbd /run/tree/tests/system/share_test.sh
  fi
  if ls /sys/class/ublk-char/* /sys/block/nbd*/pid 2>/dev/null | grep .; then echo "these devices are left"; exit 1; fi
done
END
SHARE=$share MEM=3072 MODULES="veth bridge loop xfs ext4 crc32c_generic" APPEND='nosmp norandmaps mitigations=off' TIME_LIMIT=${TIME_LIMIT:-3000} \
  "$runner" "$share/script.sh" -icount 0
