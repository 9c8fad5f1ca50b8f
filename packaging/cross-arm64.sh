#!/usr/bin/env bash
# cross-arm64.sh [TARGET...]: compiles this checkout for arm64, by default all programs and tests. The libraries are the arm64 packages of this machine's
# Debian release, extracted into BUILD-arm64/sysroot. A later run reuses them. The machine's dpkg gets no foreign architecture.
#   BUILD=FOLDER  the ordinary build folder (build); the results are in BUILD-arm64/build
#   JOBS=COUNT    compilers or tests at a time (one for each processor)
#   EMULATE=1     also run the unit tests of some low modules under qemu-user; EMULATE="unit_base unit_map" names the test programs
#   MIRROR=URL    Debian's archive, for the first run (the archive that apt uses)
set -euo pipefail
source=$(cd "$(dirname "$0")/.." && pwd -P)
cd "$source"
folder=$(realpath -m "${BUILD:-build}")-arm64
sysroot=$folder/sysroot build=$folder/build
jobs=${JOBS:-$(nproc)}

fail() { echo "cross-arm64.sh: $*" >&2; exit 1; }

# extract_sysroot RELEASE PACKAGES
extract_sysroot() {
  local mirror link
  mirror=$(packaging/mirror.sh)
  echo "extracting arm64 packages into $sysroot (once)"
  rm -rf --one-file-system "$sysroot" "$folder/ready"
  # This variant only unpacks. It runs no script of a package, so it needs no root.
  mmdebstrap --mode=chrootless --variant=extract --architectures=arm64 --include="$2" \
    "$1" "$sysroot" "$mirror" >"$folder/extract.log" 2>&1 ||
    { tail -n 20 "$folder/extract.log" >&2; fail "cannot extract the arm64 packages: see $folder/extract.log"; }
  # Since Debian 13 no library has files in /lib, but programs still name their loader there.
  [ -e "$sysroot/lib" ] || ln -s usr/lib "$sysroot/lib"
  # An absolute link would lead to the libraries of this machine.
  find "$sysroot" -type l -lname '/*' -print0 | while IFS= read -r -d '' link; do
    ln -sfn "$(realpath -ms --relative-to="${link%/*}" "$sysroot$(readlink "$link")")" "$link"
  done
  echo "$1 $2" >"$folder/ready"
}

tests=()
case ${EMULATE:-} in
  '') ;;
  # qemu-user has no io_uring, and these modules need none.
  1) tests=(unit_base unit_map unit_stripe unit_raft) ;;
  *) read -ra tests <<<"$EMULATE" ;;
esac

packaging/deps.sh --for cross-arm64
mkdir -p "$folder"
# shellcheck source=/dev/null
release=$(. /etc/os-release && echo "$VERSION_CODENAME")
packages=$(packaging/deps.sh --list --for libraries libc6-dev libstdc++6 | paste -sd ,)
grep -qsxF "$release $packages" "$folder/ready" || extract_sysroot "$release" "$packages"

# CMake refuses a folder that another checkout has configured.
if [ ! -f "$build/build.ninja" ] || ! grep -qxF "CMAKE_HOME_DIRECTORY:INTERNAL=$source" "$build/CMakeCache.txt"; then
  cmake --fresh -S . -B "$build" -G Ninja -DCMAKE_BUILD_TYPE=Release \
    --toolchain "$source/packaging/arm64.cmake" -DSP_SYSROOT="$sysroot" >/dev/null
fi
echo "building for arm64 into $build/ ..."
JOBS=$jobs tests/style/compile.sh "$build" "${@:-all}" "${tests[@]}"
[ "${#tests[@]}" -gt 0 ] || exit 0
ctest --test-dir "$build" --output-on-failure -j"$jobs" --no-tests=error -R "^($(IFS='|' && echo "${tests[*]}"))\$"
