# shellcheck shell=bash
# arguments.sh, to be sourced: checks the variables with which a benchmark is called.
# shellcheck disable=SC2154 # the benchmark sets root and build

refuse() { echo "${0##*/}: $*" >&2; exit 2; }
check_number() { # variable, least value
  [[ ${!1:-$2} =~ ^(0|[1-9][0-9]*)$ && ${!1:-$2} -ge $2 ]] ||
    refuse "$1=${!1}: give a whole number of at least $2"
}
check_words() { # variable, allowed words
  local word
  for word in ${!1:-}; do
    [[ " $2 " == *" $word "* ]] || refuse "$1: '$word' is not one of: $2"
  done
}

# Prints why this computer cannot use a way; nothing if it can.
lack_of() { # way
  local -A needs=([ublk]=/dev/ublk-control [nbd]=/dev/nbd0 [fuse]=/dev/fuse)
  [ -n "${needs[$1]:-}" ] || return 0
  PATH=$build/bin:$PATH "$root/examples/local-cluster.sh" check-devices || return 0
  [ -e "${needs[$1]}" ] || echo "the kernel has no ${needs[$1]}"
}
