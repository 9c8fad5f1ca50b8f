#!/usr/bin/env bash
# backup_bench.sh: sp-backup to a directory, beside the pipe through zstd and beside rclone alone, best of three. The data compresses to about half. Then
# the upload after 1 % of the blocks have changed, and the memory for two sizes of volume. Prints Markdown. SIZE_MIB=2560.
# shellcheck disable=SC1091,SC2154 # what one_cluster.sh sets
set -euo pipefail
shopt -s inherit_errexit # a copy that fails must not give a figure
size=${SIZE_MIB:-2560}
. "$(dirname "$0")/../system/one_cluster.sh"
cluster up --nodes 1 --disks 1 --size $((3 * size + 512))M >/dev/null
cd "$dir"
printf '[store:vault]\npath = %s\n' "$dir/store" | sp-backup store set vault - >/dev/null
printf '[volumecare]\nmode = primary\nremote = vault\n[policy:gold]\nevery = 1d\nlast = 9\n[template:*]\npolicy = gold\n' | sp-vcctl config set - >/dev/null

write() { # volume, option of fio...; then takes a point
  sp-attach "$1" --socket "$dir/nbd" >attach.log 2>&1 &
  wait_for '[ -S nbd ]'
  fio --name=write --ioengine=nbd --uri="nbd+unix:///?socket=$dir/nbd" --iodepth=8 --refill_buffers "${@:2}" >fio.log
  kill $!
  wait $! || true
  rm -f nbd
  sp-vcctl take "$1" >/dev/null
}
fill() { # volume, MiB
  sp-volume create "$1" --size "$2M" --template demo >/dev/null
  write "$1" --rw=write --bs=1M --size="$2M" --buffer_compress_percentage=50 --buffer_compress_chunk=4k
}
declare -A best
timed() { # name, command line: keeps the best rate
  local began=${EPOCHREALTIME/./} rate
  eval "$2" >timed.log 2>&1
  rate=$((size * 1000000 / (${EPOCHREALTIME/./} - began)))
  [ "$rate" -le "${best[$1]:-0}" ] || best[$1]=$rate
}
delete_copies() {
  sp-snap list --format=tsv --no-header | cut -f1 | grep -E '^(vault:|piped)' | xargs sp-snap delete --yes --now >/dev/null
  looks=6000 wait_for "sp-volume space --total --json | jq -e '.storedSize < $size * 1.2 * 1048576' >/dev/null"
}
peak() { # argument of sp-backup...: the most MiB of the command, and of the command with its rclones
  sp-backup "$@" >/dev/null &
  local process=$! child
  while [ -e /proc/$process/smaps_rollup ]; do
    for child in $process $(pgrep -P $process); do grep -s '^Pss:' "/proc/$child/smaps_rollup" || true; done | awk '{ sum += $2; if (NR == 1) own = $2 } END { print own + 0, sum + 0 }'
    sleep 0.05
  done >memory
  wait $process
  awk '$1 > own { own = $1 } $2 > all { all = $2 } END { printf "%d | %d", own / 1024, all / 1024 }' memory
}
row() { # title, names of the rates: ours, the pipe, rclone
  echo "| $1 | ${best[$2]} | ${best[$3]} | ${best[$4]} | $((100 * best[$2] / (best[$3] < best[$4] ? best[$3] : best[$4]))) % |"
}

fill large "$size"
snapshot=$(sp-snap list --format=tsv --no-header | cut -f1)
for _ in 1 2 3; do
  timed send "sp-snap send $snapshot | zstd >stream.zst && sync stream.zst"
  timed put 'rclone -q copyto stream.zst copy.zst && sync copy.zst'
  timed run 'sp-backup run vault large'
  timed receive 'zstd -dc stream.zst | sp-snap receive piped'
  delete_copies
  timed get 'rclone -q cat copy.zst | cat >/dev/null'
  timed fetch 'sp-backup fetch vault large --full'
  delete_copies
  rm stream.zst copy.zst
  sp-backup delete vault large all --yes >/dev/null
done
echo "| $size MiB | sp-backup, MiB/s | sp-snap and zstd | rclone alone | of the slower |"
echo "|---|---|---|---|---|"
row backup run send put
row restore fetch receive get

fill small $((size / 10))
echo
echo "| volume, MiB | memory of run, MiB | with rclone | of fetch | with rclone |"
echo "|---|---|---|---|---|"
for volume in small:$((size / 10)) "large:$size"; do
  echo "| ${volume#*:} | $(peak run vault "${volume%:*}") | $(peak fetch vault "${volume%:*}" --full) |"
done

stored() { find store -type f -printf '%s\n' | awk '{ sum += $1 } END { printf "%.0f", sum }'; }
before=$(stored)
write large --rw=randwrite --bs=4k --size="${size}M" --number_ios=$((size * 256 / 100))
sp-backup run vault large >/dev/null
echo
echo "| changed blocks, which do not compress | uploaded |"
echo "|---|---|"
awk -v bytes=$(($(stored) - before)) -v size="$size" 'BEGIN { printf "| 1 %% of the volume | %.3f %% |\n", 100 * bytes / size / 1048576 }'
