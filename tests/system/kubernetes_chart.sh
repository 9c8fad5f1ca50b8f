#!/usr/bin/env bash
# kubernetes_chart.sh life nbd|ublk | shared: the Helm chart and the image, as sp-kubernetes(7) describes them. The workers are emulated machines with a real
# kubelet (kubernetes_worker.sh), on the bridge of three nodes. The controller and its sidecars are pods on the first worker. Needs root.
#   life    a pod writes checked data through upgrades, crashes and a shutdown; then growth, a snapshot, and the uninstallation
#   shared  two pods on two workers share a claim while its serving node is lost; then a worker is retired
# KUBERNETES and SNAPSHOT_CRDS are as for kubernetes.sh. The folder also needs helm.
# shellcheck disable=SC1091,SC2016,SC2034,SC2154 # what the sourced files set and use
set -euo pipefail
part=${1:?name a part} way=${2:-nbd}
sidecars=(csi-{provisioner,attacher,resizer}) for_snapshots=()
[ "$part" != life ] || sidecars+=(csi-snapshotter) for_snapshots=(snapshot-controller)
for program in etcd kube-{apiserver,controller-manager,scheduler} kube{ctl,let} helm "${sidecars[@]}" "${for_snapshots[@]}" \
  containerd{,-shim-runc-v2} ctr runc socat; do
  [ -x "${KUBERNETES:-}/$program" ] || { echo "skipped: set KUBERNETES to a folder that has $program"; exit 77; }
done
[ ${#for_snapshots[@]} = 0 ] || [ -d "${SNAPSHOT_CRDS:-}" ] || { echo "skipped: set SNAPSHOT_CRDS"; exit 77; }
"$(dirname "$0")/../../packaging/deps.sh" --for image
"$(dirname "$0")/../guest/run.sh" --prepare
. "$(dirname "$0")/share_cluster.sh"
declare -A pid_of=() runner_of=()
api_address=10.99.0.4 in_network=(nsenter --net="/run/netns/${net}4") patience=900
. "$root/tests/system/kubernetes_plane.sh"
export HELM_CACHE_HOME=$dir/helm

kubectl() { at 4 kubectl "$@"; }
helm() { at 4 helm --namespace sp-csi "$@"; }
same() { [ "$1" = "$2" ] || fail "$3: '$1' instead of '$2'"; }
show_failure() { kubectl get pods,events --all-namespaces --request-timeout 10s; tail -n 15 "$dir"/worker?/pods/*/*/*.log; }
on() { # worker, script
  rm -f "$dir/$1/status"
  echo "$2" >"$dir/$1/script.new"
  mv "$dir/$1/script"{.new,}
  wait_for "[ -s '$dir/$1/status' ]"
  cat "$dir/$1/output"
  [ "$(cat "$dir/$1/status")" = 0 ] || fail "on $1: $2: $(cat "$dir/$1/output")"
}
hosts() { at 4 sp-host list --json | jq -r 'map("\(.name) \(.id) \(.state)") | sort | join(",")'; }
driver_pods() { kubectl -n sp-csi get pods -l app=sp-csi-worker -o name; }
logged() { grep -qs "$1" "$dir"/worker1/pods/sp-csi_sp-csi-worker-*/sp-block/*.log; }

# A sidecar's program, with the libraries that it may have.
make_sidecar_image() { # name
  local tree=$dir/tree-$1 version image
  version=$(awk -v name="$1" '$1 == name { print $2 }' "$root/packaging/chart/common/sidecars.txt")
  image=$tree.oci:$version
  install -D "$KUBERNETES/$1" "$tree/$1"
  for library in $(ldd "$KUBERNETES/$1" 2>/dev/null | grep -oP '\s\K/\S+(?= \(0x)'); do install -D "$library" "$tree$library"; done
  umoci init --layout "$tree.oci"
  umoci new --image "$image"
  umoci insert --image "$image" "$tree" /
  umoci config --image "$image" --config.entrypoint "/$1"
  tar -C "$tree.oci" -cf "$dir/images/$1.tar" blobs index.json oci-layout
  rm -r "$tree" "$tree.oci"
}

boot_worker() { # name, memory in MiB
  local worker=$1 folder=$dir/$1 address=10.99.0.1${1: -1}
  mkdir -p "$folder/images"
  ln -f "$dir/images/sp-csi.tar" "$folder/images/"
  [ "$1" != worker1 ] || ln -f "$dir"/images/csi-*.tar "$folder/images/"
  cp "$KUBECONFIG" "$folder/"
  echo "PATH=${KUBERNETES@Q}:/usr/sbin:/usr/bin:/sbin:/bin; $(declare -p worker address api_address)" >"$folder/settings"
  SHARE=$folder NETNS=${net}switch MEM=$2 TIME_LIMIT=5400 MODULES='ext4 xfs nfs nfsv4' \
    "$root/tests/guest/run.sh" "$root/tests/system/kubernetes_worker.sh" >>"$dir/$1.log" 2>&1 &
  runner_of[$1]=$!
  wait_for "at switch ip link set guest$! master bridge 2>/dev/null"
  on "$1" true
  wait_for "sleep 1; kubectl wait --timeout 5s node/$1 --for condition=Ready &>/dev/null"
}
power_off() { rm "$dir/$1/settings"; wait "${runner_of[$1]}" || true; }

install_chart() { # options of sp-host, in one word; options of helm...
  # shellcheck disable=SC2086 # plain words
  at 4 sp-host kubernetes k8s --template demo $1 >"$dir/values.yaml"
  helm install sp-csi "$root/packaging/chart" --create-namespace -f "$dir/values.yaml" --set image.repository=localhost/sp-csi \
    --set sidecarRegistry=localhost,controller.replicas=1,controller.hostNetwork=true --set "worker.way=$way" \
    --set-json 'controller.nodeSelector={"kubernetes.io/hostname": "worker1"}' "${@:2}"
}
upgrade_chart() { helm upgrade sp-csi "$root/packaging/chart" --reset-then-reuse-values "$@" >/dev/null; }
await_driver() { # number of workers
  kubectl -n sp-csi rollout status --timeout 900s daemonset/sp-csi-worker
  wait_for "sleep 1; [ \$(driver_pods | wc -l) = $1 ]"
  wait_for "sleep 1; [ \$(kubectl get csinodes -o json | jq '[.items[].spec.drivers[]?] | length') = $1 ]"
}

# Any error ends the pod, which is not started again.
start_writer() { # name, claim
  start_pod "$1" "$2" "me=$1; "'n=0; until [ -e /out/enough ]; do n=$((n + 1)); head -c 16384 /dev/urandom >/block;
    dd if=/block of=/v/$me-$n bs=16k conv=fsync status=none; dd if=/v/$me-$n iflag=direct bs=16k status=none | cmp - /block;
    echo "$(md5sum </block | cut -c1-32)  $me-$n" >>/out/sums; cut -d. -f1 /proc/uptime >>/out/times; sleep 0.3; done'
}
goes_on() { # worker, after what
  local count
  touch "$dir/$1"/{sums,times}
  count=$(wc -l <"$dir/$1/sums")
  wait_for "sleep 1; [ \$(wc -l <'$dir/$1/sums') -ge $((count + 10)) ] ||
    { kubectl get pods -o 'jsonpath={.items[*].status.phase}' | grep -q Failed && fail 'I/O has failed $2'; }"
  echo "$2, $1 has waited at most $(awk 'NR > 1 && $1 - last > most { most = $1 - last } { last = $1 } END { print most + 0 }' "$dir/$1/times") s"
  : >"$dir/$1/times"
}
has_files() { # claim, file with their sums
  cp "$2" "$dir/${node:-worker1}/expected"
  start_pod reader "$1" 'cd /v; md5sum -c /out/expected >/dev/null'
  finish_pods reader
}

check_missing_module() {
  step "a missing kernel module is named in an event"
  on worker1 'mount -t tmpfs tmpfs /lib/modules'
  install_chart ''
  wait_for "sleep 2; kubectl -n sp-csi get events --field-selector reason=KernelModuleMissing | grep -q 'load the module $way'"
  on worker1 'umount /lib/modules'
  kubectl -n sp-csi delete "$(driver_pods)"
  await_driver 1
  same "$(hosts)" 'k8s_worker_worker1 3007 up' "the hosts"
}

check_rights_of_worker() {
  step "the account of a worker reaches no secret, and no record of another worker"
  local words said
  kubeconfig "$(kubectl -n sp-csi create token sp-csi-worker --bound-object-kind Pod --bound-object-name "$(driver_pods | cut -d/ -f2)")" >"$dir/worker.conf"
  for words in 'get secret sp-csi' 'create configmap sp-csi-worker.worker2' 'label configmap sp-csi a=b' 'delete configmap sp-csi-worker.worker1'; do
    # shellcheck disable=SC2086 # plain words
    if said=$(kubectl --kubeconfig "$dir/worker.conf" -n sp-csi $words 2>&1); then fail "a worker may $words"; fi
    [[ $said == *[Ff]orbidden* || $said == *'its own node'* ]] || fail "$words: $said"
  done
}

# A worker has its images in memory.
tag_next_image() {
  on worker1 'ctr="ctr --namespace k8s.io images"; $ctr tag "$($ctr list --quiet | grep ^localhost/sp-csi:)" localhost/sp-csi:next'
}

check_upgrades() {
  step "an upgrade of the chart"
  tag_next_image
  upgrade_chart --set image.tag=next
  await_driver 1
  logged 'taking over' || fail "the new pod has not taken over"
  goes_on worker1 "in the upgrade"

  step "an upgrade that cannot reach the cluster gives the devices back"
  sed -E 's/beacon_port = [0-9]+/beacon_port = 9/g' "$dir/values.yaml" >"$dir/wrong.yaml"
  upgrade_chart -f "$dir/wrong.yaml"
  wait_for 'sleep 1; logged "gets the devices back"'
  goes_on worker1 "in the wrong upgrade"
  same "$(driver_pods | wc -l)" 2 "pods of the driver"
  helm rollback sp-csi >/dev/null
  await_driver 1
}

check_crashes() {
  local service='service=$(cat /run/sp-worker/block/lock); parent=$(ps -o ppid= -p "$service")'
  step "the service is killed, then its container, and then the pod is deleted"
  on worker1 "$service; kill -9 \$service"
  goes_on worker1 "after the end of the service"
  on worker1 "$service; kill -9 \$parent"
  goes_on worker1 "after the end of the container"
  kubectl -n sp-csi delete "$(driver_pods)"
  await_driver 1
  goes_on worker1 "after the deletion of the pod"
  kubectl -n sp-csi delete --force --grace-period 0 "$(driver_pods)"
  await_driver 1
  goes_on worker1 "after the deletion by force"
}

# The worker has no systemd. A script gives its answer, and the test sends its signals.
check_shutdown() {
  step "at a shutdown, the device outlives its user"
  on worker1 'mkdir -p /proc/1/root/usr/bin
    printf "#!/bin/sh\necho stopping\n" | install /dev/stdin /proc/1/root/usr/bin/systemctl
    service=$(cat /run/sp-worker/block/lock)
    kill -STOP "$(cat /run/kubelet.pid)"
    kill "$service" $(ps -o ppid= -p "$service")'
  wait_for 'logged "waiting for users"'
  goes_on worker1 "in the shutdown"
  touch "$dir/worker1/enough"
  on worker1 'timeout 300 sh -c "while [ -e /proc/$(cat /run/sp-worker/block/lock) ]; do sleep 1; done"; [ -z "$(ls /dev/sp-worker)" ]'
  if logged 'taken down in use'; then fail "a device has ended before its user"; fi
  power_off worker1
  kubectl delete pod writer --force --grace-period 0

  step "the worker returns with a new key, as the same host"
  boot_worker worker1 4096
  tag_next_image
  wait_for 'sleep 1; [ "$(hosts)" = "k8s_worker_worker1 3007 up" ]'
  await_driver 1
  has_files data "$dir/worker1/sums"
}

check_uninstallation() {
  step "the uninstallation leaves nothing"
  kubectl delete --timeout 600s pvc --all
  kubectl wait --timeout 600s --for delete pv --all
  await_detached
  helm uninstall sp-csi --timeout 10m
  kubectl delete --timeout 600s namespace sp-csi
  same "$(kubectl get clusterroles,clusterrolebindings,csidrivers,storageclasses,validatingadmissionpolicies,validatingadmissionpolicybindings -o name |
    grep -E '/sp(-|$)' || true)" '' "objects of the chart"
  same "$(hosts)" '' "the hosts"
  same "$(at 4 sp-volume list --json | jq length)" 0 "the volumes"
  on worker1 '[ -z "$(ls /dev/sp-worker; ls /var/lib/kubelet/plugins_registry; ls /sys/block | grep ublk; cat /sys/block/nbd*/backend 2>/dev/null
    grep -E "^/dev/(nbd|ublk)|nfs4" /proc/mounts; pgrep "^sp-(block|csi)")" ]'
}

part_life() {
  boot_worker worker1 4096
  check_missing_module
  check_rights_of_worker
  step "a pod writes checked data"
  example data | apply
  await pvc/data .status.phase Bound
  start_writer writer data
  goes_on worker1 "at the start"
  check_upgrades
  check_crashes

  step "the chart cannot be uninstalled under the pod"
  if helm uninstall sp-csi --timeout 10m; then fail "it is uninstalled"; fi
  grep -qr 'volumes are in use on worker1' "$dir"/worker1/pods/sp-csi_sp-csi-uninstall-* || fail "the refusal does not say why"
  goes_on worker1 "in the refused uninstallation"

  # The guest's Linux 6.12 cannot grow a ublk device that is in use.
  if [ "$way" = nbd ]; then
    step "the claim grows"
    kubectl patch pvc data -p '{"spec": {"resources": {"requests": {"storage": "2Gi"}}}}'
    await pvc/data .status.capacity.storage 2Gi
  fi
  step "a snapshot is restored"
  cp "$dir/worker1/sums" "$dir/before-snapshot"
  for object in monday restored; do example $object | apply; done
  await pvc/restored .status.phase Bound
  has_files restored "$dir/before-snapshot"
  kubectl delete --timeout 600s volumesnapshot/monday
  check_shutdown
  check_uninstallation
}

part_shared() {
  local owner n
  boot_worker worker1 4096
  boot_worker worker2 2048
  install_chart --shares --set 'shares.addresses=10.99.0.100-10.99.0.101/24,shares.clients={10.99.0.0/24}'
  await_driver 2
  step "two pods write to one claim"
  example data | sed 's/ReadWriteOnce/ReadWriteMany/; s/1Gi/300Mi/' | apply
  await pvc/data .status.phase Bound
  for n in 1 2; do node=worker$n start_writer "writer$n" data; done
  for n in 1 2; do goes_on "worker$n" "at the start"; done

  step "the serving node is lost"
  owner=$(share list --json | jq -r '.[0].node')
  isolate "$owner"
  ip netns pids "$net$owner" | xargs kill -9
  for n in 1 2; do goes_on "worker$n" "after the loss"; done
  [ "$(share list --json | jq -r '.[0].node')" != "$owner" ] || fail "the share has not moved"
  touch "$dir"/worker{1,2}/enough
  finish_pods writer{1,2}
  cat "$dir"/worker{1,2}/sums >"$dir/all-sums"
  for n in 1 2; do node=worker$n has_files data "$dir/all-sums"; done
  join "$owner"
  cluster start "$owner" >/dev/null
  at 4 sp-status --wait healthy --timeout 300s >/dev/null

  step "a worker that is deleted is forgotten"
  await_detached
  power_off worker2
  wait_for 'sleep 1; [[ $(hosts) == *worker2*down ]]'
  kubectl delete node worker2
  wait_for 'sleep 1; [[ $(hosts) != *worker2* ]]'
  wait_for 'sleep 1; [ "$(kubectl -n sp-csi get configmaps -l sp-csi-worker -o name)" = configmap/sp-csi-worker.worker1 ]'
  check_uninstallation
  same "$(share list --json | jq length)" 0 "the shares"
}

mkdir "$dir/images"
mv "$(BUILD=$build OUT=$dir "$root/packaging/image.sh")" "$dir/images/sp-csi.tar"
for sidecar in "${sidecars[@]}"; do make_sidecar_image "$sidecar"; done
# An emulated worker may be slow to report.
start_control_plane --node-monitor-grace-period 10m
launch kube-scheduler --kubeconfig "$KUBECONFIG" --secure-port 0 --leader-elect=false
"part_$part"
step passed
