# shellcheck shell=bash
# one_cluster.sh, to be sourced: a cluster of real processes for one test; it ends with the script, after the function `leave`, which may be defined anew. `cluster` is
# examples/local-cluster.sh for it.
root=$(cd "$(dirname "$0")/../.." && pwd)
build=$(cd "$root" && cd "${BUILD:-build}" && pwd)
export PATH=$build/bin:$PATH
name=$(basename "$0" .sh)
dir=$(mktemp -d "${TMPDIR:-/tmp}/sp-${name%_test}.XXXXXX")
export SP_CONFIG=$dir/cluster/sp.toml SP_NODE=1
port=${SP_TEST_PORT:-$((20000 + RANDOM % 12000))}
cluster() { "$root/examples/local-cluster.sh" "$@" --dir "$dir/cluster" --port-base "$port" --devices "$dir/dev"; }
# shellcheck source=tests/system/helpers.sh
. "$root/tests/system/helpers.sh"
wait_for() { wait_looks "$1" "${looks:-600}" 0.05; }
leave() { :; }
example() { # page, heading, number of the block: its lines
  awk -v heading="$2" -v wanted="$3" '/^\.S[hs] / { is_in = substr($0, 5) == heading } /^\.Ed/ { prints = 0 } prints { gsub(/\\e/, "\\"); print }
    is_in && /^\.Bd/ && ++count == wanted { prints = 1 }' "$root/man/$1" | grep '' || fail "$1 has no example $3 under '$2'"
}
follow() { example "$@" | bash -euo pipefail; }

cleanup() {
  status=$?
  set +e
  [ "$status" -eq 0 ] || tail -n 20 "$dir"/cluster/log/*.log "$dir"/*.log >&2
  leave
  cluster down >/dev/null 2>&1
  rm -rf "$dir"
  # What libfaketime leaves of processes that were killed.
  for file in /dev/shm/*faketime_*; do [ -e "/proc/${file##*_}" ] || rm -f "$file"; done
  exit "$status"
}
trap cleanup EXIT
