#!/usr/bin/env bash
# The worker of kubernetes.sh: a host without a token, with containerd and kubelet. It runs only in the emulated machine, because kubelet changes settings
# of the kernel. It loses its power when the file /share/settings goes.
# For kubernetes_chart.sh, the settings have an address. The worker then runs no program of ours outside of pods, and runs each /share/script.
# shellcheck disable=SC1091,SC2154 # the settings
set -euo pipefail
. /share/settings

start_packaged_driver() {
  export SP_CONFIG=/share/sp.toml
  for forwarded in 6443 "$port" $((port + 11)); do
    socat "TCP-LISTEN:$forwarded,bind=127.0.0.1,fork,nodelay" "TCP:10.0.2.2:$forwarded,nodelay" &
  done
  # The key of the host survives a restart.
  if [ -e /share/state.tar ]; then tar -xf /share/state.tar -C /var/lib; else sp-host join - </share/ticket; fi
  sp-block 2>&1 | tee /tmp/block.log &
  sp-csi &
  until grep -qs 'sp-block: ready' /tmp/block.log && tar -cf /share/state.tar -C /var/lib --exclude sp/block sp; do sleep 1; done
}

prepare_for_chart() {
  hostname "$worker"
  ip link set eth0 address "02:00:00:63:01:0${worker: -1}"
  ip addr add "$address/24" dev eth0
  # In place of kube-proxy.
  ip addr add 10.96.0.1/32 dev lo
  socat TCP-LISTEN:443,bind=10.96.0.1,fork,nodelay "TCP:$api_address:6443,nodelay" &
  mkdir -p /share/pods /var/log/pods
  mount --bind /share/pods /var/log/pods
}

run_script() {
  local script status=0
  script=$(</share/script)
  rm /share/script
  bash -ec "$script" >/share/output 2>&1 || status=$?
  echo "$status" >/share/status
}

mountpoint -q /sys/fs/cgroup || mount -t cgroup2 cgroup2 /sys/fs/cgroup
mount -t tmpfs tmpfs /var/lib
mount --make-rshared /
if [ -n "${address:-}" ]; then prepare_for_chart; else start_packaged_driver; fi

# The image of the test's pods, which is also that of the sandbox.
mkdir /tmp/image
cd /tmp/image
tar -cf layer.tar -C /bin busybox
echo '{"architecture": "amd64", "os": "linux", "config": {"Entrypoint": ["/busybox", "sleep", "10000"]},
  "rootfs": {"type": "layers", "diff_ids": ["sha256:'"$(sha256sum layer.tar | cut -c1-64)"'"]}}' >config.json
echo '[{"Config": "config.json", "RepoTags": ["localhost/busybox:1"], "Layers": ["layer.tar"]}]' >manifest.json
cat >/tmp/containerd.toml <<'END'
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/busybox:1"
disable_apparmor = true
END
# The pods use the network of the worker. But without a plugin, the worker would not count as ready.
mkdir -p /etc/cni/net.d
echo '{"cniVersion": "0.4.0", "name": "none", "plugins": [{"type": "loopback"}]}' >/etc/cni/net.d/none.conflist
containerd --config /tmp/containerd.toml --log-level error &
until [ -S /run/containerd/containerd.sock ]; do kill -0 $!; sleep 1; done
tar -c -- * | ctr --namespace k8s.io images import -
for archive in /share/images/*.tar; do
  [ ! -e "$archive" ] || ctr --namespace k8s.io images import --base-name "localhost/$(basename "$archive" .tar)" "$archive"
done

cat >/tmp/kubelet.yaml <<'END'
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
enableServer: false
healthzPort: 0
makeIPTablesUtilChains: false
localStorageCapacityIsolation: false
resolvConf: ""
syncFrequency: 10s
END
kubelet --config /tmp/kubelet.yaml --kubeconfig /share/admin.conf --hostname-override "$worker" --node-ip "${address:-10.0.2.15}" >/share/kubelet.log 2>&1 &
echo $! >/run/kubelet.pid
while [ -e /share/settings ] && kill -0 $!; do
  if [ -e /share/script ]; then run_script; else sleep 1; fi
done
busybox poweroff -nf
