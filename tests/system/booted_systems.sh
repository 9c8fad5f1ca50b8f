# shellcheck shell=bash
# Fresh Debian systems, each booted with systemd and ssh in namespaces of its own. To be sourced, as root, with $root.
# SP_TEST_DEBIAN=FOLDER keeps the fresh system for the next run.
: "${root:?}"
# shellcheck source=tests/system/helpers.sh
. "$root/tests/system/helpers.sh"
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
hosts=([1]=alpha beta gamma delta epsilon zeta eta theta) machines=() drives=()
monitoring_packages=(victoria-metrics prometheus-alertmanager python3-aiosmtpd)

wait_for() { wait_seconds "$1" 120 0.2; }
init_of() { pgrep -P "${machines[$1]}" -x systemd; }
on() { nsenter --all --root --wd -t "$(init_of "$1")" env -i HOME=/root PATH=/usr/sbin:/usr/bin DEBIAN_FRONTEND=noninteractive bash -c "cd && $2" </dev/null; }
must() { on "$@" >"$dir/said" 2>&1 || fail "$2: $(cat "$dir/said")"; }

remove_systems() {
  # The host that has the volume goes first, and in order: its devices are the kernel's.
  for node in "${!machines[@]}"; do
    on "$node" 'umount /srv/web1; systemctl stop load; systemctl stop sp-block; timeout 30 sp-block --release' >/dev/null 2>&1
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
  chroot "$debian" apt-get -qq install -y --download-only --no-install-recommends "${monitoring_packages[@]}" rclone acl >/dev/null
}

# With an empty drive.
boot() { # node
  local system=$dir/root$1
  mkdir -p "$system" "$dir/upper$1" "$dir/work$1"
  mount -t overlay overlay -o "lowerdir=$debian,upperdir=$dir/upper$1,workdir=$dir/work$1" "$system"
  echo "${hosts[$1]}" >"$system/etc/hostname"
  : >"$system/etc/machine-id"
  install -D -m 600 "$dir/id.pub" "$system/root/.ssh/authorized_keys"
  flash_drive "$1"
  switch_on "$1"
}

# A loop device is as rotational as the disk below it. That would choose its group, and direct writes would depend on the time of a write.
flash_drive() { # number in `drives`, [size]
  truncate -s "${2:-${drive_size:-2G}}" "$dir/drive$1"
  drives[$1]=$(losetup --find --show "$dir/drive$1")
  echo 0 >"/sys/block/${drives[$1]#/dev/}/queue/rotational"
}

# With what sp-block needs of the kernel.
switch_on() { # node
  mkdir -p "$groups/$1"
  (
    echo "$BASHPID" >"$groups/$1/cgroup.procs"
    exec systemd-nspawn --quiet --boot --keep-unit --register=no --link-journal=no --console=passive --directory "$dir/root$1" \
      --timezone=off --machine "${hosts[$1]}" --network-namespace-path "/run/netns/$net$1" --capability CAP_IPC_LOCK \
      --bind=/dev/fuse --bind=/dev/loop-control systemd.show_status=no # nobody reads the console, which fills up
  ) >"$dir/boot$1.log" 2>&1 &
  machines[$1]=$!
  wait_for "init_of $1 >/dev/null && on $1 'systemctl -q is-active ssh' 2>/dev/null"
  on "$1" "mknod /dev/nvme1n1 b $(stat -c '%Hr %Lr' "${drives[$1]}") && for n in \$(seq 0 255); do [ -e /dev/loop\$n ] || mknod /dev/loop\$n b 7 \$n; done"
  on "$1" "ip addr add 10.0.0.$1/24 dev port"
}

# The lines "HOST# COMMAND" of a section of sp-install(7) or sp-upgrade(7), as the package has them.
lines_of() {
  dpkg-deb --fsys-tarfile "$dir"/packages/sp_*.deb | tar -xO ./usr/share/man/man7/sp-{install,upgrade}.7.gz | gunzip |
    awk -v section="$1" '$1 == ".Sh" { inside = ($2 == section) } inside && /^(alpha|beta|gamma)# /'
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
