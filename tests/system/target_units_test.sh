#!/usr/bin/env bash
# The units of sp-nvmf, sp-iscsi and sp-nfs under systemd: started, restarted, killed, stopped, and ended by a power-off. Three systems boot in namespaces,
# of this machine's /usr and what `make install` adds to it. Needs root.
# shellcheck disable=SC2016,SC2154 # wait_for expands its words; what target_cluster.sh sets
set -euo pipefail
# Mounts end with this process.
[ -n "${SP_TEST_UNSHARED:-}" ] || SP_TEST_UNSHARED=1 exec unshare --mount "$0" "$@"
# shellcheck source=tests/system/target_cluster.sh
. "$(dirname "$0")/target_cluster.sh"
command -v systemd-nspawn >/dev/null || "$root/packaging/deps.sh" systemd-container
mount -t tmpfs tmpfs /run
mount -t cgroup2 cgroup2 /sys/fs/cgroup
groups=/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup)/sp-units-$$
machines=() units=(sp-nvmf@1 sp-iscsi@1 sp-nfs)
export SP_CONFIG=$dir/sp/sp.toml

init_of() { pgrep -P "${machines[$1]}" -x systemd; }
on() { nsenter --all --root --wd -t "$(init_of "$1")" env -i PATH=/usr/sbin:/usr/bin bash -c "$2" </dev/null; }
leave() {
  for node in "${!machines[@]}"; do
    [ "$status" -eq 0 ] || on "$node" "journalctl --no-pager | grep -v 'set activated' | tail -n 30" >&3
    # Devices are the kernel's.
    on "$node" 'systemctl stop sp-nfs'
    kill -KILL "$(init_of "$node")"
    wait "${machines[node]}"
  done 3>&2 2>/dev/null
  find "$groups" -depth -type d -delete 2>/dev/null
  umount "$dir"/root?/usr 2>/dev/null
}

configure() {
  mkdir "$dir/sp"
  (umask 077 && od -An -N32 -tx1 /dev/urandom | tr -d ' \n' >"$dir/sp/key" && echo token-of-the-test >"$dir/sp/token")
  printf '[cluster]\nname = "units"\nid = "1122334455667788"\nkey_file = "/etc/sp/key"\n[api]\ntoken_file = "/etc/sp/token"\n' >"$SP_CONFIG"
  for node in 1 2 3; do
    printf '[node.%d]\nname = "node%d"\naddress = "10.99.0.%d"\nmgmt = true\n[node.%d.server.1]\ndisks = ["/srv/disk"]\n' "$node"{,,,}
  done >>"$SP_CONFIG"
}
boot() { # node
  local system=$dir/root$1 link
  mkdir -p "$system"/{usr,etc,srv,var/log/journal} "$groups/$1"
  mount -t overlay overlay -o "ro,lowerdir=$dir/installed/usr:/usr" "$system/usr"
  for link in bin sbin lib lib64; do ln -s "usr/$link" "$system/$link"; done
  cp -a /etc/{passwd,group,netconfig,alternatives,ld.so.cache} "$dir/sp" "$system/etc/"
  mkdir -p "$system/var/lib/sp"
  systemd-sysusers --root "$system" sp.conf 2>/dev/null
  printf '%032x\n' "$1" >"$system/etc/machine-id"
  (
    echo "$BASHPID" >"$groups/$1/cgroup.procs"
    exec systemd-nspawn --quiet --boot --keep-unit --register=no --link-journal=no --console=passive --directory "$system" --machine "node$1" \
      --network-namespace-path "/run/netns/$net$1" --capability CAP_IPC_LOCK,CAP_NET_ADMIN --system-call-filter 'open_by_handle_at bpf pidfd_getfd' \
      --bind /dev/fuse --bind /dev/loop-control systemd.unit=basic.target
  ) >"$dir/boot$1.log" 2>&1 &
  machines[$1]=$!
  wait_for "init_of $1 >/dev/null && on $1 'systemctl -q is-active basic.target' 2>/dev/null"
  on "$1" "sp-disk-init --id $1 --size 1G --sparse /srv/disk" >/dev/null
}

declare -A address=([sp-nvmf@1]=10.99.0.51 [sp-iscsi@1]=10.99.0.52 [sp-nfs]=10.99.0.53)
answers() { # unit
  local ip=${address[$1]}
  case $1 in
    sp-nvmf@1) speaks_nvme "$ip" 4420 ;;
    sp-iscsi@1) at 4 timeout 2 iscsi-readcapacity16 -i iqn.2026-01.test:host "iscsi://$ip/$iqn/0" >/dev/null 2>&1 ;;
    sp-nfs) [ "$(at 4 timeout 2 "$build/tests/system/nfs_tool" "$ip" home read kept)" = written ] ;;
  esac
}
settle() { wait_for "answers $1"' && node=$(holders "${address['"$1"']}") && [[ $node == [123] ]]'; } # unit; sets $node
property() { on "$node" "systemctl show --value -p $2 $1"; }
nothing_is_left() { # unit
  ! has_address "$node" "${address[$1]}" || fail "$1 has left its address"
  [ "$1" != sp-nfs ] || ! on "$node" 'grep /var/lib/sp/nfs /proc/mounts || grep -r . /sys/fs/cgroup/system.slice/sp-nfs.service/cgroup.procs 2>/dev/null' || fail "sp-nfs has left this"
}

step "three systems"
DESTDIR=$dir/installed PREFIX=/usr BUILD=$build "$root/packaging/install.sh" >/dev/null
configure
make_network
for node in 1 2 3; do boot "$node"; done
on 1 'sp-beacon --bootstrap >/run/first 2>&1 & until grep -qs ready /run/first; do kill -0 $! || { cat /run/first; exit 1; }; sleep 0.1; done; kill $! && wait $!'
for node in 1 2 3; do on "$node" "systemctl start --no-block sp-beacon sp-serve@1 sp-mgmt ${units[*]}"; done
wait_for "on 1 'sp-placement add all 1 2 3 --timeout 2s' >/dev/null 2>&1"
on 1 'set -e
  sp-template create three --place-all all --copies 3
  sp-status --wait healthy --timeout 60s
  for name in home lun; do sp-volume create $name --size 64M --template three; done
  sp-share create home --volume home --address 10.99.0.53/24 --client 10.99.0.4
  sp-target add-group nvme --protocol nvmf
  sp-target add-portal nvme 10.99.0.51/24
  sp-target add-group scsi --protocol iscsi
  sp-target add-portal scsi 10.99.0.52/24
  for node in 1 2 3; do
    sp-target add-portal scsi 10.99.0.6$node/24 --node $node
    sp-target add-portal nvme 10.99.0.7$node/24 --node $node
  done
  sp-target add-host iqn.2026-01.test:host
  sp-target export lun --group scsi --host iqn.2026-01.test:host' >/dev/null
wait_for 'iqn=$(at 4 timeout 2 iscsi-ls -i iqn.2026-01.test:host iscsi://10.99.0.52 2>/dev/null | sed -nE "1s/^Target:([^ ]+).*/\1/p"); [ -n "$iqn" ]'
wait_for 'at 4 timeout 5 "$build/tests/system/nfs_tool" 10.99.0.53 home write kept <<<written'

step "shared memory in the sandboxes"
shares_memory() { # unit, on any node
  local node
  for node in 1 2 3; do
    ! on "$node" "grep -q memfd:sp-rings /proc/$(property "$1" MainPID)/maps" || return 0
  done
  return 1
}
wait_for 'shares_memory sp-nfs'
wait_for 'at 4 timeout 10 iscsi-perf -r -t 1 -i iqn.2026-01.test:host "iscsi://10.99.0.52/$iqn/0" >/dev/null; shares_memory sp-iscsi@1'

for unit in "${units[@]}"; do
  step "$unit"
  settle "$unit"
  on "$node" "systemctl restart $unit"
  settle "$unit"
  on "$node" "systemctl kill --kill-whom=main -s KILL $unit"
  wait_for '[ "$(property "$unit" NRestarts)" = 1 ] && [ "$(property "$unit" ActiveState)" = active ]'
  settle "$unit"
  on "$node" "systemctl stop $unit"
  [ "$(property "$unit" Result)" = success ] || fail "$unit has ended with $(property "$unit" Result)"
  nothing_is_left "$unit"
  wait_for 'answers "$unit"'
  on "$node" "systemctl start $unit"
done

step "power-off of the node that has the share"
settle sp-nfs
since=$EPOCHREALTIME
kill -s RTMIN+4 "$(init_of "$node")"
wait "${machines[node]}"
unset 'machines[node]'
journalctl -D "$dir/root$node/var/log/journal" -o cat --since "@$since" >"$dir/end.log"
for unit in "${units[@]}"; do grep -qx "$unit.service: Deactivated successfully." "$dir/end.log" || fail "$unit did not end in order"; done
! grep -iE 'timed out|failed (with|unmounting)' "$dir/end.log" || fail "the system did not end in order"
for unit in "${units[@]}"; do wait_for 'answers "$unit"'; done
echo "$name: ok"
