#!/usr/bin/env bats
# tests/soak/run.sh, with small tables of its own.
load helper

setup() {
  unset BUDGET ONLY LIST OLD SEEDS FIRST
  export BUILD=$BATS_TEST_TMPDIR CHECKS=$BATS_TEST_TMPDIR/checks.tsv
  soak=$SP_SOURCE/tests/soak/run.sh
}

row() { # name, [command, minutes, memory, needs]
  printf '%s\t%s\t%s\t%s\techo %s >>"$BUILD/ran"; %s\n' \
    "$1" "${3:-1}" "${4:-0}" "${5:--}" "$1" "${2:-true}" >>"$CHECKS"
}
assert_ran() {
  assert_equal "$(xargs <"$BUILD/ran")" "$*"
  : >"$BUILD/ran"
}
# A command that leaves a process in another session, as a local cluster does.
start_service='read -r pid < <(setsid sh -c "echo \$\$; exec sleep 200"); echo $pid >"$BUILD/pid"'
service_runs() { grep -qs '^State:.[^ZX]' "/proc/$(cat "$BUILD/pid")/status"; }

@test "checks that never passed run first, then those with the oldest pass" {
  row a; row b; row c
  ONLY=b "$soak"
  ONLY=a "$soak"
  "$soak"
  assert_ran b a c b a
}

@test "a failure gives exit code 1, does not stop the others, and runs first the next time" {
  row a; row b 'echo the cause; false | cat; true'; row c
  run "$soak"
  assert_failure 1
  assert_line "  the cause"
  assert_line --partial "2 passed, 1 failed, 0 skipped, 0 not reached"
  run "$soak"
  assert_ran a b c b a c
}

@test "exit code 77 is a skip and no pass" {
  row a 'echo no such device; exit 77'
  run "$soak"
  assert_success
  assert_line --regexp '^a .* never +skipped: no such device$'
}

@test "a check that does not fit is left out with its reason" {
  row long true 91; row large true 1 999999; row old true 1 0 OLD; row short
  BUDGET=1h30m run "$soak"
  assert_success
  assert_line --regexp '^long .* not reached: needs BUDGET=91m'
  assert_line --regexp '^large .* not reached: needs 999999 GiB'
  assert_line --regexp '^old .* not reached: needs OLD'
  assert_ran short
  OLD=folder "$soak"
  assert_ran long old short
}

@test "time that has passed counts against the budget" {
  row a true 40; row b true 10
  # Bash starts its clock at this value.
  run env SECONDS=1800 BUDGET=1h "$soak"
  assert_line --regexp '^a .* too little of the budget was left'
  assert_ran b
}

@test "an interrupted check can clean up, and the next run starts with it" {
  row a
  row b "$start_service"'; trap "touch $BUILD/clean" EXIT; ${STOP:+kill $PPID}; ${STOP:+wait $!}'
  row c
  STOP=1 run "$soak"
  assert_failure 143
  assert_line --regexp '^b .* never .*interrupted while it ran'
  assert [ -e "$BUILD/clean" ]
  refute service_runs
  "$soak"
  assert_ran a b b c a
  refute service_runs
}

@test "the next run ends the processes of a run that was killed" {
  row a "$start_service"'; kill -9 $PPID'; row b
  run "$soak" 3>&-
  assert service_runs
  ONLY=b "$soak"
  refute service_runs
}

@test "LIST shows the age and the commit of each result, and runs nothing" {
  row a; row b
  mkdir "$BUILD/soak"
  printf 'a\tpassed\t%s\tabc1234\t5\nb\tpas\n' $((EPOCHSECONDS - 300000)) >"$BUILD/soak/results.tsv"
  LIST=1 run "$soak"
  assert_line --index 1 --regexp '^b .* never'
  assert_line --index 2 --regexp '^a .* passed 3 days ago at abc1234'
  assert [ ! -e "$BUILD/ran" ]
}

@test "variables reach the checks, and ONLY takes patterns" {
  row a-1 '[ "$SEEDS $FEW_SEEDS $FAULTS" = "50 5 7" ]'; row a-2; row b
  SEEDS=50 FAULTS=7 ONLY='a-* a-1' "$soak"
  assert_ran a-1 a-2
}

@test "wrong settings, a second run and a wrong table are refused before anything runs" {
  row a
  for setting in BUDGET=30 BUDGET=-1m BUDGET=soon ONLY=missing SEEDS=many; do
    run env "$setting" "$soak"
    assert_failure 2
    assert_output --partial "'${setting#*=}'"
  done
  mkdir "$BUILD/soak"
  run flock "$BUILD/soak/lock" "$soak"
  assert_failure 2
  assert_output --partial "another run"
  row b true 1 0 luck
  run "$soak"
  assert_failure 2
  assert_output --partial "the row 'b'"
  assert [ ! -e "$BUILD/ran" ]
}

@test "the real table is well formed, and its scripts exist" {
  cd "$SP_SOURCE"
  CHECKS='' LIST=1 "$soak"
  cut -sf5 tests/soak/checks.tsv | bash -n
  for script in $(grep -oE '[a-z/]+/[a-z_]+\.sh' tests/soak/checks.tsv); do
    assert [ -x "$script" ]
  done
}
