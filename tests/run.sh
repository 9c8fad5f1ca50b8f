#!/usr/bin/env bash
# run.sh BUILD [OPTION...]: runs the tests that these options of ctest select. Then it names the
# tests and the single cases that were skipped, because ctest counts them as passed. With CI=true,
# a skip fails the run unless allowed_skips.txt lists it.
set -uo pipefail
build=$1
shift
# Tests use programs such as sfdisk and mke2fs, which Debian keeps out of a user's PATH.
PATH=$PATH:/usr/sbin:/sbin

ctest --test-dir "$build" --output-on-failure -j"${JOBS:-$(nproc)}" --no-tests=error "$@" | tee "$build/ctest.out"
status=$?

awk -v strict="${CI:-}" '
  function skipped(what, why,    line, i, known) {
    if (!count++) print "Skipped on this machine:"
    line = test ": " what " (" why ")"
    for (i in allowed) known += (line ~ allowed[i])
    if (strict == "true" && !known) { line = line ": NOT ALLOWED IN CI"; failed = 1 }
    print "  " line
  }
  END { exit failed }
  FILENAME == ARGV[1] { if (/^[^#]/) allowed[FNR] = $0; next }
  FILENAME == ARGV[2] { if ($2 == "-" && $4 == "(Skipped)") { test = $3; skipped("all of it", "see its output") }; next }
  /^[0-9]+\/[0-9]+ Test: / { test = $3; name = "all of it" }
  sub(/^TEST CASE: +/, "") { name = $0 }
  sub(/: not run$/, "") { sub(/.*MESSAGE: /, ""); skipped(name, $0) }
  sub(/^ok [0-9]+ /, "") && split($0, part, / # skip ?/) == 2 { skipped(part[1], part[2]) }
' "$(dirname "$0")/allowed_skips.txt" "$build/ctest.out" "$build/Testing/Temporary/LastTest.log" || status=1
exit "$status"
