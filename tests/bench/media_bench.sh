#!/usr/bin/env bash
# media_bench.sh: hard disks with and without journals beside flash, small writes beside large ones,
# and rebuilds on hard disks. Three servers, each with one modelled drive of each kind
# (lib/platform/io/timed_disk.h). Prints Markdown.
# SECONDS_EACH=4. PARTS="journal bulk rebuild aged": what is measured.
# shellcheck disable=SC1091,SC2034,SC2154 # what three_servers.sh has
set -euo pipefail
shopt -s inherit_errexit
. "$(dirname "$0")/three_servers.sh"
seconds=${SECONDS_EACH:-4} volume_mib=256

load() { sp-bench "$@" --yes --no-verify --format=tsv --ramp 0s; }
fill() { load "$1" --reads 0 --pattern sequential --block 1M --depth 8 --time 10m --operations "$2" >/dev/null; }
writes() { # column, options of sp-bench...
  load "${@:2}" --reads 0 --time "${seconds}s" | awk -F'\t' -v column="$1" '$1 == "write" { print $column }'
}
median_us() { writes 6 "$1" --depth 1; }
deep_rate() { writes 3 "$1" --depth 32; }
large_rate() { writes 3 "$1" --pattern sequential --block 1M --depth "${2:-8}"; }
row() { awk -v name="$1" -v a="$2" -v b="$3" 'BEGIN { printf "| %s | %.0f | %.0f | %.3g |\n", name, a, b, b / a }'; }
now_ms() { echo $(($(now_us) / 1000)); }
healthy() { sp-status --wait healthy --timeout 5m >/dev/null; }

set_journals() { # on or none
  local node
  for node in 1 2 3; do
    sp-disk journal "${node}02" "$([ "$1" = none ] && echo none || echo "model-flash:$work/journal$node")" \
      --timeout 5m >/dev/null
  done
}

begin_models() {
  local node
  cluster up --nodes 3 --disks 2 --size 768M --memory --clear-data >/dev/null
  cluster stop all >/dev/null
  sed -i 's|"memory:\([^"]*01\)"|"model-flash:\1"|; s|"memory:\([^"]*02\)"|"model-hdd:\1"|' "$SP_CONFIG"
  for node in 1 2 3; do sp-disk-init --as-journal --size 33M "$work/journal$node" >/dev/null; done
  cluster start all >/dev/null
  healthy
  sp-placement add flash 101 201 301 >/dev/null
  sp-placement add hdd 102 202 302 >/dev/null
  sp-template create flash --place-all flash >/dev/null
  sp-template create hdd --place-all hdd >/dev/null
  sp-template create hybrid --place-all hdd --place-tail flash >/dev/null
  healthy
}

create() { # volume, template, MiB
  sp-volume create "$1" --size "$3M" --template "$2" >/dev/null
  fill "$1" "$3"
}
delete() { sp-volume delete "$1" "$1" --now >/dev/null; }

measure_journal() {
  local plain_median plain_rate plain_large
  create on-flash flash $volume_mib
  create hybrid hybrid $volume_mib
  plain_large=$(large_rate hybrid) plain_median=$(median_us hybrid) plain_rate=$(deep_rate hybrid)
  set_journals on
  row "hybrid, 1 MiB writes a second: without; with journals" "$plain_large" "$(large_rate hybrid)"
  median=$(median_us hybrid) rate=$(deep_rate hybrid)
  row "hybrid, 4 KiB write, median us: without; with journals" "$plain_median" "$median"
  row "the same: all flash; hybrid with journals" "$(median_us on-flash)" "$median"
  row "hybrid, 4 KiB writes a second, depth 32: without; with journals" "$plain_rate" "$rate"
  row "the same: all flash; hybrid with journals" "$(deep_rate on-flash)" "$rate"
  set_journals none
  delete on-flash
  delete hybrid
}

# The free slots of an aged disk are scattered.
measure_aged() {
  local plain_rate
  set_journals on
  create aged hybrid 864
  load aged --reads 0 --depth 64 --time 10m --operations 150000 >/dev/null
  rate=$(deep_rate aged)
  set_journals none
  row "the same, aged and 80 % full: without; with journals" "$(deep_rate aged)" "$rate"
  delete aged
}

measure_bulk() {
  local alone
  create small flash 64
  create large flash $volume_mib
  alone=$(large_rate large 32)
  seconds=$((seconds + 1)) large_rate large 32 >"$work/large" &
  sleep 0.5
  median=$(median_us small)
  wait $!
  row "flash, 4 KiB write, median us: alone; beside 32 writes of 1 MiB" "$(median_us small)" "$median"
  row "these writes of 1 MiB a second: alone; beside the small ones" "$alone" "$(<"$work/large")"
  delete small
  delete large
}

# Returns when the new disk is up.
replace_hard_disk() {
  local path
  path=$(grep -o 'model-hdd:[^"]*302' "$SP_CONFIG")
  cluster stop 3 --only serve >/dev/null
  sp-disk-init --id 302 --sparse --force-overwrite cluster-disk "${path#*:}" >/dev/null
  cluster start 3 --only serve >/dev/null
  until sp-disk show 302 >/dev/null 2>&1; do sleep 0.05; done
}

rebuild_ms() {
  local begun
  sleep 2
  replace_hard_disk
  begun=$(now_ms)
  healthy
  echo $(($(now_ms) - begun))
}

# Each disk set costs a few writes, however little it holds. That time is subtracted.
measure_rebuild() {
  local alone empty_ms
  empty_ms=$(rebuild_ms)
  create cold hdd 512
  alone=$(median_us cold)
  replace_hard_disk
  row "hard disks, 4 KiB write, median us: alone; during a rebuild" "$alone" "$(median_us cold)"
  healthy
  fill cold 512
  row "MB a second: of the hard disk; of its rebuild" 200 $((512 * 1049 / ($(rebuild_ms) - empty_ms)))
  delete cold
}

begin_models
printf '| first; second | first | second | ratio |\n|---|---|---|---|\n'
for part in ${PARTS:-journal aged bulk rebuild}; do "measure_$part"; done
