# shellcheck shell=bash
# helpers.sh, to be sourced: the checks and waits that test scripts share. It only defines
# functions. A script that needs another meaning defines its own function after this file.

fail() {
  echo "$(basename "$0" .sh): $*" >&2
  exit 1
}

step() { echo "== $* ($SECONDS s)"; }

# The lines of docs/guide.md that need real computers. guide_test.sh has stand-ins for their
# commands, and checks that another test runs each line by `guide`.
# shellcheck disable=SC2154 # each script sets root
guide_jobs() {
  sed -nE ':more; /\\$/ { N; s/ *\\\n */ /; b more }; /^(sp-setup|sp-watch|systemd-run) /p' "${guide:-$root/docs/guide.md}"
}
guide() { # pattern of the words after the command
  grep -m 1 -E "^[a-z-]+ $1" <<<"$(guide_jobs)" || fail "the guide has no line with '$1'"
}

same() { # found, expected, [what]
  [ "$1" = "$2" ] || fail "${3:-line ${BASH_LINENO[0]}}: '$1', not '$2'"
}

refused() { # exit code, words of the message, command...
  local code=0 said
  said=$("${@:3}" 2>&1) || code=$?
  [[ $code = "$1" && $said == *"$2"* ]] || fail "${*:3}: exit code $code: $said"
}

# Each group of tests defines `wait_for CONDITION` with one of these two, and its own limit.
wait_seconds() { # condition, seconds, pause in seconds
  local end=$((SECONDS + $2))
  until eval "$1"; do
    [ "$SECONDS" -lt "$end" ] || fail "never true: $1"
    sleep "$3"
  done
}

# The time that the condition itself takes does not count.
wait_looks() { # condition, number of looks, pause in seconds, [quietly]
  for _ in $(seq "$2"); do
    if [ -n "${4:-}" ]; then
      if eval "$1" >/dev/null 2>&1; then return 0; fi
    elif eval "$1"; then
      return 0
    fi
    sleep "$3"
  done
  fail "never true: $1"
}

# The node whose beacon has said that it leads, in the highest term.
leader_in() { # folder of a local cluster
  grep -H ': leading term=' "$1"/log/beacon*.log | sed -E 's/.*beacon([0-9]+)\.log.*term=([0-9]+).*/\2 \1/' | sort -n | tail -n 1 | cut -d' ' -f2
}
