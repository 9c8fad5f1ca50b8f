#!/usr/bin/env bash
# guest_hypervisor_host.sh PART...: what guest_hypervisor.sh runs in the machine.
# shellcheck disable=SC1090,SC2016 # the parts; wait_for expands its words
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
dir=/tmp pid=''
export SP_CONFIG=$dir/sp.toml

step() { echo "$SECONDS s: $*"; }
fail() { echo "guest_hypervisor: $*" >&2; exit 1; }
wait_for() { for _ in {1..600}; do if eval "$1"; then return 0; fi; sleep 0.5; done; fail "never true: $1"; }
attach() { sp-attach "$@" --timeout 2m >/dev/null; }
start_block() { # a key of [host], its value
  [ -z "$pid" ] || { kill "$pid" && wait "$pid"; }
  sed -i -e "/^$1 =/d" -e "/^\[host\]/a $1 = \"$2\"" "$SP_CONFIG"
  : >"$dir/block.log"
  sp-block 2>>"$dir/block.log" &
  pid=$!
  wait_for 'grep -q ": ready" "$dir/block.log"'
}
trap '[ $? -eq 0 ] || { tail -n 8 "$dir"/*.log /var/log/libvirt/qemu/*.log || true; dmesg | grep DENIED; }' EXIT

tar -C / --keep-directory-symlink -xf /share/files.tar
cp /share/sp.toml "$SP_CONFIG"
sp-host join /share/ticket >/dev/null
for part; do . "$root/tests/system/guest_hypervisor_$part.sh"; done
step "Linux $(uname -r): passed"
