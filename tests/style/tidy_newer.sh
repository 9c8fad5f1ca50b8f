#!/usr/bin/env bash
# tidy_newer.sh [FILE...]: clang-tidy over these C++ files, or over all that tests/style/older_sources.txt does not list. Exit 1 on a fault.
# SINCE=COMMIT: only those that have changed since then, and the sources that use a changed header.
# It needs no build and no history. Parsing headers is most of the time, so the files of a folder are checked as one unit.
set -uo pipefail
cd "$(dirname "$0")/../.." || exit 1
work=$(mktemp -d)
export work
trap 'rm -rf "$work"' EXIT
protoc -Ilib/tools/csi --cpp_out="$work" csi.proto || exit 1
packaging/chart-header.sh "$work" || exit 1
export CPLUS_INCLUDE_PATH=$work${CPLUS_INCLUDE_PATH:+:$CPLUS_INCLUDE_PATH}

newer_files() {
  if [ -e .git ]; then
    tests/style/changed.sh "${SINCE:-}" | grep -E '\.(h|cc)$'
  else
    find lib cmd tests -name '*.h' -o -name '*.cc'
  fi | grep -vxFf tests/style/older_sources.txt || true
}

# The analyzer reaches the code of a header only through calls, and a template only where it is used.
with_users_of_headers() {
  local file
  while read -r file; do
    echo "$file"
    [[ -n ${SINCE:-} && $file == *.h ]] || continue
    if [ -e "${file%.h}.cc" ]; then
      echo "${file%.h}.cc"
    else
      grep -rlF --include='*.cc' "#include \"${file#*/}\"" lib cmd tests
    fi
  done | grep -vxFf tests/style/older_sources.txt || true
}

run_clang_tidy() { # files of one folder
  local unit names options=()
  # The analyzer looks into included sources only if the unit has this word in its name.
  unit=$(mktemp "$work/UnifiedSource-XXXXXX.cc")
  printf '#include "%s"  // NOLINT\n' "$@" >"$unit"
  names=$(IFS='|' && echo "${*//./\\.}")
  # In a test the analyzer would spend its time in the checks of doctest.
  [[ $1 != tests/* ]] || options=('--checks=-clang-analyzer-*')
  tests/style/unless_passed.sh "$unit" \
    clang-tidy --quiet --config-file=.clang-tidy --header-filter="(^|/)($names)\$" "${options[@]}" "$unit" -- \
    -std=c++20 -w -I. -Ilib -Itests -DSP_VERSION='"x"' -DDOCTEST_CONFIG_SUPER_FAST_ASSERTS -DCPPHTTPLIB_OPENSSL_SUPPORT \
    -Xclang -analyzer-config -Xclang max-nodes=10000 2>&1
}

check_unit() { # files of one folder
  local said file status=0 errors clashing=() others=()
  said=$(run_clang_tidy "$@") && return
  if [ $# -gt 1 ] && [[ $said == *clang-diagnostic-error* ]]; then # two of them may define the same name
    errors=$(grep clang-diagnostic-error <<<"$said")
    for file in "$@"; do
      if [[ $errors == *"$file:"* ]]; then clashing+=("$file"); else others+=("$file"); fi
    done
    # If the errors are in a header of another folder, nothing says which file to take out.
    [ ${#clashing[@]} -gt 0 ] || { clashing=("$@") && others=(); }
    for file in "${clashing[@]}"; do check_unit "$file" || status=1; done
    [ ${#others[@]} -eq 0 ] || check_unit "${others[@]}" || status=1
    return "$status"
  fi
  grep -vE '^[0-9]+ warnings? (generated|treated)' <<<"$said"
  return 1
}
export -f run_clang_tidy check_unit

# One line for each unit. A command has its own main(), and so is a unit by itself.
if [ $# -gt 0 ]; then printf '%s\n' "$@"; else newer_files | with_users_of_headers; fi | sort -u |
  while read -r file; do
    if [ ! -e "$file" ]; then continue; elif grep -q '^int main(' "$file"; then echo "$file $file"; else echo "${file%/*} $file"; fi
  done |
  awk '{ units[$1] = units[$1] " " $2 } END { for (name in units) print units[name] }' |
  xargs -r -L1 -P "${JOBS:-$(nproc)}" bash -c 'check_unit "$@"' bash || exit 1
