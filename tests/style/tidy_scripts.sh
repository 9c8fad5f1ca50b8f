#!/usr/bin/env bash
# tidy_scripts.sh [FILE...]: linters over these files, or over all that tests/style/older_sources.txt does not list. Exit 1 on a fault.
# SINCE=COMMIT: only those that have changed since then.
# JavaScript gets eslint. Python gets flake8, and outside tests/ also mypy.
set -uo pipefail
cd "$(dirname "$0")/../.." || exit 1

newer_files() {
  {
    git ls-files --cached --others --exclude-standard '*.js' '*.mjs' '*.py'
    git grep --untracked -InE '^#!.*(python|node)' | sed -nE 's/^([^:]+):1:.*/\1/p'
  } | sort -u | grep -vxFf tests/style/older_sources.txt | grep -xFf <(tests/style/changed.sh "${SINCE:-}")
}

javascript=() python=() shipped=()
while read -r file; do
  [ -e "$file" ] || { echo "$file does not exist"; exit 1; }
  if [[ $file == *.py || $(head -1 "$file") == '#!'*python* ]]; then
    python+=("$file")
    [[ $file == tests/* ]] || shipped+=("$file")
  else
    javascript+=("$file")
  fi
done < <(if [ $# -gt 0 ]; then printf '%s\n' "$@"; else newer_files; fi)

status=0
if [ "${#javascript[@]}" -gt 0 ]; then
  # Only Debian's own node looks into Debian's folders of modules by itself.
  NODE_PATH=/usr/share/nodejs:/usr/lib/nodejs /usr/bin/eslint --no-eslintrc --config tests/style/eslint.json \
    --format unix --max-warnings 0 "${javascript[@]}" || status=1
fi
if [ "${#python[@]}" -gt 0 ]; then
  # E203 refuses the spaces that PEP 8 wants in a slice.
  /usr/bin/flake8 --isolated --max-line-length 120 --extend-ignore E203 "${python[@]}" || status=1
fi
# One at a time: two scripts may have the same name.
for file in "${shipped[@]}"; do
  /usr/bin/mypy --strict --no-error-summary --cache-dir /dev/null "$file" || status=1
done
exit "$status"
