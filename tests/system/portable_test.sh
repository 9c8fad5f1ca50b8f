#!/usr/bin/env bash
# The portable packages on fresh systems that are booted with systemd: the same .deb on Debian 12 and 13, and the scripts of the RPM under rpm.
#   portable_test.sh [PART...]     lint, bookworm, trixie, rpm (default: all)
# Needs root, and apt's sources.
#   SP_TEST_PACKAGES=FOLDER      has the packages; without it they are made of $BUILD
#   OLD=FOLDER                   the build in the sources of an earlier release: Debian 12 begins with its packages
#   SP_TEST_SYSTEMS=FOLDER       keeps the fresh systems for the next run
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
fail() { echo "portable_test: $*" >&2; exit 1; }
"$root/packaging/portable/check-host.sh" || exit 77
"$root/packaging/deps.sh" --for rpm mmdebstrap systemd-container lintian rpmlint
[ -n "${SP_TEST_UNSHARED:-}" ] || SP_TEST_UNSHARED=1 exec unshare --mount "$0" "$@"
dir=$(mktemp -d "${TMPDIR:-/var/tmp}/sp-portable.XXXXXX")
packages=$(realpath -m "${SP_TEST_PACKAGES:-$dir/packages}") systems=${SP_TEST_SYSTEMS:-$dir} machine='' drive=''
mount -t tmpfs tmpfs /run
mount -t cgroup2 cgroup2 /sys/fs/cgroup
group=/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/self/cgroup)/sp-portable-$$
services='sp-beacon sp-serve@1 sp-mgmt sp-block'

wait_for() { local end=$((SECONDS + 120)); until eval "$1"; do [ "$SECONDS" -lt "$end" ] || fail "never true: $1"; sleep 0.5; done; }
init() { pgrep -P "$machine" -x systemd; }
inside() { nsenter --all --root --wd -t "$(init)" env -i HOME=/root PATH=/usr/sbin:/usr/bin DEBIAN_FRONTEND=noninteractive bash -c "cd && $1" </dev/null; }
must() { inside "$1" >"$dir/said" 2>&1 || fail "$1: $(cat "$dir/said")"; }
said() { grep -q "$1" "$dir/said" || fail "'$1' is not in: $(cat "$dir/said")"; }

remove_system() {
  if [ -n "$machine" ]; then
    inside 'systemctl stop sp-block; timeout 30 sp-block --release'
    kill -KILL "$(init)"
    wait "$machine"
  fi
  [ -z "$drive" ] || losetup -d "$drive"
  find "$group" -depth -type d -delete
  umount "$dir/root"
  rm -rf --one-file-system "$dir"/{upper,work,drive}
  machine='' drive=''
} >/dev/null 2>&1
trap 'remove_system || true; rm -rf --one-file-system "$dir"' EXIT

make_system() { # release, further packages
  mkdir -p "$systems" "$dir"/{root,upper,work}
  [ -d "$systems/$1" ] || mmdebstrap --quiet --variant=apt --include="systemd,systemd-sysv,dbus,iproute2${2:+,$2}" \
    --aptopt='Acquire::Check-Valid-Until "false"' --dpkgopt=force-unsafe-io --skip=cleanup/apt/lists \
    "$1" "$systems/$1" "$("$root/packaging/mirror.sh")"
  mount -t overlay overlay -o "lowerdir=$systems/$1,upperdir=$dir/upper,workdir=$dir/work" "$dir/root"
  cp -r "$packages" "$dir/root/root/new"
}
# The booted system has no network, so what apt will want waits in its cache.
download() { chroot "$dir/root" sh -c "cd /root && apt-get -qq install -y --download-only --no-install-recommends $1" >/dev/null; }
apt_install='apt-get install -y --reinstall --no-install-recommends'

boot() {
  echo alpha >"$dir/root/etc/hostname"
  : >"$dir/root/etc/machine-id"
  truncate -s 2G "$dir/drive"
  drive=$(losetup --find --show "$dir/drive")
  mkdir "$group"
  (
    echo "$BASHPID" >"$group/cgroup.procs"
    exec systemd-nspawn --quiet --boot --keep-unit --register=no --link-journal=no --console=passive --directory "$dir/root" \
      --timezone=off --machine alpha --private-network --capability CAP_IPC_LOCK --bind=/dev/fuse --bind=/dev/loop-control
  ) >"$dir/boot.log" 2>&1 &
  machine=$!
  wait_for "init >/dev/null && inside 'systemctl -q is-active multi-user.target' 2>/dev/null"
  must "mknod /dev/nvme1n1 b $(stat -c '%Hr %Lr' "$drive") && for n in {0..255}; do mknod /dev/loop\$n b 7 \$n; done"
  must 'ip link add port type veth peer name switch && ip addr add 10.0.0.1/24 dev port && ip link set port up && ip link set switch up'
}

live_through() { # the commands that install, upgrade and remove
  local before processes="systemctl show --value -p MainPID $services"
  must "$1"
  must 'getent passwd sp-serve && getent group storpool && [ -e /run/sp/claims ]'
  [ -z "$(inside "systemctl list-units --no-legend 'sp-*'")" ] || fail "the installation has started a unit"
  must 'sp-setup berlin 10.0.0.1,/dev/nvme1n1 && storpool_mkconf'
  must 'sp-volume create v --size 64M --template "$(sp-template list --format=tsv --no-header | cut -f1 | head -n 1)" && sp-attach v'
  must 'head -c 8M /dev/urandom >data && [ -b /dev/storpool/v ] && dd if=data of=/dev/storpool/v bs=1M oflag=direct'

  before=$(inside "$processes")
  must "$2"
  said 'until you restart them'
  [ "$(inside "$processes")" = "$before" ] || fail "the upgrade has restarted a service"
  must "systemctl restart sp-grant $services"
  must 'timeout 100 dd if=/dev/storpool/v bs=1M count=8 iflag=direct | cmp - data'
  must 'cd /proc/$(systemctl show --value -p MainPID sp-serve@1) && grep /usr/lib/sp/libstdc++ maps && grep "^CapEff:.0*4000$" status'
  must 'storpool_req VolumesList && /usr/lib/storpool/confget -f /etc/storpool.conf -s alpha SP_OURID'
  [ ! -e "$dir/root/root/fips.cnf" ] || refuses_fips

  must "! $3 && [ -x /usr/sbin/sp-serve ]"
  said 'the package stays'
  must "$(grep -o 'systemctl disable.*' "$dir/said") && sp-block --release"
  must "$3 && [ ! -e /usr/lib/sp ] && [ ! -e /etc/storpool.conf ] && [ -e /etc/sp/sp.toml ]"
}

configure_fips() {
  must 'openssl fipsinstall -module /usr/lib/*/ossl-modules/fips.so -out module.cnf'
  printf '%s\n' 'openssl_conf = init' '.include /root/module.cnf' '[init]' 'providers = providers' 'alg_section = algorithms' \
    '[providers]' 'fips = fips_sect' 'base = base' '[base]' 'activate = 1' '[algorithms]' 'default_properties = fips=yes' >"$dir/root/root/fips.cnf"
}
refuses_fips() {
  local line
  must 'export OPENSSL_CONF=/root/fips.cnf && openssl sha256 data && sp-volume list'
  for line in 'sp-encrypt new-recovery-key' 'sp-volume export v' sp-stat sp-mgmt sp-beacon sp-serve sp-iscsi; do
    must "OPENSSL_CONF=/root/fips.cnf timeout 30 $line >/dev/null; [ \$? -eq 1 ]"
    said 'OpenSSL is in FIPS mode'
  done
}

old_packages() { # folder for them
  # shellcheck disable=SC2046 # one word each
  [ -e "$OLD/bin/storpool" ] || "$root/tests/style/compile.sh" "$OLD" $(basename -s .cc "$OLD"/../cmd/storpool*.cc)
  BUILD=$(realpath "$OLD") OUT=$1 COMPRESS=none "$OLD/../packaging/deb.sh" >/dev/null
}

part_lint() {
  lintian --allow-root --fail-on error "$packages"/*.deb
  rpmlint --config "$root/packaging/portable/rpmlint.toml" "$packages"/*.rpm >"$dir/said" || fail "$(grep -v ': W: ' "$dir/said")"
  said ' 0 errors'
}
part_bookworm() {
  make_system bookworm
  if [ -n "${OLD:-}" ]; then old_packages "$dir/root/root/old"; else ln -s new "$dir/root/root/old"; fi
  download './old/*.deb'
  download './new/*.deb'
  boot
  live_through "$apt_install ./old/*.deb" "$apt_install ./new/*.deb && apt-get autoremove -y" 'dpkg --purge sp-compat sp'
}
part_trixie() {
  make_system trixie openssl,openssl-provider-fips
  download './new/*.deb'
  boot
  configure_fips
  live_through "$apt_install ./new/*.deb" "$apt_install ./new/*.deb" 'dpkg --purge sp-compat sp'
}
# rpm does not know the packages of Debian, so it cannot check the dependencies.
part_rpm() {
  make_system bookworm
  VERSION=0.0.1 OUT=$dir/root/root/old COMPRESS=none "$root/packaging/rpm.sh" >/dev/null
  download 'rpm acl jq'
  boot
  must "$apt_install rpm acl jq"
  live_through 'rpm -i --nodeps old/*.rpm' 'rpm -U --nodeps new/*.rpm && rpm -V --nodeps sp sp-compat' 'rpm -e $(rpm -qa)'
}

if [ -z "${SP_TEST_PACKAGES:-}" ]; then
  OUT=$packages COMPRESS=gzip PORTABLE=1 "$root/packaging/deb.sh"
  OUT=$packages COMPRESS=gzip "$root/packaging/rpm.sh"
fi
[ $# -gt 0 ] || set -- lint bookworm trixie rpm
for part; do
  declare -F "part_$part" >/dev/null || fail "there is no part '$part': choose lint, bookworm, trixie or rpm"
  "part_$part"
  remove_system || true
  echo "$part: passed ($SECONDS s)"
done
