#!/usr/bin/env bash
# make rpm: the portable RPM packages sp, sp-compat and sp-csi, of the programs in $BUILD, into $OUT (that folder too, by default). They have the
# files and the scripts of the Debian packages. VERSION= names them; COMPRESS=none is for tests.
set -euo pipefail
cd "$(dirname "$0")/.."
# shellcheck source=packaging/stage.sh
. packaging/stage.sh
# shellcheck source=packaging/portable/bundle.sh
. packaging/portable/bundle.sh
: "${stage:?}" "${out:?}" "${version:?}" "${maintainer:?}"

fail() { echo "rpm.sh: $*" >&2; exit 2; }
[[ $version =~ ^[0-9][A-Za-z0-9.+~]*$ ]] || fail "VERSION must begin with a digit, and have only letters, digits and . + ~"
case ${COMPRESS:-xz} in
  xz) payload=w6.xzdio ;;
  gzip) payload=w6.gzdio ;;
  none) payload=w0.gzdio ;;
  *) fail "COMPRESS must be xz, gzip or none" ;;
esac

list_files() { # package
  local type path
  echo '%defattr(-,root,root,-)'
  while read -r type path; do
    case $type:$path in
      d:*/sp | d:*/sp[/-]* | d:*/storpool | d:/usr/lib/systemd/system/*) echo "%dir \"$path\"" ;;
      d:*) ;; # a folder of the system
      *:/etc/*) echo "%config(noreplace) \"$path\"" ;;
      *:/usr/share/licenses/*) echo "%license \"$path\"" ;;
      *) echo "\"$path\"" ;;
    esac
  done < <(find "$stage/$1" -mindepth 1 -printf '%y /%P\n' | sort -k2)
}

stage_packages
bundle_libraries
bundle_for_rpm
rm "$stage/sp/usr/share/doc/sp/LICENSE"
find "$stage/sp/usr" -type f -name '*.sh' -exec sed -i '1s|^#!/usr/bin/env |#!/usr/bin/|' {} +
# rpm looks for the needs of a library only if the file is executable.
chmod 755 "$stage"/sp*/usr/lib/*/lib*.so*
private=$(find "$stage"/sp*/usr/lib -name 'lib*.so*' -printf '%f\n' | sed 's/[.+]/[&]/g' | paste -sd '|')
for package in sp sp-compat sp-csi; do
  list_files "$package" >"$stage/$package.files"
  sed -n 's/^ \.\?//p' "packaging/$package.control" >"$stage/$package.description"
done
for script in packaging/sp*.{preinst,postinst,prerm,postrm}; do sed '1d; s/%/%%/g' "$script" >"$stage/${script##*/}"; done

rpmbuild -bb --quiet --define "_topdir $stage/rpm" --define "_dbpath $stage/rpm/db" --define "_tmppath $stage/rpm" --define "_sourcedir $stage" \
  --define '_buildhost packages.invalid' --define "_binary_payload $payload" --define "sp_version $version" \
  --define "sp_maintainer ${maintainer//%/%%}" --define "sp_private_libraries $private" \
  --define "sp_date $(LC_ALL=C date -u -d "@$SOURCE_DATE_EPOCH" '+%a %b %d %Y')" packaging/sp.spec >&2
rm -f "$out"/sp{,-compat,-csi}-[0-9]*.rpm
for file in "$stage"/rpm/RPMS/*/*.rpm; do
  mv "$file" "$out/"
  echo "$out/${file##*/}"
done
