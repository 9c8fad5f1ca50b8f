#!/usr/bin/env bash
# make check: checks the style of the changed files, and builds and runs the tests nearest to them.
# "Changed" means not committed, or else in the last commit. SINCE=COMMIT names another start.
# check.sh --tests-of FILE...: only prints the names of the tests for these files.
set -euo pipefail
cd "$(dirname "$0")/.."
build=${BUILD:-build}
# With more edited sources, it is quicker to compile their modules as usual.
readonly edited_max=12

unit_tests_of() { # path below lib or tests/unit
  local module
  module=$(sed -nE 's/^sp_test\(unit ([a-z/]+).*/\1/p' tests/CMakeLists.txt |
    while read -r module; do [[ $1 != "$module"/* ]] || echo "${module##*/}"; done)
  [ -z "$module" ] || echo "unit_$module" "unit_${module}_epoll" "unit_${module}_answers"
}

tests_of_module() { # path below lib
  case $1 in
    storage/server/* | storage/upkeep/*) echo unit_serve ;;
    *) unit_tests_of "$1" | grep . || echo system_basics ;;
  esac
  # Most tests of the code for data and agreement are runs of the simulator.
  [[ ! $1 =~ ^(consensus|storage/(serve|server|upkeep)|access/client|sim)/ ]] || echo seeds
}

tests_of() { # file
  local name=${1##*/} folder=${1%/*} kind=${1#tests/}
  case $1 in
    lib/*.md) ;;
    lib/mgmt/web/*) echo cli_generated system_web ;;
    lib/backup/sites/*) echo sim_sites ;;
    lib/tools/csi/*) echo cli_csi system_csi ;;
    lib/*/*) tests_of_module "${1#lib/}" ;;
    cmd/*) echo cli_consistency cli_usage system_basics ;;
    man/* | completions/*) echo cli_consistency cli_generated ;;
    README.md | docs/guide.md) echo system_guide ;;
    packaging/monitoring/* | tests/alarms/*) echo system_alarm_rules ;;
    packaging/chart* | packaging/image*) echo cli_csi cli_chart cli_image ;;
    packaging/*) echo cli_install cli_deb ;;
    examples/*) echo system_examples ;;
    tests/soak/*) echo cli_soak ;;
    tests/cli/*.bats) echo "cli_${name%.bats}" ;;
    tests/system/*.sh) echo "system_${name%_test.sh}" "system_${name%.sh}" ;;
    tests/fuzz/*_fuzz.cc) echo "fuzz_${name%_fuzz.cc}_replay" ;;
    tests/fuzz/corpus/*) echo "fuzz_${folder##*/}_replay" ;;
    tests/unit/*) unit_tests_of "${1#tests/unit/}" ;;
    tests/model/* | tests/crash/* | tests/sim/*) echo "${kind%%/*}_${folder##*/}" ;;
  esac
}

# A file without a test of its own, such as a shared helper, is named.
known_tests_of() { # files
  local file known
  known=$(ctest --test-dir "$build" -N | sed -nE 's/^ *Test +#[0-9]+: //p')
  for file; do
    tests_of "$file" | tr ' ' '\n' | grep -xF "$known" || [[ $file == *.md ]] ||
      echo "check: no test is near $file: run make test-all" >&2
  done | sort -u
}

target_of() { # test
  case $1 in
    seeds) echo sp-sim ;;
    cli_* | system_basics) echo programs sp-csi ;;
    system_*) echo programs sp-csi system_tools ;;
    fuzz_*) echo "${1#fuzz_}" ;;
    *) echo "${1%_epoll}" ;;
  esac
}

compile_apart() { # files
  local file edited=() IFS=';'
  for file; do [[ $file != *.cc ]] || edited+=("$PWD/$file"); done
  [ "${#edited[@]}" -le "$edited_max" ] || edited=()
  grep -qxF "SP_EDITED:STRING=${edited[*]}" "$build/CMakeCache.txt" ||
    cmake -DSP_EDITED="${edited[*]}" "$build" >/dev/null
}

if [ "${1:-}" = --tests-of ]; then
  known_tests_of "${@:2}"
  exit
fi

since=${SINCE:-HEAD}
[ -n "${SINCE:-}$(git status --porcelain)" ] || since=HEAD^
if ! git rev-parse --quiet --verify "$since^{commit}" >/dev/null; then
  echo "check: there is no commit '$since': name one with SINCE=COMMIT, or run make test" >&2
  exit 2
fi
mapfile -t files < <(tests/style/changed.sh "$since")
mapfile -t deleted < <(git diff --name-only --diff-filter=D "$since" --)

SINCE=$since tests/style/tidy.sh >"$build/tidy.log" 2>&1 &
style=$!
compile_apart "${files[@]}"
mapfile -t tests < <(known_tests_of "${files[@]}" "${deleted[@]}")
if printf '%s\n' "${tests[@]}" | grep -vx system_basics | grep ^system_ >/dev/null; then
  packaging/deps.sh --for test-all
fi
echo "files changed since $since: ${#files[@]}; their tests: ${tests[*]:-none}"

status=0
if [ "${#tests[@]}" -gt 0 ]; then
  mapfile -t targets < <(for test in "${tests[@]}"; do target_of "$test"; done | xargs -n 1)
  { tests/style/compile.sh "$build" "${targets[@]}" &&
    tests/run.sh "$build" -R "^($(IFS='|' && echo "${tests[*]}"))\$"; } || status=1
fi
wait "$style" || status=1
cat "$build/tidy.log"
exit "$status"
