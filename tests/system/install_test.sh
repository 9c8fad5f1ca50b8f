#!/usr/bin/env bash
# sp-install(7), replayed out of the installed page on three fresh Debian 12 systems, each booted with systemd in namespaces of its own: to a
# mounted volume, over an upgrade under that mount, to a removal that keeps the data. lintian judges the packages first.
#   install_test.sh [FOLDER of the packages]     without it they are made of $BUILD
# Needs root, and apt's sources. SP_TEST_DEBIAN=FOLDER keeps the fresh system for the next run.
# install_users.sh has the steps about service users, hardening and sites. SP_TEST_OLD_PACKAGE=FILE adds an upgrade from that package of 0.1.0.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
fail() { echo "install_test: $*" >&2; exit 1; }
"$root/packaging/deps.sh" mmdebstrap systemd-container lintian
# Mounts end with this process.
[ -n "${SP_TEST_UNSHARED:-}" ] || SP_TEST_UNSHARED=1 exec unshare --mount "$0" "$@"
dir=$(mktemp -d "${TMPDIR:-/var/tmp}/sp-install.XXXXXX")
debian=${SP_TEST_DEBIAN:-$dir/debian}
mount -t tmpfs tmpfs /run
mount -t cgroup2 cgroup2 /sys/fs/cgroup
groups=/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup)/sp-install-$$
# shellcheck source=tests/system/network.sh
. "$root/tests/system/network.sh"
: "${net:?}"
hosts=([1]=alpha beta gamma delta) machines=() drives=()
monitoring_packages=(victoria-metrics prometheus-alertmanager)

step() { echo "== $* ($SECONDS s)"; }
wait_for() { local end=$((SECONDS + 120)); until eval "$1"; do [ "$SECONDS" -lt "$end" ] || fail "never true: $1"; sleep 0.2; done; }
init_of() { pgrep -P "${machines[$1]}" -x systemd; }
on() { nsenter --all --root --wd -t "$(init_of "$1")" env -i HOME=/root PATH=/usr/sbin:/usr/bin DEBIAN_FRONTEND=noninteractive bash -c "cd && $2" </dev/null; }

remove_systems() {
  # The host that has the volume goes first, and in order: its devices are the kernel's.
  for node in "${!machines[@]}"; do
    on "$node" 'umount /srv/web1; systemctl stop sp-block; timeout 30 sp-block --release' >/dev/null 2>&1
    kill -KILL "$(init_of "$node")"
    wait "${machines[node]}"
  done 2>/dev/null
  remove_network
  for drive in "${drives[@]}"; do losetup -d "$drive"; done
  find "$groups" -depth -type d -delete 2>/dev/null
  umount "$dir"/root? 2>/dev/null
  rm -rf --one-file-system "$dir"/{upper,work,drive}?
  machines=() drives=()
}
cleanup() {
  status=$?
  set +e
  for node in "${!machines[@]}"; do [ "$status" -eq 0 ] || on "$node" "journalctl --no-pager -u 'sp-*' | grep -v 'set activated' | tail -n 20" >&2; done
  remove_systems
  rm -rf --one-file-system "$dir"
  exit "$status"
}
trap cleanup EXIT

make_debian() {
  local sources=() file release
  # The packages depend on the libraries of the release that built them.
  # shellcheck source=/dev/null
  release=$(. /etc/os-release && echo "$VERSION_CODENAME")
  for file in /etc/apt/sources.list /etc/apt/sources.list.d/debian.sources; do [ ! -s "$file" ] || sources+=("$file"); done
  [ -d "$debian" ] || mmdebstrap --quiet --variant=apt --include=systemd,systemd-sysv,dbus,iproute2,openssh-server,e2fsprogs \
    --aptopt='Acquire::Check-Valid-Until "false"' "$release" "$debian" "${sources[@]}"
  # The systems reach each other only: what apt will want waits in its cache.
  cp "$dir"/packages/*.deb "$debian/tmp/"
  chroot "$debian" sh -c 'apt-get -qq update && apt-get -qq install -y --download-only /tmp/*.deb && rm /tmp/*.deb' >/dev/null
  chroot "$debian" apt-get -qq install -y --download-only --no-install-recommends "${monitoring_packages[@]}" >/dev/null
}

# With an empty drive, and what sp-block needs of the kernel.
boot() { # node
  local system=$dir/root$1 devices=() device
  mkdir -p "$system" "$dir/upper$1" "$dir/work$1" "$groups/$1"
  mount -t overlay overlay -o "lowerdir=$debian,upperdir=$dir/upper$1,workdir=$dir/work$1" "$system"
  echo "${hosts[$1]}" >"$system/etc/hostname"
  : >"$system/etc/machine-id"
  install -D -m 600 "$dir/id.pub" "$system/root/.ssh/authorized_keys"
  truncate -s 2G "$dir/drive$1"
  drives[$1]=$(losetup --find --show "$dir/drive$1")
  for device in /dev/fuse /dev/loop-control; do devices+=("--bind=$device"); done
  (
    echo "$BASHPID" >"$groups/$1/cgroup.procs"
    exec systemd-nspawn --quiet --boot --keep-unit --register=no --link-journal=no --console=passive --directory "$system" \
      --timezone=off --machine "${hosts[$1]}" --network-namespace-path "/run/netns/$net$1" --capability CAP_IPC_LOCK "${devices[@]}"
  ) >"$dir/boot$1.log" 2>&1 &
  machines[$1]=$!
  wait_for "init_of $1 >/dev/null && on $1 'systemctl -q is-active ssh' 2>/dev/null"
  on "$1" "mknod /dev/nvme1n1 b $(stat -c '%Hr %Lr' "${drives[$1]}") && for n in \$(seq 0 255); do mknod /dev/loop\$n b 7 \$n; done"
  on "$1" "ip addr add 10.0.0.$1/24 dev port"
}

# The lines "HOST# COMMAND" of a section of sp-install(7) or sp-upgrade(7), as the package has them.
lines_of() {
  dpkg-deb --fsys-tarfile "$dir"/packages/sp_*.deb | tar -xO ./usr/share/man/man7/sp-{install,upgrade}.7.gz | gunzip |
    awk -v section="$1" '$1 == ".Sh" { inside = ($2 == section) } inside && /^(alpha|beta|gamma)# /'
}
refuses_a_file_system() { # the command
  on 3 'mkfs.ext4 -q /dev/nvme1n1'
  on 1 "$1; [ \$? -eq 5 ] && [ ! -e /etc/sp ] && ! blkid -p /dev/nvme1n1" 2>"$dir/said" || fail "a drive with a file system: $(cat "$dir/said")"
  on 3 'e2fsck -n /dev/nvme1n1 && wipefs --all /dev/nvme1n1' >/dev/null
}
replay() { # section
  local line node
  [ -n "$(lines_of "$1")" ] || fail "the page has no commands in $1"
  while read -r line; do
    echo "$line"
    [[ $line != *sp-setup* ]] || refuses_a_file_system "${line#*#}"
    for node in 1 2 3; do
      [ "${line%%#*}" != "${hosts[node]}" ] || on "$node" "${line#*#}" >"$dir/said" 2>&1 || fail "$(cat "$dir/said")"
    done
  done < <(lines_of "$1")
}
services_of() { on "$1" 'systemctl show --value -p MainPID sp-beacon sp-serve@1 sp-mgmt sp-block' | xargs; }
data_are_there() { on 1 'dd if=/srv/web1/file iflag=direct bs=1M status=none | cmp - file' || fail "the file is not as it was written"; }
fresh_systems() { # node...
  remove_systems || true
  make_network
  for node in "$@"; do boot "$node"; done
  cp -p "$dir/id" "$dir/root1/root/.ssh/id_ed25519"
  on 1 "ssh-keyscan ${*/#/10.0.0.} >.ssh/known_hosts 2>/dev/null"
}
# shellcheck source=tests/system/install_users.sh
. "$root/tests/system/install_users.sh"

step "packages"
mkdir "$dir/packages"
if [ $# -gt 0 ]; then cp "$1"/sp*.deb "$dir/packages"; else OUT=$dir/packages COMPRESS=gzip "$root/packaging/deb.sh"; fi
lintian --allow-root --fail-on error "$dir"/packages/*.deb

step "three fresh systems"
make_debian
ssh-keygen -q -t ed25519 -N '' -f "$dir/id"
fresh_systems 1 2 3
cp "$dir"/packages/sp_*.deb "$dir/root1/root/"

step "installation"
[ "$(lines_of INSTALLATION | wc -l)" -le 10 ] || fail "the page needs more than ten commands"
replay INSTALLATION
on 1 'head -c 8M /dev/urandom >file && cp file /srv/web1/ && sync -f /srv/web1 && findmnt /srv/web1 && sp-status'
data_are_there
on 2 'sp-volume show web1 --json' | jq -e '[.] | flatten | .[0].replication == 3' >/dev/null
have_their_users 1

step "sp-setup again changes nothing, and another cluster is refused"
on 1 'sp-setup berlin 10.0.0.{1,2,3},/dev/nvme1n1 --json 2>/dev/null' | jq -e . >/dev/null
on 1 'sp-setup rome 10.0.0.{1,2,3},/dev/nvme1n1; [ $? -eq 5 ]'
data_are_there

step "a second network comes and goes under the mounted volume"
for node in 1 2 3; do
  on "$node" "ip addr add 10.0.1.$node/24 dev port"
  on "$node" 'sed -i -E "s/^address = .10.0.0.([0-9]).$/&\nother_addresses = [\"10.0.1.\1\"]/" /etc/sp/sp.toml'
done
on 1 'sp-node reload'
wait_for "on 1 'sp-node drain-network 1' 2>/dev/null"
data_are_there
on 1 'sp-node drain-network 1 --end'
on 1 'sp-setup berlin {10.0.0.1+10.0.1.1,10.0.0.2+10.0.1.2,10.0.0.3+10.0.1.3},/dev/nvme1n1 --json' | jq -e '.networks.all == 2' >/dev/null
on 1 'ssh-keyscan 10.0.1.2 >>.ssh/known_hosts 2>/dev/null'
on 1 'sp-setup berlin {10.0.0.1+10.0.1.1,10.0.1.2+10.0.0.2},/dev/nvme1n1 --dry-run 2>&1' >"$dir/said" && fail "crossed networks are accepted"
grep -q 'same order' "$dir/said" || fail "crossed networks: $(cat "$dir/said")"
on 1 'sp-setup berlin {10.0.0.1+10.0.1.1,10.0.1.2},/dev/nvme1n1 --dry-run 2>&1' >"$dir/said" && fail "an only address on network 2 is accepted"
grep -q 'same order' "$dir/said" || fail "an only address on network 2: $(cat "$dir/said")"
for node in 1 2 3; do on "$node" 'sed -i /^other_addresses/d /etc/sp/sp.toml'; done
on 1 'sp-node reload'

step "the programs for clouds"
cp "$dir"/packages/sp-compat_*.deb "$dir/root2/root/"
on 2 'apt-get install -y ./sp-compat_*.deb >/dev/null && storpool_mkconf && useradd -G storpool cloud'
on 2 'su cloud -c "storpool volume list" | grep web1 && ! su -s /bin/sh nobody -c "storpool volume list"'
on 2 '[ "$(/usr/lib/storpool/confget -f /etc/storpool.conf -s gamma SP_OURID)" = 3 ]'
on 2 'systemctl stop storpool_block && ! systemctl -q is-active sp-block && systemctl start storpool_block'
wait_for "on 2 'systemctl -q is-active sp-block'"
before=$(services_of 2)

step "the user that other sites log in as"
on 2 'cp /usr/share/sp/sshd-sp-repl.conf /etc/ssh/sshd_config.d/ && systemctl reload ssh'
on 2 "printf '[site:rome]\nid = 5a.b\nkey = $(cut -d' ' -f1,2 "$dir/id.pub")\n' | sp-replicate site set rome -"
wait_for "on 1 'ssh -v -o BatchMode=yes sp-repl@10.0.0.2 touch /tmp/shell; true' 2>&1 | grep '^Authenticated' >/dev/null"
on 2 '[ ! -e /tmp/shell ]'

step "an upgrade restarts nothing by itself"
dpkg-deb -R "$dir"/packages/sp_*.deb "$dir/newer"
sed -i 's/^Version: .*/&.1/' "$dir/newer/DEBIAN/control"
on 2 'apt-get purge -y sp-compat >/dev/null && [ ! -e /etc/storpool.conf ] && rm sp*.deb'
dpkg-deb -Znone --build "$dir/newer" "$dir/root2/root/sp_newer.deb" >/dev/null
on 2 'apt-get install -y ./sp_newer.deb' | grep 'until you restart them'
[ "$(services_of 2)" = "$before" ] || fail "services were restarted unasked"
replay PROCEDURE
[ "$(services_of 2)" != "$before" ] || fail "the page restarts nothing"
data_are_there

step "a removal waits until it is asked for, and keeps the data"
before=$(services_of 3)
if on 3 'apt-get remove -y sp' >/dev/null 2>&1; then fail "the package went while its services ran"; fi
[ "$(services_of 3)" = "$before" ] || fail "services were stopped unasked"
replay REMOVAL
on 3 '[ ! -e /usr/sbin/sp-serve ] && [ -s /etc/sp/key ] && [ -s /var/lib/sp/beacon.log ]'
data_are_there

step "sp-setup goes on where something is missing, and formats no disk twice"
on 3 'apt-get install -y ./sp_*.deb >/dev/null'
uuid() { on 3 'sp-disk-scan --format=tsv --no-header /dev/nvme1n1 2>/dev/null; true' | cut -f4; }
before=$(uuid)
on 1 'sp-setup berlin 10.0.0.{1,2,3},/dev/nvme1n1'
on 3 'systemctl stop sp-serve@1'
if [ -z "$before" ] || [ "$(uuid)" != "$before" ]; then fail "the disk is another one"; fi
data_are_there

test_hardened
test_other_paths_and_sites
[ -z "${SP_TEST_OLD_PACKAGE:-}" ] || test_upgrade_from "$SP_TEST_OLD_PACKAGE"

step "a new cluster with two networks"
fresh_systems 1 2 3
for node in 1 2 3; do
  cp "$dir"/packages/sp_*.deb "$dir/root$node/root/"
  on "$node" "ip addr add 10.0.1.$node/24 dev port && apt-get install -y ./sp_*.deb >/dev/null"
done
on 1 'sp-setup berlin {10.0.0.1+10.0.1.1,10.0.0.2+10.0.1.2,10.0.0.3+10.0.1.3},/dev/nvme1n1 --json' | jq -e '.networks.all == 2' >/dev/null
wait_for "on 1 'sp-node drain-network 1' 2>/dev/null"
echo "install_test: passed in $SECONDS s"
