# What sp-target refuses before it asks a cluster. What passes finds none: exit code 7.
load helper

key=DHHC-1:00:AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh+KfiaR:

setup() {
  make_config
  secret=$BATS_TEST_TMPDIR/secret
  umask 077
}
add_host() { run sp-target add-host "$@" --secret-file "$secret" --timeout 1ms; }

@test "wrong lines are wrong usage, and say what would fit" {
  while IFS='|' read -r line part; do
    # shellcheck disable=SC2086
    run sp-target $line
    assert_equal "$line: $status" "$line: 2"
    assert_output --partial -- "$part"
  done <<'END'
add-group g|--protocol is required
add-group g --protocol nfs|not one of nvmf, iscsi
add-group g --protocol nvmf --address 10.0.0.1 --address storage.example|does not begin with an IP
add-portal g 10.0.0.1/33|prefix is not from 1 to 32
add-portal g 10.0.0.1:70000|port from 1 to 65535
add-portal g 0.0.0.0|no host can have this IP
add-portal g 10.0.0.1 --fixed|give --node
add-portal g 10.0.0.1 --node 1 --instance 7|--instance
delete-portal 10.0.0.1:|port from 1 to 65535
add-host iqn.x:a --network 10.0.0/8|is no network
update-host iqn.x:a|say what to change
update-host iqn.x:a --no-secret --user u|either given or removed
export|VOLUME is required
export v --read-only --read-write|exclude each other
export v --physical-block 1024|--physical-block
move v --to 3.9|is no service
END
}

@test "a secret is read as editors save it" {
  for form in '%s' '%s\n' '%s\r\n' '\xef\xbb\xbf%s\r\n\r\n' '  %s \n'; do
    # shellcheck disable=SC2059
    printf "$form" "$key" >"$secret"
    add_host nqn.x:a
    assert_failure 7
  done
  printf '%s\r\n' "$key" | iconv -t UTF-16 >"$secret"
  add_host nqn.x:a
  assert_failure 7
  refute_output --partial DA0O
}

@test "a file that holds no secret is refused by name, and not quoted" {
  while IFS='|' read -r host text part; do
    printf '%b' "$text" >"$secret"
    add_host "$host"
    assert_failure 2
    assert_output --partial "$secret: "
    assert_output --partial "$part"
    refute_output --partial DA0O
  done <<END
iqn.x:a|\\r\\n|no secret in it
iqn.x:a|DA0O-one\\nDA0O-two\\n|several lines
iqn.x:a|DA0O-\\xe4|at column 6
iqn.x:a|$key$key$key$key$key|at most 255
nqn.x:a|DA0O-for-chap|has not the form
nqn.x:a|${key/AAEC/AAED}|CRC-32
nqn.x:a|${key/AAEC/AA!C}|base64
nqn.x:a|${key/AAEC/}|32, 48 or 64 bytes
END
}

@test "a secret that is missing, or that others may read, is refused" {
  add_host nqn.x:a
  assert_failure 3
  echo "$key" >"$secret"
  chmod 644 "$secret"
  add_host nqn.x:a
  assert_failure 5
  assert_output --partial "chmod o= $secret"
}

@test "completion offers groups, hosts and exports where they are wanted" {
  run bash -c "source '$SP_SOURCE/completions/sp.bash'
    sp-target() { printf '%s1\tx\n' \"\$1\"; }
    ask() { COMP_WORDS=(\"\$@\"); COMP_CWORD=\$((\$# - 1)); COMP_LINE=\$*; _sp_complete; echo \"\${COMPREPLY[*]}\"; }
    ask sp-target add-portal ''; ask sp-target export v --host ''; ask sp-target unexport ''; ask sp-target add-group g --protocol i"
  assert_output "$(printf 'groups1\nhosts1\nexports1\niscsi')"
}
