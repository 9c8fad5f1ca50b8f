#!/usr/bin/env bash
# guest_nvmf.sh: a stock kernel's NVMe/TCP host, in a virtual machine, against sp-nvmf on two nodes of a cluster on loopback.
#   [GUEST=RUNNER] guest_nvmf.sh [SCRIPT]   guest.sh says what a RUNNER is. SCRIPT runs inside; without one guest_nvmf_host.sh does.
# It finds guest_asks.sh and blktests_control.sh in /share, and may ask for what the functions on_* below do. $VOLUME_SIZE: 64M.
# shellcheck disable=SC1091,SC2154 # what one_cluster.sh sets
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
here=$root/tests/system
. "$here/guest_asks.sh"
first=$((port + 90)) second=$((port + 91)) owner=1

command -v nvme >/dev/null || "$root/packaging/deps.sh" nvme-cli
cluster up --nodes 3 --disks 1 --targets >/dev/null
sp-volume create disk --size "${VOLUME_SIZE:-64M}" --template demo >/dev/null
sp-target add-group group --protocol nvmf >/dev/null

listens() { ss -Htln "sport = :$1" | grep -q .; }
on_open() { sp-target add-portal group "127.0.0.1:$first" --node 1 --fixed >/dev/null && wait_for "listens $first"; }
on_close() { sp-target delete-portal "127.0.0.1:$first" >/dev/null && wait_for "! listens $first"; }
on_describe() { echo "$(sp-target groups --json | jq -r '.[0].subsystem') $first $second"; }
on_uuid() { sp-target exports --json | jq -r '.[0].uuid'; }
on_admit() { sp-target add-host "$1" >/dev/null && sp-target export disk --group group --host "$1" >/dev/null; }
on_move() { sp-target move disk --to $((owner = 3 - owner)) >/dev/null; }
on_grow() { sp-volume resize disk 128M >/dev/null; }
on_secrets() { # HOST [SECRET [SECRET_OF_THE_TARGET]]
  local options=()
  (umask 077 && echo "${2:-}" >"$dir/secret" && echo "${3:-}" >"$dir/target_secret")
  [ -z "${2:-}" ] || options+=(--secret-file "$dir/secret")
  [ -z "${3:-}" ] || options+=(--target-secret-file "$dir/target_secret")
  sp-target update-host "$1" --no-secret >/dev/null && { [ $# -lt 2 ] || sp-target update-host "$1" "${options[@]}" >/dev/null; }
}
on_second_path() { sp-target add-portal group "127.0.0.1:$second" --node 2 --fixed >/dev/null && wait_for "listens $second"; }

on_open
mkdir "$dir/share"
cp "$here/guest_asks.sh" "$here/blktests_control.sh" "$dir/share/"
SHARE=$dir/share MODULES="crc32c_generic nvme-tcp ext4" TIME_LIMIT=${TIME_LIMIT:-600} "${GUEST:-$root/tests/guest/run.sh}" "${1:-$here/guest_nvmf_host.sh}" &
guest=$!
leave() { kill "$guest" 2>/dev/null; }
answer_requests "$dir/share" "$guest"
wait "$guest"
