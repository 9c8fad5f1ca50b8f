#!/usr/bin/env bash
# An iSCSI host, an NVMe/TCP host and an NFS client go on at their old addresses while their volumes move to another member and back, and while their services are killed there.
# Both members run in one network namespace of their own. Exit code 77 without root or namespaces.
# shellcheck disable=SC1091,SC2016,SC2154 # what members.sh sets and evaluates
set -euo pipefail
if [ "${1:-}" != inside ]; then
  if [ "$(id -u)" -ne 0 ] || ! unshare --net true; then echo "member_exports_test: needs root and network namespaces"; exit 77; fi
  exec unshare --net "$0" inside
fi
ip link set lo up
ip link add port type veth peer name switch
ip address add 10.99.0.4/24 dev port
ip link set port up
ip link set switch up
. "$(dirname "$0")/members.sh"
. "$(dirname "$0")/verified_load.sh"
nvme_host=''
leave() {
  touch "$dir/enough"
  [ -z "$nvme_host" ] || kill "$nvme_host"
}

export_field() { at 0 sp-target exports --json | jq -r ".[] | select(.volume == \"$1\") | .$2 // empty"; } # volume, field
share_field() { at 0 sp-share list --json | jq -r ".[0].$1 // empty"; }
nfs() { timeout 20 "$build/tests/system/nfs_tool" 10.99.0.50 home "$@"; }
reserve() { timeout 60 "$build/tests/system/reserve_tool" "iqn.2026-01.test:$1" "$locked" "$2"; }

hosts_go_on() {
  wait_for "[ \$(grep -c verified '$dir/nvme.log') -gt $(($(grep -c verified "$dir/nvme.log" || true) + 1)) ]"
  wait_for "[ \$(written) -gt $(($(written) + 3)) ]"
  wait_for 'nfs read kept | cmp -s - "$dir/kept"'
  head -c 100000 /dev/urandom >"$dir/kept"
  wait_for 'nfs write kept <"$dir/kept"'
}
move_to() {
  at 0 sp-volume move data --to "$1" --wait >/dev/null
  wait_for '[ "$(at 0 sp-volume moving --json)" = "[]" ]'
  hosts_go_on
}

make_members 2 --nodes 3 --disks 1 --size 1G --targets --shares
join_member 1
for volume in data locked home fast; do at 0 sp-volume create "$volume" --size 320M --template demo --tag cvm=7 >/dev/null; done
{
  at 0 sp-target add-group san --protocol iscsi --address 10.99.0.100/24
  for node in 1 2 3; do at 0 sp-target add-portal san "10.99.0.10$node" --node "$node"; done
  at 0 sp-target export data locked --group san --all-hosts
  at 0 sp-target add-group fabric --protocol nvmf
  for node in 1 2 3; do at 0 sp-target add-portal fabric "10.99.0.11$node/24" --node "$node"; done
  at 0 sp-target export fast --group fabric --all-hosts
  at 0 sp-share create home --volume home --address 10.99.0.50/24 --client 10.99.0.0/24
} >/dev/null
uuid=$(export_field data uuid)
locked=iscsi://10.99.0.100/$(export_field locked name)/0
wait_for 'reserve one reserve'
: >"$dir/load.log"
load | timeout 280 qemu-io -f raw "iscsi://10.99.0.100/$(export_field data name)/0" >"$dir/load.log" 2>&1 &
loader=$!
# A path that is refused is connected again only after 10 s, as in Linux.
wait_for '[ "$(ss -Htl sport 4420 | wc -l)" = 3 ]'
timeout -k 5 280 "$build/tests/system/nvme_load" "$(export_field fast name)" 10.99.0.11{1,2,3}:4420 >"$dir/nvme.log" 2>&1 &
nvme_host=$!
echo first >"$dir/kept"
wait_for 'nfs write kept <"$dir/kept"'
facts=$(nfs facts kept | cut -d' ' -f1,2)
wait_for 'grep -q verified "$dir/nvme.log"'

echo "== the volumes move, and the hosts stay"
move_to m1
same "$(export_field data member) $(export_field data uuid) $(export_field fast member) $(share_field member)" "m1 $uuid m1 m1"
refused 5 "by member 'demo'" at 0 sp-volume delete data data
refused 5 "detach or move them first" at 0 sp-system leave m1
[[ $(at 0 sp-system drain demo) == *"the share of home stays in 'demo'"* ]] || fail "drain does not name the share"
same "$(at 0 sp-system drain demo --json | jq -c '[.moves, .shares]')" '[[],["home"]]'
at 0 sp-volume resize home 640M >/dev/null
wait_for '[ "$(nfs facts kept | cut -d" " -f4)" -gt 500000000 ]'

echo "== other services take over"
cluster 0 kill "$(export_field data node)" --only iscsi
cluster 0 kill "$(export_field fast node)" --only nvmf
at 0 sp-share move home >/dev/null
hosts_go_on
wait_for 'code=0; reserve other write || code=$?; [ "$code" = 3 ]'
wait_for 'reserve one write'
cluster 0 start all >/dev/null

echo "== the volumes come back"
move_to demo
same "$(export_field data member)$(export_field fast member)$(share_field member)" ""
same "$(nfs facts kept | cut -d' ' -f1,2)" "$facts"
at 0 sp-volume rename locked renamed >/dev/null
at 0 sp-target unexport renamed --force >/dev/null
at 0 sp-target export renamed --group san --all-hosts >/dev/null
same "iscsi://10.99.0.100/$(export_field renamed name)/0" "$locked"
move_to m1

echo "== a share that nobody serves does not shrink"
cluster 0 stop all --only nfs >/dev/null
wait_for 'at 1 sp-attach --list --in m1 --json | jq -e "any(.volume == \"home\" and .state == \"unserved\")"'
refused 5 "shrinking would destroy" at 0 sp-volume resize home 320M --yes

echo "== the exports end, and the member leaves"
touch "$dir/enough"
wait "$loader"
! grep -i -m 3 'verification failed\|write failed\|read failed' "$dir/load.log" || fail "qemu-io saw errors"
kill "$nvme_host"
wait "$nvme_host" || fail "the NVMe host has failed"
nvme_host=''
at 0 sp-target unexport data fast renamed --force >/dev/null
at 0 sp-share delete home home >/dev/null
at 0 sp-volume delete data data >/dev/null
wait_for 'at 0 sp-system leave m1'
echo "member_exports_test: passed"
