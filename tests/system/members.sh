# shellcheck shell=bash
# members.sh, to be sourced: clusters of real processes that end with the script. Member 0 is named "demo", and member N is "mN". Needs root and a FUSE device.
# `at N COMMAND...` runs a command on a node of a member, and `on_host N COMMAND...` on its host, which is no node.
# OLD=FOLDER: the members with an odd number are made by the programs of an earlier release, and then upgraded. FOLDER has them, or has them in bin.
old_programs=${OLD:+$(realpath -m "$OLD")}
if [ -n "$old_programs" ]; then
  [ ! -d "$old_programs/bin" ] || old_programs=$old_programs/bin
  # PATH would supply a new program in the place of a missing one.
  for program in sp-{beacon,serve,mgmt,block,disk-init,status,disk,placement,template}; do
    [ -x "$old_programs/$program" ] || { echo "OLD: there is no $program in $old_programs" >&2 && exit 2; }
  done
fi
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
build=$(cd "$root" && cd "${BUILD:-build}" && pwd)
export PATH=$build/bin:$PATH
dir=$(mktemp -d "${TMPDIR:-/tmp}/sp-members.XXXXXX")
port=${SP_TEST_PORT:-$((20000 + RANDOM % 12000))}
members=0
declare -A block_pids=()

# shellcheck source=tests/system/helpers.sh
. "$root/tests/system/helpers.sh"
wait_for() { wait_looks "$1" 1200 0.1 quietly; }
column() { "${@:2}" --format=tsv --no-header | cut -f"$1" | xargs; }
name_of() { if [ "$1" -eq 0 ]; then echo demo; else echo "m$1"; fi; }
cluster() { "$root/examples/local-cluster.sh" "${@:2}" --dir "$dir/$1" --port-base $((port + 100 * $1)) --devices "$dir/dev$1"; }
at() { SP_CONFIG=$dir/$1/sp.toml SP_NODE=1 "${@:2}"; }
on_host() { env -u SP_NODE SP_CONFIG="$dir/host$1.toml" "${@:2}"; }

make_old_member() { # member, options of local-cluster.sh
  local level newest_level
  newest_level=$(sed -nE 's/.*feature_level_newest = ([0-9]+).*/\1/p' "$root/lib/platform/base/versions.h")
  PATH=$old_programs:$PATH cluster "$1" up "${@:2}"
  level=$({ at "$1" sp-status --json || true; } | jq .cluster.featureLevel)
  [ "$level" -lt "$newest_level" ] || fail "the programs of OLD know level $level already: name those of an earlier release"
  cluster "$1" stop all
  cluster "$1" start all
  wait_for "at $1 sp-node raise-level $newest_level"
}

make_members() { # count, options of local-cluster.sh
  local i pid starting=() has_failed=''
  members=$1
  for ((i = 0; i < members; ++i)); do
    if [ -n "$old_programs" ] && ((i % 2 == 1)); then
      make_old_member "$i" "${@:2}" >/dev/null &
    else
      cluster "$i" up "${@:2}" >/dev/null &
    fi
    starting+=($!)
    # Each has only a minute to start.
    ((i % 8 < 7)) || for pid in "${starting[@]: -8}"; do wait "$pid" || true; done
  done
  # A member that is still starting would outlive the cleanup.
  for pid in "${starting[@]}"; do wait "$pid" || has_failed=yes; done
  [ -z "$has_failed" ] || fail "a member has not started"
  for ((i = 0; i < members; ++i)); do wait_for "at $i sp-node keys --json | jq -e 'all(.state == \"enrolled\")'"; done
}

join_member() { at "$1" sp-system card | at 0 sp-system add - --as "m$1" | at "$1" sp-system join - >/dev/null; }

start_block() {
  env -u SP_NODE SP_CONFIG="$dir/host$1.toml" sp-block 2>>"$dir/host$1.log" &
  block_pids[$1]=$!
}
kill_block() { { kill -9 "${block_pids[$1]}" && wait "${block_pids[$1]}"; } 2>/dev/null || true; }

# Its devices are in $dir/host-devN.
make_host() { # member, threads, options of sp-host add
  sed "s|^key_file.*|key_file = \"$dir/no-key\"|" "$dir/$1/sp.toml" >"$dir/host$1.toml"
  printf '\n[host]\nstate_dir = "%s"\nblock_dir = "%s"\nblock_threads = %s\n' "$dir/host$1" "$dir/host-dev$1" "$2" >>"$dir/host$1.toml"
  at "$1" sp-host add hv "${@:3}" | on_host "$1" sp-host join - >/dev/null
  start_block "$1"
}

leave() { :; }
cleanup() {
  local status=$? i
  set +e
  [ "$status" -eq 0 ] || tail -n 12 "$dir"/*/log/mgmt*.log "$dir"/*.log >&2
  leave
  for i in "${!block_pids[@]}"; do
    kill_block "$i"
    on_host "$i" timeout 20 sp-block --release 2>/dev/null
  done
  for ((i = 0; i < members; ++i)); do cluster "$i" down >/dev/null 2>&1 & done
  wait
  rm -rf "$dir"
  exit "$status"
}
trap cleanup EXIT
