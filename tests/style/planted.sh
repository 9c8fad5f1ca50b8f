#!/usr/bin/env bash
# planted.sh: plants faults in a copy of the tree. The linters must report each of them, except in
# the exempt files.
set -euo pipefail
cd "$(dirname "$0")/../.."
copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
tests/style/changed.sh | tar -cT - | tar -xC "$copy"
cd "$copy"
commit() { git add -A && git -c gc.auto=0 -c user.name=test -c user.email= commit -qm base; }
git init -q
printf '#include "platform/base/peek.h"\nint use() { return peek(1); }\n' >lib/platform/base/user.cc
touch lib/platform/base/peek.h
commit
export SINCE=HEAD SP_TIDY_CACHE=''

status=0
must_report() { # file, new line, part of the report, linter
  local said
  echo "$2" >>"$1"
  if said=$("tests/style/${4:-lint.sh}" 2>&1) || [[ $said != *"$1"*"$3"* ]]; then
    echo "missed in $1: $2"$'\n'"$said"
    status=1
  else
    echo "found in $1: $3"
  fi
  git checkout -q .
  git clean -qf
}

must_report packaging/sp-csi.postinst 'rm -rf "$1/"*' SC2115
must_report tests/cli/setup.bats 'cd folder' SC2164 tidy_shell.sh
must_report completions/sp-confine.bash 'cd folder' SC2164 tidy_shell.sh
must_report examples/new $'#!/bin/sh\ncd folder' SC2164 tidy_shell.sh
must_report lib/tools/setup/upgrade.sh 'rm -rf $1/old' SC2086 tidy_shell.sh
must_report lib/tools/setup/upgrade.sh "echo $(printf %096d 0)" '100 columns' tidy_shell.sh
must_report lib/tools/setup/upgrade.sh 'sync; date' shfmt tidy_shell.sh
must_report cmd/sp.sh 'if sync; then date; else id; fi' 'its own line' tidy_shell.sh
must_report lib/mgmt/web/input.js "exactSize(1).toFixd();" toFixd
must_report lib/mgmt/web/input.js "export { absent } from './dom.js';" absent
must_report lib/audit/record.cc 'int  spaced ;' clang-format
must_report lib/platform/base/peek.h 'template <class T> T peek(T) { T* p = nullptr; return *p; }' \
  NullDereference tidy_newer.sh

echo 'cd folder' >>tests/cli/usage.bats
echo 'absent();' >>lib/mgmt/web/api.js
echo 'int  spaced ;' >>lib/mgmt/moves/mover.cc
tests/style/lint.sh || status=1
exit "$status"
