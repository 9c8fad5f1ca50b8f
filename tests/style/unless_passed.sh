#!/usr/bin/env bash
# unless_passed.sh SOURCE COMMAND...: runs a check of a C++ source, unless the same check has passed
# on the same text. The text is the source with everything that it includes, comments too.
# Passes are remembered in SP_TIDY_CACHE (default: ~/.cache/sp-tidy); an empty value turns that off.
# Failures are never remembered. Run it at the top of the tree.
set -uo pipefail
source=$1
shift
cache=${SP_TIDY_CACHE-${XDG_CACHE_HOME:-${HOME:-/nonexistent}/.cache}/sp-tidy}

everything_that_counts() {
  # A source in a temporary folder has another name each time.
  printf '%s\n' "${@//"$source"/SOURCE}" &&
    "$1" --version | grep -v 'Host CPU' &&
    cat .clang-tidy &&
    (cd "$(dirname "$source")" && clang++ -std=c++20 -w -E -frewrite-includes -x c++ \
      -I"$OLDPWD" -I"$OLDPWD/lib" -I"$OLDPWD/tests" - <"${source##*/}" 2>/dev/null) |
    sed "s|$PWD/||g; /^# [0-9]/s|/.*/csi\.pb\.h|csi.pb.h|"
}

if [ -z "$cache" ] || ! mkdir -p "$cache" 2>/dev/null || ! sum=$(everything_that_counts "$@" | sha256sum); then
  exec "$@"
fi
mark=$cache/${sum%% *}
[ ! -e "$mark" ] || exit 0
"$@" || exit
# Somebody may have edited the text before the check has read it.
[ "$(everything_that_counts "$@" | sha256sum)" != "$sum" ] || touch "$mark" 2>/dev/null || true
