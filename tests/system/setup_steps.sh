# shellcheck shell=bash
# setup_steps.sh, to be sourced first: computers for sp-setup, and what the tests ask of a cluster.
# shellcheck disable=SC2016,SC2154 # `on` expands its words; what computers.sh sets
# shellcheck source=tests/system/computers.sh
. "$(dirname "$0")/computers.sh"
# shellcheck source=tests/system/life_steps.sh
. "$root/tests/system/life_steps.sh"

ask() { on "$admin" "$1 --json" </dev/null | jq -r "$2" | xargs; } # command, filter of jq
for_these_computers() { sed 's/10\.0\.0\./10.99.0./g; s/nvme1n1/sdb/g'; } # a line of the guide
voters_are() { same "$(ask 'sp-node list' '.[] | select(.voting).name')" "$1" voters; }
managers_are() { same "$(on "$admin" sp-setup-plan managers </dev/null | xargs)" "$1" managers; }
has_copies() { [ "$(ask 'sp-template show default' '.replication, .minCopies')" = "$1 $2" ]; } # copies, minimum
is_healthy() { must "$admin" 'sp-status --wait healthy --timeout 2m && sp-status'; }

# The nodes of the copies of each disk set of the volume, without repetitions: "1,2" or "1,2 1,3".
places() { ask 'sp-volume info db' '[.[].disks | map(. / 100 | floor) | sort | join(",")] | unique[]'; }
await_places() {
  wait_for "[ \"\$(places)\" = '$1' ]"
  is_healthy
}

store_data() {
  must "$admin" 'head -c 28M /dev/urandom >image && sp-volume import db image --template default && sp-snap create db@first'
}
check_data() { must "$admin" 'sp-volume export db - | cmp - image && sp-volume export db@first - | cmp - image'; }

# Runs the command that the last job has advised.
run_next_line() { # that command
  said "run: $1"
  must "$admin" "$1"
}

# A library that each service has loaded, so that a test can replace it.
give_library() { # computers...
  local n
  for n; do
    must "$n" "mkdir -p /etc/sp && cp $(c++ -print-file-name=libdl.so.2) /run/library.so && echo LD_PRELOAD=/run/library.so >/etc/sp/environment"
  done
}
replace_library() { # computers...
  local n
  for n; do must "$n" 'cp library.so new && mv new library.so'; done
}
