#!/usr/bin/env bash
# mirror.sh: prints the address of Debian's archive. That is MIRROR, or else the archive that apt uses on this machine.
set -euo pipefail

configured() {
  # shellcheck disable=SC2016 # apt fills in these fields
  apt-get indextargets --format '$(REPO_URI)' 'Origin: Debian' 'Label: Debian' 'Identifier: Packages' | sed -n 1p
}

mirror=${MIRROR:-$(configured)}
if [ -z "$mirror" ]; then
  echo "mirror.sh: apt knows no archive of Debian: run apt-get update, or set MIRROR to its address" >&2
  exit 1
fi
echo "$mirror"
