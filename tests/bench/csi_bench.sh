#!/usr/bin/env bash
# csi_bench.sh [CLAIMS]: creates and attaches so many claims (100) through sp-csi, and with curl. Prints the median of REPEATS (3) rounds. Needs root.
# shellcheck disable=SC1091,SC2016,SC2154 # what csi_cluster.sh sets
set -euo pipefail
. "$(dirname "$0")/../system/csi_cluster.sh"
claims=${1:-100} repeats=${REPEATS:-3} bytes=$((1 << 30))

begin_csi_cluster --size 1G
api=https://127.0.0.$(sp-status --json | jq .cluster.activeMgmt):$((port + 1))/ctrl/1.0
token=$(cat "$dir/cluster/token.sp-csi")
mapfile -t names < <(seq -f 'k8s-pvc-%g' "$claims")

request() { # call, body: a part of a configuration of curl
  printf 'next\nurl = "%s"\ninsecure\nfail\nnoproxy = *\nheader = "Authorization: Storpool v1:%s"\n' "$api/$1" "$token"
  [ $# -eq 1 ] || echo "data = $2"
}
send() { tail -n +2 | curl -sS --fail-early -K - >/dev/null; }
create() { request MultiCluster/VolumeCreate "{\"name\":\"$1\",\"size\":$bytes,\"template\":\"demo\"}"; }
reassign() { request MultiCluster/VolumesReassignWait "[{\"volume\":\"$1\",\"$2\":[1]}]"; }

only_changes() {
  for id in "${names[@]}"; do create "$id"; done | send
  for id in "${names[@]}"; do reassign "$id" rw; done | send
}
same_calls() {
  for id in "${names[@]}"; do request SpWhoAmI; create "$id"; done | send
  for id in "${names[@]}"; do reassign "$id" rw; request "MultiCluster/Volume/$id"; request VolumesSpace; done | send
}
driver() {
  local capability='{mount: {}, access: {mode: 1}}'
  printf "CreateVolume {name: '%s', range: {required_bytes: $bytes}, capabilities: [$capability], parameters: {template: 'demo'}}\n" "${names[@]#k8s-}" |
    csi_tool "$dir/controller.sock" >"$dir/created"
  jq -r ".volume | \"ControllerPublishVolume \" + ({id, node: \"1\", capability: $capability, volume_context: .context} | tojson)" "$dir/created" |
    csi_tool "$dir/controller.sock" >"$dir/attached"
  [ "$(grep -c emptyBytes "$dir/attached")" -eq "$claims" ] || fail "not all claims are attached and known to be empty"
}

for _ in $(seq "$repeats"); do
  for way in only_changes same_calls driver; do
    began=${EPOCHREALTIME/./}
    "$way"
    echo $(((${EPOCHREALTIME/./} - began) / 1000)) >>"$dir/$way"
    sp-attach --detach "${names[@]}" >/dev/null
    for id in "${names[@]}"; do request "VolumeDelete/$id" '{}'; done | send
  done
done

median() { sort -n "$dir/$1" | sed -n "$(((repeats + 1) / 2))p"; }
row() { awk -v title="$1" -v ms="$(median "$2")" -v ours="$(median driver)" 'BEGIN { printf "| %s | %d | %.2f |\n", title, ms, ours / ms }'; }
echo "| $claims claims, created and attached one by one | ms | time of sp-csi, relative to this |"
echo "|---|---|---|"
row "sp-csi" driver
row "curl, the same five API calls" same_calls
row "curl, only the two calls that change something" only_changes
