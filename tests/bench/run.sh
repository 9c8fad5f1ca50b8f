#!/usr/bin/env bash
# run.sh [PART...], or make bench PARTS="PART...": prints the figures of some of the `parts` below,
# by default of those that docs/performance.md has. PARTS=all runs all. KEEP=1 stores each section in
# that page when its part has succeeded.
#
# DISK_DIR: the folder for disks in files (default: TMPDIR). The script of each part describes its
# own variables. The parts in this file take SECONDS_EACH=4, VOLUMES=10000, CLIENTS=1000 and
# INDEX_GIB=64.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
build=$(cd "$root" && cd "${BUILD:-build}" && pwd)
seconds=${SECONDS_EACH:-4} disk_dir=${DISK_DIR:-${TMPDIR:-/tmp}}
export PATH=$build/bin:$build/tests/bench:$root/tests/bench:$PATH SP_NODE=1
# shellcheck disable=SC1091
. "$root/tests/bench/page.sh"

parts=( # name, whether it needs root, command, title (none if the command prints a whole section)
  "peers|root|peers.sh|"
  "pgbench|root|pgbench.sh|"
  "kernel||kernel_share.sh|"
  "polling||polling.sh|Polling"
  "skeleton||beside_skeleton|Beside the skeleton"
  "direct||direct_write_bench.sh|Direct writes"
  "epoll||reactors|epoll beside io_uring"
  "vhost|root|vhost_bench.sh|Sockets for virtual machines"
  "threads|root|threads_bench.sh|Polling and threads of sp-block"
  "features||features|Features and interfaces"
  "writes||write_costs|What a write costs a drive"
  "index||index_costs|Memory and reads of a disk"
  "snapshots||snapshot_bench.sh|Snapshots"
  "patterns||patterns_bench.sh|Awkward patterns"
  "media||media_bench.sh|Hard disks, and small writes beside large ones"
  "erasure||erasure.sh|Erasure coding"
  "scrub||scrub.sh|Scrubbing"
  "limits||limits_bench.sh|Limits and neighbours"
  "sold|root|sold_limits.sh|Limits as fio gets them"
  "failures|root|failure.sh|Failures"
  "networks|root|networks|Networks"
  "volumes||volumes|Many volumes, many clients"
  "size||sizes|Size"
  "scale||control_plane|The control plane at scale"
  "state||state_bench.sh|Copies of the state"
  "members|root|members|Members of a system"
  "csi|root|claims|Kubernetes claims"
  "points|root|points|Recovery points"
  "sites||sites_bench.sh|Other sites"
  "backup||backup_bench.sh|Backups"
  "open|root|backup_open_bench.sh|An opened backup"
  "streams||streams|Streams, images and moves"
  "idle|root|idle.sh|An idle cluster"
  "metrics||scrape.sh|Metrics"
  "series||series|Series"
  "floors||floors|Parts by themselves"
)
names=${parts[*]%%|*}
on_page="peers polling pgbench features index snapshots media erasure failures size scale backup"
chosen=${*:-${PARTS:-$on_page}}
[ "$chosen" != all ] || chosen=$names
for name in $chosen; do
  [[ " $names " == *" $name "* ]] || { echo "run.sh: '$name' is not one of: $names" >&2 && exit 2; }
done

work=$(mktemp -d /dev/shm/sp-bench.XXXXXX)
cluster() { "$root/examples/local-cluster.sh" "$@" --dir "$work/cluster"; }
unfinished=/dev/null # the figures of a part that has failed are printed, and not stored
trap 'cat "$unfinished"; cluster down >/dev/null 2>&1; rm -rf "$work"' EXIT
compile() { ninja -C "$build" --quiet "$@" >&2; }

skeleton() { # read|write, depth, block: CPU us of servers, of the client; median us; ops/s
  skeleton_bench "$1" "$2" "$3" "$seconds" | awk -F'\t' '{ print $8, $7, $5, $4 }'
}

# One row: name, percent of reads, depth, block in bytes, further options. Every figure beside the skeleton's of the moment before.
row() {
  local name=$1 reads=$2 depth=$3 block=$4 out floor
  shift 4
  case $reads in
    0) floor=$(skeleton write "$depth" "$block") ;;
    100) floor=$(skeleton read "$depth" "$block") ;;
    *) floor="- - - -" ;;
  esac
  out=$(sp-bench bench --node 4 --direct-writes off --format=tsv --yes --reads "$reads" --depth "$depth" --block "$block" --time "${seconds}s" "$@" 2>/dev/null)
  awk -F'\t' -v name="$name" -v floor="$floor" -v block="$block" -v reads="$reads" '
    function ratio(a, b) { return b > 0 ? sprintf("%.1f", a / b) : "-" }
    $1 == "read" || $1 == "write" { iops += $3; count += $2; median = $6; tail = $7 }
    $1 == "client" { client = $2 }
    $1 == "all servers" { servers = $2; wake = $3 }
    $2 ~ /^server / && NF == 9 { writes += $3; device += $6 }
    END {
      split(floor, f, " ")
      written = count * (100 - reads) / 100 * block * 3
      printf "| %s | %.0f | %.0f | %s | %.0f / %.0f | %.1f | %s | %s | %.1f | %s | %s | %s | %.2f | %s |\n", name, iops, iops * block / 1048576,
        (f[4] > 0 ? sprintf("%.2f", iops / f[4]) : "-"), median, tail, servers, f[1], ratio(servers, f[1]), client, ratio(client, f[2]), ratio(median, f[3]), wake, writes,
        (written > 0 ? sprintf("%.2f", device / written) : "-")
    }' <<<"$out"
}

head_of_rows() {
  echo "| $1 | ops/s | MiB/s | of the skeleton | median / p99 us | servers CPU us | skeleton | ratio | client CPU us | ratio | latency ratio | ops/wake-up | device writes/op | amplification |"
  echo "|---|---|---|---|---|---|---|---|---|---|---|---|---|---|"
}

start() { # further options of local-cluster.sh up
  export SP_CONFIG=$work/cluster/sp.toml
  cluster up --clear-data --nodes 3 --disks 1 --size "${size:-1536M}" --port-base $((20000 + RANDOM % 12000)) --devices "$work/dev" "$@" >/dev/null
  sp-volume create bench --size 768M --template demo >/dev/null
  # Everything once, in order; then so much again that each place of the disks was written.
  sp-bench bench --yes --reads 0 --pattern sequential --block 1M --depth 8 --ramp 0s --time 10m --operations 768 >/dev/null 2>&1
  sp-bench bench --yes --reads 0 --block 64K --depth 16 --ramp 0s --time 10m --operations "${places:-16000}" >/dev/null 2>&1
}

# Thin volumes of 4 MiB, many0 and on, over one connection to the management service; and one of 64 MiB for each thousand.
many() { # count
  local port token from i
  for ((i = 0; i < $1; i += 1000)); do sp-volume create "wide$((i / 1000))" --size 64M --template demo >/dev/null; done
  port=$(sed -n 's/^port = //p' "$SP_CONFIG" | head -1)
  token=$(cat "$work/cluster/token")
  for ((i = 0; i < $1; i++)); do
    ((i == 0)) || echo next
    printf 'url = "http://127.0.0.1:%s/ctrl/1.0/VolumeCreate"\nheader = "Authorization: Storpool v1:%s"\nheader = "Content-Type: application/json"\n' "$port" "$token"
    printf 'data = "{\\"name\\":\\"many%d\\",\\"size\\":4194304,\\"template\\":\\"demo\\"}"\noutput = "/dev/null"\n' "$i"
  done >"$work/requests"
  from=$(date +%s%N)
  curl --silent --config "$work/requests"
  awk -v count="$1" -v ns="$(($(date +%s%N) - from))" 'BEGIN { printf "%d volumes are created in %.2f ms each\n", count, ns / 1e6 / count }'
}

beside_skeleton() {
  compile skeleton_bench
  start --memory --others 1 # as in the skeleton, each request goes over TCP to a primary
  head_of_rows "disks in memory"
  row "4 KiB read, depth 1" 100 1 4096
  row "4 KiB read, depth 32" 100 32 4096
  row "4 KiB write, depth 1" 0 1 4096
  row "4 KiB write, depth 32" 0 32 4096
  row "1 MiB write, depth 8" 0 8 1048576 --pattern sequential
  row "1 MiB read, depth 8" 100 8 1048576 --pattern sequential
}

volumes() {
  compile volumes_bench
  "$root/packaging/deps.sh" curl >&2
  # A disk has space for one object for each 256 KiB.
  size=3G places=40000 start --memory --others 17
  echo '```'
  many "${VOLUMES:-10000}"
  volumes_bench volumes "${VOLUMES:-10000}" "$seconds"
  volumes_bench clients "${CLIENTS:-1000}" "$seconds"
  echo '```'
}

write_costs() {
  compile write_bench
  write_bench "memory:$work/write.disk"
}

index_costs() {
  compile index_bench
  echo '```'
  index_bench "$work/index.disk" "${INDEX_GIB:-64}" |
    grep -E 'GiB per TiB|reads per read|opened|saved' |
    grep -vE '^(a new disk|after a (kill|stop) .*GiB)'
  echo '```'
}

floors() {
  compile io_bench sim_bench erasure_bench store_bench
  echo '```'
  io_bench "$disk_dir"
  sim_bench
  erasure_bench
  store_bench "$work/store.disk"
  echo '```'
}

networks() {
  local each
  "$root/packaging/deps.sh" rt-tests >&2
  printf '| case | result |\n|---|---|\n'
  for each in switch faults flaps loss single spread calm; do networks_bench.sh $each; done
}

members() {
  printf '| case | median (least to most) |\n|---|---|\n'
  MOVES=30 TURNS=30 ROUNDS=5 members_bench.sh
}

# The table of sp-sim has fixed columns: 42 letters of name, and 8 of a bound.
control_plane() {
  printf '| | 6 nodes | 63 nodes |\n|---|---|---|\n'
  sp-sim --scale --set phase_ms=500 --set snapshot_rate=250 --set rows=10000 --nodes 6 \
    --compare nodes=63 |
    awk '/^(servers|volumes|new volume: ms|map in)|rest: leading beacon, %|rack: longest|longest turn/ {
      name = substr($0, 1, 42)
      sub(/ +$/, "", name)
      print "| " name " | " $(NF - 1) " | " $NF " |"
    }'
}

reactors() { reactors_bench.sh; echo; reactors_bench.sh "$disk_dir"; }
sizes() { size_bench.sh; echo; names_bench.sh "${NAMES:-10000}"; }
features() { compile ways_bench; features.sh; }
claims() { compile sp-csi csi_tool; csi_bench.sh; }
points() { care_bench.sh; echo; dr_bench.sh; }
streams() { stream_bench.sh "$disk_dir"; }
series() { series.sh; echo; usage.sh; }

given=$(settings SECONDS_EACH REPEATS ROWS WAYS KINDS SEED SMALL_KIB DEPTH TURNS TURN_MS MEDIUM SIZE_MIB MIB GIB INDEX_GIB VOLUMES CLIENTS NAMES)
for part in "${parts[@]}"; do
  IFS='|' read -r name user command title <<<"$part"
  [[ " $chosen " == *" $name "* ]] || continue
  if [ "$user" = root ] && [ "$(id -u)" -ne 0 ]; then
    echo "run.sh: $name is left out, because it needs root" >&2
  elif [ -z "$title" ]; then
    "$command"
  else
    unfinished=$work/figures
    "$command" >"$unfinished"
    unfinished=/dev/null
    cluster down >/dev/null
    publish "$title" "${given}run.sh $name" "$work/figures"
  fi
done
