# shellcheck shell=bash disable=SC2034 # the scripts that read this file use its variables
# What deb.sh and rpm.sh share: the version, and the files of each package in a temporary folder.
export BUILD=${BUILD:-build} PREFIX=/usr
out=${OUT:-$BUILD}
umask 022
mkdir -p "$out"
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT

# A later commit makes a later version, so that apt and dnf take it for an upgrade.
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || stat -c %Y CHANGELOG.md)}
export SOURCE_DATE_EPOCH
release=$(sed -nE 's/^project\(sp VERSION ([0-9.]+) .*/\1/p' CMakeLists.txt)
version=${VERSION:-$release+$(date -u -d "@$SOURCE_DATE_EPOCH" +%Y%m%d.%H%M%S)}
maintainer="${DEBFULLNAME:-The sp maintainers} <${DEBEMAIL:-sp@packages.invalid}>"

elf_files() { # folder...
  local file magic
  while read -r file; do
    if read -rn 4 magic <"$file" && [ "$magic" = $'\x7fELF' ]; then echo "$file"; fi
  done < <(find "$@" -type f | sort)
}

# Fills $stage/sp, $stage/sp-compat and $stage/sp-csi.
stage_packages() {
  DESTDIR=$stage/sp packaging/install.sh >/dev/null
  DESTDIR=$stage/sp-compat packaging/install-compat.sh >/dev/null
  DESTDIR=$stage/sp-csi packaging/install-csi.sh >/dev/null
  elf_files "$stage"/*/usr/{sbin,lib} | xargs -d '\n' strip --remove-section=.comment --remove-section=.note
  find "$stage"/*/usr/share/man -type f -exec gzip -9n {} +
  chmod -R u+w,go-w,a+rX "$stage"/*
}
