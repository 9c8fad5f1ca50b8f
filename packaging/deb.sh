#!/usr/bin/env bash
# make deb: the Debian packages sp and sp-compat, of the programs in $BUILD, into $OUT (that folder too, by default). They hold what
# `make install` and `make install-compat` install. VERSION= names them; COMPRESS=none is for tests.
set -euo pipefail
cd "$(dirname "$0")/.."
export BUILD=${BUILD:-build} PREFIX=/usr
out=${OUT:-$BUILD}
umask 022
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT

# A later commit makes a later version, so that apt takes it for an upgrade.
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || stat -c %Y CHANGELOG.md)}
export SOURCE_DATE_EPOCH
release=$(sed -nE 's/^project\(sp VERSION ([0-9.]+) .*/\1/p' CMakeLists.txt)
version=${VERSION:-$release+$(date -u -d "@$SOURCE_DATE_EPOCH" +%Y%m%d.%H%M%S)}
architecture=$(dpkg --print-architecture)
maintainer="${DEBFULLNAME:-The sp maintainers} <${DEBEMAIL:-sp@packages.invalid}>"

# Debian 12 has units and rules in /lib, and compressed pages.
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
  find "$2/usr/share/man" "$docs/changelog" -type f -exec gzip -9n {} +
  chmod -R u+w,go-w,a+rX "$2"
}

# The packages of the libraries that these programs load.
libraries() {
  mkdir -p "$stage/debian"
  echo 'Source: sp' >"$stage/debian/control"
  echo "libsp $release sp" >"$stage/debian/shlibs.local"
  (cd "$stage" && dpkg-shlibdeps -O --warnings=0 -l"$stage/sp/usr/lib/sp" -xsp "$@") | sed 's/^shlibs:Depends=//'
}

pack() { # package, the script that installs it
  local root=$stage/$1 file programs=() script depends
  DESTDIR=$root "$2" >/dev/null
  follow_policy "$1" "$root"
  while read -r file; do
    if [ "$(head -c 4 "$file")" = $'\x7fELF' ]; then programs+=("$file"); fi
  done < <(find "$root/usr/sbin" "$root/usr/lib" -type f)
  strip --remove-section=.comment --remove-section=.note "${programs[@]}"
  mkdir "$root/DEBIAN"
  depends=$(libraries "${programs[@]}")
  {
    printf 'Package: %s\nSource: sp\nVersion: %s\nArchitecture: %s\nMaintainer: %s\n' "$1" "$version" "$architecture" "$maintainer"
    printf 'Installed-Size: %s\nSection: admin\nPriority: optional\n' "$(du -sk --apparent-size "$root" | cut -f1)"
    sed "s/@LIBRARIES@/${depends//\//\\/}/; s/@VERSION@/$version/" "packaging/$1.control"
  } >"$root/DEBIAN/control"
  for script in postinst prerm postrm; do
    if [ -e "packaging/$1.$script" ]; then install -m 755 "packaging/$1.$script" "$root/DEBIAN/$script"; fi
  done
  (cd "$root" && if [ -d etc ]; then find etc -type f -printf '/%p\n' | sort >DEBIAN/conffiles; fi)
  (cd "$root" && find usr lib -type f -print0 | sort -z | xargs -0 md5sum >DEBIAN/md5sums)
  rm -f "$out/$1"_*.deb
  dpkg-deb --root-owner-group -Z"${COMPRESS:-xz}" --build "$root" "$out/${1}_${version}_$architecture.deb" >/dev/null
  echo "$out/${1}_${version}_$architecture.deb"
}

mkdir -p "$out"
pack sp packaging/install.sh
pack sp-compat packaging/install-compat.sh
