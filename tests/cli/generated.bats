# Files that scripts generate from the tables of API calls and of findings. These tests need no build.
load helper

# A copy of what api_page.sh reads, for tests that change it.
copy_api_sources() {
  cd "$SP_SOURCE" || return
  cp -r --parents lib/mgmt/calls lib/mgmt/status man/sp-api.7 tests/style/api_page.sh "$BATS_TEST_TMPDIR"
  cd "$BATS_TEST_TMPDIR" || return
}

@test "sp-api(7) has the summary of each call, as tests/style/api_page.sh --write puts it there" {
  "$SP_SOURCE/tests/style/api_page.sh" >"$BATS_TEST_TMPDIR/page"
  diff "$SP_SOURCE/man/sp-api.7" "$BATS_TEST_TMPDIR/page"
}

@test "a changed summary replaces the old one in sp-api(7), and the rest of the page stays" {
  copy_api_sources
  sed -i 's/"Create a bucket\."/"Add a \\"bucket\\"; " "see sp-kv(8)."/' lib/mgmt/calls/buckets.cc
  tests/style/api_page.sh --write
  run diff --unchanged-line-format= --old-line-format=-%L --new-line-format=+%L "$SP_SOURCE/man/sp-api.7" man/sp-api.7
  assert_output $'-Create a bucket.\n+Add a "bucket"; see\n+.Xr sp-kv 8 .'
}

@test "a call that sp-api(7) does not mention is an error, and so is an entry without a call" {
  copy_api_sources
  sed -i 's/"TasksList"/"JobsList"/' lib/mgmt/calls/cluster.cc
  run tests/style/api_page.sh --write
  assert_failure 1
  assert_line --partial 'does not mention GET JobsList'
  assert_line --partial 'has an entry for GET TasksList, but there is no such row'
  cmp "$SP_SOURCE/man/sp-api.7" man/sp-api.7
}

@test "sp-api(7) must say which calls any management service answers" {
  copy_api_sources
  sed -i 's/"Create a bucket\."/&, even_without_quorum/' lib/mgmt/calls/buckets.cc
  run tests/style/api_page.sh
  assert_failure 1
  assert_line --partial 'POST KV/Create/{bucket}: the entry must say'
}

@test "findings.js of the web page is what tests/style/findings_js.sh prints" {
  "$SP_SOURCE/tests/style/findings_js.sh" >"$BATS_TEST_TMPDIR/findings.js"
  diff "$SP_SOURCE/lib/mgmt/web/findings.js" "$BATS_TEST_TMPDIR/findings.js"
}
