#!/usr/bin/env bash
# Run by drive_instructions.sh inside a virtual machine, as root. It overwrites the drive COUNTED, and writes way, depth and instructions to /share/counts.
set -euo pipefail
dir=/run/counted
mkdir -p "$dir/state"
cp -r /share/bin /share/lib "$dir"
cd "$dir"
export PATH=$dir/bin:$PATH SP_CONFIG=$dir/sp.toml SP_NODE=1
trap 'tail -n 20 ./*.log' ERR

count() { # way, disk
  local depth instructions
  for depth in 1 32; do
    instructions=$(drive_bench cost "$2" "$depth" $((depth == 1 ? 5000 : 50000)) 2>>"$1.log")
    echo "$1 $depth $instructions" | tee -a /share/counts
  done
}

echo guest >/proc/sys/kernel/hostname
getent group sp-direct >/dev/null || groupadd --system sp-direct
ulimit -l unlimited
od -An -N32 -tx1 /dev/urandom | tr -d ' \n' >key
cat >sp.toml <<END
[cluster]
name = "counted"
id = "00000000000000d2"
key_file = "$dir/key"
[node.1]
name = "node1"
address = "127.0.0.1"
state_dir = "$dir/state"
[node.1.server.1]
disks = ["nvme:COUNTED"]
END
until [ -b /dev/nvme0n1 ]; do sleep 0.1; done
sp-disk-init --id 101 nvme:COUNTED >init.log 2>&1
count kernel /dev/nvme0n1

sp-drive serve >drive.log 2>&1 &
until grep -q ': ready' drive.log; do
  kill -0 $!
  sleep 0.1
done
count direct nvme:COUNTED
[ "$(grep -c 'driven directly' direct.log)" -eq 2 ]
