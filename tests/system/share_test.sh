#!/usr/bin/env bash
# Shares with real processes, mounts and Debian's ganesha; the client is nfs_tool.cc. guest_nfs.sh has that of Linux.
# DEVICE: how the name of the block device has to begin. GROWS_BY_A_MOVE=1: the kernel cannot resize it.
set -euo pipefail
# shellcheck source=tests/system/share_cluster.sh
. "$(dirname "$0")/share_cluster.sh"
: "${dir:?}" "${net:?}"
ip=10.99.0.50
# shellcheck disable=SC2034 # of wait_for: a client that was ended by its timeout costs a whole grace period
patience=150
nfs() { at 4 timeout 20 nfs_tool "$ip" "$@"; }
# A change reaches a file server a moment later, and on a busy machine a node may be taken for dead at any time.
says() { wait_for "[ \"\$(nfs $2)\" = '$1' ]"; }
has_file() { wait_for 'nfs home read kept | cmp -s - "$dir/kept"'; }
look() { wait_for 'facts=$(nfs home facts kept)'; read -r handle fsid verifier bytes <<<"${facts:?}"; }
# Clients can go on with what they know, and learn that unstable writes are lost.
is_same_but_restarted() {
  local before="$handle $fsid" verifier_before=$verifier
  has_file
  look
  [ "$handle $fsid" = "$before" ] || fail "$1: handle and fsid were $before, and are $handle $fsid"
  [ "$verifier" != "$verifier_before" ] || fail "$1: the write verifier has stayed"
}
files_made=0
has_grown() { look; [ "$bytes" -gt 500000000 ]; }
is_elsewhere() { [ "$(field home node)" != "$owner" ] && served home; }

for node in 1 2 3; do at $node sh -c 'echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6' || true; done

# What is there is shared, or left alone.
mkdir -p "$dir/tree/files"
echo "an old file" >"$dir/tree/old"
mke2fs -q -t ext4 -d "$dir/tree" "$dir/image" 32M >/dev/null
at 4 sp-volume create old --size 32M --template demo >/dev/null
at 4 sp-volume create data --size 32M --template demo >/dev/null
with_volume old 'nbdcopy "$dir/image" "$url"'
with_volume data 'qemu-io -f raw -c "write -q -P 7 30M 4k" "$url"'
status=0
share create data --volume data --address 10.99.0.51 --client 0.0.0.0/0 2>"$dir/said" || status=$?
{ [ "$status" = 5 ] && grep -q 'neither ext4 nor XFS' "$dir/said"; } || fail "a volume with data: $status, $(cat "$dir/said")"
with_volume data 'qemu-io -f raw -c "read -q -P 7 30M 4k" -c "read -q -P 0 0 30M" "$url"'
share create data --volume data --address 10.99.0.51 --client 0.0.0.0/0 --erase data >/dev/null
ip=10.99.0.51 says '' 'data write new <<<written'
share move data >/dev/null
ip=10.99.0.51 says written 'data read new'
share create old --volume old --address 10.99.0.52/24 --client 10.99.0.4 --client fd00::/64 --read-only >/dev/null
ip=10.99.0.52 says 'an old file' 'old read old'
ip=10.99.0.52 says 'error 30' 'old write old </dev/null'
share update old --client 10.99.0.5 >/dev/null
ip=10.99.0.52 says 'error 2' 'old read old'
share delete old old >/dev/null
at 4 sp-volume create foreign --size 32M --template demo >/dev/null
mkdir -p "$dir/tree/sp-share/mine"
mke2fs -q -F -t ext4 -d "$dir/tree" "$dir/image" 32M >/dev/null
with_volume foreign 'nbdcopy "$dir/image" "$url"'
status=0
share create foreign --volume foreign --address 10.99.0.53 --client 0.0.0.0/0 2>"$dir/said" || status=$?
{ [ "$status" = 5 ] && grep -q 'rename it' "$dir/said"; } || fail "a foreign folder: $status, $(cat "$dir/said")"
share delete data data >/dev/null

at 4 sp-volume create home --size 320M --template demo >/dev/null
share create home --volume home --address $ip/24 --client 10.99.0.0/24 | grep -qx "mount -t nfs -o vers=4.1,hard $ip:/home /mnt"
head -c 300000 /dev/urandom >"$dir/kept"
says '' 'home write kept <"$dir/kept"'
look

# A client that only waits learns that its server is gone, also if that one hangs.
wait_for 'ganesha=$(ganesha_of "$(field home node)")'
at 4 bash -c 'exec 3<>"/dev/tcp/$0/2049" && echo connected && { timeout 100 cat <&3; echo "ended $?"; }' $ip >"$dir/waiting" 2>&1 &
wait_for 'grep -qs connected "$dir/waiting"'
kill -STOP "${ganesha:?}"
share move home >/dev/null
wait_for 'grep -q ended "$dir/waiting"'
! grep -q "ended 124" "$dir/waiting" || fail "the connection of a waiting client was not reset"
is_same_but_restarted "a move"

wait_for 'ganesha=$(ganesha_of "$(field home node)")'
[[ $(at "$(field home node)" ss -Hltn sport = 2049) == *"$ip"* ]] || fail "without IPv6 addresses, ganesha listens on all others"
# It sees its share, and nothing else of the node.
jail=/proc/${ganesha:?}/root
compgen -G "$jail$dir/cluster/state*/nfs/mounts/*/sp-share/files/kept" >/dev/null || fail "ganesha does not see its share"
for path in "$SP_CONFIG" /etc/shadow /proc/1 /sys /run; do [ ! -e "$jail$path" ] || fail "ganesha sees $path"; done
capabilities=0x$(awk '$1 == "CapEff:" { print $2 }' "/proc/$ganesha/status")
[ $((capabilities >> 21 & 1)) = 0 ] || fail "ganesha has CAP_SYS_ADMIN"
! grep "ganesha says.*Could not create" "$dir"/cluster/log/nfs*.log || fail "ganesha misses something in its sandbox"
if [[ $(ganesha.nfsd -v) == *" = V"[1-8].* ]]; then
  grep -q "nfsv4.directory_delegations=N" "$dir"/cluster/log/nfs*.log || fail "sp-nfs does not warn of its old ganesha"
fi
# A file that is deleted frees its space in the cluster.
stored() { at 4 sp-volume space home --json | jq '.[0].storedSize'; }
files=$(compgen -G "$jail$dir/cluster/state*/nfs/mounts/*/sp-share/files")
head -c 8M /dev/urandom | nfs home write large
with_file=$(stored)
rm "$files/large"
wait_for "[ \$(stored) -lt $((with_file - 6000000)) ]"
kill -9 "$ganesha"
is_same_but_restarted "the death of ganesha"
owner=$(field home node)
wait_for '! ganesha=$(ganesha_of "$owner") || kill -9 "$ganesha"; is_elsewhere'
is_same_but_restarted "a file server that keeps dying"

mount_of() { echo "$dir/cluster/state$(field home node)/nfs/mounts/"*; }
xfs_io -x -c 'shutdown -f' "$(mount_of)"
wait_for '[[ $(field home trouble) == *"was mounted again"* ]]'
is_same_but_restarted "a file system that has shut down"
share move home >/dev/null

at 4 sp-volume resize home 640M >/dev/null
if [ -n "${GROWS_BY_A_MOVE:-}" ]; then
  wait_for '[[ $(field home trouble) == *"sp-share move"* ]]'
  share move home >/dev/null
fi
wait_for has_grown
wait_for 'served home && [ -z "$(field home trouble)" ]'
[[ $(left_by) == *"/dev/${DEVICE:-}"* ]] || fail "the share is not on /dev/${DEVICE:-}: $(left_by)"

# sp-nfs alone stands still. Its ganesha runs, and does not answer even a client that is connected, reaches it, and asks what needs no disk.
cat >"$dir/ping.sh" <<'END'
exec 3<>"/dev/tcp/$1/2049"
while read -r seconds; do # the procedure NULL; says the size of the answer
  { printf '\200\0\0\50\0\0\0\1\0\0\0\0\0\0\0\2\0\1\206\243\0\0\0\4'; head -c 20 /dev/zero; } >&3
  timeout "$seconds" head -c 28 <&3 | wc -c
done
END
ping_for() { (echo "$1" >&4) && read -r -t 30 answer <&5 && [ "$answer" = 28 ]; }
is_connected() {
  owner=$(field home node)
  exec 4>&- 5<&-
  rm -f "$dir"/{asked,answered}
  mkfifo "$dir"/{asked,answered}
  at "$owner" bash "$dir/ping.sh" "$ip" <"$dir/asked" >"$dir/answered" &
  exec 4>"$dir/asked" 5<"$dir/answered"
  ping_for 10
}
wait_for is_connected
kill -STOP "$(process "nfs$owner")"
wait_for is_elsewhere
at "$owner" ip addr add "$ip/32" dev lo
! ping_for 0.5 || fail "a fenced ganesha has answered"
exec 4>&- 5<&-
at "$owner" ip addr del "$ip/32" dev lo
kill -CONT "$(process "nfs$owner")"
wait_for '! ganesha_of "$owner" >/dev/null && [ -z "$(left_by "$owner")" ]'
is_same_but_restarted "a pause of sp-nfs"

# A lock outlives sp-nfs; ganesha does not. That also holds for a client that finds the share full.
filler=$(mount_of)/sp-share/files/filler
mkdir "$filler"
for size in 64M 4M 256K 4K; do
  while fallocate -l $size "$filler/$((++files_made))" 2>/dev/null; do :; done
done
nsenter --net="/run/netns/${net}4" nfs_tool "$ip" home hold kept >"$dir/holder.log" &
disown
wait_for 'grep -qs locked "$dir/holder.log"'
wait_for 'owner=$(field home node) && ganesha=$(ganesha_of "$owner")'
cluster kill "$owner" --only nfs
wait_for 'grep -q reclaimed "$dir/holder.log"'
cluster start "$owner"
wait_for '[ -z "$(left_by "$owner")" ] && ! grep -qs "^State:.[^Z]" "/proc/$ganesha/status"'
says 'error 10010' 'home lock kept'
is_same_but_restarted "the death of sp-nfs"
! grep error "$dir/holder.log" || fail "the holder of the lock got an error"

cluster stop all --only nfs
[ -z "$(left_by)" ] || fail "left behind: $(left_by)"
[ "$(field home state)" = down ] || fail "without sp-nfs the share is $(field home state)"
echo "share_test: ok"
