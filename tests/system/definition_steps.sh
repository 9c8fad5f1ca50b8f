# shellcheck shell=bash
# definition_steps.sh, to be sourced: a definition hook for tests. It prints the file `definition` beside it, or runs that file's line that begins with "!".
add_definition_hook() { # directory of sp.toml, text of the definition
  mkdir -p "$1/freeze"
  printf '#!/bin/sh\nfile=%s/freeze/definition\neval "$(sed -n "s/^!//p" "$file")"\ncat "$file"\n' "$1" >"$1/freeze/define"
  chmod +x "$1/freeze/define"
  printf '%s' "$2" >"$1/freeze/definition"
}
