#!/usr/bin/env bash
# targets.sh: what sp-nvmf and sp-iscsi cost, beside Debian's tgt and qemu-nbd in the same run. Prints a table in Markdown.
#
# Ours serve a volume of three copies on a local cluster, and a null device; the peers serve one file. Disks and file are on tmpfs, connections are TCP on
# loopback, places are taken in order. `qemu-img bench` makes the load of iSCSI and NBD, targets_bench that of NVMe/TCP, sp-bench that of the client library.
# CPU is user and system time of the target's process for each operation; ours includes the client library, and not the servers.
# qemu-nbd has a unix socket, which favours it: over TCP it stalls when several requests are open.
# tgt is left out unless it is installed (tgt, qemu-block-extra). SCALE=1: so many times the operations.
set -euo pipefail
shopt -s inherit_errexit
root=$(cd "$(dirname "$0")/../.." && pwd)
build=$(cd "$root" && realpath -m "${BUILD:-build}")
ninja -C "$build" --quiet targets_bench >&2
export PATH=$build/bin:$build/tests/bench:$PATH:/usr/sbin SP_NODE=1
port=$((20000 + RANDOM % 10000)) size_mib=256
work=$(mktemp -d /dev/shm/sp-targets.XXXXXX)
pids=()
finish() {
  [ $? -eq 0 ] || tail -n 5 "$work/log" >&2
  [ "${#pids[@]}" -eq 0 ] || kill -9 "${pids[@]}" 2>/dev/null || true
  wait 2>/dev/null
  "$root/examples/local-cluster.sh" down --dir "$work/cluster" >/dev/null 2>&1 || true
  rm -rf "$work"
}
trap finish EXIT
launch() { # sets pid
  "$@" >>"$work/log" 2>&1 </dev/null &
  pid=$!
  pids+=("$pid")
}
await() {
  for _ in $(seq 100); do
    ! timeout 20 "$@" >>"$work/log" 2>&1 || return 0
    sleep 0.1
  done
  return 1
}
cpu_ticks() { sed 's/.*) //' "/proc/$1/stat" | awk '{ print $12 + $13 }'; } # of threads that have ended, too

# Loads: count, depth, bytes, read or write. They print the line "Run completed in SECONDS seconds."
by_qemu() {
  local writes=()
  [ "$4" = read ] || writes=(-w --pattern=1)
  timeout 300 qemu-img bench -f raw -t none -c "$1" -d "$2" -s "$3" "${writes[@]}" "$image"
}
by_nvmf() { targets_bench load "$address" "$subsystem" "$@"; }
by_library() {
  sp-bench plain --yes --format=tsv --ramp 0s --time 10m --operations "$1" --depth "$2" --block "$3" --pattern sequential \
    --reads "$([ "$4" = read ] && echo 100 || echo 0)" 2>>"$work/log" |
    awk -F'\t' -v kind="$4" '$1 == kind { print "Run completed in", $2 / $3 } $1 == "client" { print "cpu", $2 }'
}

loads=("20000 1 4096 read" "100000 32 4096 read" "10000 1 4096 write" "50000 32 4096 write" "5000 8 131072 read" "2000 8 131072 write")
measure() { # name, load; of the process $pid, or none
  local row="| $1 |" load count depth bytes kind from=0 to=0 output
  "$2" $((size_mib * 8)) 8 131072 write >/dev/null
  for load in "${loads[@]}"; do
    read -r count depth bytes kind <<<"$load"
    count=$((count * ${SCALE:-1}))
    [ -z "$pid" ] || from=$(cpu_ticks "$pid")
    output=$("$2" "$count" "$depth" "$bytes" "$kind")
    [ -z "$pid" ] || to=$(cpu_ticks "$pid")
    row+=$(awk -v count="$count" -v depth="$depth" -v cpu="$(((to - from) * 1000000 / $(getconf CLK_TCK)))" '
      /^Run completed/ { seconds = $4 }
      /^cpu/ { cpu = $2 * count }
      END { printf(depth == 1 ? " %.0f us, %.1f |" : " %.0f/s, %.1f |", depth == 1 ? seconds * 1e6 / count : count / seconds, cpu / count) }' <<<"$output")
  done
  echo "$row"
}

"$root/examples/local-cluster.sh" up --clear-data --dir "$work/cluster" --nodes 3 --disks 1 --size $((8 * size_mib))M --port-base "$port" --devices "$work/dev" >"$work/log"
export SP_CONFIG=$work/cluster/sp.toml
head -c "${size_mib}M" /dev/zero >"$work/file"
echo "| time of one, or rate; CPU us of each | 4 KiB read, depth 1 | depth 32 | 4 KiB write, depth 1 | depth 32 | 128 KiB read, depth 8 | write |"
echo "|---|---|---|---|---|---|---|"

sp-volume create plain --size "${size_mib}M" --template demo >/dev/null
# The disks are sparse files, in which the first write to a place costs more. So fill them once.
by_library $((64 * size_mib)) 8 131072 write >/dev/null
pid=
measure "the client library alone" by_library

port=$((port + 500))
for protocol in nvmf iscsi; do
  address=127.0.0.1:$((++port))
  launch "sp-$protocol"
  {
    sp-volume create "$protocol" --size "${size_mib}M" --template demo
    sp-target add-group "$protocol" --protocol "$protocol"
    sp-target add-portal "$protocol" "$address" --node 1
    sp-target export "$protocol" --group "$protocol" --all-hosts
  } >>"$work/log" 2>&1
  subsystem=$(sp-target exports --json | jq -r --arg volume "$protocol" '.[] | select(.volume == $volume).name')
  for device in "three copies" "null device"; do
    if [ "$device" = "null device" ]; then
      address=127.0.0.1:$((++port)) subsystem=$([ $protocol = nvmf ] && echo nqn || echo iqn).2026-01.internal.sp:null
      launch targets_bench null "$protocol" "$address"
    fi
    image=iscsi://$address/$subsystem/0
    await bash -c ": </dev/tcp/${address/://}"
    measure "sp-$protocol, $device" "$([ $protocol = nvmf ] && echo by_nvmf || echo by_qemu)"
  done
done

if command -v tgtd >/dev/null; then
  export TGT_IPC_SOCKET=$work/tgt
  launch tgtd -f --iscsi "portal=127.0.0.1:$((++port))"
  await tgtadm --lld iscsi --tid 1 --op new --mode target --targetname iqn.2000-01.localhost:bench
  tgtadm --lld iscsi --tid 1 --op new --mode logicalunit --lun 1 --backing-store "$work/file"
  tgtadm --lld iscsi --tid 1 --op bind --mode target --initiator-address 127.0.0.1
  image=iscsi://127.0.0.1:$port/iqn.2000-01.localhost:bench/1
  measure "tgt $(tgtd --version), one file" by_qemu
fi

launch qemu-nbd --persistent --format raw --socket "$work/nbd" "$work/file"
image="nbd+unix:///?socket=$work/nbd"
await qemu-img info "$image"
measure "qemu-nbd $(qemu-nbd --version | awk 'NR == 1 { print $2 }'), one file" by_qemu
