# shellcheck shell=bash
# target_cluster.sh, to be sourced: three nodes with sp-nvmf and sp-iscsi in the namespaces of network.sh; the fourth one is a host. All ends with the
# script, after the function `leave`, which may be defined anew. Exit code 77 without root or namespaces.
root=$(cd "$(dirname "$0")/../.." && pwd)
build=$(cd "$root" && cd "${BUILD:-build}" && pwd)
name=$(basename "$0" .sh)
if [ "$(id -u)" -ne 0 ] || ! unshare --net true; then echo "$name: needs root and network namespaces"; exit 77; fi
dir=$(mktemp -d "${TMPDIR:-/tmp}/sp-${name%_test}.XXXXXX")
export PATH=$build/bin:$PATH SP_CONFIG=$dir/cluster/sp.toml SP_NODE=1 SP_HOME_AFTER=${SP_HOME_AFTER:-200ms}
# shellcheck source=tests/system/network.sh
. "$root/tests/system/network.sh"

# shellcheck source=tests/system/helpers.sh
. "$root/tests/system/helpers.sh"
wait_for() { wait_seconds "$1" 90 0.1; }
leave() { :; }
cleanup() {
  status=$?
  set +e
  [ "$status" -eq 0 ] || tail -n 15 "$dir"/cluster/log/{nvmf,iscsi}*.log "$dir"/*.log >&2
  leave
  remove_network 2>/dev/null
  cluster_memory=$(sed -nE 's/.*"memory:([^"]*)".*/\1/p' "$SP_CONFIG" 2>/dev/null)
  xargs -r rm -f <<<"$cluster_memory"
  if [ -n "${KEEP:-}" ]; then echo "kept: $dir"; else rm -rf "$dir"; fi
  exit "$status"
}
trap cleanup EXIT

start_cluster() { # size of a disk, more options of local-cluster.sh
  make_network
  cluster up --disks 1 --size "$1" --memory --targets "${@:2}" >/dev/null
}
target() { at 4 sp-target "$@"; }
# The node that serves a volume; nothing while none does.
owner() { target exports --json | jq -r --arg volume "$1" '.[] | select(.volume == $volume and .serving) | .node'; }
has_address() { [ -n "$(at "$1" ip -o addr show to "$2")" ]; } # node, IP
holders() { for node in 1 2 3; do if has_address "$node" "$1"; then echo "$node"; fi; done | xargs; }
all_at_home() { target portals --json | jq -e 'all(.holderNode != 0 and (.homeNode == 0 or .homeNode == .holderNode))' >/dev/null; }
# Whether NVMe/TCP is spoken there: an ICReq gets an ICResp.
speaks_nvme() { # IP, port
  # shellcheck disable=SC2016 # for that shell
  [ "$(at 4 timeout 1 bash -c 'exec 3<>"/dev/tcp/$0/$1"; { printf "\0\0\200\0\200"; head -c 123 /dev/zero; } >&3; od -An -N3 -tx1 <&3' "$1" "$2" 2>/dev/null)" = " 01 00 80" ]
}
