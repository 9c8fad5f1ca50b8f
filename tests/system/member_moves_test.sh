#!/usr/bin/env bash
# member_moves_test.sh [all]: a mounted file system moves between the members of a system while it is written to, and processes are killed during the moves.
# With `all`, there are four members of three nodes, 20 snapshots and 100 moves, and each kind of process and each member is killed in each phase.
# The test then fails if a kill misses its phase ten times.
# Needs root and a FUSE device.
# shellcheck disable=SC1091,SC2016,SC2154 # what members.sh sets and evaluates
set -euo pipefail
. "$(dirname "$0")/members.sh"
count=2 nodes=1 moves=0 snapshots=1 may_miss=yes
kills=(source:mgmt:finishing destination:all:switching host:block:switching)
if [ "${1:-}" = all ]; then
  count=4 nodes=3 moves=100 snapshots=20 may_miss=''
  kills=({{source,destination}:{beacon,serve,mgmt,all},host:block}:{copying,finishing,switching})
fi

owner=0 made=0 writer=''
leave() {
  [ -z "$writer" ] || kill "$writer" 2>/dev/null
  timeout 10 umount -l "$dir/mnt" 2>/dev/null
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

# The phases last milliseconds, so one process starts the move, polls and kills. Exit code 3: it has missed the phase.
kill_in_phase() { # destination, phase, process ids...
  python3 - "$dir/$owner" "$(at "$owner" sp-status --json | jq .cluster.activeMgmt)" $((port + 100 * owner + 1)) "$@" <<'PYTHON'
import http.client, json, os, signal, sys, time
folder, node, port, to, phase, *pids = sys.argv[1:]
headers = {"Authorization": "Storpool v1:" + open(folder + "/token").read().strip(), "Sp-Forward": "yes"}
service = http.client.HTTPConnection("127.0.0." + node, int(port), timeout=60)
def call(method, path, body=None):
    while True:
        service.request(method, "/ctrl/1.0/" + path, body, headers)
        answer = json.load(service.getresponse())
        if not answer.get("error", {}).get("transient"):
            return answer["data"]
        service.close()
        time.sleep(0.1)
call("POST", "SpVolumeMove/root", json.dumps({"to": to}))
while moves := call("GET", "SpVolumesMoving"):
    if moves[0]["phase"] == phase:
        for pid in pids:
            os.kill(int(pid), signal.SIGKILL)
        sys.exit(0)
sys.exit(3)
PYTHON
}

leader_of() {
  grep -H ': leading term=' "$dir/$1"/log/beacon*.log | sed -E 's/.*beacon([0-9]+)\.log.*term=([0-9]+).*/\2 \1/' | sort -n | tail -n 1 | cut -d' ' -f2
}

# Sets `is_killed` if it has met the phase.
move_and_kill() { # source|destination|host, service or all, phase
  local to=$(((owner + 1) % count)) victim=$owner pids code=0
  [ "$1" != destination ] || victim=$to
  case $2 in
    block) pids=("${block_pids[0]}") ;;
    all) mapfile -t pids < <(cat "$dir/$victim"/run/*.pid) ;;
    beacon) pids=("$(cat "$dir/$victim/run/beacon$(leader_of "$victim").pid")") ;;
    *) pids=("$(cat "$dir/$victim/run/$2$(at "$victim" sp-status --json | jq .cluster.activeMgmt).pid")") ;;
  esac
  kill_in_phase "$(name_of "$to")" "$3" "${pids[@]}" || code=$?
  [[ $code = [03] ]] || fail "the move could not be started or watched"
  if [ "$code" = 0 ]; then
    is_killed=yes
    if [ "$1" = host ]; then
      kill_block 0
      start_block 0
    else
      # A process that waits for its disk outlives the signal, and would not be started again.
      wait_for "! ps -o stat= -p '${pids[*]}' | grep -qv Z"
      sleep 1
      cluster "$victim" start all >/dev/null
    fi
  fi
  has_moved_to "$to"
  wait_for "at $victim sp-status --wait healthy --timeout 1s"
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
write_always &
writer=$!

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
refused 5 "in 'm1' already" at 0 sp-volume move root --to m1
refused 2 "no active member 'x'" at 0 sp-volume move root --to x
[[ $(at 0 sp-volume move data --to demo --dry-run) == "would do: move root, data with $snapshots snapshots"* ]] || fail "the dry run does not name the machine"
same "$(at 0 sp-volume moving --json)" "[]"

echo "== processes are killed"
for kill in "${kills[@]}"; do
  IFS=: read -r side service phase <<<"$kill"
  is_killed=''
  for _ in $(seq 10); do [ -n "$is_killed" ] || move_and_kill "$side" "$service" "$phase"; done
  [ -n "$is_killed$may_miss" ] || fail "the kill of $side $service has missed the phase $phase ten times"
  echo "$side $service, while $phase: killed: ${is_killed:-no, the phase was too short}"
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
touch "$dir/enough"
wait "$writer" || fail "a write has failed"
writer=''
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
echo "member_moves_test: passed, with $made moves"
