#!/usr/bin/env bash
# debian13.sh [COMMAND...]: builds this checkout and runs its tests in a Debian 13 that it installs into BUILD-debian13/root. A later run reuses that
# system. With a COMMAND, it runs the command there instead. Needs root. All mounts and processes are in namespaces that end with the run.
#   BUILD=FOLDER  the ordinary build folder (build); the results are in BUILD-debian13/build
#   JOBS=COUNT    compilers or tests at a time (one for each processor)
#   TESTS=LABELS  only the tests with these labels, as for ctest -L; TESTS=none only builds
#   MIRROR=URL    Debian's archive, for the first run (the archive that apt uses)
set -euo pipefail
source=$(cd "$(dirname "$0")/.." && pwd -P)
cd "$source"
folder=$(realpath -m "${BUILD:-build}")-debian13
root=$folder/root
jobs=${JOBS:-$(nproc)}

fail() { echo "debian13.sh: $*" >&2; exit 1; }

install_system() {
  local mirror
  packaging/deps.sh --for debian13
  mirror=$(packaging/mirror.sh)
  echo "installing Debian 13 into $root (once, some minutes)"
  rm -rf --one-file-system "$root"
  unshare --mount --propagation private \
    mmdebstrap --mode=root --variant=minbase --include=ca-certificates,netbase --dpkgopt=force-unsafe-io \
    trixie "$root" "$mirror" >"$folder/install.log" 2>&1 ||
    { tail -n 20 "$folder/install.log" >&2; fail "cannot install Debian 13: see $folder/install.log"; }
  # Packages that are installed later must not start their services.
  printf '#!/bin/sh\nexit 101\n' >"$root/usr/sbin/policy-rc.d"
  chmod +x "$root/usr/sbin/policy-rc.d"
  touch "$folder/ready"
}

# share FOLDER [OPTION]: the folder has the same path inside, so the compiler's messages are valid outside.
share() {
  mkdir -p "$root$1"
  mount --bind -o "${2:-rw}" "$1" "$root$1"
}

# Tests create namespaces of their own. These do not work below chroot(2), so the root is exchanged.
enter_system() {
  local history file
  mount --bind "$root" "$root"
  mount -t proc proc "$root/proc"
  mount -t tmpfs -o mode=755 tmpfs "$root/run"
  mount --rbind /sys "$root/sys"
  mount --rbind /dev "$root/dev"
  for file in /etc/hosts /etc/resolv.conf; do
    [ -e "$file" ] || continue
    touch "$root$file"
    mount --bind -o ro "$file" "$root$file"
  done
  # The history of a linked work tree is outside of it.
  if history=$(git rev-parse --path-format=absolute --git-common-dir 2>/dev/null); then share "$history" ro; fi
  share "$source" ro
  share "$folder/build"
  cd "$root"
  mkdir -p run/outside
  pivot_root . run/outside
  export PATH=/usr/sbin:/usr/bin HOME=/root LANG=C.UTF-8
  unset TMPDIR LC_ALL
  hash -r
  umount --lazy /run/outside
  cd "$source"
}

build_and_test() {
  local build=$folder/build
  if [ "${TESTS:-}" = none ]; then packaging/deps.sh --for build; else packaging/deps.sh --for test-all; fi
  packaging/deps.sh --for libraries
  # CMake refuses a folder that another checkout has configured.
  if [ ! -f "$build/build.ninja" ] || ! grep -qxF "CMAKE_HOME_DIRECTORY:INTERNAL=$source" "$build/CMakeCache.txt"; then
    cmake --fresh -S . -B "$build" -G Ninja -DCMAKE_BUILD_TYPE=Release >/dev/null
  fi
  echo "building on Debian 13 into $build/ ..."
  JOBS=$jobs tests/style/compile.sh "$build"
  [ "${TESTS:-}" != none ] || return 0
  ctest --test-dir "$build" --output-on-failure -j"$jobs" --schedule-random --no-tests=error ${TESTS:+-L "$TESTS"}
}

[ "$(id -u)" -eq 0 ] || fail "needs root, to install Debian 13 into a folder and to enter it"
if [ $$ -ne 1 ] || [ -z "${SP_DEBIAN13_INSIDE:-}" ]; then
  mkdir -p "$folder/build"
  [ -e "$folder/ready" ] || install_system
  SP_DEBIAN13_INSIDE=1 exec unshare --mount --propagation private --pid --fork --kill-child packaging/debian13.sh "$@"
fi

# This shell is the first process of the namespace. It stays, to collect the orphans of tests.
enter_system
# The settings of this script, and of a make that calls it, are not meant for the tests.
unset SP_DEBIAN13_INSIDE BUILD MAKEFLAGS
if [ $# -gt 0 ]; then "$@"; else build_and_test; fi
