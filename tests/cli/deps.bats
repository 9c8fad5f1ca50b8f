# What `make` does about its packages on a system that has neither apt nor dpkg.
load helper

setup() {
  cd "$BATS_TEST_TMPDIR" || return
  for program in bash sort awk grep id cmake ninja make pkg-config c++; do ln -s "$(realpath "$(command -v "$program")")" "$program"; done
}

@test "without apt, the build goes on if the libraries are there" {
  run env PATH="$PWD" "$SP_SOURCE/packaging/deps.sh" --for build
  assert_success
  assert_output ""
}

@test "without apt, what is missing is named" {
  run env PATH="$PWD" "$SP_SOURCE/packaging/deps.sh" --for build no-such-tool
  assert_failure
  assert_output "missing packages; install what Debian calls: no-such-tool"
}
