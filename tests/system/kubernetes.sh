#!/usr/bin/env bash
# kubernetes.sh [examples|eviction|eviction_rules]: sp-kubernetes(7) in a real Kubernetes. The control plane and the sidecars are processes in a network
# namespace without a route. The sidecars have the arguments and the account of our manifests. A worker is an emulated machine: kubernetes_worker.sh.
# kubernetes_eviction.sh has the last two parts, and kubernetes_chart.sh tests the Helm chart instead of the packages. Needs root.
#   KUBERNETES=FOLDER     has the programs that are listed below; without it, the test is skipped. Workers do not see /tmp
#   SNAPSHOT_CRDS=FOLDER  has the resource definitions of the snapshot controller, as snapshot.*.yaml; only the examples need them
# shellcheck disable=SC1091,SC2016,SC2034,SC2120,SC2154 # what the sourced files set and use
set -euo pipefail
for_snapshots=(csi-snapshotter snapshot-controller) manifest_options=()
[[ $* != *eviction* ]] || for_snapshots=() manifest_options=(--no-snapshots)
for program in etcd kube-{apiserver,controller-manager,scheduler} kube{ctl,let} csi-{provisioner,attacher,resizer} "${for_snapshots[@]}" \
  containerd{,-shim-runc-v2} ctr runc socat; do
  [ -x "${KUBERNETES:-}/$program" ] || { echo "skipped: set KUBERNETES to a folder that has $program"; exit 77; }
done
[ ${#for_snapshots[@]} = 0 ] || [ -d "${SNAPSHOT_CRDS:-}" ] || { echo "skipped: set SNAPSHOT_CRDS"; exit 77; }
if [ "${1:-}" != --inside ]; then
  "$(dirname "$0")/../guest/run.sh" --prepare
  exec unshare --net "$0" --inside "$@"
fi
ip link set lo up
. "$(dirname "$0")/csi_cluster.sh"
declare -A runner_of=()
api_address=127.0.0.1 in_network=() looks=12000
. "$(dirname "$0")/kubernetes_plane.sh"

start_sidecars() {
  local words
  sp-csi manifests "${manifest_options[@]}" | kubectl apply --warnings-as-errors -f -
  kubeconfig "$(kubectl -n sp-csi create token sp-csi)" >"$dir/sidecars.conf"
  while read -ra words; do
    launch "${words[@]/=\/csi/=$dir}" --kubeconfig "$dir/sidecars.conf" --leader-election-namespace sp-csi
  done < <(kubectl -n sp-csi get deployment sidecars -o json | jq -r '.spec.template.spec.containers[] | [.name] + .args | join(" ")')
  kubectl -n sp-csi wait --timeout 120s deployment/sidecars --for 'jsonpath={.status.replicas}=2'
}

boot_worker() { # name
  local worker=$1 folder=$dir/$1
  [ -d "$folder" ] || { mkdir "$folder"; sp-host add "$worker" >"$folder/ticket"; ln -s "$folder/kubelet.log" "$dir/kubelet-$worker.log"; }
  sed -E 's,^(key|token)_file.*,\1_file = "/nonexistent",' "$SP_CONFIG" >"$folder/sp.toml"
  cp "$KUBECONFIG" "$folder/"
  declare -p PATH port worker >"$folder/settings"
  : >"$dir/$worker.log"
  SHARE=$folder MEM=2048 TIME_LIMIT=1800 MODULES='nbd loop ext4 xfs' "$root/tests/guest/run.sh" "$root/tests/system/kubernetes_worker.sh" \
    -pidfile "$folder/qemu.pid" >>"$dir/$worker.log" 2>&1 &
  runner_of[$worker]=$!
}
await_worker() { wait_for "kill -0 ${runner_of[$1]} || fail '$1 has ended'; grep -q 'registered with kubelet' '$dir/$1.log'"; }
signal_workers() { for worker in "${@:2}"; do kill "-$1" "$(cat "$dir/$worker/qemu.pid")"; done; } # signal, names...
eval "leave() { signal_workers KILL \"\${!runner_of[@]}\" 2>/dev/null; $(declare -f leave | sed 1d); }"

if [[ ${2:-} == eviction* ]]; then
  . "$(dirname "$0")/kubernetes_eviction.sh"
  "part_$2"
  step passed
  exit
fi

begin_csi_cluster --nodes 1 --size 2G
sp-template create nvme --place-all demo --copies 1 >/dev/null 2>&1
sp-tenant update k8s --templates nvme >/dev/null
printf '[format]\nversion = 1.0\n[policy:daily]\nevery = 1d\nlast = 3\n[template:nvme]\npolicy = daily\n' | sp-vcctl config set - >/dev/null
start_control_plane
start_sidecars
boot_worker worker1
await_worker worker1

step "ext4 grows and gets a limit while its pod runs; XFS; raw block"
for object in data slow database; do example $object | apply; done
example data | sed 's/name: data/name: xfs/; s/Name: sp/Name: database/; s/WriteOnce/WriteOncePod/' | apply
{ example data | sed 's/name: data/name: raw/'; echo '  volumeMode: Block'; } | apply
for claim in data xfs raw; do await pvc/$claim .status.phase Bound; done
start_pod first data 'echo one >/v/file; until [ $(stat -fc %b /v) -gt 400000 ]; do sleep 3; done'
start_pod xfs xfs 'grep "/v xfs" /proc/mounts'
start_pod raw raw 'echo hello | dd of=/dev/v conv=fsync' 'volumeDevices: [{name: v, devicePath: /dev/v}]'
await pod/first .status.phase Running
kubectl patch pvc data -p '{"spec": {"volumeAttributesClassName": "slow", "resources": {"requests": {"storage": "2Gi"}}}}'
await pvc/data .status.currentVolumeAttributesClassName slow
finish_pods xfs raw first
await_detached
volume=$(volume_of data)
sp-vcctl take "$volume"

step "a snapshot, restored into a larger claim; a clone"
for object in monday restored; do example $object | apply; done
{ example data | sed 's/name: data/name: clone/; s/1Gi/2Gi/; s/ReadWriteOnce/ReadOnlyMany/'; echo '  dataSource: {kind: PersistentVolumeClaim, name: data}'; } | apply
for claim in restored clone; do await pvc/$claim .status.phase Bound; done
start_pod restored restored 'grep one /v/file; [ $(stat -fc %b /v) -gt 700000 ]'
start_pod clone clone 'grep one /v/file; ! touch /v/file'
finish_pods restored clone

step "a deleted claim returns from its recovery point"
kubectl delete --timeout 120s volumesnapshot/monday pvc/data
kubectl wait --timeout 120s --for delete "pv/${volume#k8s-}"
sp-vcctl revert "$volume" latest --yes
example rescued | sed "s/VOLUME/$volume/" | apply
await pvc/rescued .status.phase Bound
start_pod rescued rescued 'grep one /v/file'
finish_pods rescued

step "the worker dies with a running pod"
start_pod last rescued 'sleep 1000'
await pod/last .status.phase Running
rm "$dir/worker1/settings"
kubectl wait --timeout 300s node/worker1 --for condition=Ready=Unknown
kubectl taint node worker1 node.kubernetes.io/out-of-service=nodeshutdown:NoExecute
await_detached
sp-attach "$volume"
if grep -i forbidden "$dir"/csi-*.log; then fail "a sidecar lacks a right"; fi
step passed
