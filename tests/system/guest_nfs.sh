#!/usr/bin/env bash
# [GUEST=RUNNER] guest_nfs.sh: the NFS 4.1 client of a stock Linux while its share is moved, its ganesha is killed, its node falls silent, and that node wakes
# up. Three nodes in network namespaces and a virtual machine are on one bridge. guest_nfs_host.sh runs in there, and prints the longest waits.
# RUNNER: see guest.sh. It needs nfs-common, which the machine takes from this one.
# shellcheck disable=SC2016,SC2317 # wait_for expands its words; answer_requests calls on_*
set -euo pipefail
runner=${GUEST:-$(dirname "$0")/../guest/run.sh}
# shellcheck source=tests/system/share_cluster.sh
. "$(dirname "$0")/share_cluster.sh"
: "${root:?}" "${dir:?}" "${net:?}"
# shellcheck source=tests/system/guest_asks.sh
. "$root/tests/system/guest_asks.sh"
ip=10.99.0.50
mkdir "$dir/share" "$dir/bin"
cp "$root/tests/system/guest_asks.sh" "$dir/share/"

# What the example takes for ssh: the machine runs its part when it has started. The services of the nodes run already.
cat >"$dir/bin/ssh" <<'END'
#!/usr/bin/env bash
[ "$1" != guest ] || { echo "$2 <<'PART'"; cat; echo PART; } >"$(dirname "$0")/../share/mount.sh"
END
chmod +x "$dir/bin/ssh"
PATH=$dir/bin:$PATH at 4 "$root/examples/nfs-share.sh" home 400M demo $ip/24 10.99.0.0/24 guest /mnt/home 1 2 3

owner=0
settle() { wait_for 'served home && at 4 sp-status --wait healthy --timeout 1s >/dev/null 2>&1'; owner=$(field home node); }
signal() { kill "-$1" "$ganesha"; for service in beacon serve mgmt nfs; do kill "-$1" "$(process "$service$owner")"; done; }
on_settle() { settle; }
on_move() { share move home >/dev/null; }
on_kill_ganesha() { kill -9 "$(ganesha_of "$owner")"; }
on_kill_service() { cluster kill "$owner" --only nfs; }
on_start_service() { cluster start "$owner"; }
on_silence() { ganesha=$(ganesha_of "$owner"); isolate "$owner"; signal STOP; }
on_wake() { join "$owner"; signal CONT; wait_for '! ganesha_of "$owner" >/dev/null && [ -z "$(left_by "$owner")" ]'; }
on_lock() { at 4 timeout 60 nfs_tool $ip home lock locked || true; }

SHARE=$dir/share NETNS=${net}switch MODULES="nfs nfsv4" TIME_LIMIT=${TIME_LIMIT:-400} "$runner" "$root/tests/system/guest_nfs_host.sh" &
machine=$!
wait_for 'tap=$(at switch ip -o link show type tun | cut -d: -f2 | xargs); [ -n "$tap" ]'
at switch ip link set "${tap:?}" master bridge
answer_requests "$dir/share" "$machine"
wait "$machine" || fail "see above"

# The last service ends in order, so the journal is empty.
settle
for node in 1 2 3; do [ "$node" = "$owner" ] || cluster stop "$node" --only nfs; done
cluster stop "$owner" --only nfs
share delete home home >/dev/null
with_volume home 'nbdcopy "$url" "$dir/image"'
xfs_repair -n -f "$dir/image" >"$dir/repair.log" 2>&1 || fail "xfs_repair complains"
echo "guest_nfs: ok"
