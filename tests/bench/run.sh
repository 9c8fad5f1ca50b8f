#!/usr/bin/env bash
# make bench: what the data path costs, beside the floors of the same run. Prints a page in Markdown, and with KEEP=1
# writes it to tests/bench/RESULTS.md, where sections that this run does not make stay.
#
# Three servers, three copies, one disk each, on loopback: disks in memory, on tmpfs, and in files of DISK_DIR (default: TMPDIR). The
# volume and all places of the disks are written first. The floor of a row is the skeleton (the same processes, connections and bytes, and nothing else).
# SECONDS_EACH=4: of each row. SKIP_FLOORS=1: without io_bench and sim_bench. INDEX_GIB=64: the size of the large disk.
# VITASTOR=FOLDER, PEER="ceph nbdkit tgt": ours beside these, with the disks of both in files on the same medium (peers.sh); SKIP_OURS=1: nothing but these.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
[ -z "${SKIP_OURS:-}" ] || exec "$root/tests/bench/peers.sh"
build=$(cd "$root" && cd "${BUILD:-build}" && pwd)
seconds=${SECONDS_EACH:-4}
export PATH=$build/bin:$build/tests/bench:$PATH SP_NODE=1
work=$(mktemp -d /dev/shm/sp-bench.XXXXXX)
dir=$work
cluster() { "$root/examples/local-cluster.sh" "$@" --dir "$dir/cluster"; }
trap 'cluster down >/dev/null 2>&1; rm -rf "$dir" "$work"' EXIT

ninja -C "$build" --quiet io_bench erasure_bench store_bench write_bench index_bench sim_bench skeleton_bench volumes_bench >&2
# Before the long rest, so that a package that is missing shows at once.
peers=
[ -z "${PEER:-}${VITASTOR:-}" ] || peers=$(KEEP='' "$root/tests/bench/peers.sh")
if [ -n "${KEEP:-}" ]; then exec 3>&1 > >(tee "$work/page"); copier=$!; fi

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
  out=$(sp-bench bench --format=tsv --yes --reads "$reads" --depth "$depth" --block "$block" --time "${seconds}s" "$@" 2>/dev/null)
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

section() { # title, how it is measured
  printf '## %s\n%s\n\n' "$1" "$2" | fold -s -w 100 | sed 's/ *$//'
}

head_of_rows() {
  echo "| $1 | ops/s | MiB/s | of the skeleton | median / p99 us | servers CPU us | skeleton | ratio | client CPU us | ratio | latency ratio | ops/wake-up | device writes/op | amplification |"
  echo "|---|---|---|---|---|---|---|---|---|---|---|---|---|---|"
}

# Depth 1 beside a round trip of 4 KiB and 4 KiB between two processes, measured just before; the other processes poll as that one does.
depth_1() { # title
  local name reads spin way
  echo "| depth 1, $1 | median us | loopback round trip us | ratio |"
  echo "|---|---|---|---|"
  while IFS='|' read -r name reads spin way; do
    read -r -a trip <<<"$(io_bench --loopback)"
    # shellcheck disable=SC2086
    sp-bench bench --format=tsv --yes --reads "$reads" --depth 1 --block 4K --time "${seconds}s" $spin 2>/dev/null |
      awk -F'\t' -v name="$name" -v trip="${trip[$way]}" '
        $1 == "read" || $1 == "write" { printf "| %s | %.0f | %.1f | %.1f |\n", name, $6, trip, $6 / trip }'
  done <<'END'
4 KiB read|100||0
4 KiB write|0||0
4 KiB read, client polls 100 us, beside the same that blocks|100|--spin 100us|0
END
  echo
}

rows() { # title
  head_of_rows "$1"
  row "4 KiB read, depth 1" 100 1 4096
  row "4 KiB read, depth 1, client --spin 100us" 100 1 4096 --spin 100us
  row "4 KiB read, depth 32" 100 32 4096
  row "4 KiB write, depth 1" 0 1 4096
  row "4 KiB write, depth 32" 0 32 4096
  row "4 KiB 70/30, depth 32" 70 32 4096
  row "1 MiB read, depth 8, of what was written in pieces of 4 KiB" 100 8 1048576 --pattern sequential
  row "1 MiB write, depth 8" 0 8 1048576 --pattern sequential
  row "1 MiB read, depth 8" 100 8 1048576 --pattern sequential
  echo
}

start() { # further options of local-cluster.sh up
  export SP_CONFIG=$dir/cluster/sp.toml
  cluster up --clear-data --nodes 3 --disks 1 --size "${size:-1536M}" --port-base $((20000 + RANDOM % 12000)) --devices "$dir/dev" "$@" >/dev/null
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
  token=$(cat "$dir/cluster/token")
  for ((i = 0; i < $1; i++)); do
    ((i == 0)) || echo next
    printf 'url = "http://127.0.0.1:%s/ctrl/1.0/VolumeCreate"\nheader = "Authorization: Storpool v1:%s"\nheader = "Content-Type: application/json"\n' "$port" "$token"
    printf 'data = "{\\"name\\":\\"many%d\\",\\"size\\":4194304,\\"template\\":\\"demo\\"}"\noutput = "/dev/null"\n' "$i"
  done >"$work/requests"
  from=$(date +%s%N)
  curl --silent --config "$work/requests"
  awk -v count="$1" -v ns="$(($(date +%s%N) - from))" 'BEGIN { printf "%d volumes are created in %.2f ms each\n", count, ns / 1e6 / count }'
}

cat <<END
# Benchmarks

\`make bench\` makes these figures: one run on one machine, at commit $(git -C "$root" rev-parse --short HEAD 2>/dev/null || echo unknown).
$(nproc) cores ($(sed -n 's/^model name[^:]*: //p' /proc/cpuinfo | head -1)), Linux $(uname -r), $(awk '/MemTotal/ { printf "%.0f GiB", $2 / 1048576 }' /proc/meminfo) of memory.
Compare only figures of one run: the speed of such a machine changes by the hour.

END
if [ -n "$peers" ]; then
  printf '%s\n\n' "$peers"
elif [ -z "${KEEP:-}" ]; then
  section "Beside other block storage" "This run had no peer. \`make bench VITASTOR=FOLDER\` and \`PEER=\"ceph nbdkit tgt\"\` name some."
fi
mkdir -p "$work/tmpfs" && dir=$work/tmpfs
section "Disks in files" "Three servers with a disk each, three copies, on loopback (\`sp-bench\`). The *skeleton* has the same processes, connections and bytes, with CRC-64 and one copy into memory, and does nothing else. Its figures stand beside those of the servers and the client; a ratio is ours divided by its."
start
rows "files on tmpfs"
cluster down >/dev/null
dir=$(mktemp -d "${DISK_DIR:-${TMPDIR:-/tmp}}/sp-bench.XXXXXX")
start
rows "files of $(df --output=fstype "$dir" | tail -1) through io_uring"
cluster down >/dev/null
rm -rf "$dir" && dir=$work
section "Disks in memory" "The same rows with disks that the servers map into their memory. No request goes to the kernel's storage, so these figures show the cost of the network and of our own code. They compare with no other system."
start --memory
rows "disks in memory"
depth_1 "disks in memory"
echo "\`\`\`"
sp-bench bench --yes --reads 0 --time "${seconds}s" 2>/dev/null
echo "\`\`\`"
echo
cluster down >/dev/null
# A disk has room for an object for each 256 KiB of it.
size=3G places=40000 start --memory --others 14
command -v curl >/dev/null || { echo "curl is missing: apt-get install curl" >&2 && exit 1; }
section "Many volumes, many clients" "\`volumes_bench\`: volumes with light load each, then clients beside a greedy one. Disks in memory."
echo "\`\`\`"
many "${VOLUMES:-10000}"
volumes_bench volumes "${VOLUMES:-10000}" "$seconds"
volumes_bench clients "${CLIENTS:-1000}" "$seconds"
echo "\`\`\`"
echo
cluster down >/dev/null
section "What a write costs a drive" "\`write_bench\`: random writes of 4 KiB to one store of 16 GiB, with the proportions of 1 TiB."
write_bench "memory:$work/write.disk"
echo
section "Parts by themselves" "\`io_bench\` has the floors of this machine, \`sim_bench\` the simulator, \`store_bench\` a store on a disk in memory, \`index_bench\` one disk of ${INDEX_GIB:-64} GiB."
echo '```'
[ -n "${SKIP_FLOORS:-}" ] || { io_bench "${DISK_DIR:-${TMPDIR:-/tmp}}"; sim_bench; }
erasure_bench
store_bench "$work/store.disk"
index_bench "$work/index.disk" "${INDEX_GIB:-64}"
echo '```'
echo
if [ "$(id -u)" -eq 0 ]; then
  section "Failures" "\`failure.sh\`: each node in a network namespace of its own, disks in memory."
  SECONDS_EACH=$((seconds > 6 ? seconds : 6)) "$root/tests/bench/failure.sh"
  echo
fi
section "Snapshots" "\`snapshot_bench.sh\`"
SECONDS_EACH=$seconds "$root/tests/bench/snapshot_bench.sh"
echo
section "Copies of the state" "\`state_bench.sh\`"
"$root/tests/bench/state_bench.sh"
echo
section "Limits and neighbours" "\`limits_bench.sh\`: disks in memory."
SECONDS_EACH=$seconds "$root/tests/bench/limits_bench.sh"
echo
section "NVMe/TCP and iSCSI" "\`targets.sh\`"
"$root/tests/bench/targets.sh"
echo
section "Metrics" "\`scrape.sh\`"
SECONDS_EACH=$seconds "$root/tests/bench/scrape.sh"

section "Scrubbing" "\`scrub.sh\`"
"$root/tests/bench/scrub.sh"
echo
section "Recovery points" "\`care_bench.sh\`, and \`dr_bench.sh\` for a fail-over."
"$root/tests/bench/care_bench.sh"
echo
if [ "$(id -u)" -eq 0 ]; then
  "$root/tests/bench/dr_bench.sh"
  echo
fi
section "Other sites" "\`sites_bench.sh\`"
"$root/tests/bench/sites_bench.sh"
echo
section "Streams, images and moves" "\`stream_bench.sh\`"
"$root/tests/bench/stream_bench.sh" "${DISK_DIR:-${TMPDIR:-/tmp}}"
echo
"$root/tests/bench/stream_bench.sh"
echo
section "Size" "\`size_bench.sh\` fills disks with objects and makes many disk sets, \`names_bench.sh\` many volumes and snapshots."
"$root/tests/bench/size_bench.sh"
echo
"$root/tests/bench/names_bench.sh" "${NAMES:-10000}"
echo
section "Series" "\`series.sh\`: both series as \`sp-watch\` runs them. Cores and GB are reckoned from CPU time and bytes a sample."
"$root/tests/bench/series.sh"
if [ "$(id -u)" -eq 0 ]; then
  echo
  section "Ways to attach" "\`attach_bench.sh\`: fio on the device or socket, \`sp-bench\` for the client library."
  SECONDS_EACH=$seconds "$root/tests/bench/attach_bench.sh"
  echo
  section "Sockets for virtual machines" "\`vhost_bench.sh\`: \`sp-bench\` is the guest, so no figure has the cost of a guest's exits."
  "$root/tests/bench/vhost_bench.sh"
  echo
  section "Polling and threads of sp-block" "\`threads_bench.sh\`: \`sp-bench\` is the guest, and the disks are in memory."
  "$root/tests/bench/threads_bench.sh"
  echo
  section "Direct writes" "\`direct_write_bench.sh\`: three servers on loopback, with disks in memory."
  "$root/tests/bench/direct_write_bench.sh"
  echo
  "$root/packaging/deps.sh" rt-tests >&2
  section "Networks" "\`networks_bench.sh\`: nodes in network namespaces, with disks in memory."
  printf '| case | result |\n|---|---|\n'
  for part in switch faults flaps loss single spread calm; do "$root/tests/bench/networks_bench.sh" $part; done
  echo
  section "Members of a system" "\`members_bench.sh\`: two clusters of three nodes on loopback, with disks in memory."
  printf '| case | median (least to most) |\n|---|---|\n'
  MOVES=30 TURNS=30 ROUNDS=5 "$root/tests/bench/members_bench.sh"
fi

# Only a run that has come to its end changes the page.
if [ -n "${KEEP:-}" ]; then
  exec >&3
  wait "$copier"
  awk -f "$root/tests/bench/kept_sections.awk" "$work/page" "$root/tests/bench/RESULTS.md" >"$work/whole"
  cp "$work/whole" "$root/tests/bench/RESULTS.md"
fi
