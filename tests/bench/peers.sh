#!/usr/bin/env bash
# peers.sh: our storage beside another one, on the same medium, with the same image and the same
# loads. Prints a section of docs/performance.md for each peer and medium. That page has the method.
#
#   VITASTOR=FOLDER     has vitastor-osd and libfio_vitastor.so somewhere below it
#   PEER="ceph nbdkit tgt"   any of these packages of Debian; without a peer, ours runs alone
#   WAYS="default clear vhost device"   our columns; there are also nbd, direct and ordinary
#   LOADS="read1 write32"    the rows (default: all); see `all_loads` below
#   MEDIA=/dev/shm      a folder for each medium
#   SERVERS=3           of each system, with one disk each
#   DIRECT_WRITES=on|off     default: as in a new cluster
#   SPIN_US=0           our services poll for this time before they sleep
#   SIZE_MIB=256        of the image; with Vitastor, the medium needs about 50 times as much
#   AGE_PERCENT=100     random overwrites before the first snapshot, in percent of the blocks
#   SNAPSHOTS=7
#   SETTLE_SECONDS=60   both systems rest for this time before the first load
#   SECONDS_EACH=1, REPEATS=3   the length and the number of the turns
#   BUILD=build         the folder of our programs
#   KEEP=1              store the section in docs/performance.md, and draw the chart again
# shellcheck disable=SC1091,SC2034,SC2154 # what the sourced files use and set
set -euo pipefail
shopt -s inherit_errexit
root=$(cd "$(dirname "$0")/../.." && pwd)
build=$(cd "$root" && realpath -m "${BUILD:-build}")
export PATH=$build/bin:$PATH:/usr/sbin SP_NODE=1 LC_ALL=C
. "$root/tests/bench/page.sh"
. "$root/tests/bench/peer_ours.sh"
. "$root/tests/bench/peer_systems.sh"
command="${VITASTOR:+VITASTOR=FOLDER }${MEDIA:+MEDIA=FOLDER }$(settings PEER WAYS LOADS SERVERS \
  DIRECT_WRITES SPIN_US SIZE_MIB AGE_PERCENT SNAPSHOTS SETTLE_SECONDS SECONDS_EACH REPEATS)peers.sh"
seconds=${SECONDS_EACH:-1} repeats=${REPEATS:-3} size=${SIZE_MIB:-256} servers=${SERVERS:-3}
age_percent=${AGE_PERCENT:-100} snapshots=${SNAPSHOTS:-7} settle_seconds=${SETTLE_SECONDS:-60}
ways=${WAYS:-default clear vhost device} ramp_ms=250
our_port=$((20000 + RANDOM % 8000))
port=$((our_port + 100))
# Reads come first, because writes hide the snapshots. Large writes undo the ageing.
all_loads=( # key, name, percent of reads, depth, block in bytes
  "read1|4 KiB read, depth 1|100|1|4096"
  "read32|4 KiB read, depth 32|100|32|4096"
  "read-large|1 MiB read, depth 8|100|8|1048576"
  "read-scattered|1 MiB read right after small writes, depth 8|100|8|1048576"
  "write1|4 KiB write, depth 1|0|1|4096"
  "write32|4 KiB write, depth 32|0|32|4096"
  "mixed|4 KiB, 70 % reads, depth 32|70|32|4096"
  "write-large|1 MiB write, depth 8|0|8|1048576"
)
load_keys=${all_loads[*]%%|*}

refuse() { echo "peers.sh: $*" >&2; exit 2; }
check_number() { # variable, least value
  [[ ${!1:-$2} =~ ^(0|[1-9][0-9]*)$ && ${!1:-$2} -ge $2 ]] ||
    refuse "$1=${!1}: give a whole number of at least $2"
}
check_words() { # variable, allowed words
  local word
  for word in ${!1:-}; do
    [[ " $2 " == *" $word "* ]] || refuse "$1: '$word' is not one of: $2"
  done
}
for name in SPIN_US AGE_PERCENT SNAPSHOTS SETTLE_SECONDS; do check_number $name 0; done
check_number SECONDS_EACH 1
check_number REPEATS 1
check_number SERVERS 3
check_number SIZE_MIB 64
check_words PEER "ceph nbdkit tgt"
check_words WAYS "${!way_title[*]}"
check_words LOADS "$load_keys"
check_words DIRECT_WRITES "on off"
if [ -n "${VITASTOR:-}" ]; then
  VITASTOR=$(realpath -m "$VITASTOR") PEER="vitastor ${PEER:-}"
  for file in vitastor-osd libfio_vitastor.so; do
    [ -n "$(of_vitastor "$file")" ] || refuse "VITASTOR: there is no $file below $VITASTOR; name the folder of a build or an installation"
  done
fi
for medium in ${MEDIA:=/dev/shm}; do
  [[ -d $medium && -w $medium ]] || refuse "MEDIA: $medium is not a writable folder"
done
[ -x "$build/bin/sp-bench" ] || refuse "there is no sp-bench in $build/bin: run make, or give BUILD"
if [[ $ways == *device* ]] && ! reason=$("$root/examples/local-cluster.sh" check-devices); then
  refuse "cannot create a block device, because $reason: give WAYS without 'device'"
fi

blocks=$((size * 256))
blocks_per_snapshot=$((blocks / 16))
# The space for one copy. Vitastor allocates 128 KiB for a small write, so each layer becomes full.
our_copy_mib=$((size * (snapshots > 0 ? 4 + snapshots / 8 : 2)))
vitastor_copy_mib=$((size * (snapshots + 2)))
share_of_server() { echo $(($1 * 3 / servers)); } # MiB of one copy
clusters=$(for way in $ways; do cluster_of "$way"; done | sort -u)

work=$(realpath "$(mktemp -d "${TMPDIR:-/tmp}/sp-peers.XXXXXX")") # logs and results
disks='' daemons=()
stop_systems() {
  if [ "${#daemons[@]}" -gt 0 ]; then
    { kill -9 "${daemons[@]}"; wait "${daemons[@]}"; } 2>/dev/null || true
  fi
  [ -n "$disks" ] || return 0
  stop_ours
  rm -rf "$disks"
  disks='' daemons=()
}
finish() {
  [[ $? =~ ^(0|130|143)$ ]] || tail -n 10 "$work/log" >&2 2>/dev/null || true
  stop_systems
  rm -rf "$work"
}
trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM HUP

# A session of its own: Ctrl-C reaches the load first, which would else wait for its servers.
launch() { setsid "$@" >>"$work/log" 2>&1 </dev/null & daemons+=($!); }
quietly() { timeout --foreground -k 5 600 "$@" >>"$work/log" 2>&1 </dev/null; }
await() { # command...
  local deadline=$((SECONDS + 60))
  until "$@" >>"$work/log" 2>&1 </dev/null; do
    [ "$SECONDS" -lt "$deadline" ] || { echo "waited in vain for: $*" >>"$work/log" && return 1; }
    sleep 0.1
  done
}

# --- counters ---------------------------------------------------------------------------------------
cpu_us() { # files like /proc/PID/stat: prints their user and system time
  sed 's/.*) //' /dev/null "$@" | awk -v hz="$(getconf CLK_TCK)" '
    { ticks += $12 + $13 }
    END { printf "%.0f", ticks * 1e6 / hz }'
}
processes_us() { # pid...
  local files=("${@/%//stat}")
  cpu_us "${files[@]/#//proc/}"
}
# Flushes that the device below the disks has done; -1 without a device. A partition has none of its own.
device_flushes() {
  local device
  device=/sys/dev/block/$(stat -c %Hd:%Ld "$disks")
  [ ! -e "$device/partition" ] || device=$device/..
  awk '{ print (NF >= 16 ? $16 : -1) }' "$device/stat" 2>/dev/null || echo -1
}
tcp_segments() { awk '$1 == "Tcp:" && $2 != "RtoAlgorithm" { print $12 }' /proc/net/snmp; }
counters() { # pids of the services that have the turn...
  local all
  mapfile -t all < <(cat "$disks"/*/run/*.pid)
  echo "$(processes_us "$@") $(processes_us "${all[@]}")" \
    "$(device_flushes) $(tcp_segments) ${EPOCHREALTIME/./}"
}

# --- loads ------------------------------------------------------------------------------------------
# They take percent of reads, depth and block. They print: operations with those of the ramp, operations a second, median and 99 % in us (0: not known),
# CPU us of the client for each operation.
by_sp_bench() {
  sp-bench "${engine[@]}" --yes --no-verify --format=tsv --ramp "${ramp_ms}ms" --time "${seconds}s" --reads "$1" --depth "$2" --block "$3" \
    --pattern "$([ "$3" -eq 4096 ] && echo random || echo sequential)" 2>>"$work/log" |
    awk -F'\t' -v ms=$((1000 * seconds + ramp_ms)) '
      $1 == "read" || $1 == "write" { rate += $3; if ($2 > 0) { median = $6; tail = $7 } }
      $1 == "client" { client = $2 }
      END { print rate * ms / 1000, rate, median, tail, client }'
}
by_fio() { # its own usr_cpu and sys_cpu leave out the threads of librbd
  # shellcheck disable=SC2016 # for the shell that fio starts
  local stat='cat /proc/$PPID/stat' client
  (cd "$work" && quietly fio --name=bench "${engine[@]}" --rw="$([ "$3" -eq 4096 ] && echo randrw || echo rw)" --rwmixread="$1" --iodepth="$2" --bs="$3" \
    --size="${size}M" --time_based --ramp_time="${ramp_ms}ms" --runtime="$seconds" --randrepeat=0 --norandommap --lat_percentiles=1 --clat_percentiles=0 \
    --exec_prerun="$stat" --exec_postrun="$stat" --output-format=json --output=fio)
  client=$(($(cpu_us "$work/bench.postrun.txt") - $(cpu_us "$work/bench.prerun.txt")))
  sed -n '/^{/,$p' "$work/fio" | jq -r --argjson client "$client" --argjson ms $((1000 * seconds + ramp_ms)) '.jobs[0] |
    (.read.iops + .write.iops) as $rate | ($rate * $ms / 1000) as $count |
    (if .write.total_ios > 0 then .write else .read end).lat_ns.percentile as $latency |
    [$count, $rate, $latency["50.000000"] / 1000, $latency["99.000000"] / 1000, $client / $count] | join(" ")'
}
by_qemu() { # has no percentiles, and does a fixed number of operations
  local count=$((seconds * ($3 > 4096 ? 300 : $2 > 1 ? 10000 : 5000))) writes=() TIMEFORMAT='cpu %U %S'
  [ "$1" -gt 0 ] || writes=(-w --pattern=1)
  { time qemu-img bench -f raw -t none -c "$count" -d "$2" -s "$3" "${writes[@]}" "$image" </dev/null; } 2>&1 | awk -v count="$count" '
    /^Run completed/ { seconds = $4 }
    /^cpu/ { cpu = $2 + $3 }
    END { print count, count / seconds, 0, 0, cpu * 1e6 / count }'
}

# --- the run ----------------------------------------------------------------------------------------
# Gives each of our clusters and the peer the same treatment.
on_all() { # overwrite or snapshot, its argument
  local name
  for name in $clusters; do
    use_cluster "$name"
    "$1_ours" "$2"
  done
  "$1_peer" "$2"
}

age_images() {
  local number
  [ "$age_percent" -eq 0 ] || on_all overwrite $((blocks * age_percent / 100))
  for number in $(seq "$snapshots"); do
    on_all snapshot "$number"
    on_all overwrite "$blocks_per_snapshot"
  done
  sync -f "$disks"
  sleep "$settle_seconds"
}

# Prints a line as peer_table.awk reads it.
turn() { # load without its key, way or "peer", round
  local reads depth block before result column=${title[$peer]}
  local generator=${load[$peer]:-} engine=("${engine[@]}") services=("${daemons[@]}")
  IFS='|' read -r _ reads depth block <<<"$1"
  if [ "$2" != peer ]; then
    attach "$2"
    column=${way_title[$2]}
    mapfile -t services < <(our_services | grep .)
  fi
  before=$(counters "${services[@]}")
  result=$("$generator" "$reads" "$depth" "$block")
  echo "$1|$column|$3|$(tr ' ' '|' <<<"$result $before $(counters "${services[@]}")")"
  detach "$2"
}

take_turns() {
  local each key round way order=$ways
  [ "$peer" = none ] || order="peer $ways"
  for each in "${all_loads[@]}"; do
    key=${each%%|*}
    [[ " ${LOADS:-$load_keys} " == *" $key "* && "$peer $key" != "tgt mixed" ]] || continue
    for round in $(seq "$repeats"); do
      [ "$key" != read-scattered ] || on_all overwrite $((blocks / 2))
      for way in $order; do turn "${each#*|}" "$way" "$round"; done
      order=$(xargs -n 1 <<<"$order" | tac)
    done
  done
}

# A run with other settings must not replace the headline.
section_title() { # file system
  local text="Beside ${title[$peer]}"
  [ "$peer" != none ] || text="Ways to attach"
  [ "$1" = tmpfs ] || text+=", on $1"
  [ "$servers" -eq 3 ] || text+=", with $servers servers"
  [ "$age_percent" -gt 0 ] || text+=", not aged"
  [ "$snapshots" -eq 7 ] || text+=", with $snapshots snapshots"
  [ "${SPIN_US:-0}" -eq 0 ] || text+=", with polling"
  echo "$text${DIRECT_WRITES:+, with direct writes $DIRECT_WRITES}"
}

conditions() { # file system
  local text="A cluster has $servers servers, with disks in files on $1."
  text+=" The image has $size MiB and $snapshots snapshots."
  text+=" The systems rest for $settle_seconds s before the first load."
  text+=" Each figure is the median of $repeats turns of $seconds s."
  [[ $ways != *device* ]] || text+=" The block device uses the kernel's $device_driver driver."
  [ "$peer" = none ] || text+=" ${title[$peer]} $(version_of "$peer") ${traits[$peer]}"
  paragraph "$text"
}

measure() { # folder
  local todo kind name idle_segments engine=()
  kind=$(df --output=fstype "$1" | tail -n 1)
  todo=$(obstacle "$peer" "$1")
  if [ -n "$todo" ]; then
    echo "peers.sh: $(section_title "$kind"): left out; to have it: $todo" >&2
    return
  fi
  echo "peers.sh: $(section_title "$kind"): preparing the images ..." >&2
  disks=$(realpath "$(mktemp -d "$1/sp-peers.XXXXXX")")
  place=$disks/$peer
  mkdir "$place"
  [ "$peer" = none ] || "start_$peer"
  for name in $clusters; do start_ours "$name"; done
  age_images
  idle_segments=$(tcp_segments)
  sleep 1
  idle_segments=$(($(tcp_segments) - idle_segments))
  echo "peers.sh: measuring, after $SECONDS s ..." >&2
  take_turns >"$work/turns"
  stop_systems
  conditions "$kind" >"$work/figures"
  awk -F'|' -v peer="${title[$peer]}" -v idle_segments="$idle_segments" \
    -f "$root/tests/bench/peer_table.awk" "$work/turns" >>"$work/figures"
  publish "$(section_title "$kind")" "$command" "$work/figures"
}

for medium in $MEDIA; do
  for peer in ${PEER:-none}; do measure "$medium"; done
done
[ -s "$work/figures" ] || { echo "peers.sh: nothing could be measured" >&2 && exit 1; }
[ -z "${KEEP:-}" ] || "$root/tests/bench/chart.py" "$page"
