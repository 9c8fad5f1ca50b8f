#!/usr/bin/env bash
# Run by guest_direct.sh inside a virtual machine, as root. It overwrites the drives SHARED, WHOLE and MIXED.
# Three pinned, polling servers are on nvme: disks. Two of them share a drive and have no privileges. ext4 on a volume is under a verifying load while a
# server is killed, sp-drive is killed and upgraded, a controller is reset and a drive is unplugged. Then sp-disk-read reads the volume from the drives.
# shellcheck disable=SC2016,SC2034 # wait_for expands its words
set -euo pipefail
dir=/run/direct
mkdir -p "$dir"/{state1,state2,state3,mnt,other}
cp -r /share/{bin,lib,share} "$dir"
cd "$dir"
export PATH=$dir/bin:$PATH SP_CONFIG=$dir/sp.toml SP_NODE=1
declare -A pid

fail() {
  trap - ERR
  echo "FAILED: $*"
  tail -n 25 ./*.log
  sp-status --timeout 10s || true
  dmesg | tail -n 20
  exit 1
}
trap 'fail "line $LINENO"' ERR
say() { echo "$SECONDS s: $*"; }
wait_for() {
  local end=$((SECONDS + 240))
  until eval "$1"; do
    [ ! -e load.failed ] || fail "the load has failed"
    [ "$SECONDS" -lt "$end" ] || fail "never true: $1"
    sleep 0.5
  done
}
lines() { grep -c "$2" "$1.log" || true; } # log, pattern
launch() { # name, command...
  "${@:2}" >>"$1.log" 2>&1 &
  pid[$1]=$!
}
end() { # signal, name
  kill -s "$1" "${pid[$2]}"
  wait "${pid[$2]}" 2>/dev/null || true
}
start_drive_service() {
  local starts
  touch drive.log
  starts=$(lines drive ': ready')
  launch drive sp-drive serve
  wait_for '[ "$(lines drive ": ready")" -gt "$starts" ]'
}
start_server() { # node
  local as=(setpriv --reuid nobody --regid sp-direct --clear-groups --bounding-set -all)
  [ "$1" -ne 3 ] || as=() # one of its disks is the kernel's
  # It starts on the other NUMA node, and has to move by itself.
  launch "serve$1" taskset -c $((($1 + 1) % 2)) "${as[@]}" sp-serve --node "$1"
}
address_of() { cat "$(dirname "$(grep -lE "^$1 *$" /sys/class/nvme/*/serial)")/address"; }
device_of() { echo "/dev/$(basename "/sys/bus/pci/devices/$1"/nvme/nvme*/nvme*n1)"; } # address
driver_of() { basename "$(readlink "/sys/bus/pci/devices/$1/driver")"; }
local_memory_percent() { # process, NUMA node
  awk -v node="N$2" '!/ file=/ {
      for (i = 3; i <= NF; ++i) if (split($i, pair, "=") == 2 && pair[1] ~ /^N[0-9]+$/) { all += pair[2]; if (pair[1] == node) near += pair[2] }
    } END { print int(100 * near / all) }' "/proc/$1/numa_maps"
}
disks_up() { [ "$(sp-disk list --format=tsv --no-header --timeout 20s 2>/dev/null | awk -F'\t' '$3 == -1' | wc -l)" -eq "$1" ]; }
has_all_copies() { { sp-status --json --timeout 20s || true; } | jq -en 'input.sets | .all > 0 and .waiting + .readOnly + .degraded + .recovering == 0' >/dev/null; }
healed() { wait_for 'disks_up 4 && has_all_copies'; }

# Each round writes a file in random order, and reads it back past the cache.
load() {
  local round=0
  until [ -e load.stop ]; do
    fio --name=round --filename="mnt/file$((round % 3))" --size=1M --bsrange=4k-64k --rw=randwrite --ioengine=libaio --iodepth=4 --direct=1 --end_fsync=1 \
      --randseed=$((++round)) --verify=crc32c --verify_fatal=1 --verify_state_save=0 --minimal >/dev/null || { touch load.failed && return; }
    echo "round $round"
  done
}
load_goes_on() { # step
  local rounds
  rounds=$(lines load ^round)
  wait_for '[ "$(lines load ^round)" -ge $((rounds + 2)) ]'
  say "$1: the load goes on"
}

echo guest >/proc/sys/kernel/hostname
[ -e /dev/fd ] || ln -s /proc/self/fd /dev/fd
getent group sp-direct >/dev/null || groupadd --system sp-direct
ulimit -l unlimited
od -An -N32 -tx1 /dev/urandom | tr -d ' \n' >key
od -An -N16 -tx1 /dev/urandom | tr -d ' \n' >token
chgrp sp-direct key
chmod 640 key token
disks=('' '"nvme:SHARED/1"' '"nvme:SHARED/2"' '"nvme:WHOLE", "nvme:MIXED/1"')
{
  printf '[cluster]\nname = "direct"\nid = "00000000000000d1"\nkey_file = "%s/key"\n[api]\ntoken_file = "%s/token"\n' "$dir" "$dir"
  for node in 1 2 3; do
    printf '[node.%d]\nname = "node%d"\naddress = "127.0.0.%d"\nstate_dir = "%s/state%d"\n' "$node" "$node" "$node" "$dir" "$node"
    if [ "$node" -eq 1 ]; then echo 'mgmt = true'; else echo 'voting = false'; fi
    printf '[node.%d.server.1]\ndisks = [%s]\ncpu = %d\nspin = "5ms"\n' "$node" "${disks[node]}" $((node % $(nproc)))
  done
} >sp.toml
shared=$(address_of SHARED) whole=$(address_of WHOLE) mixed=$(address_of MIXED)
bash bin/sp-setup --direct --dry-run plan "127.0.0.1,$(device_of "$shared")p2,$(device_of "$whole")" >plan.log
grep -qFx 'disks = ["nvme:SHARED/2", "nvme:WHOLE"]' plan.log || fail "sp-setup does not name the drives by their serial numbers"
for disk in 101=SHARED/1 201=SHARED/2 301=WHOLE 302=MIXED/1; do sp-disk-init --id "${disk%=*}" "nvme:${disk#*=}" >/dev/null; done
other=$(device_of "$mixed")p2
mkfs.ext4 -q "$other"
mount "$other" other

install -d -g sp-direct -m 750 state1 state2 # the node keys get the group of this folder
launch beacon1 sp-beacon --node 1 --bootstrap
for node in 2 3; do launch "beacon$node" sp-beacon --node "$node"; done
start_drive_service
for node in 1 2 3; do start_server "$node"; done
launch mgmt sp-mgmt
launch block sp-block
wait_for 'disks_up 4'
[ "$(driver_of "$shared") $(driver_of "$whole") $(driver_of "$mixed")" = 'vfio-pci vfio-pci nvme' ] || fail "the wrong drives are taken"
grep -q 'driven by the kernel.*MIXED/1.*mounted or in use' serve3.log || fail "the server does not say that it uses the kernel"
grep -q '^CapEff:.0*$' "/proc/${pid[serve1]}/status" || fail "server 1 has capabilities"
for node in 1 2 3; do
  grep -qx "Cpus_allowed_list:.$((node % $(nproc)))" "/proc/${pid[serve$node]}/status" || fail "server $node is not pinned"
done
wait_for 'sp-drive list --format=tsv | grep -E "^SHARED.*direct.*ok$"'
status=0
sp-drive release SHARED 2>release.log || status=$?
[ "$status" -eq 5 ] || fail "the release of a drive with seats ends with $status"
say "two drives are direct, and the mounted one is not"

sp-placement add all 101 201 301 --timeout 200s >/dev/null
sp-template create default --place-all all --copies 3 --timeout 200s >/dev/null
sp-volume create files --size 16M --template default --timeout 200s >/dev/null
sp-attach files --timeout 200s >/dev/null
mkfs.ext4 -q -b 4096 /dev/storpool/files
mount /dev/storpool/files mnt
launch load load
load_goes_on "at first"
[ "$(</sys/devices/system/node/online)" = 0-1 ] || fail "the machine does not have two NUMA nodes"
for node in 1 2 3; do
  percent=$(local_memory_percent "${pid[serve$node]}" $((node % 2)))
  say "server $node has $percent % of its memory on the NUMA node of its CPU"
  # What it has allocated before it read its configuration stays on the other node.
  [ "$percent" -ge 75 ] || fail "the memory of server $node is not local"
done

end KILL serve1
start_server 1
wait_for '[ "$(lines serve1 "driven directly")" -eq 2 ]'
grep -A9 'seat is swept drive=SHARED' drive.log | grep -q 'seat is granted disk=nvme:SHARED/1' || fail "the disk was granted without a sweep"
healed
load_goes_on "a server was killed"

end KILL drive
load_goes_on "without sp-drive"
start_drive_service
wait_for '[ "$(lines drive "taken over")" -eq 2 ]'
[ "$(lines drive 'controller is reset')" -eq 0 ] || fail "the take-over has reset a controller"
load_goes_on "sp-drive is back"

# As a package does it: a new file takes the name of the running program, and the service is restarted.
cp bin/sp-drive bin/sp-drive.new
mv bin/sp-drive.new bin/sp-drive
end TERM drive
start_drive_service
wait_for '[ "$(lines drive "taken over")" -eq 4 ]'
[ "$(lines drive 'controller is reset')" -eq 0 ] || fail "the upgrade has reset a controller"
load_goes_on "sp-drive is upgraded"

sp-drive reset WHOLE --yes
load_goes_on "a controller was reset"
healed

echo 1 >"/sys/bus/pci/devices/$whole/remove"
grep -q 'drive has failed.*the kernel wants the drive back' serve3.log || fail "the server has not let go of the drive"
wait_for 'disks_up 3'
load_goes_on "a drive is unplugged"
echo 1 >/sys/bus/pci/rescan
wait_for 'disks_up 4 || { sp-disk retest 301 >/dev/null 2>&1; sleep 5; false; }'
healed
[ "$(driver_of "$whole")" = vfio-pci ] || fail "the drive that has returned is not direct"
load_goes_on "it is back"

touch load.stop
wait "${pid[load]}"
[ ! -e load.failed ] || fail "the load has failed"
(cd mnt && md5sum file*) >files.sums
umount mnt
sum=$(dd if=/dev/storpool/files bs=1M iflag=direct status=none | md5sum)
sp-attach --detach files --timeout 200s >/dev/null
healed
for name in block mgmt serve1 serve2 serve3; do end TERM "$name"; done
for node in 1 2 3; do
  grep 'seat is left' "serve$node.log"
  grep -qE 'seat is left.* polled=[1-9]' "serve$node.log" || fail "server $node has polled no command"
  ! grep 'seat is left.* copied_bytes=[1-9]' "serve$node.log" || fail "server $node has copied data for its drive"
  ! grep 'cannot read the keys' "serve$node.log" || fail "server $node has no node key, so it uses no TLS"
done

sp-disk-read files nvme:SHARED/1 nvme:SHARED/2 nvme:WHOLE >image
[ "$(driver_of "$shared") $(driver_of "$whole")" = 'nvme nvme' ] || fail "the drives are not given back"
[ "$(md5sum <image)" = "$sum" ] || fail "sp-disk-read reads another volume"
e2fsck -fn image >fsck.log 2>&1
while read -r sum name; do
  [ "$(debugfs -R "cat $name" image 2>/dev/null | md5sum)" = "$sum  -" ] || fail "$name differs"
done <files.sums
! dmesg | grep -E 'DMAR.*fault|EXT4-fs error' || fail "the kernel complains"
for name in drive beacon1 beacon2 beacon3; do end TERM "$name"; done
say "the drives are given back, and sp-disk-read has the volume: $(lines load ^round) rounds were verified"
