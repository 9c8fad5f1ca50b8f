#!/usr/bin/env bash
# sp-plan on a local cluster: it plans with the disks that are there, and its usable space is what a template gets.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
build=$(cd "$root" && cd "${BUILD:-build}" && pwd)
export PATH=$build/bin:$PATH SP_NODE=1
work=$(mktemp -d /dev/shm/sp-plan-test.XXXXXX)
export SP_CONFIG=$work/cluster/sp.toml
cluster() { "$root/examples/local-cluster.sh" "$@" --dir "$work/cluster"; }
trap 'cluster down >/dev/null 2>&1; rm -rf "$work"' EXIT
# shellcheck source=tests/system/helpers.sh
. "$root/tests/system/helpers.sh"
same() { [ "$2" = "$3" ] || fail "$1: '$2', expected '$3'"; }
planned() { sp-plan "${@:2}" --json | jq -r "$1"; }

cluster up --nodes 3 --disks 2 --size 128M --memory --port-base "${SP_TEST_PORT:-$((20000 + RANDOM % 12000))}" --devices "$work/dev" >/dev/null

same "the same drives as a list" "$(planned . cluster)" "$(planned . hardware --nodes 3 --drives 2x128MiB)"
same "the capacity of the template" "$(planned '.[0].usable' cluster demo)" "$(sp-template status --json | jq '[.. | objects | select(has("free")) | .capacity][0]')"

sp-placement add half 101 201 301 >/dev/null
same "one group" "$(planned '.[0].disks' cluster half)" 3
same "a further node" "$(planned '.[1] | "\(.nodes) \(.disks) \(.possible)"' cluster half --nodes 1 --drives 128MiB)" "4 4 true"
echo 'node2,2x128MiB' >"$work/more.csv"
same "further drives of a node" "$(planned '.[0] | "\(.nodes) \(.disks)"' cluster --file "$work/more.csv")" "3 8"

code=0; sp-plan cluster nothing 2>/dev/null || code=$?
same "an unknown group" $code 3
code=0; sp-plan cluster --nodes 61 --drives 1TB 2>/dev/null || code=$?
same "64 nodes" $code 2
