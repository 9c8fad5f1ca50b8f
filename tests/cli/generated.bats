# Files that scripts generate. These tests need no build. unit_mgmt checks sp-api(7).
load helper

@test "findings.js of the web page is what tests/style/findings_js.sh prints" {
  "$SP_SOURCE/tests/style/findings_js.sh" >"$BATS_TEST_TMPDIR/findings.js"
  diff "$SP_SOURCE/lib/mgmt/web/findings.js" "$BATS_TEST_TMPDIR/findings.js"
}
