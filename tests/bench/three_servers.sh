# shellcheck shell=bash
# three_servers.sh, to be sourced: a cluster of three servers on loopback with a disk each, which ends with the script, and what its control API takes.
# $place: the folder of its files; without it they are in memory. TLS=1: the data is encrypted on the network.
root=$(cd "$(dirname "$0")/../.." && pwd)
build=$(cd "$root" && cd "${BUILD:-build}" && pwd)
work=$(mktemp -d "${place:-/dev/shm}/sp-bench.XXXXXX")
export PATH=$build/bin:$PATH SP_CONFIG=$work/cluster/sp.toml SP_NODE=1
port=${SP_TEST_PORT:-$((20000 + RANDOM % 12000))}
cluster() { "$root/examples/local-cluster.sh" "$@" --dir "$work/cluster" --port-base "$port" --devices "$work/dev"; }
trap 'cluster down >/dev/null 2>&1; rm -rf "$work"' EXIT

begin_cluster() { # options of local-cluster.sh up...
  [ -n "${TLS:-}" ] || set -- --clear-data "$@"
  cluster up --nodes 3 --disks 1 "$@" >/dev/null
  sp-status --wait healthy --timeout 60s >/dev/null
}

now_us() { echo $(($(date +%s%N) / 1000)); }
ms_each() { awk -v us="$(($(now_us) - $1))" -v n="$2" 'BEGIN { printf "%.2f", us / n / 1000 }'; } # since, count
# One request for each number N, which stands for itself in path and body, over `connections` (1): milliseconds for each.
calls() { # path, body, first, last
  local n from token active
  token=$(cat "$work/cluster/token") active=$({ sp-status --json || true; } | jq .cluster.activeMgmt)
  for ((n = $3; n <= $4; ++n)); do
    [ "$n" -eq "$3" ] || echo next
    printf 'url = "http://127.0.0.%s:%s/ctrl/1.0/%s"\nheader = "Authorization: Storpool v1:%s"\nheader = "Content-Type: application/json"\ndata = "%s"\noutput = "/dev/null"\nfail\n' \
      "$active" "$((port + 1))" "${1//N/$n}" "$token" "${2//N/$n}"
  done >"$work/calls"
  from=$(now_us)
  curl --no-progress-meter --parallel --parallel-max "${connections:-1}" --config "$work/calls"
  ms_each "$from" $(($4 - $3 + 1))
}
