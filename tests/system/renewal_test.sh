#!/usr/bin/env bash
# renewal_test.sh [PART...]: sp-setup replaces each drive and each node of a hardened, encrypted cluster under a verifying load, and shuts it down.
# Each command is killed after every step, and repeated. Those of docs/guide.md run as they stand there. Needs root, and apt's sources.
# The parts after new_nodes need that one.
# shellcheck disable=SC2016,SC2154 # `on` expands its words; what booted_systems.sh sets
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
"$root/packaging/deps.sh" mmdebstrap systemd-container
# shellcheck source=tests/system/booted_systems.sh
. "$root/tests/system/booted_systems.sh"
# shellcheck source=tests/system/life_steps.sh
. "$root/tests/system/life_steps.sh"
# shellcheck disable=SC2034 # of flash_drive
network_nodes+=(5 6 7) drive_size=256M spare=10
hypervisor=7

healthy() { must "$admin" 'sp-status --wait healthy --timeout 3m && sp-status && sp-security check'; }
has_drive() { must "$1" "rm -f $2 && mknod $2 b $(stat -c '%Hr %Lr' "${drives[$3]}")"; } # system, path, drive
new_drive() { # system, path
  spare=$((spare + 1))
  flash_drive "$spare"
  has_drive "$1" "$2" "$spare"
}
install_on() {
  cp "$dir"/packages/sp_*.deb "$dir/root$1/root/"
  cp -p "$dir/id" "$dir/root$1/root/.ssh/id_ed25519"
  must "$1" 'apt-get install -y --no-install-recommends ./sp_*.deb'
}
new_system() {
  boot "$1"
  install_on "$1"
}
cut_power() { # system
  kill -KILL "$(init_of "$1")" 2>/dev/null || true
  wait "${machines[$1]}" 2>/dev/null || true
  unset "machines[$1]"
  find "$groups/$1" -depth -type d -delete
  at "$1" ip addr del "10.0.0.$1/24" dev port
}
lose_system_drive() { # system: its other drive becomes the newest spare
  cut_power "$1"
  umount "$dir/root$1"
  rm -rf --one-file-system "$dir/upper$1" "$dir/work$1"
  spare=$((spare + 1))
  mv "$dir/drive$1" "$dir/spare$spare"
  drives[spare]=${drives[$1]}
  wait_for "on $admin 'sp-node list $1 | grep -q down'"
}
# With the files that it had, as from a copy of its system drive.
has_no_access() { # system
  must "$1" '! ls /etc/sp/token* /etc/sp/disk-secret* /etc/sp/replicate.key /var/lib/sp/keys 2>/dev/null | grep . && ! systemctl is-active sp-beacon sp-block'
  must "$1" 'tar -C / -xf kept.tar && { sp-volume list --timeout 10s; [ $? -eq 8 ]; }'
}
keep_files() { must "$1" 'tar -cf kept.tar /etc/sp /var/lib/sp/keys $(ls /var/lib/sp/host 2>/dev/null)'; }

create() {
  step "a hardened, encrypted cluster"
  OUT=$dir/packages COMPRESS=none "$root/packaging/deb.sh" >/dev/null
  make_debian
  ssh-keygen -q -t ed25519 -N '' -f "$dir/id"
  fresh_systems 1 2 3 "$hypervisor"
  for node in 1 2 3 "$hypervisor"; do install_on "$node"; done
  # All systems have one host key. beta greets, and alpha knows it only by its name.
  key=$(cut -d' ' -f1,2 "$debian/etc/ssh/ssh_host_ed25519_key.pub")
  printf "%s $key\n" beta 10.0.0.{1,3,4,5,6,7} >"$dir/root1/root/.ssh/known_hosts"
  must 1 'echo "10.0.0.2 beta" >>/etc/hosts'
  must 2 'sed -i "1i printf Welcome" .bashrc'
  must 1 "sp-encrypt new-recovery-key >>recovery.key && $(guide --encrypt) && sp-setup --add-host 10.0.0.$hypervisor"
  # The systems of all tests share the kernel's loop devices.
  must 1 'for n in 1 2 3 4 5 6 7; do sp-volume create idle$n --size 4M --template default || exit; done'
  must 1 'head -c 24M /dev/urandom >cold && sp-volume import cold cold --template default'
  for node in 1 2 3; do must "$node" 'echo secret >/etc/sp/replicate.key && systemctl enable sp-replicate@rome.timer'; done
  start_load "$hypervisor" guest 3007
}

test_drives() {
  step "a failed drive, a working one, and one that goes"
  refused 5 'different fault sets' 'sp-setup --remove-disk 201 --yes'
  refused 5 'different fault sets' 'sp-setup --remove gamma --yes'
  refused 2 'disk 201 itself' 'sp-setup --replace-disk 201 /dev/nvme1n1'
  must 1 'sp-disk eject 201 && ! sp-disk show 201 >shown && grep nvme1n1 shown'
  new_drive 2 /dev/nvme2n1
  refused 0 'would empty and forget disk 201' "$(guide --replace-disk) --dry-run"
  with_kills "$(guide --replace-disk)"
  new_drive 1 /dev/nvme2n1
  with_kills 'sp-setup --replace-disk 101 /dev/nvme2n1'
  must 1 '! sp-disk-scan /dev/nvme1n1 && ! grep \"/dev/nvme1n1 /etc/sp/sp.toml | grep nvme2n1'
  healthy

  step "two servers, and one again"
  drive_size=128M new_drive 2 /dev/nvme3n1 # small, so that the nodes stay alike
  must 1 'sp-setup --add 10.0.0.2,/dev/nvme3n1'
  healthy
  with_kills "$(guide --servers)"
  must 1 'sp-disk list --format=tsv | cut -f2 | grep -x 1002'
  healthy
  with_kills 'sp-setup --servers beta 1'
  healthy
  must 1 "$(guide --servers)"
  healthy
  with_kills "$(guide --remove-disk)"
  must 2 '! systemctl is-active sp-serve@2'
  healthy
}

test_new_systems() {
  step "a new system with the old, encrypted drive under another name"
  lose_system_drive 3
  new_system 3
  has_drive 3 /dev/nvme5n1 "$spare"
  refused 5 'sp-setup --rejoin' 'sp-setup --add 10.0.0.3,/dev/nvme1n1'
  refused 2 recovery-key 'sp-setup --rejoin 10.0.0.3,/dev/nvme5n1'
  with_kills "$(guide '--rejoin.*recovery' | sed 's,10.0.0.3,&\,/dev/nvme5n1,')"
  must 3 'sp-disk show 301 && systemctl is-enabled sp-replicate@rome.timer && [ -s /etc/sp/replicate.key ]'
  healthy

  step "a new system with a new drive"
  old=${drives[spare]}
  lose_system_drive 3
  blkdiscard --force "$old" 2>/dev/null # every system sees every loop device
  new_system 3
  with_kills "$(guide '--rejoin [0-9.]+,')"
  must 1 'sp-disk show 302 && ! sp-disk list | grep -w 301'
  healthy
}

test_new_nodes() {
  step "each node leaves, alive or dead"
  for node in 4 5 6; do
    new_system "$node"
    must 1 "$(guide '--add [0-9]' | sed "s/10.0.0.4/10.0.0.$node/")"
    case $node in
      4)
        keep_files 3
        must 1 'sp-attach idle1 --client 3'
        refused 5 'has idle1 attached' "$(guide '--remove gamma --yes')"
        must 1 'sp-attach idle1 --client 3 --detach'
        refused 5 'is up' "$(guide '--remove .*--dead' | sed s/beta/gamma/)"
        with_kills "$(guide '--remove gamma --yes')"
        has_no_access 3
        cut_power 3
        must 4 'systemctl is-active sp-mgmt sp-vcctl.timer sp-replicate@rome.timer && [ -s /etc/sp/replicate.key ]'
        ;;
      5)
        must 1 'sp-attach idle2 --client 2'
        must 2 'systemctl stop sp-block && sp-block --release'
        cut_power 2
        wait_for "on 1 'sp-node list 2 | grep -q down'"
        refused 5 'give --dead' 'sp-setup --remove beta --yes'
        with_kills "$(guide '--remove .*--dead')"
        must 1 '! sp-token list | grep -E "(node|metrics)-2"'
        ;;
      6)
        refused 2 'cannot remove itself' 'sp-setup --remove alpha --yes'
        cp "$dir/root1/root/"{cold,.ssh/known_hosts} "$dir/root4/root/"
        mv "$dir/root4/root/"{,.ssh/}known_hosts
        admin=4
        keep_files 1
        with_kills 'sp-setup --remove alpha --yes'
        has_no_access 1
        cut_power 1
        ;;
    esac
    healthy
  done
}

test_one_loss() {
  step "the new cluster survives the loss of any node, also under a new host name"
  must 5 'hostname rack2-u14 && hostname >/etc/hostname && cp /etc/sp/sp.toml good && echo mistake >>/etc/sp/sp.toml'
  wait_for "on 4 'sp-status | grep -q CANNOT-START'"
  refused 4 'could not start again' 'sp-node check-stop 5'
  must 5 'cp good /etc/sp/sp.toml'
  for node in 4 5 6; do
    cut_power "$node"
    loads_continue
    admin=$(((node - 3) % 3 + 4))
    must "$admin" "sp-volume create without$node --size 4M --template default"
    switch_on "$node"
    healthy
  done
  must 4 'sp-volume export cold | cmp - cold'
}

shut_down_and_start() { # the command that shuts down
  local node
  on 4 "$1" || true
  for node in 4 5 6 "$hypervisor"; do
    wait_for "! init_of $node >/dev/null"
    cut_power "$node"
  done
  for node in 4 5 6 "$hypervisor"; do switch_on "$node"; done
  healthy
}

test_shutdown() {
  step "a shutdown keeps what is still in memory"
  must "$hypervisor" 'systemctl stop load'
  for node in 4 5 6 "$hypervisor"; do
    must "$node" "head -c 1M /dev/urandom >file"
    must 4 "sp-volume create fs$node --size 16M --template default && sp-attach fs$node --client ${node/$hypervisor/3007}"
    must "$node" "mkfs.ext4 -q /dev/storpool/fs$node && mount --mkdir -o commit=600$([ "$node" = 5 ] || echo ,_netdev) /dev/storpool/fs$node /srv/web1"
  done
  # It takes its time, and writes last.
  must 6 'systemd-run --unit late --remain-after-exit -p RequiresMountsFor=/srv/web1 -p "ExecStop=sh -c \"sleep 10; cp /root/file /srv/web1/late\"" true'
  for node in 4 5 6 "$hypervisor"; do must "$node" 'cp file /srv/web1/'; done
  trial=$(guide '--wait .*--shutdown')
  must 4 "$trial"
  must 5 'mv .ssh/authorized_keys keys'
  must 4 "$trial; [ \$? -eq 7 ]"
  must 5 'mv keys .ssh/authorized_keys'
  shut_down_and_start "$(guide '--shutdown --yes$')"
  for node in 4 5 6 "$hypervisor"; do
    wait_for "on $node '[ -b /dev/storpool/fs$node ]'"
    must "$node" "e2fsck -fn /dev/storpool/fs$node && mount /dev/storpool/fs$node /srv/web1 && cmp file /srv/web1/file"
  done
  must 6 'cmp file /srv/web1/late'

  step "so does the shutdown by a UPS"
  must 5 'cp file /srv/web1/again'
  shut_down_and_start "$(guide '--shutdown --yes --force')"
  for node in 4 5 6 "$hypervisor"; do
    wait_for "on $node '[ -b /dev/storpool/fs$node ]'"
    must "$node" "mount /dev/storpool/fs$node /srv/web1 && cmp file /srv/web1/file"
  done
  must 5 'cmp file /srv/web1/again'
}

test_hypervisor_leaves() {
  step "the hypervisor leaves"
  # shellcheck disable=SC2034 # life_steps.sh reads it
  admin=4 loaded=()
  must "$hypervisor" 'umount /srv/web1'
  must 4 "sp-attach guest --detach --client 3007 && sp-attach fs$hypervisor --detach --client 3007"
  keep_files "$hypervisor"
  with_kills "sp-setup --remove ${hosts[hypervisor]} --yes"
  has_no_access "$hypervisor"
}

test_lone_node() {
  step "a node that is the last to shut down gives up, and names the volume"
  for node in 5 6; do must "$node" 'umount /srv/web1 && systemctl stop sp-block && sp-block --release'; done
  must 4 'umount /srv/web1 && mount -o _netdev /dev/storpool/fs4 /srv/web1 && mkdir -p /var/log/journal && journalctl --flush'
  for node in 5 6; do cut_power "$node"; done
  must 4 'cp file /srv/web1/lost && systemctl poweroff --no-block'
  wait_for '! init_of 4 >/dev/null'
  cut_power 4
  journalctl --root "$dir/root4" --merge -u sp-block | grep 'is lost.*fs4' || fail "sp-block has not named the volume"
}

create
[ $# -gt 0 ] || set -- drives new_systems new_nodes one_loss shutdown hypervisor_leaves lone_node
for part; do "test_$part"; done
echo "renewal_test: passed in $SECONDS s, with $(wc -l <"$dir/root$hypervisor/root/verified") verified writes"
