#!/usr/bin/env bash
# system_seeds.sh PROGRAM FIRST COUNT: runs systems of several clusters under faults, one for each seed. PROGRAM is sim_system.
# Each seed has its own process, so a failure ends no other run. JOBS: how many run at a time. Exit 1 if a seed fails.
# CASE: the name of the test ('under faults*'). 'a cloud*' has small members, and is quicker.
set -euo pipefail
if [ $# -ne 3 ] || [ ! -x "$1" ] || ! [[ "$2 $3" =~ ^[0-9]+\ [1-9][0-9]*$ ]]; then
  echo "usage: system_seeds.sh PROGRAM FIRST COUNT" >&2
  exit 2
fi

run_seed() { # program, seed
  local said
  if said=$(SP_TEST_FIRST_SEED=$2 SP_TEST_SEEDS=1 "$1" --test-case="$CASE" 2>&1) && [[ $said =~ tally:\ (.*)\; ]]; then
    echo "seed $2: passed, ${BASH_REMATCH[1]}"
  else
    printf '%s\n' "seed $2: FAILED" "$(grep -vE '^(\[doctest\]|=+$|$)' <<<"$said")" \
      "replay: SP_TEST_LOG=1 SP_TEST_FIRST_SEED=$2 SP_TEST_SEEDS=1 $1 --test-case='$CASE'"
  fi
}
export -f run_seed
export CASE=${CASE:-under faults*}

passed=0 volumes=0 images=0
declare -A probes=()
while IFS= read -r line; do
  echo "$line"
  [[ $line != seed\ *:\ passed,* ]] || passed=$((passed + 1))
  [[ ! $line =~ ([0-9]+)\ moves\ of\ volumes ]] || volumes=$((volumes + BASH_REMATCH[1]))
  [[ ! $line =~ ([0-9]+)\ moves\ of\ images\ begun ]] || images=$((images + BASH_REMATCH[1]))
  while [[ $line =~ ([0-9]+)\ probe\ ([a-z_]+)(.*) ]]; do
    name=${BASH_REMATCH[2]} line=${BASH_REMATCH[3]}
    probes[$name]=$((${probes[$name]:-0} + BASH_REMATCH[1]))
  done
done < <(seq "$2" $(($2 + $3 - 1)) | xargs -n 1 -P "${JOBS:-$(nproc)}" bash -c 'run_seed "$@"' bash "$1")
echo "$passed passed, $(($3 - passed)) failed"
if [[ $CASE == under\ faults* ]] && ((volumes < passed / 2 || images < passed / 20)); then
  echo "too few moves: $volumes of volumes, and $images of images"
  exit 1
fi
for name in "${!probes[@]}"; do
  if [[ $CASE == under\ faults* && $passed -ge 20 && ${probes[$name]} -eq 0 ]]; then
    echo "probe $name was never passed"
    exit 1
  fi
done
[ "$passed" -eq "$3" ]
