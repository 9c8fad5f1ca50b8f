#!/usr/bin/env bash
# member_moves_test.sh [all] [KILL...]: a mounted file system moves between the members of a system while it is written to, and processes are killed at the
# steps of the moves, which sp-system(7) numbers. The management service that logs a step kills them before it goes on (kill_at_line.cc).
# KILL is SIDE:SERVICE:STEP, or a pattern such as 'source:*:[67]'. SIDE:SERVICE is {source,destination}:{beacon,serve,mgmt,all} or host:block.
# There are two members of NODES (1) nodes. With `all`, there are four members of three nodes, and 20 snapshots. Without a KILL, it makes all 90 kills and 100 moves.
# Needs root and a FUSE device.
# shellcheck disable=SC1091,SC2016,SC2154 # what members.sh sets and evaluates
set -euo pipefail
. "$(dirname "$0")/members.sh"
count=2 nodes=${NODES:-1} moves=0 snapshots=1 patterns=(source:mgmt:4 destination:all:8 host:block:7)
if [ "${1:-}" = all ]; then
  shift
  count=4 nodes=3 snapshots=20 patterns=('*')
  [ $# -gt 0 ] || moves=100
fi
[ $# -eq 0 ] || patterns=("$@")
kills=()
for pattern in "${patterns[@]}"; do
  chosen=${#kills[@]}
  for kill in {{source,destination}:{beacon,serve,mgmt,all},host:block}:{1..10}; do
    # shellcheck disable=SC2053 # a pattern
    [[ $kill != $pattern ]] || kills+=("$kill")
  done
  [ "${#kills[@]}" -gt "$chosen" ] || fail "'$pattern' names no kill"
done

killing=$build/tests/system/libkill_at_line.so
[ -e "$killing" ] || fail "$killing is not built"
mkdir "$dir/bin"
printf '#!/usr/bin/env bash\nLD_PRELOAD=%q SP_KILL_ORDER=%q exec %q --verbose "$@"\n' "$killing" "$dir/order" "$build/bin/sp-mgmt" >"$dir/bin/sp-mgmt"
chmod +x "$dir/bin/sp-mgmt"
PATH=$dir/bin:$PATH

owner=0 made=0 writer=''
leave() {
  [ -z "$writer" ] || kill "$writer" 2>/dev/null
  # While the device hangs, so does umount, until the cleanup has released the device.
  umount -l "$dir/mnt" 2>/dev/null &
}
ids() { { at 0 sp-volume list --json && at 0 sp-snap list --json; } | jq -r '.[] | "\(.name)=\(.globalId)"' | sort | xargs; }
sums() { for step in $(seq "$snapshots"); do at "$owner" sp-volume export "root@step$step" | cksum || return; done; }
places() { at 0 sp-volume list --json | jq -r '.[] | select(.tags.cvm == "7") | .member' | xargs; }

write_always() {
  until [ -e "$dir/enough" ]; do
    head -c 4K /dev/urandom | tee -a "$dir/expected" | dd of="$dir/mnt/file" oflag=append conv=notrunc,fsync status=none
    sleep 0.03
  done
}
start_writer() {
  rm -f "$dir/enough"
  write_always &
  writer=$!
}
stop_writer() {
  touch "$dir/enough"
  wait "$writer" || fail "a write has failed"
  writer=''
}
# The file starts again when it is large, because each move copies it.
check_writes() {
  stop_writer
  dd if="$dir/mnt/file" iflag=direct bs=1M status=none | cmp - "$dir/expected" || fail "a write is lost"
  [ "$(stat -c %s "$dir/expected")" -lt 2000000 ] || truncate -s 0 "$dir/expected" "$dir/mnt/file"
  start_writer
}
writes_go_on() {
  # shellcheck disable=SC2034 # wait_for evaluates its argument
  size=$(stat -c %s "$dir/expected")
  wait_for '[ "$(stat -c %s "$dir/expected")" -gt $((size + 8192)) ]'
}
has_moved_to() {
  wait_for "[ \"\$(places)\" = '$(name_of "$1") $(name_of "$1")' ]"
  wait_for '[ "$(at 0 sp-volume moving --json)" = "[]" ]'
  owner=$1 made=$((made + 1))
  writes_go_on
}

# Rows of moves are hidden from the commands, so this reads the beacon's copy of the state.
nothing_is_left() {
  local i
  for ((i = 0; i < count; ++i)); do
    [ "$(sqlite3 -readonly "$dir/$i/state1/state.db" "SELECT count(*), (SELECT count(*) FROM departures) + (SELECT count(*) FROM forwards) +
      (SELECT count(*) FROM arrivals WHERE phase = 'expected') + (SELECT count(*) FROM volumes WHERE transit != 0) FROM volumes")" = "$((i == owner ? 2 + snapshots : 0))|0" ] || return
  done
}

move_and_kill() { # source|destination|host, service or all, step
  local to=$(((owner + 1) % count)) victim=$owner pids mover
  [ "$1" != destination ] || victim=$to
  case $2 in
    block) pids=("${block_pids[0]}") ;;
    all) mapfile -t pids < <(cat "$dir/$victim"/run/*.pid) ;;
    beacon) pids=("$(cat "$dir/$victim/run/beacon$(leader_in "$dir/$victim").pid")") ;;
    *) pids=("$(cat "$dir/$victim/run/$2$(at "$victim" sp-status --json | jq .cluster.activeMgmt).pid")") ;;
  esac
  [ "$(ps -o stat= -p "${pids[*]}" | grep -cv Z)" = "${#pids[@]}" ] || fail "a process has ended by itself"
  printf '%s\n' " step=$3 " "${pids[*]}" >"$dir/next-order"
  mv "$dir/next-order" "$dir/order"
  # The kill may come before its answer, so only the place of the volumes counts.
  at "$owner" sp-volume move root --to "$(name_of "$to")" >"$dir/move.log" 2>&1 &
  mover=$!
  # A thread that waits for its disk outlives the signal, and keeps the files of its process.
  wait_for "[ ! -e '$dir/order' ] && [ -z \"\$(ps -L -o stat= -p '${pids[*]}' | grep -v Z)\" ]"
  if [ "$1" = host ]; then
    kill_block 0
    start_block 0
  else
    cluster "$victim" start all >/dev/null
  fi
  wait "$mover" || true
  has_moved_to "$to"
  wait_for "at $victim sp-status --wait healthy --timeout 1s"
  wait_for nothing_is_left
  check_writes
}

make_members "$count" --nodes "$nodes" --disks 1 --size 1G
make_host 0 2 --id 1025
for volume in root data; do at 0 sp-volume create "$volume" --size 128M --template demo --tag cvm=7 >/dev/null; done
on_host 0 sp-attach root >/dev/null
mkfs.ext4 -q -F "$dir/host-dev0/root"
mkdir "$dir/mnt"
mount "$dir/host-dev0/root" "$dir/mnt"
head -c 1M /dev/urandom >"$dir/image"
dd if="$dir/image" of="$dir/mnt/image" conv=fsync status=none
for step in $(seq "$snapshots"); do
  dd if=/dev/urandom of="$dir/mnt/step" bs=64K count=1 conv=fsync status=none
  at 0 sp-snap create "root@step$step" >/dev/null
done
sums >"$dir/sums"
: >"$dir/expected"
start_writer

echo "== from two clusters to a moved machine"
before=$(ids)
at 0 "$root/examples/join-and-move.sh" root m1 env SP_CONFIG="$dir/1/sp.toml"
at 0 "$root/examples/join-and-move.sh" root m1 false >/dev/null
has_moved_to 1
same "$(ids)" "$before"
same "$(column 1 at 0 sp-volume list --in demo)" ""
same "$(at 0 sp-attach --list --json | jq -r '.[] | "\(.volume) \(.member) \(.clusterName) \(.client)"')" "root m1 demo 1025"
refused 5 "detach or move them first" at 0 sp-system leave m1
refused 1 "exists already in 'm1'" at 0 sp-volume create root --size 1M --template demo
refused 1 "exists already in member" at 0 sp-volume import root "$dir/image" --template demo
refused 3 "sees no other member" at 0 sp-volume export root "$dir/unwanted"
for ((i = 2; i < count; ++i)); do join_member "$i"; done

echo "== refusals change nothing"
refused 5 "no template 'fast'" at 0 sp-volume move root --to demo --template fast
refused 0 "in 'm1' already" at 0 sp-volume move root --to m1
refused 2 "no active member 'x'" at 0 sp-volume move root --to x
[[ $(at 0 sp-volume move data --to demo --dry-run) == "would do: move root, data with $snapshots snapshots"* ]] || fail "the dry run does not name the machine"
same "$(at 0 sp-volume moving --json)" "[]"

echo "== processes are killed"
# Step 10 of the move before must not meet the first order.
wait_for nothing_is_left
for kill in "${kills[@]}"; do
  IFS=: read -r side service step <<<"$kill"
  begun=$SECONDS
  echo -n "$kill "
  move_and_kill "$side" "$service" "$step"
  echo "passed in $((SECONDS - begun)) s"
done
while [ "$made" -lt "$moves" ]; do
  to=$(((owner + 1 + RANDOM % (count - 1)) % count))
  at $((RANDOM % count)) sp-volume move root --to "$(name_of "$to")" --wait >/dev/null
  has_moved_to "$to"
done

echo "== a member is drained"
to=$(((owner + 1) % count))
at 0 sp-system drain "$(name_of "$owner")" --to "$(name_of "$to")"
has_moved_to "$to"

echo "== all data is there"
stop_writer
umount "$dir/mnt"
on_host 0 sp-attach root --detach >/dev/null
same "$(ids)" "$before"
sums | diff "$dir/sums" - || fail "a snapshot has changed"
other=$(((owner + 1) % count))
at "$other" sp-attach root >/dev/null
e2fsck -fn "$dir/dev$other/root" >"$dir/fsck.log" 2>&1 || fail "the file system is damaged"
mount -o ro "$dir/dev$other/root" "$dir/mnt"
cmp "$dir/mnt/file" "$dir/expected"
cmp "$dir/mnt/image" "$dir/image"
umount "$dir/mnt"

echo "== a removed host loses the volumes of other members"
# Its number is also that of a process on node 1.
at 1 sp-volume create away --size 4M --template demo >/dev/null
on_host 0 sp-attach away >/dev/null
refused 5 "other members" at 0 sp-host remove hv hv --dry-run
at 0 sp-host remove hv hv --force >/dev/null
wait_for '[ "$(at 1 sp-host list --json | jq "map(select(.name == \"1025@demo\")) | length")" = 0 ]'
at 1 sp-volume delete away away >/dev/null
echo "member_moves_test: passed, with $made moves and ${#kills[@]} kills"
