#!/usr/bin/env bash
# [GUEST=RUNNER] guest_iscsi.sh: open-iscsi and the stock kernel of a virtual machine against sp-iscsi on three nodes, all on one bridge. The checks are in
# guest_iscsi_host.sh, which runs in there. Needs root. RUNNER: see guest.sh.
# shellcheck disable=SC2016,SC2154 # wait_for expands its words; what target_cluster.sh sets
set -euo pipefail
runner=${GUEST:-$(dirname "$0")/../guest/run.sh}
# shellcheck source=tests/system/target_cluster.sh
. "$(dirname "$0")/target_cluster.sh"
# shellcheck source=tests/system/guest_asks.sh
. "$root/tests/system/guest_asks.sh"
share=$dir/share
mkdir "$share" "$dir/packages"
cp "$root/tests/system/guest_asks.sh" "$share/"

# Unpacked in the guest only: this machine gets no services by them.
(
  cd "$dir/packages"
  apt-get download -qq open-iscsi libopeniscsiusr libisns0 sg3-utils 'libsgutils2-1*' 2>/dev/null
  for package in *.deb; do dpkg -x "$package" tree; done
  tar -cf "$share/initiator.tar" -C tree --exclude ./usr/share .
)

start_cluster 1G
target add-group san --protocol iscsi --address 10.99.0.90/24 >/dev/null
for node in 1 2 3; do target add-portal san "10.99.0.$node" --node "$node" >/dev/null; done
(umask 077 && echo host-secret-12 >"$dir/host" && echo array-secret-34 >"$dir/array")
target add-host iqn.2026-01.test:plain >/dev/null
target add-host iqn.2026-01.test:chap --user guest --secret-file "$dir/host" --target-user array --target-secret-file "$dir/array" >/dev/null
at 4 sp-volume create disk --template demo --size 64M >/dev/null
target export disk --group san --host iqn.2026-01.test:plain --host iqn.2026-01.test:chap >/dev/null
wait_for '[ -n "$(owner disk)" ]'

on_owner() { owner disk; }
on_move() { target move disk --to $(($(owner disk) % 3 + 1)) >/dev/null; }
on_grow() { at 4 sp-volume resize disk 128M >/dev/null; }
on_refused() { target sessions --json | jq -r '.[].refusedLast'; }
leave() { [ -z "${machine:-}" ] || ip netns pids "${net}switch" | xargs -r kill; }

SHARE=$share NETNS=${net}switch MODULES="sd_mod iscsi_tcp ext4 crc32c_generic" TIME_LIMIT=${TIME_LIMIT:-600} \
  "$runner" "$root/tests/system/guest_iscsi_host.sh" &
machine=$!
wait_for 'tap=$(at switch ip -o link show type tun | cut -d: -f2 | xargs); [ -n "$tap" ]'
at switch ip link set "$tap" master bridge
answer_requests "$share" "$machine"
wait "$machine" || fail "the guest has failed"
