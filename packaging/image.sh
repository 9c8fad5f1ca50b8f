#!/usr/bin/env bash
# make image: the image of the Helm chart, as the OCI archive $OUT/sp-csi-image.tar. It has no base
# image: only the programs in $BUILD, the few that they run, and the libraries of these.
# It needs neither root nor a registry.
set -euo pipefail
cd "$(dirname "$0")/.."
# shellcheck source=packaging/stage.sh
. packaging/stage.sh
: "${stage:?}" "${out:?}" "${release:?}" "${version:?}"
# shellcheck disable=SC2034 # for licences.sh
our_notice=packaging/image/NOTICE
# shellcheck source=packaging/licences.sh
. packaging/licences.sh
PATH=/usr/sbin:/usr/bin:/sbin:/bin:$PATH
tree=$stage/sp-csi layout=$stage/layout
image=$layout:$release

# The last three let sp-block run packaging/image/systemctl.
helpers=(mount mkfs.ext4 mkfs.xfs modprobe sh timeout chroot)

add_own_files() {
  local folder
  mkdir -p "$tree"/{usr/{bin,sbin,lib,lib64},etc,run,tmp,dev,proc,sys}
  for folder in bin sbin lib lib64; do ln -s "usr/$folder" "$tree/$folder"; done
  install -m 755 "$BUILD"/bin/sp-{block,csi} "$tree/usr/sbin/"
  install -D -m 644 -t "$tree/usr/lib/sp" "$BUILD/lib/sp/libsp-$release.so"
  strip --remove-section=.comment "$tree"/usr/sbin/* "$tree"/usr/lib/sp/*
  install -m 755 packaging/image/systemctl "$tree/usr/bin/"
  install -m 644 /etc/mke2fs.conf "$tree/etc/"
  echo 'root:x:0:0:root:/:/bin/sh' >"$tree/etc/passwd"
  echo 'root:x:0:' >"$tree/etc/group"
  chmod 1777 "$tree/tmp"
}

# Each keeps its path, so the loader finds the libraries without a cache.
add_files_of_debian() {
  local programs libraries file owner owned=''
  local -A files_of=()
  programs=$(which "${helpers[@]}") || { echo "image: needs ${helpers[*]}" >&2; return 1; }
  # shellcheck disable=SC2086 # plain paths
  libraries=$(env -u LD_LIBRARY_PATH -u LD_PRELOAD ldd "$tree"/usr/sbin/* $programs)
  if grep 'not found' <<<"$libraries" >&2; then return 1; fi
  libraries=$(grep -v libsp- <<<"$libraries" | grep -oP '\s\K/\S+(?= \(0x)' | sort -u)
  for file in $programs $libraries; do
    install -D -m 755 "$file" "$tree$file"
    # A search in all packages is slow, and Abseil has dozens of libraries.
    if [[ $owned != *"$(realpath "$file" | sed 's,^/usr,,')"$'\n'* ]]; then
      owner=$(debian_package_of "$file")
      owned=$(dpkg-query -L "$owner:$(dpkg --print-architecture)")$'\n'
    fi
    files_of[$owner]+=" $file"
  done
  for owner in $(printf '%s\n' "${!files_of[@]}" | sort); do
    # shellcheck disable=SC2086 # plain paths
    add_licence sp-csi "$owner" ${files_of[$owner]}
  done
  for owner in "${header_packages[@]:?}"; do add_licence sp-csi "$owner" "headers of $owner"; done
}

pack() { # folder, archive
  tar -C "$1" -cf "$2" --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 \
    --numeric-owner --transform='s,^\./,,' .
}

add_own_files
add_files_of_debian
pack "$tree" "$stage/layer.tar"
umoci init --layout "$layout"
umoci new --image "$image"
created=$(date -u -d "@$SOURCE_DATE_EPOCH" +%FT%TZ)
umoci raw add-layer --history.created "$created" --image "$image" "$stage/layer.tar"
umoci config --no-history --image "$image" --created "$created" \
  --config.env PATH=/usr/sbin:/usr/bin --config.cmd sp-csi --config.cmd --help \
  --config.label org.opencontainers.image.title=sp-csi \
  --config.label "org.opencontainers.image.version=$version"
umoci gc --layout "$layout"
chmod -R a+rX "$layout"
pack "$layout" "$out/sp-csi-image.tar"
echo "$out/sp-csi-image.tar"
