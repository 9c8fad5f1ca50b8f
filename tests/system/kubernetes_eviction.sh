# shellcheck shell=bash disable=SC2016,SC2154 # what kubernetes.sh sets
# The parts of kubernetes.sh about dead workers.
#   GRACE=DURATION  node-monitor-grace-period of the controller manager; without it, the default of Kubernetes

start_evictor() {
  sp-csi manifests --no-snapshots --evictor "$server" | kubectl apply --warnings-as-errors -f - >/dev/null
  kubectl -n sp-csi wait --timeout 120s secret/sp-csi-evictor --for 'jsonpath={.data.token}'
  kubectl -n sp-csi get secret sp-csi-evictor -o json | install -m 600 /dev/stdin "$dir/cluster/evictor.sp-csi"
  await_log 'watching for dead workers'
}
await_log() { wait_for "grep -q '$1' '$dir/csi-controller.log'"; }
evicted() { kubectl get nodes -o json | jq -r '[.items[] | select(any(.spec.taints[]?; .key | endswith("out-of-service"))) | .metadata.name] | join(" ")'; }
await_evicted() { looks=300 wait_for "sleep 1; [ \"\$(evicted)\" = '$1' ]"; }
# That nothing happens can be seen only by waiting. The evictor needs 10 s of silence, and looks at least every 10 s.
stays_evicted() { sleep 25; [ "$(evicted)" = "$1" ] || fail "$2: '$(evicted)' is evicted"; }

# Two real workers. Nobody but the evictor acts after the first falls silent.
part_eviction() {
  local old new=worker1 began volume
  begin_csi_cluster --nodes 1 --size 2G
  start_control_plane ${GRACE:+--node-monitor-grace-period "$GRACE"}
  launch kube-scheduler --kubeconfig "$KUBECONFIG" --secure-port 0 --leader-elect=false
  for worker in worker1 worker2; do boot_worker $worker; done
  start_sidecars
  start_evictor
  for worker in worker1 worker2; do await_worker $worker; done
  kubectl wait --timeout 300s nodes --all --for condition=Ready

  step "a pod writes and syncs a line after another"
  example data | sed s,1Gi,32Mi, | apply
  apply <<'END'
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      hostNetwork: true
      automountServiceAccountToken: false
      volumes: [{name: v, persistentVolumeClaim: {claimName: data}}, {name: out, hostPath: {path: /share}}]
      containers:
      - name: c
        image: localhost/busybox:1
        imagePullPolicy: Never
        env: [{name: WORKER, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
        volumeMounts: [{name: v, mountPath: /v}, {name: out, mountPath: /out}]
        command:
        - /busybox
        - sh
        - -c
        - |
          while sleep 0.5; do
            n=$((n + 1))
            if echo "$WORKER $n" | dd of=/v/lines oflag=append conv=notrunc,fsync status=none; then echo "$WORKER $n" >>/out/synced; else touch /out/failed; fi
          done
END
  wait_for 'grep -qs " 5$" "$dir"/worker?/synced'
  old=$(kubectl get pod db-0 -o 'jsonpath={.spec.nodeName}') volume=$(volume_of data)
  [ "$old" != worker1 ] || new=worker2

  step "$old falls silent"
  signal_workers STOP "$old"
  began=$SECONDS
  kubectl wait --timeout 300s "node/$old" --for condition=Ready=Unknown >/dev/null
  echo "Kubernetes has lost it after $((SECONDS - began)) s"
  await_log 'evicted a dead worker'
  echo "it is evicted after $((SECONDS - began)) s"
  looks=600 wait_for 'sleep 0.5; kubectl get volumeattachments --no-headers 2>/dev/null | grep -q "$new *true"'
  echo "the volume is attached to $new after $((SECONDS - began)) s"
  wait_for '[ -s "$dir/$new/synced" ]'
  echo "the new pod has written after $((SECONDS - began)) s"

  step "it wakes up, and its writes fail"
  signal_workers CONT "$old"
  wait_for '[ -e "$dir/$old/failed" ]'
  await_log 'has not restarted'
  [ "$(evicted)" = "$old" ] || fail "the taint has gone without a restart"
  sp-snap create "$volume@after" >/dev/null
  sp-snap clone "$volume@after" after >/dev/null
  sp-attach after --client 1 >/dev/null
  mkdir "$dir/mounts/after"
  mount "$dir/dev/after" "$dir/mounts/after"
  cp "$dir/mounts/after/lines" "$dir/lines"
  umount "$dir/mounts/after"
  [ "$(cut -d' ' -f1 "$dir/lines" | uniq | xargs)" = "$old $new" ] || fail "the old pod has written after the new one"
  if grep -vxFf "$dir/lines" "$dir/$old/synced"; then fail "lines that the old pod has synced are lost"; fi
  echo "all $(wc -l <"$dir/$old/synced") synced lines of the old pod are there, and none follows a line of the new pod"

  step "it restarts"
  signal_workers KILL "$old"
  wait "${runner_of[$old]}" || true
  boot_worker "$old"
  await_worker "$old"
  await_evicted ''

  step "both workers fall silent"
  signal_workers STOP worker1 worker2
  kubectl wait --timeout 300s nodes --all --for condition=Ready=Unknown
  await_log 'too many workers are lost'
  stays_evicted '' "all workers are lost"
}

report() { # number, status of Ready, boot id, driver of its second volume
  kubectl patch node "w$1" --subresource status --type merge -p "{\"status\": {\"conditions\": [{\"type\": \"Ready\", \"status\": \"$2\"}],
    \"nodeInfo\": {\"bootID\": \"${3:-first}\"}, \"volumesInUse\": [\"kubernetes.io/csi/sp-csi^u\"],
    \"volumesAttached\": [{\"name\": \"kubernetes.io/csi/${4:-sp-csi}^v\", \"devicePath\": \"\"}]}}" >/dev/null
}
as_evictor() { kubectl --as system:serviceaccount:sp-csi:sp-csi-evictor "$@" >"$dir/said.log" 2>&1; }

# The API server and the cluster are real. The test writes the status of three workers, in place of kubelet and the controllers of nodes.
part_eviction_rules() {
  begin_csi_cluster
  start_control_plane --controllers '*,-node-lifecycle-controller,-persistentvolume-attach-detach-controller'
  for n in 1 2 3; do
    apply >/dev/null <<END
---
{apiVersion: v1, kind: Node, metadata: {name: w$n, labels: {a: b}}, spec: {taints: [{key: own, effect: NoSchedule}]}}
---
{apiVersion: storage.k8s.io/v1, kind: CSINode, metadata: {name: w$n}, spec: {drivers: [{name: sp-csi, nodeID: "$n"}]}}
END
    report $n True
  done
  start_evictor

  step "the account can do nothing else"
  for patch in '{"spec": {"unschedulable": true}}' '{"spec": {"taints": []}}' '{"metadata": {"labels": {"a": "c"}}}' '{"metadata": {"annotations": {"a": "c"}}}'; do
    curl -sS --cacert "$dir/api.crt" -X PATCH -H 'Content-Type: application/merge-patch+json' -d "$patch" "$server/api/v1/nodes/w1" \
      -H "Authorization: Bearer $(jq -r '.data.token | @base64d' "$dir/cluster/evictor.sp-csi")" | grep -q 'sp-csi may change only' || fail "it may patch $patch"
  done
  for right in 'delete pods' 'get secrets' 'delete nodes' 'patch volumeattachments'; do
    read -ra words <<<"$right"
    if as_evictor auth can-i "${words[@]}"; then fail "it may $right"; fi
  done

  step "a lost worker has no CSINode"
  apply <<<'{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "w4"}}' >/dev/null
  report 4 Unknown
  looks=600 await_log 'w4.*its CSINode does not list sp-csi'
  [ -z "$(evicted)" ] || fail "a worker without a number is evicted"
  kubectl delete node w4 >/dev/null

  step "only Kubernetes, or only the cluster, has lost a worker"
  report 3 Unknown
  stays_evicted '' "the cluster has it"
  report 3 True
  cluster kill 3 --only block >/dev/null
  stays_evicted '' "Kubernetes has it"

  step "it has a volume of another driver"
  report 3 Unknown first other
  await_log 'volumes of another driver'

  step "two of three are lost, of which Kubernetes knows one"
  cluster kill 2 --only block >/dev/null
  await_log 'too many workers are lost'
  report 3 Unknown
  stays_evicted '' "most workers are lost"
  cluster start 2 >/dev/null
  stays_evicted '' "the outage has just ended"

  step "one is lost, returns, and restarts"
  await_evicted w3
  cluster start 3 >/dev/null
  report 3 True
  await_log 'has not restarted'
  report 3 True second
  await_evicted ''
  kubectl get node w3 -o 'jsonpath={.spec.taints[*].key}' | grep -qw own || fail "another taint is lost"

  step "the taint of an administrator stays"
  kubectl taint node w1 node.kubernetes.io/out-of-service=nodeshutdown:NoExecute
  report 1 True second
  stays_evicted w1 "it is not ours"
}
