#!/usr/bin/env bash
# csi_sanity.sh: the conformance tests of CSI, with file systems and with raw block. They also check the numbers in our csi.proto.
#   CSI_SANITY=PROGRAM  csi-sanity; without it, the test is skipped
# shellcheck disable=SC1091,SC2154 # what csi_cluster.sh sets
set -euo pipefail
[ -x "${CSI_SANITY:-}" ] || { echo "skipped: set CSI_SANITY to the program csi-sanity"; exit 77; }
. "$(dirname "$0")/csi_cluster.sh"

begin_csi_cluster --size 2G
start_service 1
echo 'iops: "50000"' >"$dir/mutable.yaml"
sanity() {
  "$CSI_SANITY" --csi.endpoint "unix://$dir/1.sock" --csi.controllerendpoint "unix://$dir/controller.sock" \
    --csi.mountdir "$dir/mounts/pods" --csi.stagingdir "$dir/mounts/staged" --csi.testvolumemutableparameters "$dir/mutable.yaml" --ginkgo.no-color "$@"
}
for type in mount block; do sanity --csi.testvolumeaccesstype "$type" "$@"; done
# It skips the group calls without a failure if it does not find their capabilities.
sanity --ginkgo.focus 'GroupController VolumeGroupSnapshots' | tee "$dir/groups"
grep -qE ' [1-9][0-9]* Passed' "$dir/groups" || fail "csi-sanity has skipped the group calls"
