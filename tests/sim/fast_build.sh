#!/usr/bin/env bash
# fast_build.sh FOLDER: builds sp-sim into FOLDER for long runs of seeds, with g++.
# A first build counts what some seeds execute. The second is optimised with these counts, and across modules.
# The counts stay in FOLDER and are used again after a change of the sources. Remove FOLDER to count again.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
folder=${1:?name the folder to build in}
jobs=${JOBS:-$(nproc)}

# These objects would push the useful ones out of the cache.
export CCACHE_DISABLE=1

# build COMPILER_FLAGS LINKER_FLAGS
build() {
  cmake -S "$root" -B "$folder" -G Ninja -DCMAKE_BUILD_TYPE=Release -DCMAKE_CXX_COMPILER=g++ -DSP_WERROR=OFF \
    -DCMAKE_CXX_FLAGS="$1" -DCMAKE_EXE_LINKER_FLAGS="$2" >/dev/null
  "$root/tests/style/compile.sh" "$folder" sp-sim
}

if [ ! -e "$folder/counted" ]; then
  echo "building a simulator that counts, into $folder/ ..."
  build -fprofile-generate -Wl,-u,__gcov_dump
  "$folder/bin/sp-sim" --seeds 24 --jobs "$jobs" >/dev/null
  touch "$folder/counted"
fi
echo "building the optimised simulator into $folder/ ..."
build "-fprofile-use -flto=auto -w -Wno-coverage-mismatch" ""
