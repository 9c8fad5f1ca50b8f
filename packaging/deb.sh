#!/usr/bin/env bash
# make deb: the Debian packages sp, sp-compat and sp-csi, of the programs in $BUILD, into $OUT (that folder too, by default). They hold what
# `make install`, `make install-compat` and `make install-csi` install. VERSION= names them; COMPRESS=none is for tests.
# With PORTABLE=1 (make deb-portable), they bundle their libraries, and do not depend on one release of Debian.
set -euo pipefail
cd "$(dirname "$0")/.."
# shellcheck source=packaging/stage.sh
. packaging/stage.sh
: "${stage:?}" "${out:?}" "${release:?}" "${version:?}" "${maintainer:?}"
architecture=$(dpkg --print-architecture)

# Debian 12 has units and rules in /lib.
follow_policy() { # package, its root
  local folder docs=$2/usr/share/doc/$1
  for folder in systemd udev; do
    if [ -d "$2/usr/lib/$folder" ]; then mkdir -p "$2/lib" && mv "$2/usr/lib/$folder" "$2/lib/"; fi
  done
  mkdir -p "$docs"
  rm -f "$docs/LICENSE"
  cp packaging/copyright "$docs/"
  printf '%s (%s) unstable; urgency=medium\n\n  * See /usr/share/doc/sp/CHANGELOG.md.\n\n -- %s  %s\n' \
    sp "$version" "$maintainer" "$(date -Ru -d "@$SOURCE_DATE_EPOCH")" >"$docs/changelog"
  gzip -9n "$docs/changelog"
  if [ -d "$2/usr/share/licenses" ]; then
    sed -i "/^Upstream-Name:/a Comment: The licences of the bundled libraries are in /usr/share/licenses/$1." "$docs/copyright"
    [ "$1" != sp ] || install -D -m 644 packaging/portable/lintian-overrides "$2/usr/share/lintian/overrides/$1"
  fi
  chmod -R u+w,go-w,a+rX "$2"
}

# The packages of the libraries that these programs load.
libraries() {
  if [ -n "${PORTABLE:-}" ]; then
    echo 'libc6 (>= 2.34), libgcc-s1, libssl3t64 | libssl3'
    return
  fi
  mkdir -p "$stage/debian"
  echo 'Source: sp' >"$stage/debian/control"
  echo "libsp $release sp" >"$stage/debian/shlibs.local"
  (cd "$stage" && dpkg-shlibdeps -O --warnings=0 -l"$stage/sp/usr/lib/sp" -xsp "$@") | sed 's/^shlibs:Depends=//'
}

pack() { # package
  local root=$stage/$1 programs script depends
  follow_policy "$1" "$root"
  mapfile -t programs < <(elf_files "$root"/usr/{sbin,lib})
  mkdir "$root/DEBIAN"
  depends=$(libraries "${programs[@]}")
  {
    printf 'Package: %s\nSource: sp\nVersion: %s\nArchitecture: %s\nMaintainer: %s\n' "$1" "$version" "$architecture" "$maintainer"
    printf 'Installed-Size: %s\nSection: admin\nPriority: optional\n' "$(du -sk --apparent-size "$root" | cut -f1)"
    sed "s/@LIBRARIES@/${depends//\//\\/}/; s/@VERSION@/$version/" "packaging/$1.control"
  } >"$root/DEBIAN/control"
  for script in preinst postinst prerm postrm; do
    if [ -e "packaging/$1.$script" ]; then install -m 755 "packaging/$1.$script" "$root/DEBIAN/$script"; fi
  done
  (cd "$root" && if [ -d etc ]; then find etc -type f -printf '/%p\n' | sort >DEBIAN/conffiles; fi)
  (cd "$root" && find usr lib -type f -print0 | sort -z | xargs -0 md5sum >DEBIAN/md5sums)
  rm -f "$out/$1"_*.deb
  dpkg-deb --root-owner-group -Z"${COMPRESS:-xz}" --build "$root" "$out/${1}_${version}_$architecture.deb" >/dev/null
  echo "$out/${1}_${version}_$architecture.deb"
}

stage_packages
if [ -n "${PORTABLE:-}" ]; then
  # shellcheck source=packaging/portable/bundle.sh
  . packaging/portable/bundle.sh
  bundle_libraries
fi
pack sp
pack sp-compat
pack sp-csi
