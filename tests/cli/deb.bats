# What is in the packages of `make deb`, and what sp-setup refuses. tests/system/install_test.sh installs them.
load helper

setup_file() {
  BUILD=$SP_BIN/.. OUT=$BATS_FILE_TMPDIR COMPRESS=none "$SP_SOURCE/packaging/deb.sh" >/dev/null
  for package in sp sp-compat sp-csi; do dpkg-deb -R "$BATS_FILE_TMPDIR/$package"_*.deb "$BATS_FILE_TMPDIR/$package"; done
}
setup() { cd "$BATS_FILE_TMPDIR" || return; }
package_of() { if [[ ${1##*/} == sp-csi* ]]; then echo sp-csi; else echo sp; fi; }

@test "each program runs from its package, and has its page and its completion there" {
  for command in $(commands) sp sp-demo sp-setup sp-watch; do [ -x "$(package_of "$command")/usr/sbin/$command" ] || fail "$command is not in its package"; done
  for program in sp/usr/sbin/* sp-{compat,csi}/usr/sbin/*; do
    # Once they are installed, the programs of the other packages are beside the library too.
    if [[ $program == sp/* ]]; then "$program" --version; else LD_LIBRARY_PATH=sp/usr/lib/sp "$program" --version; fi
    compgen -G "${program%%/*}/usr/share/man/man[18]/${program##*/}.[18].gz" || fail "$program has no page"
    [ -f "${program%%/*}/usr/share/bash-completion/completions/${program##*/}" ] || fail "$program has no completion"
  done
  for unit in "$SP_SOURCE"/packaging/systemd/*.{service,socket}; do cmp "$unit" "$(package_of "$unit")/lib/systemd/system/${unit##*/}"; done
}

@test "nobody has the programs for clouds who has not asked for them" {
  run find sp -name 'storpool*'
  assert_output ""
  for path in usr/bin/storpool_confget usr/sbin/storpool{,_req,_confget,_confshow,_vcctl}; do [ -x "sp-compat/$path" ] || fail "no $path"; done
  assert_equal "$(readlink sp-compat/usr/lib/storpool/confget)" ../../bin/confget
}

@test "only sp-csi needs gRPC, and sp has none of its files" {
  run find sp -name 'sp-csi*'
  assert_output ""
  run dpkg-deb -f sp_*.deb Depends
  refute_output --regexp 'grpc|protobuf'
  run dpkg-deb -f sp-csi_*.deb Depends
  assert_output --partial libgrpc++
  assert_output --partial "sp (= $(dpkg-deb -f sp_*.deb Version))"
  run "$SP_SOURCE/packaging/deps.sh" --list --for demo
  refute_output --regexp 'grpc|protobuf'
}

@test "the packages depend on the libraries that their programs load, and on each other's version" {
  run dpkg-deb -f sp_*.deb Depends
  for library in liburing2 libisal2 libsqlite3-0 libtcmalloc-minimal4 libcpp-httplib; do assert_output --partial "$library"; done
  run dpkg-deb -f sp-compat_*.deb Depends
  assert_output --partial "sp (= $(dpkg-deb -f sp_*.deb Version))"
  run readelf -d sp/usr/sbin/sp-serve sp-compat/usr/sbin/storpool sp/usr/lib/sp/libsp-*.so
  assert_equal "$(grep -E 'RUNPATH|RPATH' <<<"$output" | grep -o '\[.*' | sort -u)" '[$ORIGIN/../lib/sp]'
}

@test "the packages own nothing that holds data, and their scripts are sound" {
  run find sp sp-compat sp-csi -path '*/var/lib/sp/*' -o -path '*/etc/sp/*'
  assert_output ""
  shellcheck -S warning sp*/DEBIAN/p*
}

@test "needrestart is told to leave each service of the packages alone, and no other" {
  grep -qx /etc/needrestart/conf.d/sp.conf sp/DEBIAN/conffiles
  run perl -e 'do "./sp/etc/needrestart/conf.d/sp.conf"; my $rules = $nrconf{override_rc};
    for my $unit (@ARGV) { $unit =~ s,.*/,,; print "$unit\n" unless grep { $unit =~ $_ && !$rules->{$_} } keys %$rules }' \
    sp*/lib/systemd/system/*.service ssh.service
  assert_output ssh.service
}

@test "sp-setup refuses a wrong line before it asks any server" {
  for line in "" berlin "127.0.0.1,/dev/a 127.0.0.2,/dev/a" "berlin 127.0.0.1" "berlin localhost,/dev/a" "berlin 127.0.0.1,a" 'berlin 127.0.0.1,/a;b' "-x" \
    "--encrypt berlin 127.0.0.1,/dev/a" "--recovery-key k berlin 127.0.0.1,/dev/a" "berlin 127.0.0.1,/dev/a --recovery-key"; do
    # shellcheck disable=SC2086
    run sp/usr/sbin/sp-setup $line
    assert_failure 2
  done
  assert_equal "$(help_options sp/usr/sbin/sp-setup | cut -d= -f1 | xargs)" "$(cut -d\' -sf2 "$SP_SOURCE/completions/sp-setup.bash")"
}

@test "sp demo has its helper outside the documents, and its options in its page and completion" {
  [ -x sp/usr/share/sp/local-cluster.sh ]
  for option in $(help_options sp/usr/sbin/sp-demo | cut -d= -f1); do
    grep -qE "^\.It Fl (h , Fl )?${option#-}( |$)" "$SP_SOURCE/man/sp-demo.8" || fail "no $option"
  done
  assert_equal "$(help_options sp/usr/sbin/sp-demo | cut -d= -f1 | xargs)" \
    "$(cut -d\' -sf2 "$SP_SOURCE/completions/sp-demo.bash")"
}

@test "sp demo refuses a wrong line, and removes no folder but its own" {
  for line in --kep now --remove "--keep --remove x"; do
    # shellcheck disable=SC2086
    run sp/usr/sbin/sp demo $line
    assert_failure 2
  done
  mkdir "$BATS_TEST_TMPDIR/sp-demo.backup"
  run sp/usr/sbin/sp demo --remove "$BATS_TEST_TMPDIR/sp-demo.backup"
  assert_failure 3
  [ -d "$BATS_TEST_TMPDIR/sp-demo.backup" ]
}

@test "make demo builds the programs that its scripts name, and no others" {
  named=$(cat "$SP_SOURCE"/{cmd/sp-demo,examples/local-cluster}.sh | grep -oE 'sp-[a-z-]+' | grep -xFf <(commands) | sort -u | xargs)
  assert_equal "$(sed -nE 's/.*demo_programs DEPENDS (.*)\)/\1/p' "$SP_SOURCE/cmd/CMakeLists.txt" | xargs -n 1 | sort | xargs)" "$named"
}
