#!/usr/bin/env bash
# make soak: works through the long checks of checks.tsv. Checks that failed or never passed come
# first, then those with the oldest pass. So each run continues where the last one stopped.
#   BUDGET=30m      start only checks whose estimate fits the remaining time (30m, 2h or 1h30m).
#                   A check that has started runs to its end. Default: no limit
#   ONLY="NAME..."  only these checks; a name may be a pattern such as 'guest-*'
#   LIST=1          print the checks and their last results, and run nothing
#   BUILD=FOLDER    the built programs (build). FOLDER/soak keeps results.tsv and NAME.log
#   CHECKS=FILE     another table
# These change the checks, but not their estimates: SEEDS (1000), FIRST (a random seed), FAULTS
# (60), SECONDS_LOAD (60), SNAPSHOTS (60), MINUTES (120, of "memory"), TIME (180 seconds for each
# fuzz target), JOBS, and OLD (a folder with the programs of the previous release).
# Exit codes: 0 no check failed, 1 a check failed, 2 wrong usage, 128 + N stopped by signal N.
set -euo pipefail
cd "$(dirname "$0")/../.."

table=${CHECKS:-tests/soak/checks.tsv} budget=${BUDGET:-} only=${ONLY:-} list=${LIST:-}
# A check may run make, or the test of this script.
unset CHECKS BUDGET ONLY LIST MAKEFLAGS MAKELEVEL MFLAGS
export BUILD=${BUILD:-build} JOBS=${JOBS:-$(nproc)} SEEDS=${SEEDS:-1000}
export FIRST=${FIRST:-$((RANDOM * 32768 + RANDOM + 1))}
folder=$(realpath -m "$BUILD/soak")
results=$folder/results.tsv
# Services leave the process group of their check, but they keep this variable.
mark=SP_SOAK_$(cksum <<<"$folder" | cut -d' ' -f1)=1
cleanup_limit_seconds=90

names=() budget_minutes='' running='' group=''
declare -A minutes memory_gib needs commands outcome last_result last_time last_commit rank

refuse() { echo "soak: $1" >&2; exit 2; }

read_settings() {
  [[ $SEEDS =~ ^[1-9][0-9]*$ ]] || refuse "SEEDS must be a number above 0, not '$SEEDS'"
  export FEW_SEEDS=$(((SEEDS + 9) / 10))
  [ -n "$budget" ] || return 0
  [[ $budget =~ ^(([0-9]{1,6})h)?(([0-9]{1,6})m)?$ ]] ||
    refuse "BUDGET must be a time such as 30m, 2h or 1h30m, not '$budget'"
  budget_minutes=$((10#${BASH_REMATCH[2]:-0} * 60 + 10#${BASH_REMATCH[4]:-0}))
}

read_table() {
  local name time memory need command number='(0|[1-9][0-9]*)'
  local form="^[a-z0-9-]+ $number $number (-|(root|OLD)(,(root|OLD))*)$"
  [ -f "$table" ] || refuse "there is no table $table"
  while IFS=$'\t' read -r name time memory need command; do
    [[ "$name $time $memory $need" =~ $form && -n $command ]] ||
      refuse "$table: the row '$name' is not: name, minutes, memory, needs, command"
    [ -z "${commands[$name]:-}" ] || refuse "$table: two rows are named '$name'"
    names+=("$name")
    minutes[$name]=$time memory_gib[$name]=$memory needs[$name]=$need commands[$name]=$command
  done < <(grep -vE '^(#|$)' "$table")
}

read_results() {
  local name result time commit line=0
  [ -e "$results" ] || return 0
  while IFS=$'\t' read -r name result time commit _; do
    [[ $time =~ ^[1-9][0-9]*$ && -n $commit ]] || continue
    last_result[$name]=$result last_time[$name]=$time last_commit[$name]=$commit
    if [ "$result" = passed ]; then rank[$name]=$((++line)); else rank[$name]=-1; fi
  done <"$results"
}

# Leaves in `names` the checks that ONLY asks for, in the order in which they run.
choose_checks() {
  local name pattern patterns found
  local -A chosen
  read -ra patterns <<<"${only//$'\n'/ }"
  for pattern in "${patterns[@]:-*}"; do
    found=''
    for name in "${names[@]}"; do
      # shellcheck disable=SC2053 # a pattern
      [[ $name != $pattern ]] || chosen[$name]=1 found=1
    done
    [ -n "$found" ] || refuse "no check is named '$pattern'; 'make soak LIST=1' lists them"
  done
  mapfile -t names < <(for name in "${names[@]}"; do
    [ -z "${chosen[$name]:-}" ] || echo "${rank[$name]:-0} $name"
  done | sort -sn -k1,1 | cut -d' ' -f2)
}

# The free memory of the machine, or the limit of a container if that is lower.
available_gib() {
  local bytes limit
  bytes=$(($(awk '$1 == "MemAvailable:" { print $2 }' /proc/meminfo) * 1024))
  for limit in $(cat /sys/fs/cgroup/{memory.max,memory/memory.limit_in_bytes} 2>/dev/null); do
    if [ "$limit" != max ] && [ "$limit" -lt "$bytes" ]; then bytes=$limit; fi
  done
  echo $((bytes >> 30))
}

is_root() { [ "$(id -u)" -eq 0 ] && unshare --net true 2>/dev/null; }

# Prints why a check cannot start now, or nothing.
obstacle() { # name
  local left=$((budget_minutes - SECONDS / 60)) available
  available=$(available_gib)
  if [[ ${needs[$1]} == *OLD* && -z ${OLD:-} ]]; then
    echo "needs OLD=FOLDER"
  elif [[ ${needs[$1]} == *root* ]] && ! is_root; then
    echo "needs root with CAP_SYS_ADMIN"
  elif [ "${memory_gib[$1]}" -gt "$available" ]; then
    echo "needs ${memory_gib[$1]} GiB of memory, and $available are available"
  elif [ -n "$budget" ] && [ "${minutes[$1]}" -gt "$budget_minutes" ]; then
    echo "needs BUDGET=${minutes[$1]}m or more"
  elif [ -n "$budget" ] && [ "${minutes[$1]}" -gt "$left" ]; then
    echo "too little of the budget was left"
  fi
}

group_runs() { grep -qsE "\) [^ZX] [0-9]+ $group " /proc/[0-9]*/stat; }
marked_processes() { grep -lsxzF "$mark" /proc/[0-9]*/environ | cut -d/ -f3 || true; }

# A check first gets time to remove its own mounts, devices and namespaces.
stop_processes() {
  local pids deadline=$((SECONDS + cleanup_limit_seconds))
  if [ -n "$group" ] && kill -TERM -- "-$group" 2>/dev/null; then
    while group_runs && [ "$SECONDS" -lt "$deadline" ]; do sleep 0.1; done
    kill -KILL -- "-$group" 2>/dev/null || true
  fi
  group='' deadline=$((SECONDS + cleanup_limit_seconds))
  while mapfile -t pids < <(marked_processes) && [ "${#pids[@]}" -gt 0 ]; do
    [ "$SECONDS" -lt "$deadline" ] || { echo "soak: cannot kill ${pids[*]}" >&2; break; }
    kill -KILL "${pids[@]}" 2>/dev/null || true
    sleep 0.1
  done
}

duration() { # seconds
  if [ "$1" -lt 120 ]; then echo "$1 s"
  elif [ "$1" -lt 7200 ]; then echo "$(($1 / 60)) min"
  elif [ "$1" -lt 172800 ]; then echo "$(($1 / 3600)) h"
  else echo "$(($1 / 86400)) days"
  fi
}

record() { # name, result, seconds
  printf '%s\t%s\t%s\t%s\t%s\n' "$1" "$2" "$EPOCHSECONDS" "$commit" "$3" >>"$results"
  outcome[$1]="$2 in $(duration "$3")"
}

run_check() { # name
  local log=$folder/$1.log began=$SECONDS code=0
  echo "$1: started, about ${minutes[$1]} min; output in $log"
  running=$1
  # Bash lets a background job ignore SIGINT, and some tests send that signal.
  setsid env --default-signal=INT,QUIT "$mark" bash -euo pipefail \
    -c ". tests/soak/commands.sh; ${commands[$1]}" >"$log" 2>&1 </dev/null {lock}>&- &
  group=$!
  wait "$group" || code=$?
  case $code in
    0) record "$1" passed $((SECONDS - began)) ;;
    77) outcome[$1]="skipped: $(tail -n 1 "$log")" ;;
    *)
      record "$1" FAILED $((SECONDS - began))
      tail -n 40 "$log" | sed 's/^/  /'
      echo "$1: exit code $code; repeat with: make soak ONLY=$1 FIRST=$FIRST SEEDS=$SEEDS"
      ;;
  esac
  running=''
  stop_processes
  echo "$1: ${outcome[$1]}"
}

print_row() { printf '%-20s %7s %4s  %-38s %s\n' "$@"; }
print_checks() {
  local name last
  print_row CHECK MINUTES GIB "LAST RESULT" NOW
  for name in "${names[@]}"; do
    last=never
    if [ -n "${last_result[$name]:-}" ]; then
      last="${last_result[$name]} $(duration $((EPOCHSECONDS - ${last_time[$name]})))"
      last+=" ago at ${last_commit[$name]}"
    fi
    print_row "$name" "${minutes[$name]}" "${memory_gib[$name]}" "$last" "${outcome[$name]}"
  done
}

count() { printf '%s\n' "${outcome[@]}" | grep -c "^$1" || true; }

finish() {
  trap '' INT TERM HUP
  stop_processes
  [ -z "$running" ] || outcome[$running]="not reached: interrupted while it ran"
  read_results
  echo
  print_checks
  echo "soak: $(count passed) passed, $(count FAILED) failed, $(count skipped) skipped," \
    "$(count 'not reached') not reached, in $(duration "$SECONDS")"
}

[ $# -eq 0 ] || refuse "there are no arguments; set BUDGET=30m, ONLY=\"NAME...\" or LIST=1"
read_settings
read_table
read_results
choose_checks

if [ -n "$list" ]; then
  for name in "${names[@]}"; do
    reason=$(obstacle "$name")
    outcome[$name]=${reason:-can run}
  done
  print_checks
  exit 0
fi

[ -d "$BUILD" ] || refuse "there is no build folder $BUILD; 'make soak' creates it"
mkdir -p "$folder"
exec {lock}>"$folder/lock"
flock --nonblock "$lock" || refuse "another run uses $folder; wait for its end"
commit=$(git describe --always --dirty --exclude '*' 2>/dev/null || echo unknown)
for name in "${names[@]}"; do outcome[$name]="not reached: interrupted"; done
trap finish EXIT
trap 'exit 129' HUP
trap 'exit 130' INT
trap 'exit 143' TERM
stop_processes # of an earlier run that was killed

for name in "${names[@]}"; do
  reason=$(obstacle "$name")
  if [ -n "$reason" ]; then outcome[$name]="not reached: $reason"; else run_check "$name"; fi
done
[ "$(count FAILED)" -eq 0 ]
