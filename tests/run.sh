#!/usr/bin/env bash
# run.sh BUILD [OPTION...]: runs the tests that these options of ctest select. Then it names the
# tests and the single cases that were skipped, because ctest counts them as passed.
set -uo pipefail
build=$1
shift
# Tests use programs such as sfdisk and mke2fs, which Debian keeps out of a user's PATH.
PATH=$PATH:/usr/sbin:/sbin

ctest --test-dir "$build" --output-on-failure -j"${JOBS:-$(nproc)}" --no-tests=error "$@"
status=$?

awk '
  function skipped(what, why) {
    if (!count++) print "Skipped on this machine:"
    print "  " test ": " what " (" why ")"
  }
  /^[0-9]+\/[0-9]+ Test: / { test = $3; name = "all of it" }
  sub(/^TEST CASE: +/, "") { name = $0 }
  sub(/: not run$/, "") { sub(/.*MESSAGE: /, ""); skipped(name, $0) }
  sub(/^ok [0-9]+ /, "") && split($0, part, / # skip ?/) == 2 { skipped(part[1], part[2]) }
' "$build/Testing/Temporary/LastTest.log"
exit "$status"
