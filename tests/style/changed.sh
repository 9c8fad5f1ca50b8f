#!/usr/bin/env bash
# changed.sh [COMMIT]: prints the files that are new or changed since that commit, committed or not.
# Without a commit, or if the clone does not have it, it prints all files.
set -euo pipefail
cd "$(dirname "$0")/../.."

if [ -n "${1:-}" ] && git rev-parse --quiet --verify "$1^{commit}" >/dev/null; then
  git diff --name-only --diff-filter=d "$1" --
else
  git ls-files
fi
git ls-files --others --exclude-standard
