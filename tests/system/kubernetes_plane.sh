# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # what the test sets and uses
# To be sourced: a control plane of Kubernetes as processes, and pods. The test sets api_address, for_snapshots, pid_of, and in_network: the words before
# a command of the control plane.
server=https://$api_address:6443
export PATH=$KUBERNETES:$PATH KUBECONFIG=$dir/admin.conf KUBECACHEDIR=$dir/cache
# Under emulation on a busy computer, these options make a guest several times faster.
export APPEND=${APPEND:-nosmp norandmaps mitigations=off}

step() { echo "== $* ($SECONDS s)"; }
launch() { "${in_network[@]}" "$@" >"$dir/$1.log" 2>&1 & pid_of[$1]=$!; }
await() { kubectl wait --timeout "${patience:-300}s" "$1" --for "jsonpath={$2}=$3" || { kubectl get events >&2; fail "$*"; }; }
example() { # name: the block of the man page that has this object
  awk -v name="metadata: {name: $1}" '/^\.Ed/ && index(text, name) { printf "%s", text } { text = text $0 "\n" } /^\.Bd/ { text = "" }' "$root/man/sp-kubernetes.7"
}
apply() { kubectl apply -f -; }
volume_of() { echo "k8s-$(kubectl get pvc "$1" -o 'jsonpath={.spec.volumeName}')"; }
await_detached() { kubectl wait --timeout 300s --for delete volumeattachments --all; }
kubeconfig() { # token
  echo "{apiVersion: v1, kind: Config, current-context: c, contexts: [{name: c, context: {cluster: c, user: c}}], users: [{name: c, user: {token: '$1'}}],
    clusters: [{name: c, cluster: {server: '$server', certificate-authority-data: '$(base64 -w0 "$dir/api.crt")'}}]}" | sed '1i ---'
}
start_pod() { # name, claim, script, how the container gets the claim
  apply <<END
apiVersion: v1
kind: Pod
metadata: {name: $1}
spec:
  nodeName: ${node:-worker1}
  hostNetwork: true
  restartPolicy: Never
  automountServiceAccountToken: false
  securityContext: {fsGroup: 1000}
  volumes: [{name: v, persistentVolumeClaim: {claimName: $2}}, {name: out, hostPath: {path: /share}}]
  containers:
  - name: c
    image: localhost/busybox:1
    imagePullPolicy: Never
    command: [/busybox, sh, -ec, '$3']
    ${4:-"volumeMounts: [{name: v, mountPath: /v}, {name: out, mountPath: /out}]"}
END
}
finish_pods() { for pod; do await "pod/$pod" .status.phase Succeeded && kubectl delete pod "$pod" || fail "$pod"; done; }

start_control_plane() { # options of the controller manager
  local token
  token=$(openssl rand -hex 16)
  openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=api -addext subjectAltName="IP:$api_address,IP:10.96.0.1" -keyout "$dir/api.key" -out "$dir/api.crt" 2>/dev/null
  echo "$token,admin,1,system:masters" >"$dir/tokens"
  kubeconfig "$token" >"$KUBECONFIG"
  launch etcd --data-dir "$dir/etcd"
  launch kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address "$api_address" --advertise-address "$api_address" --endpoint-reconciler-type none --allow-privileged \
    --tls-cert-file "$dir/api.crt" --tls-private-key-file "$dir/api.key" --token-auth-file "$dir/tokens" --authorization-mode RBAC \
    --service-account-{signing-,}key-file="$dir/api.key" --service-account-issuer "$server" --service-cluster-ip-range 10.96.0.0/24
  looks=300 wait_for 'sleep 1; kubectl get --raw /readyz &>/dev/null'
  launch kube-controller-manager --kubeconfig "$KUBECONFIG" --secure-port 0 --leader-elect=false --root-ca-file "$dir/api.crt" \
    --service-account-private-key-file "$dir/api.key" "$@"
  [ ${#for_snapshots[@]} != 0 ] || return 0
  cat "$SNAPSHOT_CRDS"/snapshot.*.yaml | apply
  kubectl wait --for condition=Established crd --all
  launch snapshot-controller --kubeconfig "$KUBECONFIG"
}
