#!/usr/bin/env bash
# members_bench.sh [PART...]: what a system costs, on real processes with disks in memory. Needs root, fio and python3. Prints rows of a Markdown table.
#   pause   the longest write in each of MOVES (6) moves
#   reads   IOPS and CPU of a guest beside those of the owner's own host, in TURNS (6) turns
#   writes  the same for writes
#   attach  the time to attach a volume of another member, ATTACHES (15) times
#   speed   a move of MOVED_MIB (256) to another member beside one to another template, in ROUNDS (2) rounds
#   rest    what MEMBERS (8) members of one node add to a management service at rest, and the time of sp-status
#           64 members need 4 GB. Each join costs the square of the number of members, and two cores are enough for about 20.
# The other parts have two members of three nodes. Each part has its own clusters, and takes about half a minute. Without a part, all run.
# shellcheck disable=SC1091,SC2016,SC2154 # what members.sh sets and evaluates
set -euo pipefail
parts=(pause reads writes attach speed rest)
[ $# -gt 0 ] || set -- "${parts[@]}"
for part in "$@"; do
  [[ " ${parts[*]} " == *" $part "* ]] || { echo "members_bench.sh: the parts are: ${parts[*]}" >&2 && exit 2; }
done
if [ $# -gt 1 ]; then
  for part in "$@"; do "$0" "$part"; done
  exit
fi
# Each member takes 100 ports, and the kernel's ports for clients begin at 32768.
: "${SP_TEST_PORT:=$((20000 + RANDOM % 6000))}"
. "$(dirname "$0")/../system/members.sh"

row() { echo "| $1 | $2 |"; }
figure() { sed -n '/^{/,$p' "$dir/load.json" | jq ".jobs[0] | $1"; }
spread() { jq -rs 'map(. * 100 | round / 100) | sort | "\(.[length / 2 | floor]) (\(.[0]) to \(.[-1]))"'; }
ms_of() {
  local since=${EPOCHREALTIME//[.,]/}
  "$@" >/dev/null || fail "$* has failed"
  echo $(((${EPOCHREALTIME//[.,]/} - since) / 1000))
}
# In ns, with the threads that have ended. The number of the clock is that of clock_getcpuclockid(3).
cpu_of() { python3 -S -c 'import sys, time; print(sum(time.clock_gettime_ns(~int(pid) << 3 | 2) for pid in sys.argv[1:]))' "$@"; }

# The volume "disk" is in member 0, full of data, and not attached.
make_pair() { # MiB of the volume
  make_members 2 --nodes 3 --disks 1 --size "$(($1 > 256 ? $1 * 4 : 1024))M" --memory
  join_member 1
  for member in 0 1; do make_host "$member" 1; done
  at 0 sp-volume create disk --size "$1M" --template demo >/dev/null
  on_host 0 sp-attach disk >/dev/null
  dd if=/dev/urandom of="$dir/host-dev0/disk" bs=1M count="$1" oflag=direct status=none
  on_host 0 sp-attach disk --detach >/dev/null
}

# In ms, of 10 000 writes of 4 KiB a second, while the command runs.
longest_write() {
  fio --name=load --direct=1 --ioengine=libaio --iodepth=16 --time_based --runtime=1h --filename="$dir/host-dev0/disk" --rw=randwrite --bs=4k \
    --rate_iops="${RATE:-10000}" --output-format=json --output="$dir/load.json" >/dev/null 2>&1 &
  local writer=$!
  sleep 1
  "$@" >/dev/null
  sleep 1
  kill -INT "$writer"
  wait "$writer" || true
  figure '.write.iops | round' >>"$dir/rates"
  figure '.write.clat_ns.max / 1e6 | ceil'
}

part_pause() {
  local move moves=$((${MOVES:-6} / 2 * 2))
  make_pair 64
  on_host 0 sp-attach disk >/dev/null
  row "longest write without a move, ms" "$(for ((move = 0; move <= moves / 6; ++move)); do longest_write sleep 1; done | spread)"
  : >"$dir/rates"
  for ((move = 1; move <= moves; ++move)); do
    longest_write at 0 sp-volume move disk --to "$(name_of $((move % 2)))" --wait
  done >"$dir/pauses"
  row "longest write in a move, ms" "$(spread <"$dir/pauses")"
  row "writes a second around a move" "$(spread <"$dir/rates")"
}

# The CPU is that of the host's sp-block and of the servers.
turn_at() { # member of the host, options of fio
  local pids before
  mapfile -t pids < <(cat "$dir"/0/run/serve*.pid && echo "${block_pids[$1]}")
  before=$(cpu_of "${pids[@]}")
  fio --name=load --direct=1 --ioengine=libaio --time_based --runtime=250ms --bs=4k --filename="$dir/host-dev$1/disk" \
    --output-format=json --output="$dir/load.json" "${@:2}" >/dev/null
  figure "{iops: (.read.iops + .write.iops), requests: (.read.total_ios + .write.total_ios), cpu: $(($(cpu_of "${pids[@]}") - before))}"
}

of_turns() { jq "def ratio(f): map(f) | (.[1] + .[2]) / (.[0] + .[3]); $1" "$dir/turns" | spread; }

# Both hosts have the same volume at once, so that a turn is short and the machine changes little during it.
compare_hosts() { # pattern of fio
  local depth
  make_pair 64
  for member in 0 1; do
    on_host "$member" sp-attach disk --shared >/dev/null
    turn_at "$member" --rw="$1" --iodepth=32 >/dev/null
  done
  for depth in 1 32; do
    for _ in $(seq "${TURNS:-6}"); do
      for member in 0 1 1 0; do turn_at "$member" --rw="$1" --iodepth="$depth"; done | jq -s .
    done >"$dir/turns"
    row "IOPS of a guest to those of an own host: $1, 4k, depth $depth" "$(of_turns 'ratio(.iops)')"
    row "CPU for each request of a guest to that of an own host: $1, 4k, depth $depth" "$(of_turns 'ratio(.cpu) / ratio(.requests)')"
  done
}
part_reads() { compare_hosts randread; }
part_writes() { compare_hosts randwrite; }

# The first time, the owner has to admit the host as a guest.
part_attach() {
  local used
  make_pair 64
  used=$(at 1 sp-status --json | jq -e .space.used)
  row "first attach of a volume of another member, ms" "$(ms_of on_host 1 sp-attach disk)"
  cksum <"$dir/host-dev1/disk" >"$dir/sum"
  on_host 1 sp-attach disk --detach >/dev/null
  for _ in $(seq "${ATTACHES:-15}"); do
    for member in 0 1; do
      ms_of on_host "$member" sp-attach disk >>"$dir/attaches$member"
      on_host "$member" sp-attach disk --detach >/dev/null
    done
  done
  row "later attach of a volume of another member, ms" "$(spread <"$dir/attaches1")"
  row "attach of an own volume, ms" "$(spread <"$dir/attaches0")"
  same "$(at 0 sp-volume export disk | cksum)" "$(cat "$dir/sum")"
  same "$(column 1 at 0 sp-volume list --in m1)" ""
  row "bytes copied to the member of the guest" $(($(at 1 sp-status --json | jq -e .space.used) - used))
}

# Until the volume is in its new place. --wait would look only once a second.
move_to() { # volume, member, template, options of sp-volume move
  local deadline=$((SECONDS + 600)) row
  at "$2" sp-volume move "$1" "${@:4}" || return
  until row=$(at "$2" sp-volume show "$1" --json) && [[ $row =~ \"template(Name)?\":\ ?\"$3\" ]]; do
    [ "$SECONDS" -lt "$deadline" ] || return 1
    sleep 0.03
  done
}
timed_move() {
  ms_of move_to "$@"
  wait_for '[ "$(at 0 sp-volume moving --json)" = "[]" ]'
}

# Each round moves a volume away and back in both ways. An empty volume shows the time that does not depend on the data.
part_speed() {
  local mib=${MOVED_MIB:-256} volume
  make_pair "$mib"
  at 0 sp-template create second --place-all demo --copies 3 >/dev/null
  at 1 sp-template create third --place-all demo --copies 3 >/dev/null
  at 0 sp-volume create empty --size "${mib}M" --template demo >/dev/null
  for _ in $(seq "${ROUNDS:-2}"); do
    for volume in empty disk; do
      timed_move "$volume" 0 second --template second
      timed_move "$volume" 1 third --to m1 --template third
      timed_move "$volume" 0 second --to demo --template second
      timed_move "$volume" 0 demo --template demo
    done | jq -s '{inside: ((.[4] + .[7]) / 2), across: ((.[5] + .[6]) / 2), inside_empty: ((.[0] + .[3]) / 2), across_empty: ((.[1] + .[2]) / 2)}'
  done >"$dir/rounds"
  of_rounds() { row "$1" "$(jq "$2" "$dir/rounds" | spread)"; }
  of_rounds "move of $mib MiB to another template, ms" .inside
  of_rounds "move of $mib MiB to another member, ms" .across
  of_rounds "move of an empty volume to another template, ms" .inside_empty
  of_rounds "move of an empty volume to another member, ms" .across_empty
  of_rounds "speed of a move to another member to that inside one" '.inside / .across'
  of_rounds "the same, without the time of an empty volume" '(.inside - .inside_empty) / (.across - .across_empty)'
}

# Of each management service: percent of a core, and MB. A large system repeats its questions less often, and is measured for longer.
management_at_rest() {
  local pids before seconds=$((members > 8 ? members : 8))
  mapfile -t pids < <(cat "$dir"/*/run/mgmt1.pid)
  sleep $((seconds / 4))
  before=$(cpu_of "${pids[@]}")
  sleep "$seconds"
  jq -n "{cpu: ($(($(cpu_of "${pids[@]}") - before)) / 1e7 / $seconds / $members),
          memory: ($(for pid in "${pids[@]}"; do grep RssAnon "/proc/$pid/status"; done | awk '{ sum += $2 } END { print sum }') * 1024 / 1e6 / $members)}"
}

# The status of a cluster without a server is critical.
status_at_first() { at 0 sp-status "$@" || [[ $? = [14] ]]; }

# The members fill the directory again after the last join. That is over when no map changes.
indexes() { for ((member = 0; member < members; ++member)); do at "$member" sp-status --json | jq .cluster.index || true; done; }

part_rest() {
  local count=${MEMBERS:-8} member
  make_members "$count" --nodes 1 --disks 1 --size 256M --memory
  # The idle services of 64 members would take most of two cores.
  for ((member = 0; count > 16 && member < count; ++member)); do
    cluster "$member" stop all --only block
    cluster "$member" stop all --only serve
  done
  management_at_rest >"$dir/rest"
  for ((member = 1; member < count; ++member)); do
    wait_for "join_member $member"
    ((member % 8 != 0)) || echo "members_bench.sh: $member members have joined after $SECONDS s" >&2
  done
  wait_for "status_at_first --json | jq -e '[.system.members[] | select(.state == \"active\") | .summary | values] | length == $count'"
  wait_for '[ "$(indexes)" = "$(sleep 2 && indexes)" ]'
  management_at_rest >>"$dir/rest"
  added() { jq -s "(.[1].$1 - .[0].$1) * 100 | round / 100" "$dir/rest"; }
  row "added to a management service at rest by $count members, % of a core" "$(added cpu)"
  row "the same, MB" "$(added memory)"
  row "sp-status of $count members, ms" "$(for _ in $(seq 15); do ms_of status_at_first; done | spread)"
}

"part_$1"
