# What is in the packages of `make rpm` and `make deb-portable`. tests/system/portable_test.sh installs them.
load helper

setup_file() {
  "$SP_SOURCE/packaging/portable/check-host.sh" || return 0
  export BUILD=$SP_BIN/.. OUT=$BATS_FILE_TMPDIR COMPRESS=none
  "$SP_SOURCE/packaging/rpm.sh"
  PORTABLE=1 "$SP_SOURCE/packaging/deb.sh"
  mkdir "$OUT/rpm"
  for file in "$OUT"/*.rpm; do rpm2archive -n - <"$file" | tar -x -C "$OUT/rpm"; done
  for file in "$OUT"/*.deb; do dpkg-deb -x "$file" "$OUT/deb"; done
}
setup() {
  cd "$BATS_FILE_TMPDIR" || return
  [ -d rpm ] || skip "the portable packages are built on Debian 12"
  check_symbols=$SP_SOURCE/packaging/portable/check-symbols.sh
}
query() { rpm --dbpath "$BATS_TEST_TMPDIR" -qp "$@"; }

@test "the programs load only glibc and OpenSSL from the host, and find all symbols" {
  for program in {rpm,deb}/usr/sbin/{sp-csi,sp-serve,sp-sim,storpool} rpm/usr/lib/storpool/confget; do
    ldd -r "$program" >loaded 2>&1
    run grep -vE "=> $(pwd -P)/|vdso|ld-linux|lib(c|m|gcc_s|ssl|crypto)\.so" loaded
    assert_output ""
  done
  for program in rpm/usr/sbin/*; do "$program" --version; done
}

@test "the packages ask for nothing newer than glibc 2.34, and offer no library" {
  assert_equal "$(query --requires ./*.rpm | grep -oE 'GLIBC_[0-9.]+' | sort -V | tail -n 1)" GLIBC_2.34
  assert_equal "$(query --requires ./*.rpm | grep -o '^lib[^.]*' | sort -u | xargs)" "libc libcrypto libgcc_s libm libssl"
  assert_equal "$(dpkg-deb -f sp_*.deb Depends | grep -o 'lib[^ ,]*' | xargs)" "libc6 libgcc-s1 libssl3t64 libssl3"
  run query --provides ./*.rpm
  refute_output --partial .so
}

@test "the check of symbols refuses a newer glibc and a library that is not bundled" {
  "$check_symbols" deb/usr/lib/sp/*.so* deb/usr/sbin/sp-serve
  run "$check_symbols" "$(g++ -print-file-name=libstdc++.so.6)" deb/usr/sbin/sp-serve
  assert_failure
  assert_line 'not portable: libstdc++.so.6 needs GLIBC_2.36 of libc.so.6'
  assert_line 'not portable: sp-serve needs libtcmalloc_minimal.so.4'
}

@test "each bundled library has its licence, with the texts that it refers to" {
  for file in {rpm,deb}/usr/lib/*/lib*.so.*; do
    found=$(grep -HF "/${file#*/}" "${file%%/*}"/usr/share/licenses/*/bundled.tsv)
    folder=${found%/bundled.tsv:*} source=${found#*$'\t'}
    [ -s "$folder/${source%=*}.copyright" ]
    for text in $(grep -oP 'common-licenses/\K[\w.-]*\w' "$folder/${source%=*}.copyright"); do
      [ -s "$folder/$text" ] || fail "$file lacks $text"
    done
  done
  query --licensefiles sp-[0-9]*.rpm | grep -x /usr/share/licenses/sp/LGPL-2.1
}

@test "the RPMs have each line of the scripts of the Debian packages, and own no folder of the system" {
  query --scripts ./*.rpm >scripts
  run grep -hvxFf scripts "$SP_SOURCE"/packaging/sp*.{preinst,postinst,prerm,postrm}
  assert_equal "$(sort -u <<<"$output")" '#!/bin/sh'
  run grep -vE 'sp|storpool' <(query --list ./*.rpm)
  assert_output ""
}
