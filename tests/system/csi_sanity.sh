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
for type in mount block; do
  "$CSI_SANITY" --csi.endpoint "unix://$dir/1.sock" --csi.controllerendpoint "unix://$dir/controller.sock" --csi.testvolumeaccesstype "$type" \
    --csi.mountdir "$dir/mounts/pods" --csi.stagingdir "$dir/mounts/staged" --csi.testvolumemutableparameters "$dir/mutable.yaml" --ginkgo.no-color "$@"
done
