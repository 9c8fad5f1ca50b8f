#!/usr/bin/env bash
# table.sh FOLDER: prints commands.tsv, from the --help of the programs in FOLDER. `make completions` runs it.
set -euo pipefail
shopt -s inherit_errexit
root=$(dirname "$0")/..
help_options=$root/tests/cli/help_options.sh

echo '# Every command, its verbs ("-": the command itself) and its options; options of a command go with its verbs too. Written by make completions.'
commands=$(basename -s .cc "$root"/cmd/sp-*.cc | LC_ALL=C sort)
for command in $commands; do
  verbs=$("$help_options" --verbs "$1/$command")
  for verb in - $verbs; do
    # shellcheck disable=SC2086 # "-" is no word
    options=$("$help_options" "$1/$command" ${verb#-})
    printf '%s\t%s\t%s\n' "$command" "$verb" "${options//$'\n'/ }"
  done
done
