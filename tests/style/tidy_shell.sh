#!/usr/bin/env bash
# tidy_shell.sh: linters over the shell scripts, also those of bats and of the packages. Exit 1 on a
# fault. SINCE=COMMIT: only on those that have changed since then.
set -uo pipefail
cd "$(dirname "$0")/../.." || exit 1
readonly installed_paths='^(cmd|lib|examples)/|^completions/.*\.bash$|\.(pre|post)(inst|rm)$'

scripts() {
  {
    git ls-files --cached --others --exclude-standard '*.sh' '*.bash' '*.bats'
    git grep --untracked -InE '^#!.*[/ ](sh|bash|dash|bats)\b' | sed -nE 's/^([^:]+):1:.*/\1/p'
  } | sort -u | grep -xFf <(tests/style/changed.sh "${SINCE:-}")
}

run_shellcheck() { # least severity, scripts...
  printf '%s\n' "${@:2}" | xargs -r -n 1 -P "${JOBS:-$(nproc)}" shellcheck -f gcc -S "$1"
}

# shfmt gives each statement of a list its own line, but leaves branches on one line.
check_layout() { # scripts...
  local status=0
  shfmt -i 2 -ci -d "$@" || {
    echo "format these scripts with: shfmt -i 2 -ci -w FILE"
    status=1
  }
  awk 'function fault(text) { print FILENAME ":" FNR ": " text; failed = 1 }
    length > 100 { fault("longer than 100 columns: break the line") }
    !/^ *#/ && /; (else|elif) |;; +[^ #].*;;/ { fault("give each branch its own line") }
    END { exit failed }' "$@" || status=1
  return "$status"
}

installed=() others=()
while read -r script; do
  if grep -qxF "$script" tests/style/older_sources.txt; then
    [[ $script != *.sh && $script != .ci/run ]] || others+=("$script")
  elif [[ $script =~ $installed_paths ]]; then
    installed+=("$script")
  else
    others+=("$script")
  fi
done < <(scripts)

status=0
run_shellcheck warning "${others[@]}" || status=1
# The level info finds missing quotes.
run_shellcheck info "${installed[@]}" || status=1
[ "${#installed[@]}" -eq 0 ] || check_layout "${installed[@]}" || status=1
exit "$status"
