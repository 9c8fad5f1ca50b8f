# shellcheck shell=bash disable=SC2154,SC2034 # what one_cluster.sh sets, and what the tests read
# care_steps.sh, to be sourced after one_cluster.sh: what the tests of sp-vcctl share.
command -v faketime >/dev/null || fail "faketime is missing"
expect() { # code, command...
  local wanted=$1 code=0
  shift
  { "$@" >"$dir/out" 2>"$dir/errors"; } 2>/dev/null || code=$?
  [ "$code" -eq "$wanted" ] || fail "exit code $code, not $wanted: $*: $(cat "$dir/errors")"
}
says() { grep -qF -- "$1" "$dir/errors" || fail "it does not say '$1': $(cat "$dir/errors")"; }
rows() { "$@" --format=tsv --no-header 2>/dev/null; }
library=$(faketime now printenv LD_PRELOAD) dying=$build/tests/system/libdie_at_change.so
export ASAN_OPTIONS=${ASAN_OPTIONS:-}:verify_asan_link_order=0
clock_at() { # hours from the first of June 2020; the clock stands still
  clock=(env TZ=UTC "LD_PRELOAD=$library" FAKETIME_DONT_FAKE_MONOTONIC=1 "FAKETIME=$(date -u -d "@$((1590969600 + $1 * 3600))" '+%F %T')")
}
at() { clock_at "$1" && shift && "${clock[@]}" sp-vcctl "$@"; }
care_warns() { [[ $(sp-check care || true) == *"$1"* ]]; }
