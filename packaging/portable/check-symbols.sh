#!/usr/bin/env bash
# check-symbols.sh FILE...: fails unless these programs and libraries need only each other, glibc 2.34 and OpenSSL 3.0.
# libgcc_s counts as a part of glibc, which needs it. Systems with glibc 2.34 have that of GCC 11.
set -euo pipefail

LC_ALL=C objdump -p "${@:?name the files}" | awk '
  function is_of_host(library) { return library ~ /^(libc\.so\.6|libm\.so\.6|ld-linux.*|libgcc_s\.so\.1|lib(ssl|crypto)\.so\.3)$/ }
  function is_old_enough(version,   part) {
    split(version, part, /[_.]/)
    if (version ~ /^GLIBC_2\./) return part[3] <= 34
    if (version ~ /^GCC_/) return part[2] <= 11
    return version == "OPENSSL_3.0.0"
  }
  /: +file format / { file = $0; sub(/: +file format .*/, "", file); sub(/.*\//, "", file); offered[file] }
  /^[^ \t].*:$/ { section = $0; next }
  $1 == "NEEDED" && !is_of_host($2) { wanted[$2] = file }
  section == "Version definitions:" && NF == 4 { offered[$4 " of " file] }
  $1 == "required" { library = $3; sub(/:$/, "", library) }
  section == "Version References:" && $1 ~ /^0x/ && !(is_of_host(library) && is_old_enough($4)) { wanted[$4 " of " library] = file }
  END {
    for (what in wanted) if (!(what in offered)) { print "not portable: " wanted[what] " needs " what; failed = 1 }
    exit failed
  }' >&2
