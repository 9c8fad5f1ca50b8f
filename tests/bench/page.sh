# shellcheck shell=bash
# page.sh, to be sourced: prints the sections of docs/performance.md, and with KEEP=1 stores them.
# A section has an explanation, and then a measurement that starts with the line "Command: ...".
# A run replaces only the measurement. PAGE=FILE names another page.
# shellcheck disable=SC2154 # the benchmark sets root and build
page=${PAGE:-$root/docs/performance.md}

paragraph() { echo "$*" | fold -s -w 100 | sed 's/ *$//' && echo; }

# Prints those of the variables that are set, as the start of a command line.
settings() { # name...
  local name
  for name in "$@"; do
    case ${!name:-} in
      '') ;;
      *' '*) printf '%s="%s" ' "$name" "${!name}" ;;
      *) printf '%s=%s ' "$name" "${!name}" ;;
    esac
  done
}

version_in() { "$1/sp-bench" --version | grep -oE '[0-9]+(\.[0-9]+){2}' | sed -n 1p; } # folder

origin() { # command
  local version processor commit
  version=$(version_in "$build/bin")
  processor=$(sed -n '/^model name/ { s/[^:]*: //; s/([RTM]*)//g; p; q }' /proc/cpuinfo)
  commit=$(cat "$build/share/sp/build")
  paragraph "Command: \`$1\`. Version $version ($commit), $(nproc) cores ($processor)," \
    "Linux $(uname -r | cut -d. -f1,2)."
}

# A section that the page lacks goes before the last one, which has no figures.
publish() { # title, command, file with the figures
  local text
  text=$(origin "$2" && cat "$3")
  printf '## %s\n%s\n\n' "$1" "$text"
  [ -n "${KEEP:-}" ] || return 0
  text=$(TEXT=$text awk -v heading="## $1" '
    function put() { print ENVIRON["TEXT"] "\n"; done = 1 }
    NR == FNR { if (/^## /) last = FNR; next }
    /^## / {
      if (inside) put()
      if (FNR == last && !done) { print heading; put() }
      inside = $0 == heading
      replaced = 0
    }
    inside && /^Command: / { replaced = 1 }
    !replaced' "$page" "$page")
  echo "$text" >"$page"
}
