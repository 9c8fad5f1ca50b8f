#!/usr/bin/env bash
# run.sh: proves that the checkers check. Each row of bugs.tsv names a planted bug and the command that has to find it: run in the build of planted
# bugs (BUILD), it must fail with the bug, and pass without. Of a command that goes through seeds, the seed that failed must pass without the bug.
# Where a row names a checker of sp-sim, seeds that fail by another one are passed over. A line "# NAME = OPTIONS" defines $NAME for commands.
# JOBS (2) at a time; a table that grows as rows finish: bug, seeds needed, checker, seconds, and the knobs that the row pins so that the faults aim
# at the bug. Then which checker of sp-sim was named by which bugs, and the total; exit 1 when a row was not found, was found by more than 200 seeds,
# took longer than ROW_SECONDS (1200), or fails without its bug, a bug has no row, or a checker was named by none.
# BUILD/rows keeps what each command printed. A row that has passed runs again when it or its program changes, or that folder is removed.
# BUGS="NAME...": only these rows, and nothing of checkers. KEEP=1: all of it goes to RESULTS.md as well.
set -euo pipefail
cd "$(dirname "$0")/../.."
build=$(realpath "${BUILD:-build-planted}")
top=$PWD table=$PWD/tests/planted/bugs.tsv kept=$build/rows
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
begin=$(date +%s)

# How sp-sim names what found a failure, but for `crash` and `hang`, which tests/sim/cluster/children_test.cc shows, and `protocol` and
# `space`, for which no bug is planted.
checkers=(address assertion care committed content copies counter database dates determinism 'disk check' drill healing journal leak lease 'leader lease' linearizability liveness
  membership networks 'one leader' rebuild report reservations snapshots 'state hash' stripes success versions)

row_seconds=${ROW_SECONDS:-1200} checker_names=$(printf '|%s|' "${checkers[@]}")
export PATH="$build/bin:$PATH" table work kept row_seconds checker_names
cd "$build"
rows=$(grep -v '^#' "$table" | grep -v '^[[:space:]]*$' || true)
if [ -n "${BUGS:-}" ]; then
  [ -z "${KEEP:-}" ] || { echo "KEEP=1 wants all rows: without BUGS" >&2; exit 2; }
  # shellcheck disable=SC2086
  rows=$(awk -F'\t' -v names="$(printf ' %s ' $BUGS)" 'index(names, " " $1 " ")' <<<"$rows")
fi
[ -n "$rows" ] || { echo "no such rows in tests/planted/bugs.tsv" >&2; exit 2; }

seconds_since() { awk -v a="$1" -v b="$(date +%s.%N)" 'BEGIN { printf "%.1f", b - a }'; }

# Where the outcome of a command is kept: the name stands for its words and the bytes of its program.
place_of() { # command
  local program
  program=$(grep -oE 'sp-sim|tests/[a-z_]+' <<<"$1" | head -1)
  echo "$kept/$({ echo "$1"; cksum <"${program/#sp-sim/bin/sp-sim}"; } | sha256sum | cut -c1-16)"
}

attempt() { timeout "$row_seconds" bash -c "$1" >"$2" 2>&1 </dev/null; } # command, file for its output

without_seeds() { sed -E 's/ --(first-seed|seeds|seed|runs) [0-9]+//g' <<<"$1"; }

without_bug() { # command, the seed that failed or nothing
  local command
  command=$(sed -E 's/ *--plant(=| )[a-z_0-9]+//; s/SP_PLANT=[a-z_0-9]+ *//' <<<"$1")
  [ -z "$2" ] || command=$(without_seeds "$command")
  case $2:$command in
    :*) echo "$command" ;;
    *:sp-sim*) echo "$command --first-seed $2 --seeds 1" ;;
    *) echo "$command --seed $2 --runs 1" ;;
  esac
}

# Many rows have the same command without their bugs: it runs once.
passes() { # command
  local place
  place=$(place_of "$1")
  (
    flock 9
    [ -e "$place.passed" ] || { attempt "$1" "$place.out" && touch "$place.passed"; }
  ) 9>"$place.lock"
}

# Sets code; by, seeds and seed too where the command goes through seeds, and so ends with "found by CHECKER after N seeds".
search() { # command, what finds the bug, file for its output
  local command=$1 line
  # A test program ends at its first failure.
  [[ $command == sp-sim* ]] || command+=" --abort-after=1"
  while :; do
    code=0
    attempt "$command" "$3" || code=$?
    line=$(grep -aoE '^found by .* after [0-9]+ seeds' "$3" | tail -1)
    [[ $line =~ ^found\ by\ (.*)\ after\ ([0-9]+) ]] || return 0
    by=${BASH_REMATCH[1]} seeds=$((${seeds/-/0} + BASH_REMATCH[2]))
    seed=$(sed -nE 's/^  replay: .* --(first-)?seed ([0-9]+) .*/\2/p' "$3" | head -1)
    [[ $command == sp-sim* && $checker_names == *"|$2|"* && $by != "$2" ]] || return 0
    [ "$seeds" -lt 200 ] || { code=0 && return; }
    command="$(without_seeds "$1") --first-seed $((seed + 1)) --seeds $((200 - seeds))"
  done
}

# Prints seeds needed (or -), checker and seconds; fails with what is wrong in place of the checker.
judge() { # as search
  local by=$2 begin code seeds=- seed='' clean wrong=''
  begin=$(date +%s.%N)
  search "$@"
  clean=$(without_bug "$1" "$seed")
  # 2 is wrong usage; 124 to 127 are of timeout and of the shell: nothing of them is a finding.
  case $code in
    0) wrong="NOT FOUND" ;;
    124) wrong="NOT IN TIME" ;;
    2 | 125 | 126 | 127) wrong="CANNOT RUN" ;;
    *) if ! passes "$clean"; then
      wrong="FAILS WITHOUT IT"
      printf 'fails without a bug: %s\n%s\n' "$clean" "$(tail -5 "$(place_of "$clean").out")" >&2
    elif [ "$seeds" != - ] && [ "$seeds" -gt 200 ]; then
      wrong="$by (TOO LATE)"
    fi ;;
  esac
  printf '%s\t%s\t%s\n' "$seeds" "${wrong:-$by}" "$(seconds_since "$begin")"
  [ -z "$wrong" ]
}

definitions() { sed -nE 's/^# ([A-Z]+) = /\1 /p' "$table"; }
pins_of() { grep -oE -- '\$[A-Z]+|--set [a-z_0-9=]+|--(first-seed|time) [0-9a-z]+' <<<"$1" | sed -E 's/^(\$|--set )//; s/^--(.*) /\1=/' | xargs; }

planted() { # row
  local bug checker command name options place verdict seeds by seconds pins list=found
  IFS=$'\t' read -r bug checker command <<<"$1"
  pins=$(pins_of "$command")
  while read -r name options; do command=${command//\$$name/$options}; done < <(definitions)
  place=$(place_of "$command # $checker")
  if [ -s "$place.found" ]; then
    verdict=$(<"$place.found")
  elif verdict=$(judge "$command" "$checker" "$place.out"); then
    echo "$verdict" >"$place.found"
  else
    list=faults
  fi
  IFS=$'\t' read -r seeds by seconds <<<"$verdict"
  echo "$bug" >>"$work/$list"
  printf '%-44s %6s  %-20s %8s  %s\n' "$bug" "$seeds" "$by" "$seconds" "$pins"
  printf '%s\t%s\t%s\t%s\t%s\n' "$bug" "$by" "${seeds#-}" "$pins" "${1//$'\t'/ }" >>"$work/results"
}
export -f seconds_since place_of attempt without_seeds without_bug passes search judge definitions pins_of planted

# checker, then the bugs whose rows it was named by.
by_checker() {
  local checker
  for checker in "${checkers[@]}"; do
    printf '%s\t' "$checker"
    awk -F'\t' -v by="$checker" '$3 != "" && $2 == by { print $1 }' "$work/results" | sort -u | paste -sd' '
  done
}

# As the table of rows has them, whichever was done first.
in_order() { awk -F'\t' 'NR == FNR { line[$5] = $0; next } { print line[$1 " " $2 " " $3] }' "$work/results" <(echo "$rows"); }

# The last commit that changed what the programs are made of.
commit() {
  local code=(CMakeLists.txt cmd lib tests ':!tests/planted')
  git -C "$top" log -1 --format=%h -- "${code[@]}" | tr -d '\n'
  git -C "$top" diff --quiet HEAD -- "${code[@]}" || echo -dirty
}

page() {
  echo "# Planted bugs"
  echo
  echo "Made by \`make planted KEEP=1\` with the programs of commit $(commit)."
  echo "Where no seeds are named a test with steps of its own finds the bug."
  echo "A row counts as found when that test, or the seed that failed, passes without the bug."
  echo "$total."
  echo
  echo "| bug | found by | seeds needed | pinned |"
  echo "|---|---|---|---|"
  in_order | awk -F'\t' '{ print "| " $1 " | " $2 " | " $3 " | " $4 " |" }'
  echo
  echo "| name | pins |"
  echo "|---|---|"
  definitions | while read -r name options; do echo "| $name | $(pins_of "$options") |"; done
  echo
  echo "| checker of sp-sim | named by the runs of |"
  echo "|---|---|"
  by_checker | awk -F'\t' '{ gsub(" ", ", ", $2); print "| " $1 " | " $2 " |" }'
}

mkdir -p "$kept"
touch "$work/faults" "$work/found" "$work/results"
printf '%-44s %6s  %-20s %8s  %s\n' bug seeds checker seconds pinned
# shellcheck disable=SC2016
xargs -d '\n' -P "${JOBS:-2}" -n 1 bash -c 'planted "$0"' <<<"$rows"
if [ -z "${BUGS:-}" ]; then
  printf '\n%-20s %s\n' checker bugs
  by_checker | awk -F'\t' '{ printf "%-20s %s\n", $1, $2 == "" ? "NONE" : $2 }'
  by_checker | awk -F'\t' '$2 == ""' >>"$work/faults"
  sp-sim --list-planted | awk 'NR == FNR { has[$1]; next } !($1 in has) { print $1 " has no row in bugs.tsv" }' <(echo "$rows") - | tee -a "$work/faults"
fi
total="$(wc -l <"$work/found") of $(wc -l <<<"$rows") rows found, $(sort -u "$work/found" | wc -l) of $(cut -f1 <<<"$rows" | sort -u | wc -l) planted bugs"
[ -z "${KEEP:-}" ] || page >"$top/tests/planted/RESULTS.md"
echo
echo "$total, in $(($(date +%s) - begin)) s"
[ ! -s "$work/faults" ]
