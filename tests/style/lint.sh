#!/usr/bin/env bash
# lint.sh: the quick linters of `make tidy`, which are all except clang-tidy. Exit 1 on a fault.
# SINCE=COMMIT: only on the files that have changed since then.
set -uo pipefail
cd "$(dirname "$0")/../.." || exit 1
readonly older=tests/style/older_sources.txt

check_format() {
  local files
  mapfile -t files < <(tests/style/changed.sh "${SINCE:-}" | grep -E '\.(h|cc)$' |
    grep -vxFf "$older")
  [ "${#files[@]}" -eq 0 ] || clang-format --dry-run --Werror --ferror-limit=1 "${files[@]}" || {
    echo "format these files with: clang-format -i FILE"
    return 1
  }
}

# All modules each time, because a change of one can break a module that imports it.
check_web_types() {
  local said
  said=$(tsc --allowJs --checkJs --noEmit --skipLibCheck --pretty false --typeRoots lib/mgmt/web \
    --target es2020 --module es2020 --lib es2020,dom,dom.iterable lib/mgmt/web/*.js 2>&1) && return
  # tsc cannot exempt a module. Errors of syntax (TS1xxx) always count, because they end its work.
  awk -F'(' 'NR == FNR { exempt[$0]; next }
    !/^ / { shown = !($1 in exempt) || / TS1[0-9][0-9][0-9]:/ }
    shown { print; failed = 1 }
    END { exit failed }' "$older" - <<<"${said:-tsc failed without a message}"
}

status=0
check_format || status=1
check_web_types || status=1
tests/style/tidy_shell.sh || status=1
tests/style/tidy_scripts.sh || status=1
exit "$status"
