# shellcheck shell=bash
# peer_turns.sh, sourced by peers.sh: runs one load on one system, and counts what it costs.
# shellcheck disable=SC2034,SC2154 # what peers.sh sets and uses

front_end='' remove_device=()

start_front_end() { # command...
  : >"$work/front-end" # before the caller reads it
  setsid "$@" >"$work/front-end" 2>>"$work/log" </dev/null &
  front_end=$!
}
end_process() { { kill "$1" && wait "$1"; } 2>/dev/null || true; }
stop_front_end() {
  "${remove_device[@]}"
  [ -z "$front_end" ] || end_process "$front_end"
  front_end='' remove_device=()
}
use_device() { generator=by_fio engine=(--ioengine=io_uring --direct=1 --filename="$1"); }

services_of() { # system
  if [ "$1" = peer ]; then echo "${daemons[*]}"; else cat "$disks/$1"/run/*.pid; fi
}
counters() { # system
  /usr/bin/python3 -S "$root/tests/bench/peer_counters.py" "$disks" \
    "$(services_of "$1") $front_end" "$(cat "$disks"/*/run/*.pid)"
}

# A generator takes percent of reads, depth and block. It prints operations a second, the median and
# the p99 in us, and its own CPU us for each operation. With $is_empty it ends after one operation.
by_sp_bench() {
  local pattern=random length=(--ramp "${ramp_ms}ms" --time "${turn_ms}ms")
  [ "$3" -eq 4096 ] || pattern=sequential
  [ -z "${is_empty:-}" ] || length=(--ramp 0s --operations 1)
  sp-bench "${engine[@]}" "${spin[@]}" --yes --no-verify --format=tsv "${length[@]}" --reads "$1" --depth "$2" \
    --block "$3" --pattern $pattern 2>>"$work/log" | awk -F'\t' '
      $1 == "read" || $1 == "write" { rate += $3; if ($2 > 0) { median = $6; tail = $7 } }
      $1 == "client" { client = $2 }
      END { print rate + 0, median + 0, tail + 0, client + 0 }'
}
by_fio() { # its own usr_cpu and sys_cpu leave out the threads of librbd
  # shellcheck disable=SC2016 # for the shell that fio starts
  local stat='cat /proc/$PPID/stat' pattern=randrw client
  local length=(--time_based --ramp_time="${ramp_ms}ms" --runtime="${turn_ms}ms")
  [ "$3" -eq 4096 ] || pattern=rw
  [ -z "${is_empty:-}" ] || length=(--io_size="$3")
  (cd "$work" && quietly fio --name=bench "${engine[@]}" "${length[@]}" --rw=$pattern \
    --rwmixread="$1" --iodepth="$2" --bs="$3" --size="${size}M" --randrepeat=0 --norandommap \
    --lat_percentiles=1 --clat_percentiles=0 --exec_prerun="$stat" --exec_postrun="$stat" \
    --output-format=json --output=fio)
  client=$(sed 's/.*) //' "$work"/bench.{pre,post}run.txt |
    awk -v hz="$(getconf CLK_TCK)" '{ ticks = $12 + $13 - ticks } END { print ticks * 1e6 / hz }')
  sed -n '/^{/,$p' "$work/fio" | jq -r --argjson cpu "$client" --argjson ms $((turn_ms + ramp_ms)) '
    .jobs[0] | (.read.iops + .write.iops) as $rate |
    (if .write.total_ios > 0 then .write else .read end).lat_ns.percentile as $ns |
    [$rate, $ns["50.000000", "99.000000"] / 1000, $cpu / ($rate * $ms / 1000)] | join(" ")'
}

# turn and rest print lines for peer_table.py.
turn() { # system/client/way, load, volume
  local system client way reads depth block before result generator engine
  IFS=/ read -r system client way <<<"$1"
  IFS='|' read -r _ reads depth block <<<"$2"
  if [ "$system" = peer ]; then
    "attach_$peer" "$way" "$client"
  else
    use_cluster "$system" "$client"
    attach_ours "$way" "$3"
  fi
  before=$(counters "$system")
  result=$("$generator" "$reads" "$depth" "$block")
  echo "$1|$2|$result|$before|$(counters "$system")"
  stop_front_end
}

rest() { # system...
  local system
  local -A before
  for system in "$@"; do before[$system]=$(counters "$system"); done
  sleep 1
  for system in "$@"; do
    echo "$system//|rest|0|0|0|0 0 0 0|${before[$system]}|$(counters "$system")"
  done
}
