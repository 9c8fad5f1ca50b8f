# shellcheck shell=bash disable=SC2154,SC2016 # stage.sh sets the variables, and the loader expands $ORIGIN
# Adds libraries and their licences to the packages of stage.sh, so that they need only glibc 2.34 and OpenSSL 3.
# Each library stays a shared object that the user can replace, as the LGPL requires.
packaging/portable/check-host.sh

# shellcheck disable=SC2034 # for licences.sh
our_notice=packaging/portable/NOTICE
# shellcheck source=packaging/licences.sh
. packaging/licences.sh

# Debian's shared libstdc++ needs glibc 2.36. This links its static archive into one with the same symbol versions.
link_libstdcxx() { # Debian's shared library, the new one
  nm -D --defined-only "$1" | awk '
    split($3, part, "@@") == 2 { symbols[part[2]] = symbols[part[2]] part[1] "; " }
    END { for (version in symbols) print version " { global: " symbols[version] (version == "GLIBCXX_3.4" ? "local: *; " : "") "};" }
  ' | sort -V >"$stage/libstdc++.map"
  gcc -shared -shared-libgcc -fPIC -O2 -s -o "$2" packaging/portable/arc4random.c \
    -Wl,-soname,libstdc++.so.6,--no-undefined,--version-script,"$stage/libstdc++.map" \
    -Wl,--whole-archive "$(g++ -print-file-name=libstdc++.a)" -Wl,--no-whole-archive -lm
  strip --remove-section=.comment "$2"
  chmod 644 "$2"
}

add_libraries() { # our package, its folder for libraries, program...
  local loaded name path owner owned=''
  local -A files_of=()
  loaded=$(env -u LD_LIBRARY_PATH -u LD_PRELOAD ldd "${@:3}" | awk '$2 == "=>" && $3 ~ /^\// { print $1, $3 }' | sort -u)
  while read -r name path; do
    [[ $1 != sp-csi || ! -e $stage/sp/usr/lib/sp/$name ]] || continue
    case $name in
      libsp-* | libc.so.* | libm.so.* | libgcc_s.so.* | libssl.so.* | libcrypto.so.*) continue ;;
      libstdc++.so.*) link_libstdcxx "$path" "$stage/$1$2/$name" ;;
      *) install -m 644 "$path" "$stage/$1$2/$name" ;;
    esac
    # A search in all packages is slow, and Abseil has dozens of libraries.
    if [[ $owned != *$'\n'"$(realpath "$path")"$'\n'* ]]; then
      owner=$(debian_package_of "$path")
      owned=$(dpkg-query -L "$owner:$(dpkg --print-architecture)")
    fi
    files_of[$owner]+=" $2/$name"
  done <<<"$loaded"
  # shellcheck disable=SC2086 # plain paths
  for owner in $(printf '%s\n' "${!files_of[@]}" | sort); do add_licence "$1" "$owner" ${files_of[$owner]}; done
}

check_symbols() { elf_files "$stage"/sp{,-compat,-csi}/usr/{sbin,lib} | xargs -d '\n' packaging/portable/check-symbols.sh; }

bundle_libraries() {
  local programs program package library
  mapfile -t programs < <(elf_files "$stage"/sp{,-compat}/usr/sbin)
  add_libraries sp /usr/lib/sp "${programs[@]}"
  for package in "${header_packages[@]}"; do add_licence sp "$package" "headers of $package"; done
  install -m 644 packaging/portable/{arc4random.c,bundle.sh} "$stage/sp/usr/share/licenses/sp/"
  # Unlike RUNPATH, the RPATH of a program also applies to the libraries of its libraries. So these stay unchanged.
  for program in "${programs[@]}"; do patchelf --force-rpath --set-rpath '$ORIGIN/../lib/sp' "$program"; done
  mkdir "$stage/sp-csi/usr/lib/sp-csi"
  add_libraries sp-csi /usr/lib/sp-csi "$stage/sp-csi/usr/sbin/sp-csi"
  # Some parts of Abseil call nothing in libc. The rules for packages require each library to name it.
  for library in "$stage"/sp-csi/usr/lib/sp-csi/libabsl*; do
    grep -qF libc.so.6 "$library" || patchelf --add-needed libc.so.6 "$library"
  done
  patchelf --force-rpath --set-rpath '$ORIGIN/../lib/sp:$ORIGIN/../lib/sp-csi' "$stage/sp-csi/usr/sbin/sp-csi"
  check_symbols
}

# What the Debian packages get through their dependencies.
bundle_for_rpm() {
  local confget=$stage/sp-compat/usr/lib/storpool/confget
  install -m 644 /usr/share/javascript/dygraphs/dygraph.min.js "$stage/sp/usr/share/sp/"
  add_licence sp libjs-dygraphs /usr/share/sp/dygraph.min.js
  rm "$confget"
  install /usr/bin/confget "$confget"
  add_licence sp-compat confget /usr/lib/storpool/confget
  add_libraries sp-compat /usr/lib/storpool "$confget"
  patchelf --set-rpath '$ORIGIN' "$confget"
  check_symbols
}
