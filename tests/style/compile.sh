#!/usr/bin/env bash
# compile.sh FOLDER [TARGET...]: ninja, with progress. A terminal gets one line that is drawn again; a log gets a line every PROGRESS_SECONDS (30).
# V=1 shows each command instead. Messages of the compiler and the exit code are ninja's.
set -euo pipefail
cd "$1"
shift
ninja=(ninja -j"${JOBS:-$(nproc)}")
# The compiler's heap gets huge pages, which saves it many page faults.
export GLIBC_TUNABLES=${GLIBC_TUNABLES:-glibc.malloc.hugetlb=1}
export NINJA_STATUS='[%f of %t steps, %e s] '

[ -z "${V:-}" ] || exec "${ninja[@]}" -v "$@"
if [ -t 1 ] && [ "${TERM:-dumb}" != dumb ]; then exec "${ninja[@]}" "$@"; fi

step='^\[([0-9]+) of ([0-9]+) steps, ([0-9]+)[.0-9]* s\] '
"${ninja[@]}" "$@" | {
  shown_at=0
  while IFS= read -r line || [ -n "$line" ]; do
    if ! [[ $line =~ $step ]]; then
      [ "$line" = "ninja: no work to do." ] || printf '%s\n' "$line"
    elif ((SECONDS - shown_at >= ${PROGRESS_SECONDS:-30})); then
      echo "  ${BASH_REMATCH[1]} of ${BASH_REMATCH[2]} steps done after ${BASH_REMATCH[3]} s"
      shown_at=$SECONDS
    fi
  done
}
