#!/usr/bin/env bash
# peers.sh: ours beside other block storage, on the same medium and under the same loads. Prints a section in Markdown. `make bench` runs it, too.
#
#   VITASTOR=FOLDER tests/bench/peers.sh           a build or an installation that has vitastor-osd and libfio_vitastor.so somewhere below FOLDER
#   PEER="ceph nbdkit tgt" tests/bench/peers.sh    any of these packages of Debian; all three when neither PEER nor VITASTOR is given
#
# Ours has three servers and three copies; peer_systems.sh has the peers. Each disk is a file that was written all over, each image is filled first, and all
# connections are TCP on loopback. Ours and one peer run at a time. They take turns at each load, REPEATS times, and the table has the medians. A peer that
# cannot run is left out, with a line that says what it lacks. All that is started here ends with the script.
#
# MEDIA="/dev/shm /var/tmp": a folder for each medium. PEER_DIR stands for the first one, DISK_DIR or TMPDIR for the second.
# SECONDS_EACH=2: of each turn. REPEATS=3. SIZE_MIB=1024: of the image. One peer on two media takes about 5 minutes.
# VHOST=1: our load goes through a vhost-user socket, whose server counts as a service and uses direct writes. This has a section and goals of its own.
# SPIN_US=N: our services poll for so long before they sleep. The program that makes the load never polls. This has a section of its own.
# BUILD=build: where our programs are. SKIP_OURS=1: the peers alone. KEEP=1: the section replaces the one in RESULTS.md.
# shellcheck disable=SC2034,SC2154 # what peer_systems.sh uses and sets
set -euo pipefail
shopt -s inherit_errexit
root=$(cd "$(dirname "$0")/../.." && pwd)
build=$(cd "$root" && realpath -m "${BUILD:-build}")
export PATH=$build/bin:$PATH:/usr/sbin SP_NODE=1 LC_ALL=C
seconds=${SECONDS_EACH:-2} repeats=${REPEATS:-3} size=${SIZE_MIB:-1024} ramp_ms=250
our_port=$((20000 + RANDOM % 8000))
port=$((our_port + 100))
heading="## Beside other block storage"
# In this order: large reads find an image that was written in order, and later what small writes have left of it.
loads=( # name, percent of reads, depth, block in bytes
  "1 MiB read, depth 8|100|8|1048576"
  "4 KiB write, depth 1|0|1|4096" "4 KiB read, depth 1|100|1|4096"
  "4 KiB write, depth 32|0|32|4096" "4 KiB read, depth 32|100|32|4096" "4 KiB 70/30, depth 32|70|32|4096"
  "1 MiB read after small writes, depth 8|100|8|1048576" "1 MiB write, depth 8|0|8|1048576"
)
# shellcheck disable=SC1091
. "$root/tests/bench/peer_systems.sh"
our_target=(bench)
if [ -n "${VHOST:-}" ]; then
  heading+=", through vhost-user"
  traits[ours]+=" --vhost, direct writes"
fi
if [ -n "${SPIN_US:-}" ]; then
  heading+=", with polling"
  traits[ours]+="; our services poll for $SPIN_US us"
fi

refuse() { echo "peers.sh: $*" >&2; exit 2; }
for setting in "SECONDS_EACH=$seconds" "REPEATS=$repeats" "SIZE_MIB=$size" "SPIN_US=${SPIN_US:-1}"; do
  [[ ${setting#*=} =~ ^[1-9][0-9]*$ ]] || refuse "$setting: give a whole number above 0"
done
[ "$size" -ge 64 ] || refuse "SIZE_MIB=$size: give at least 64"
[ -n "${PEER:-}${VITASTOR:-}" ] || PEER="ceph nbdkit tgt"
for peer in ${PEER:=}; do
  [[ $peer =~ ^(ceph|nbdkit|tgt)$ ]] || refuse "PEER: any of ceph, nbdkit and tgt, not '$peer'; Vitastor is given as VITASTOR=FOLDER"
done
if [ -n "${VITASTOR:-}" ]; then
  VITASTOR=$(realpath -m "$VITASTOR") PEER="vitastor $PEER"
  for file in vitastor-osd libfio_vitastor.so; do
    [ -n "$(of_vitastor "$file")" ] || refuse "VITASTOR: there is no $file below $VITASTOR; name the folder of a build or an installation"
  done
fi
for medium in ${MEDIA:=${PEER_DIR:-/dev/shm} ${DISK_DIR:-${TMPDIR:-/var/tmp}}}; do
  [[ -d $medium && -w $medium ]] || refuse "MEDIA: $medium is no folder that can be written to"
done
[ -n "${SKIP_OURS:-}" ] || [ -x "$build/bin/sp-bench" ] || refuse "there is no sp-bench in $build/bin: run make, or give BUILD=FOLDER"

work=$(realpath "$(mktemp -d "${TMPDIR:-/tmp}/sp-peers.XXXXXX")") # logs and results
disks='' place='' daemons=() our_daemons=()
cluster() { "$root/examples/local-cluster.sh" "$@" --dir "$disks/cluster"; }
stop_peer() {
  if [ "${#daemons[@]}" -gt 0 ]; then
    { kill -9 "${daemons[@]}" && wait "${daemons[@]}"; } 2>/dev/null || true
  fi
  [ -z "$place" ] || rm -rf "$place"
  daemons=() place=''
}
leave_medium() {
  stop_peer
  [ -n "$disks" ] || return 0
  if [ -n "${VHOST:-}" ] && [ "${#our_daemons[@]}" -gt 0 ]; then
    { kill "${our_daemons[0]}" && wait "${our_daemons[0]}"; } 2>/dev/null || true
  fi
  [ ! -e "$disks/cluster" ] || cluster down >/dev/null 2>&1 || true
  rm -rf "$disks"
  our_daemons=() disks=''
}
finish() {
  [[ $? =~ ^(0|130|143)$ ]] || tail -n 10 "$work/log" >&2 2>/dev/null || true
  leave_medium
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
cpu_us() { # files like /proc/PID/stat: prints all their CPU time, and the kernel's part
  sed 's/.*) //' /dev/null "$@" | awk -v hz="$(getconf CLK_TCK)" '
    { user += $12; kernel += $13 }
    END { printf "%.0f %.0f", (user + kernel) * 1e6 / hz, kernel * 1e6 / hz }'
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
counters() { echo "$(processes_us "${our_daemons[@]}") $(processes_us "${daemons[@]}") $(device_flushes) ${EPOCHREALTIME/./}"; }

# --- loads ------------------------------------------------------------------------------------------
# They take percent of reads, depth and block. They print: operations with those of the ramp, operations a second, median and 99 % in us (0: not known),
# CPU us of the client for each operation.
by_sp_bench() {
  sp-bench "${our_target[@]}" --yes --format=tsv --ramp "${ramp_ms}ms" --time "${seconds}s" --reads "$1" --depth "$2" --block "$3" \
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
  client=$(($(cpu_us "$work/bench.postrun.txt" | cut -d' ' -f1) - $(cpu_us "$work/bench.prerun.txt" | cut -d' ' -f1)))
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
fill_ours() { quietly sp-bench "${our_target[@]}" --yes --reads 0 --pattern sequential --block 1M --depth 8 --ramp 0s --time 10m --operations "$1"; } # MiB
start_ours() {
  cluster up --clear-data --nodes 3 --disks 1 --size $((2 * size))M --port-base "$our_port" --devices "$disks/dev" \
    --spin "${SPIN_US:-0}" ${VHOST:+--direct-writes} >>"$work/log"
  export SP_CONFIG=$disks/cluster/sp.toml
  quietly sp-volume create bench --size "${size}M" --template demo
  if [ -n "${VHOST:-}" ]; then
    our_target=(--vhost "$disks/vhost")
    setsid sp-attach bench "${our_target[@]}" --spin "${SPIN_US:-0}us" >>"$work/log" 2>&1 </dev/null &
    our_daemons=($!)
    await test -S "$disks/vhost"
  fi
  # With the filling that follows, each place of the disks has been written.
  fill_ours $((size * 3 / 2))
  mapfile -t -O "${#our_daemons[@]}" our_daemons < <(cat "$disks"/cluster/run/*.pid)
}

# Prints a line for each turn, as peer_table.awk reads it.
take_turns() { # peer
  local each reads depth block round order system before result
  for each in "${loads[@]}"; do
    IFS='|' read -r _ reads depth block <<<"$each"
    if [ "$1" = tgt ] && [ "$reads" = 70 ]; then continue; fi
    for round in $(seq "$repeats"); do
      if ((round % 2)); then order="ours $1"; else order="$1 ours"; fi
      for system in $order; do
        if [ "$system" = ours ] && [ -n "${SKIP_OURS:-}" ]; then continue; fi
        before=$(counters)
        result=$("${load[$system]}" "$reads" "$depth" "$block")
        echo "$each|$([ "$system" = ours ] && echo ours || echo peer)|$round|$(tr ' ' '|' <<<"$result $before $(counters)")"
      done
    done
  done
}

measure_on() { # folder
  local peer todo kind
  kind=$(df --output=fstype "$1" | tail -n 1)
  disks=$(realpath "$(mktemp -d "$1/sp-peers.XXXXXX")")
  for peer in $PEER; do
    todo=$(obstacle "$peer" "$1")
    if [ -n "$todo" ]; then
      echo "peers.sh: $peer on $kind is left out; to have it: $todo" >&2
      continue
    fi
    echo "peers.sh: $peer on $kind ..." >&2
    if [ -z "${SKIP_OURS:-}" ]; then
      [ -e "$disks/cluster" ] || start_ours
      fill_ours "$size"
    fi
    place=$disks/$peer
    mkdir "$place"
    "start_$peer"
    sync -f "$disks"
    take_turns "$peer" >"$work/turns"
    stop_peer
    echo "| ${title[$peer]} $(version_of "$peer") | ${traits[$peer]} |" >"$work/traits-$peer"
    awk -F'|' -v vhost="${VHOST:-}" -v medium="files on $kind" -v peer="${title[$peer]}" -f "$root/tests/bench/peer_table.awk" "$work/turns" >>"$work/tables"
  done
  leave_medium
}

section() {
  echo "$heading"
  fold -s -w 100 <<END | sed 's/ *$//'
\`peers.sh\` at commit $(git -C "$root" rev-parse --short HEAD 2>/dev/null || echo unknown), on $(nproc) cores ($(sed -n 's/^model name[^:]*: //p' /proc/cpuinfo | head -1)) with Linux $(uname -r | cut -d- -f1). \
Each table is one run on one medium, with all processes on this machine and TCP on loopback. \
Ours and the peer take turns of $seconds s on an image of $size MiB. Each figure is the median of a system's turns, of which there are $repeats. \
A ratio is ours divided by the peer's: below 1 is better for times, above 1 for rates. \
CPU is user and system time for each operation, of all services and of the program that makes the load; the kernel's share of the services' time is in brackets. \
On tmpfs a flush has nothing to do. No system encrypts its data.
END
  echo
  echo "| system | copies | checksums | before it acknowledges a write | load |"
  echo "|---|---|---|---|---|"
  [ -n "${SKIP_OURS:-}" ] || echo "| ours | ${traits[ours]} |"
  cat "$work"/traits-* "$work/tables"
}

keep() { # file with the section
  local page=$root/tests/bench/RESULTS.md
  grep -qxF "$heading" "$page" || refuse "$page has no line '$heading'"
  awk -v heading="$heading" -v section="$1" '
    /^## / { replaced = $0 == heading; if (replaced) { while ((getline line <section) > 0) print line; print "" } }
    !replaced' "$page" >"$work/page"
  cp "$work/page" "$page"
}

for medium in $MEDIA; do measure_on "$medium"; done
[ -s "$work/tables" ] || { echo "peers.sh: no peer could be measured" >&2 && exit 1; }
section | tee "$work/section"
[ -z "${KEEP:-}" ] || keep "$work/section"
