#!/usr/bin/env bash
# The contents of the RPMs run a cluster with a block device on glibc 2.34, which RHEL 9 has. Needs root.
#   SYSROOT=FOLDER[:FOLDER...] old_glibc_test.sh [FOLDER of the RPMs]     without it they are made of $BUILD
# Below SYSROOT are glibc 2.34 and a libgcc_s.so.1 that runs on it. Without an OpenSSL there, that of this host is used.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
# shellcheck source=tests/system/helpers.sh
. "$root/tests/system/helpers.sh"
[ -n "${SYSROOT:-}" ] || { echo "set SYSROOT to a folder with glibc 2.34: see docs/platforms.md"; exit 77; }
"$root/packaging/deps.sh" --for rpm
dir=$(realpath "$(mktemp -d "${TMPDIR:-/var/tmp}/sp-glibc.XXXXXX")")
cluster() { "$root/examples/local-cluster.sh" "$@" --dir "$dir/cluster"; }
trap 'cluster down >/dev/null 2>&1 || true; rm -rf --one-file-system "$dir"' EXIT

[ $# -gt 0 ] || OUT=$dir COMPRESS=none "$root/packaging/rpm.sh"
for file in "${1:-$dir}"/sp*.rpm; do rpm2archive -n - <"$file" | tar -x -C "$dir"; done

# The tools of this host need its own glibc, so only our programs get the other loader.
libraries=$dir/usr/lib/sp
loader=$(basename "$(patchelf --print-interpreter "$dir/usr/sbin/sp-serve")")
IFS=: read -ra folders <<<"$SYSROOT"
for name in "$loader" lib{c,m}.so.6 libgcc_s.so.1 lib{ssl,crypto}.so.3 libpthread.so.0 libdl.so.2; do
  found=$(find -H "${folders[@]}" -name "$name" -xtype f -print -quit)
  [ -n "$found" ] || [[ $name == *.so.3 ]] || fail "SYSROOT has no $name"
  install "${found:-$(gcc -print-file-name="$name")}" "$libraries/$name"
done
"$libraries/$loader" --version | grep 'version 2\.34' || fail "the glibc of SYSROOT is not 2.34"
export LD_BIND_NOW=1 PATH=$dir/usr/sbin:$PATH SP_CONFIG=$dir/cluster/sp.toml SP_NODE=1
for program in "$dir"/usr/sbin/*; do
  [ "$(head -c 2 "$program")" != '#!' ] || continue
  patchelf --set-interpreter "$libraries/$loader" "$program"
  "$program" --version >/dev/null
done

cluster up --nodes 3 --disks 1 --size 512M --encrypt --port-base "${SP_TEST_PORT:-5820}" --devices "$dir/devices"
sp-volume create v --size 64M --template demo
sp-attach v
[ -b "$dir/devices/v" ] || fail "there is no block device"
head -c 16M /dev/urandom >"$dir/data"
dd if="$dir/data" of="$dir/devices/v" bs=1M oflag=direct status=none
for file in "$dir"/cluster/run/*.pid; do
  maps=/proc/$(<"$file")/maps
  grep -qF "$libraries/libc.so.6" "$maps" || fail "${file##*/} runs on another glibc"
  ! grep -E '/lib[^/]*\.so' "$maps" | grep -vF "$libraries/" || fail "${file##*/} has loaded a library of this host"
done
cluster kill 3
dd if="$dir/devices/v" bs=1M count=16 iflag=direct status=none | cmp - "$dir/data"
echo "the RPMs run a cluster with a block device on glibc 2.34"
