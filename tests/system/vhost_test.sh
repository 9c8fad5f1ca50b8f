#!/usr/bin/env bash
# vhost_test.sh: vhost-user sockets of sp-block and sp-attach, with sp-bench as the virtual machine. guest_kvm.sh does the same with QEMU.
# Node 1 has devices and sockets on two polling threads. Node 2 has only sockets. Needs root and a FUSE device.
# shellcheck disable=SC1091,SC2154,SC2016 # what one_cluster.sh sets; conditions are expanded by wait_for
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
leave() { jobs -p | xargs -r kill -9; }

restart() { cluster "$1" "$2" --only block >/dev/null && cluster start "$2" >/dev/null; } # stop or kill, node
logged() { grep -c "$2" "$dir/cluster/log/block$1.log" || true; }                         # node, text
exits() {                                                                                 # code, text, command...
  local code=0
  "${@:3}" >"$dir/out" 2>&1 || code=$?
  if [ "$code" -ne "$1" ] || ! grep -qF -- "$2" "$dir/out"; then fail "'${*:3}' exits with $code: $(cat "$dir/out")"; fi
}
works() { sp-bench --vhost "$1" --yes --reads 50 --ramp 0s --time 1m --operations 40 "${@:2}" >/dev/null; }
# Starts a load that checks what it reads, and waits until a write has reached the volume. Sets $guest.
boot() { # volume, socket
  local before
  before=$(writes "$1")
  sp-bench --vhost "$2" --yes --reads 50 --depth 8 --range 4M --ramp 0s --time 4m >/dev/null 2>"$dir/guest-$1.log" &
  guest=$!
  wait_for "[ \"\$(writes $1)\" -gt $before ]"
}
halt() { kill "$1" && { wait "$1" || fail "a guest has seen errors"; }; }
metrics() { for node in 1 2; do curl -fsS "http://127.0.0.$node:$(sed -n 's/^stat_port = //p' "$SP_CONFIG" | head -1)/metrics"; done; }
writes() { metrics | awk -v id="id=\"${ids[$1]}\"" '/^sp_volume_write_ops_total/ && index($0, id) { sum += $2 } END { print sum + 0 }'; }

cluster up --nodes 3 --disks 1 --size 256M --memory --stat >/dev/null
sed -i -e "/^\[node.1\]/a vhost_group = \"disk\"\nvhost_dir = \"$dir/v1\"\nblock_threads = 2\nblock_poll = \"20us\"" \
  -e "/^\[node.2\]/a vhost_group = \"disk\"\nvhost_dir = \"$dir/v2\"\nblock_devices = false" "$SP_CONFIG"
restart stop 1
restart stop 2
sp-status --wait healthy --timeout 60s >/dev/null
declare -A ids
for volume in a b c; do
  sp-volume create $volume --size 16M --template demo >/dev/null
  ids[$volume]=$(sp-volume list --json | jq -r ".[] | select(.name == \"$volume\") | .globalId")
done
sp-attach a b >/dev/null

# The XML, the list and the permissions.
exits 0 "path='$dir/v1-byid/${ids[a]}'" sp-attach a --libvirt vda
exits 0 "path='$dir/v1-byid/${ids[a]}'" sp-attach "~${ids[a]}" --libvirt vda
exits 0 "<serial>${ids[a]}</serial>" sp-attach a --libvirt vdb --device
exits 2 "such as vda" sp-attach a --libvirt "vda'/>"
exits 3 nothing sp-attach nothing --libvirt vda
SP_NODE=3 exits 5 vhost_group sp-attach a --libvirt vda
exits 0 "$dir/v1/a" sp-attach --list
[ "$(stat -Lc '%G %a' "$dir/v1/a")" = "disk 660" ] || fail "the socket has other permissions"

# The device and the socket show the same volume.
works "$dir/v1/a" --block 3M --depth 2
head -c 512 /dev/urandom | dd of="$dir/dev/a" bs=512 seek=$((15 << 11)) oflag=direct status=none
exits 1 "no load has written" sp-bench --vhost "$dir/v1/a" --from 15M --range 4k --ramp 0s --operations 1

# Guests on both threads keep their connections when sp-block is killed or stopped.
boot a "$dir/v1/a" && first=$guest
boot b "$dir/v1/b" && second=$guest
exits 5 "is a virtual machine using it" sp-bench --vhost "$dir/v1/a"
mkdir "$dir/v1/.a.new" # the link of this volume cannot be renewed
for how in kill stop kill; do
  restart $how 1
  wait_for '[ "$(writes a)" -gt 100 ] && [ "$(writes b)" -gt 100 ]'
done
[ "$(logged 1 'virtual machine taken over')" -eq 6 ] || fail "not all connections were taken over"
both_threads_work() { [ "$(sp-top threads --count 1 --interval 500ms --format=tsv --no-header | awk '$3 > 0' | wc -l)" -eq 2 ]; }
looks=40 wait_for both_threads_work
halt "$second"

# A connected guest keeps its volume, also under a new name and while the detach waits.
exits 6 "" sp-attach a --detach --timeout 1s
sp-volume rename a renamed >/dev/null
wait_for '[ -S "$dir/v1/renamed" ] && [ ! -L "$dir/v1/a" ]'
sp-volume resize renamed 32M >/dev/null
wait_for '[ "$(blockdev --getsize64 "$dir/dev/renamed")" -eq $((32 << 20)) ]'
sp-attach renamed >/dev/null
halt "$first"
sp-volume resize b 32M >/dev/null
wait_for 'works "$dir/v1/b" --from 16M 2>/dev/null'

# A guest whose volume is taken by force gets errors, also if its sp-block is down at that time. A restart keeps the fence.
is_fenced() { # node, count
  wait_for "[ \"\$(logged $1 'has lost its attachment')\" -eq $2 ]"
  kill "$guest"
  if wait "$guest"; then fail "a fenced guest has seen no error"; fi
  grep -q "reports an error" "$dir/guest-b.log" || fail "a fenced guest has lost its connection"
  wait_for "[ ! -L '$dir/v$1/b' ]"
}
boot b "$dir/v1/b"
sp-attach b --client 2 --force >/dev/null
wait_for '[ ! -L "$dir/v1/b" ]'
restart kill 1
is_fenced 1 2
[ ! -L "$dir/dev-node2/b" ] || fail "node 2 has created a block device"
boot b "$dir/v2/b"
cluster kill 2 --only block >/dev/null
sp-attach b --force >/dev/null
cluster start 2 >/dev/null
is_fenced 2 1

# A snapshot is read-only, and a detach leaves nothing behind.
sp-snap create b@one >/dev/null
sp-attach b@one --read-only >/dev/null
exits 5 "reading only" works "$dir/v1/b@one"
exits 0 read sp-bench --vhost "$dir/v1/b@one" --ramp 0s --operations 200
sp-attach b@one b renamed --detach >/dev/null
wait_for '[ -z "$(find "$dir"/v[12]* "$dir"/cluster/state[12]/block/vhost ! -type d ! -name lock)" ]'

# sp-attach serves one volume by itself, and does not replace a file.
echo precious >"$dir/own"
exits 1 "is a file" sp-attach c --vhost "$dir/own"
rm "$dir/own"
sp-attach c --vhost "$dir/own" 2>"$dir/own.log" &
wait_for '[ -S "$dir/own" ]'
works "$dir/own"
halt $!
[ ! -e "$dir/own" ] || fail "sp-attach has left its socket"
