#!/usr/bin/env bash
# check-host.sh: fails unless this system can build the portable packages.
set -euo pipefail

# With the headers of a newer glibc, even strtol() becomes a function that glibc 2.34 lacks.
# shellcheck source=/dev/null
if [ "$(. /etc/os-release && echo "${VERSION_CODENAME:-}")" != bookworm ]; then
  echo "The portable packages bundle libraries of Debian 12. Build them on Debian 12; a container is enough." >&2
  exit 1
fi
