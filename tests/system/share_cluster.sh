# shellcheck shell=bash
# share_cluster.sh, to be sourced: three nodes with sp-nfs in network namespaces (network.sh), and a fourth namespace for clients. All of it ends with the script.
# Exit code 77 without root or namespaces.
root=$(cd "$(dirname "$0")/../.." && pwd)
build=$(cd "$root" && cd "${BUILD:-build}" && pwd)
export PATH=$build/bin:$build/tests/system:$PATH
name=$(basename "$0" .sh)
if [ "$(id -u)" -ne 0 ] || ! unshare --net true; then echo "$name: needs root and network namespaces"; exit 77; fi
dir=$(mktemp -d "${TMPDIR:-/tmp}/sp-share.XXXXXX")
export SP_CONFIG=$dir/cluster/sp.toml SP_NODE=4
# shellcheck source=tests/system/network.sh
. "$root/tests/system/network.sh"

fail() { echo "$name: $*" >&2; exit 1; }
wait_for() { local end=$((SECONDS + ${patience:-90})); until eval "$1"; do [ "$SECONDS" -lt "$end" ] || fail "never true: $1"; sleep 0.05; done; }
share() { at 4 sp-share "$@"; }
field() { share list "$1" --json | jq -r ".[0].$2"; }
served() { [ "$(field "$1" state)" = served ]; }
ganesha_of() { pgrep -P "$(process "nfs$1")" -x ganesha.nfsd; }
# Mounts and loop devices of this node, or of all.
left_by() { grep -h "$dir/cluster/state${1:-}" /proc/self/mounts /sys/block/loop*/loop/backing_file 2>/dev/null || true; }
# Serves a volume by NBD for as long as a command runs, which finds it at $url.
with_volume() { # volume, command
  local server
  export url="nbd+unix:///$1?socket=$dir/nbd"
  nsenter --net="/run/netns/${net:?}1" sp-attach --node 1 "$1" --socket "$dir/nbd" >>"$dir/attach.log" 2>&1 &
  server=$!
  wait_for 'nbdinfo --size "$url" >/dev/null 2>&1'
  eval "$2"
  kill "$server"
  wait "$server"
}

show_failure() { :; } # a test may show more
cleanup() {
  status=$?
  set +e
  [ "$status" -eq 0 ] || { tail -n 25 "$dir"/cluster/log/nfs*.log "$dir"/*.log; show_failure; } >&2
  remove_network
  for node in 1 2 3; do timeout 60 sp-nfs --node "$node" --release; done
  rm -rf --one-file-system "$dir"
  exit "$status"
}
trap cleanup EXIT
make_network
cluster up --disks 1 --size 1G --shares >/dev/null
