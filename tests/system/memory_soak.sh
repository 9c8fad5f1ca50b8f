#!/usr/bin/env bash
# memory_soak.sh: for MINUTES (120) a volume is written, discarded and read while it is coded, snapshots rotate, clones come and go,
# and the volume moves between two templates. The memory of every process is sampled after each round (PAUSE seconds apart, 5).
# It fails unless each levels off: the median of the last quarter may exceed that of the third quarter by 2 %, or by 512 KiB.
# SAMPLES=FILE keeps the samples: seconds, process, KiB.
# shellcheck disable=SC1091,SC2154 # what one_cluster.sh sets
set -euo pipefail
# On huge pages a heap grows in steps of 2 MiB. One step exceeds the limit, and a leak shows nothing between two steps.
if grep -q '^THP_enabled:.1' /proc/$$/status; then
  exec python3 -c 'import ctypes, os, sys
PR_SET_THP_DISABLE = 41
if ctypes.CDLL(None).prctl(PR_SET_THP_DISABLE, *map(ctypes.c_ulong, (1, 0, 0, 0))):
    sys.exit("the kernel refuses to switch huge pages off")
os.execv(sys.argv[1], sys.argv[1:])' "$0" "$@"
fi
. "$(dirname "$0")/one_cluster.sh"
minutes=${MINUTES:-120} pause=${PAUSE:-5} samples=${SAMPLES:-$dir/samples}
[[ $minutes =~ ^[1-9][0-9]*$ ]] || fail "MINUTES is a whole number above 0, not '$minutes'"
leave() { [ ! -f "$dir/attach.pid" ] || kill "$(cat "$dir/attach.pid")" 2>/dev/null; }
objects=16 snapshots_kept=4 rounds_per_move=12
templates=(demo other)

# Resident memory, without the pages of programs and libraries, which the kernel drops and reads again as it likes.
sample() { # seconds
  local file process
  for file in "$dir"/cluster/run/*.pid "$dir/attach.pid"; do
    process=$(basename "$file" .pid)
    awk -v head="$1 $process" '/^(RssAnon|RssShmem|VmSwap):/ { kib += $2 } END { if (kib) print head, kib; else exit 1 }' \
      "/proc/$(cat "$file")/status" || fail "$process has ended"
  done >>"$samples"
}
attach_new() { # volume, size, template
  at="nbd+unix:///$1?socket=$dir/$1.sock"
  sp-volume create "$1" --size "$2" --template "$3" >/dev/null
  sp-attach "$1" --socket "$dir/$1.sock" >"$dir/attach.log" 2>&1 &
  echo $! >"$dir/attach.pid"
  wait_for "qemu-img info '$at' >/dev/null 2>&1"
}
load() { # round
  local pattern=$(($1 % 250 + 1)) first=$((RANDOM % (objects * 4 - 12))) commands=() i
  # Only objects that follow each other make a stripe.
  for i in 0 4 8 12; do
    commands+=(-c "write -P $pattern $((RANDOM % (objects * 1024) * 4))k 4k" -c "write -P $pattern $((first + i))M 512k")
  done
  commands+=(-c "write -P $pattern ${first}M 512k" -c "read -P $pattern ${first}M 512k" -c "read $((RANDOM % (objects * 4)))M 1M")
  qemu-io -f raw -d unmap "${commands[@]}" -c "discard $((RANDOM % (objects * 16) * 256))k 256k" "$at" >"$dir/io.log" 2>&1 ||
    fail "round $1: I/O failed"
}
# Each disk set remembers its newest writes, up to a limit. The rounds alone would need many hours to reach it in all sets.
fill_sets() { # template
  local wide=1024 writes_each=128
  attach_new "wide-$1" $((wide * 4))M "$1"
  qemu-img bench -f raw -w --pattern 1 -s 4k -S 4M -d 32 -c $((wide * writes_each)) "$at" >"$dir/io.log" 2>&1 || fail "cannot fill the sets of $1"
  leave
  wait "$(cat "$dir/attach.pid")"
  sp-volume delete "wide-$1" --now --yes >/dev/null
}
is_moving() { [ -n "$(sp-volume moving --format=tsv --no-header)" ]; }
median() { # process, from second, to second
  awk -v p="$1" -v from="$2" -v to="$3" '$2 == p && $1 >= from && $1 < to { print $3 }' "$samples" | sort -n |
    awk '{ kib[NR] = $1 } END { print NR ? kib[int((NR + 1) / 2)] : 0 }'
}

cluster up --nodes 4 --disks 1 --size 1G >/dev/null
# With its default size, the cache of the slot table fills for 1000 rounds, and looks like a leak.
sed -i '/^\[node\..*\.server\./a table_memory = "1M"' "$SP_CONFIG"
cluster stop all --only serve >/dev/null
cluster start all >/dev/null
sp-status --wait healthy --timeout 60s >/dev/null
sp-placement add other 101 201 301 401 >/dev/null
sp-template create other --place-all other >/dev/null
for template in "${templates[@]}"; do sp-template update "$template" --erasure 2+2 --erasure-after 2s >/dev/null; done
for template in "${templates[@]}"; do fill_sets "$template"; done
attach_new v $((objects * 4))M demo
qemu-io -f raw -c "write -P 1 0 $((objects * 4))M" "$at" >/dev/null

: >"$samples"
begun=$SECONDS length=$((minutes * 60)) round=0 moves=0 taken=0 coded=0 snapshots=()
while [ $((SECONDS - begun)) -lt "$length" ]; do
  round=$((round + 1))
  load "$round"
  if ! is_moving; then
    if [ $((round % rounds_per_move)) -eq 0 ]; then
      [ "$(sp-template status --json | jq '[.[].erasure.coded // 0] | add')" -eq 0 ] || coded=$((coded + 1))
      # A move leaves snapshots where they are. Without them the disks hold as much after each move.
      [ "${#snapshots[@]}" -eq 0 ] || sp-snap delete "${snapshots[@]}" --now --yes >/dev/null
      snapshots=() moves=$((moves + 1))
      sp-volume move v --template "${templates[moves % 2]}" >/dev/null
    else
      sp-snap create "v@s$round" >/dev/null
      snapshots+=("v@s$round") taken=$((taken + 1))
      if [ $((round % 3)) -eq 0 ]; then
        sp-snap clone "v@s$round" "c$round" >/dev/null
        sp-volume delete "c$round" --now --yes >/dev/null
      fi
      if [ "${#snapshots[@]}" -gt "$snapshots_kept" ]; then
        sp-snap delete "${snapshots[0]}" --now --yes >/dev/null
        snapshots=("${snapshots[@]:1}")
      fi
    fi
  fi
  sleep "$pause"
  sample $((SECONDS - begun))
done

echo "$round rounds, $taken snapshots, $moves moves; data were coded before $coded of the moves"
printf '%-10s %10s %10s %10s %10s  (median KiB of each quarter)\n' process first second third last
growing=()
while read -r process; do
  quarters=()
  for i in 0 1 2 3; do quarters+=("$(median "$process" $((length * i / 4)) $((length * (i + 1) / 4)))"); done
  printf '%-10s %10s %10s %10s %10s\n' "$process" "${quarters[@]}"
  more=$((quarters[3] - quarters[2]))
  if [ "$more" -gt 512 ] && [ "$more" -gt $((quarters[2] / 50)) ]; then growing+=("$process"); fi
done < <(awk '{ print $2 }' "$samples" | sort -u)
if [ "$taken" -eq 0 ] || [ "$moves" -lt 2 ] || [ "$coded" -eq 0 ]; then fail "too few snapshots, moves or stripes to tell: raise MINUTES"; fi
[ "${#growing[@]}" -eq 0 ] || fail "memory still grows: ${growing[*]}"
echo "the memory of every process levels off"
