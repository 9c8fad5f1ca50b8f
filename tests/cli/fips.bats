# The refusal of FIPS mode. No provider has the property here; tests/system/portable_test.sh uses the real one.
load helper

setup() {
  make_config
  mkdir "$BATS_TEST_TMPDIR/state"
  export OPENSSL_CONF=$BATS_TEST_TMPDIR/openssl.cnf
  printf '%s\n' 'openssl_conf = init' '[init]' 'alg_section = algorithms' '[algorithms]' 'default_properties = fips=yes' >"$OPENSSL_CONF"
}

@test "a program that needs keys refuses FIPS mode, and does not abort" {
  for line in sp-beacon sp-mgmt 'sp-encrypt new-recovery-key'; do
    # shellcheck disable=SC2086
    run timeout 20 $line
    assert_failure 1
    assert_output --partial "${line%% *}: OpenSSL is in FIPS mode"
  done
}

@test "a command that needs no key works in FIPS mode" {
  sp-status --show-config
}
