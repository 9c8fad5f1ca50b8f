#!/usr/bin/env bash
# kernel.sh debian12|debian11 FOLDER: unpacks a kernel of Debian and its modules into FOLDER, unless
# that exists. It uses the archive that packaging/mirror.sh names, and installs nothing.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
release=${1:?name debian12 or debian11} folder=$(realpath -m "${2:?name a folder}")
mkdir -p "${folder%/*}"
exec 9>"$folder.lock"
flock 9
[ ! -d "$folder" ] || exit 0

work=$(mktemp -d "$folder.XXXXXX")
trap 'rm -rf "$work"' EXIT
cd "$work"
options=(-qq -o APT::Sandbox::User=root)

newest_package() {
  apt-cache "${options[@]}" search --names-only "^linux-image-$versions-cloud-amd64\$" |
    cut -d' ' -f1 | sort -V | tail -n 1
}

# Gives apt separate sources and lists, so that those of this machine stay as they are.
use_suite() { # name
  local mirror keys=/usr/share/keyrings/debian-archive-keyring.gpg
  "$root/packaging/mirror.sh" >/dev/null 2>&1 || apt-get update -qq
  mirror=$("$root/packaging/mirror.sh")
  mkdir -p lists/partial cache empty
  echo "deb [signed-by=$keys target=Packages] $mirror $1 main" >sources.list
  options+=(-o "Dir::Etc::SourceList=$work/sources.list" -o "Dir::Etc::SourceParts=$work/empty"
    -o "Dir::State::Lists=$work/lists" -o "Dir::Cache=$work/cache")
}

if [ "$release" = debian11 ]; then
  versions='5\.10\.0-[0-9]+'
  use_suite bullseye
else
  versions='6\.12\.[0-9]+\+deb12'
fi
apt-get "${options[@]}" update || true
package=$(newest_package)
if [ -z "$package" ]; then
  echo "guest: apt finds no kernel for $release; check its sources, or set MIRROR for debian11" >&2
  exit 1
fi
echo "guest: unpacking $package into $folder"
apt-get "${options[@]}" download "$package"
dpkg -x ./*.deb tree
depmod -b tree "${package#linux-image-}"
mv tree "$folder"
