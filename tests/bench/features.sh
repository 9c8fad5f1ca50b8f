#!/usr/bin/env bash
# features.sh: each feature through each interface, as a ratio to a plain volume through the client
# library. Then import, export, backup and restore beside cp. Prints Markdown. docs/performance.md
# has the method.
#
#   ROWS="plain snapshots"   the rows (default: all); see `all_rows` below
#   WAYS="library socket"    the columns (default: all); see `all_ways` below
#   KINDS="read write"
#   TURNS=3, TURN_MS=200     of each cell
#   SEED=N                   draws the same sizes and offsets as the run that printed it
#   SMALL_KIB=N, DEPTH=32    of the small requests
#   OTHER=FOLDER             measures the programs in FOLDER/bin, and not those of our build
#   BUILD=build              the folder of our build
# shellcheck disable=SC1091,SC2034,SC2154 # what the sourced files use and set
set -euo pipefail
shopt -s inherit_errexit
export PATH=$PATH:/usr/sbin LC_ALL=C
root=$(cd "$(dirname "$0")/../.." && pwd)
build=$(cd "$root" && realpath -m "${BUILD:-build}")
ways_bench=$build/tests/bench/ways_bench
. "$root/tests/bench/arguments.sh"
. "$root/tests/bench/page.sh"
. "$root/tests/bench/peer_ours.sh"
. "$root/tests/bench/peer_systems.sh"
. "$root/tests/bench/peer_turns.sh"
. "$root/tests/bench/feature_rows.sh"
all_rows="plain snapshots clone limits move journals encrypted remote coded lost degraded copying"
all_ways="library vhost socket ublk nbd fuse nvmf iscsi"
check_words ROWS "$all_rows"
check_words WAYS "$all_ways"
check_words KINDS "read write"
for name in TURNS SMALL_KIB DEPTH; do check_number $name 1; done
check_number TURN_MS 20
check_number SEED 0
[ -x "$ways_bench" ] || refuse "there is no $ways_bench: run ninja -C $build ways_bench"
build=$(realpath -m "${OTHER:-$build}")
[ -x "$build/bin/sp-bench" ] || refuse "there is no sp-bench in $build/bin: run make, or give OTHER"
turns=${TURNS:-3} turn_ms=${TURN_MS:-200} seed=${SEED:-$RANDOM}
ramp_ms=$((turn_ms / 4)) port=$((20000 + RANDOM % 8000))

# The large volume is thin, and has its data far from its start. Sizes are in MiB.
RANDOM=$seed
drawn_kib=$((4 + RANDOM % 3 * 4))
declare -A request_kib=([small]=${SMALL_KIB:-$drawn_kib} [large]=$((512 + RANDOM % 129 * 4)))
declare -A depth=([small]=${DEPTH:-32} [large]=8)
declare -A data=([small]=$((24 + RANDOM % 3 * 4)) [large]=$((128 + RANDOM % 9 * 4)))
declare -A volume_size=([small]=${data[small]} [large]=$(((4 + RANDOM % 13) << 20)))
declare -A data_from=([small]=0 [large]=$((RANDOM * 64)))

ways='' lacking=''
for way in ${WAYS:-$all_ways}; do
  reason=$(lack_of "$way")
  if [ -z "$reason" ]; then ways+=" $way"; else lacking+=" No column for $way: $reason."; fi
done

work=$(mktemp -d /dev/shm/sp-features.XXXXXX)
disks=$work clusters=''
finish() {
  [[ $? =~ ^(0|130|143)$ ]] || tail -n 10 "$work/log" >&2 || true
  stop_front_end || true
  stop_ours
  rm -rf "$work"
}
trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM HUP

# Sets `target` to the first arguments of the load program.
open_way() { # way, volume
  local url
  case $1 in
    library | vhost)
      attach_ours "$1" "$2"
      target=(sp-bench "${engine[@]}")
      ;;
    socket)
      attach_ours "$1" "$2"
      target=(socket "$work/socket" "$2")
      ;;
    nvmf | iscsi)
      start_front_end sp-attach "$2" "--$1" "127.0.0.1:$((port + 90))"
      await grep -q :// "$work/front-end"
      url=$(sed -n 's,.*://\(.*\)/[0-9]*$,\1,p' "$work/front-end") # ADDRESS/NAME
      target=("$1" "${url%%/*}" "${url#*/}")
      ;;
    *)
      attach_ours "$1" "$2"
      target=(device "$folder/dev/$2" -)
      ;;
  esac
}

# Prints operations a second.
rate() { # read or write, size of the request, size of the volume
  local reads=0 block=$((request_kib[$2] << 10))
  local from=$((data_from[$3] << 20)) range=$((data[$3] << 20))
  [ "$1" = write ] || reads=100
  if [ "${target[0]}" = sp-bench ]; then
    "${target[@]}" --yes --no-verify --format=tsv --reads $reads --depth "${depth[$2]}" \
      --block $block --from $from --range $range --ramp "${ramp_ms}ms" --time "${turn_ms}ms" |
      awk -F'\t' -v kind="$1" '$1 == kind { print $3 }'
  else
    "$ways_bench" "${target[@]}" $reads "${depth[$2]}" $block $from $range "$ramp_ms" "$turn_ms"
  fi 2>>"$work/log"
}

# Prints lines for feature_table.py.
turn() { # row, column, way, name of the volumes, read or write
  local size request target engine generator result
  for size in small large; do
    open_way "$3" "$4-$size"
    for request in small large; do
      result=$(rate "$5" $request $size)
      echo "$1|$2|$5|$request|$size|$result"
    done
    stop_front_end
  done
}

# All reads come first, because writes hide snapshots and turn coded data into copies.
measure() { # title, name of the volumes, cluster
  local kind way
  for kind in ${KINDS:-read write}; do
    for _ in $(seq "$turns"); do
      use_cluster sp
      turn "$1" base library "base-$kind" "$kind"
      use_cluster "${3:-sp}"
      for way in $ways; do turn "$1" "$way" "$way" "$2" "$kind"; done
    done
  done >>"$work/turns"
  use_cluster sp
}

: >"$work/turns"
begin_cluster sp 896 --nodes 4
prepare_base
for row in $all_rows; do
  [[ " ${ROWS:-$all_rows} " == *" $row "* ]] || continue
  echo "features.sh: $row, after $SECONDS s ..." >&2
  "row_$row"
done
paragraph "SEED=$seed drew requests of ${request_kib[small]} and ${request_kib[large]} KiB." \
  "The small volume has ${data[small]} MiB. The large one has $((volume_size[large] >> 20)) TiB," \
  "with ${data[large]} MiB of data. Each figure is the median of its turns" \
  "($turns of $turn_ms ms).$lacking"
"$root/tests/bench/feature_table.py" <"$work/turns"
[ ! -e "$work/copying" ] || cat "$work/copying"
