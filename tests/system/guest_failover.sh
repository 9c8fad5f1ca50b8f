#!/usr/bin/env bash
# [GUEST=RUNNER] guest_failover.sh [nvmf] [iscsi]: how long a stock Linux host waits when a target goes away. Three nodes in network namespaces and a virtual
# machine are on one bridge. The machine gets a file system by the scripts of examples/, and keeps files with checksums on it; fio writes to a second
# volume. Prints the longest wait of a write for each event. Fails on an I/O error, a complaint of fsck or a wrong checksum. RUNNER: see guest.sh.
# shellcheck disable=SC2016,SC2154 # wait_for and the guest expand their words; what target_cluster.sh sets
set -euo pipefail
GUEST=${GUEST:-$(dirname "$0")/../guest/run.sh}
export SP_HOME_AFTER=1s
# shellcheck source=tests/system/target_cluster.sh
. "$(dirname "$0")/target_cluster.sh"
[ $# -gt 0 ] || set -- nvmf iscsi
# shellcheck source=tests/system/guest_machine.sh
. "$root/tests/system/guest_machine.sh"
start_cluster 1G
start_machine

signal() { for service in beacon serve mgmt nvmf iscsi; do kill "-$1" "$(process "$service$2")"; done; } # signal, node
# All is well, one node serves both volumes, and the host writes. Sets $node.
begin() {
  at 4 sp-status --wait healthy --timeout 90s >/dev/null
  wait_for all_at_home
  guest await paths_are_up
  wait_for 'node=$(owner "$raw"); [ -n "$node" ]'
  target move "$files" --to "$node" >/dev/null
  guest begin_writes
  [ "$(owner "$raw")" = "$node" ] || fail "the export has moved by itself: the machine is too busy for these figures"
}
end() { # event
  guest end_writes
  printf '| %s | %s | %s | %s |\n' "$protocol" "$1" "$(awk '{ printf "%.2f", $1 / 1e6 }' "$dir/answer")" "$(cut -d' ' -f1 /proc/loadavg)"
}
silence() { # event
  begin
  at switch ip link set "node$node" down
  signal STOP "$node"
  guest goes_on
  end "$1"
  # The host's paths to that node are down, and stay so where the address does not move.
  guest 'paths=$(declare -f paths_are_up); paths_are_up() { :; }; begin_writes; eval "$paths"'
  at switch ip link set "node$node" up
  signal CONT "$node"
  at 4 sp-status --wait healthy --timeout 90s >/dev/null
  wait_for all_at_home
  end "that node wakes up"
}

connect() { # group, the first digits of the last number of its addresses
  local portals=() example=nvme-disk.sh node disk
  files=$1-files raw=$1-raw
  if [ "$protocol" = iscsi ]; then example=iscsi-disk.sh portals=("10.99.0.$((floating++))/24"); fi
  for node in 1 2 3; do portals+=("$node=10.99.0.$2$node/24"); done
  # The second time it finds group, portals and host there, and the host connected.
  for disk in "$raw 32M" "$files 64M"; do
    guest '! mountpoint -q /mnt || umount /mnt'
    PATH=$dir/bin:$PATH GROUP=$1 at 4 "$root/examples/$example" "${disk% *}" "${disk#* }" demo guest /mnt "${portals[@]}" </dev/null \
      >>"$dir/examples.log" 2>&1 || fail "$example has failed"
  done
  guest 'disk_of 32 && begin_files'
}
disconnect() {
  guest end_files
  echo "| $protocol | $(tail -n 1 "$dir/answer") files written meanwhile; fsck and checksums are right | | |"
  guest 'nvme disconnect-all; iscsiadm -m node --logoutall=all; await "! disk_of 32"'
}

floating=91
echo '| protocol | event | longest wait, s | load of the machine |'
echo '|---|---|---|---|'
for protocol in "$@"; do
  connect "$protocol-floating" "$([ "$protocol" = nvmf ] && echo 10 || echo 11)"
  begin
  end nothing
  begin
  for volume in "$raw" "$files"; do target move "$volume" --to $((node % 3 + 1)) >/dev/null; done
  end "planned move"
  begin
  cluster kill "$node" --only "$protocol"
  end "target killed"
  cluster start "$node"
  silence "node silent, its address moves"
  disconnect

  connect "$protocol-fixed" ''
  silence "node silent, its address is fixed"
  disconnect
done
