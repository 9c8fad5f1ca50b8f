#!/usr/bin/env bash
# The portable packages on fresh systems that are booted with systemd: the same .deb on Debian 12 and 13, and the scripts of the RPM under rpm.
#   portable_test.sh [PART...]     lint, bookworm, trixie, rpm (default: all)
# Needs root, and apt's sources.
#   SP_TEST_PACKAGES=FOLDER      has the packages; without it they are made of $BUILD
#   OLD=FOLDER                   the build in the sources of an earlier release: Debian 12 begins with its packages
#   SP_TEST_SYSTEMS=FOLDER       keeps the fresh systems for the next run
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
"$root/packaging/portable/check-host.sh" || exit 77
"$root/packaging/deps.sh" --for rpm mmdebstrap systemd-container lintian rpmlint
# shellcheck source=tests/system/booted_systems.sh
. "$root/tests/system/booted_systems.sh"
: "${dir:?}"
packages=$(realpath -m "${SP_TEST_PACKAGES:-$dir/packages}")
services='sp-beacon sp-serve@1 sp-mgmt sp-block'
apt_install='apt-get install -y --reinstall --no-install-recommends'
ssh-keygen -q -t ed25519 -N '' -f "$dir/id"

must() { on 1 "$1" >"$dir/said" 2>&1 || fail "$1: $(cat "$dir/said")"; }
said() { grep -q "$1" "$dir/said" || fail "'$1' is not in: $(cat "$dir/said")"; }

start_system() { # release, further packages
  debian=${SP_TEST_SYSTEMS:-$dir}/$1
  mkdir -p "${debian%/*}"
  [ -d "$debian" ] || mmdebstrap --quiet --variant=apt --include="systemd,systemd-sysv,dbus,iproute2,openssh-server${2:+,$2}" \
    --aptopt='Acquire::Check-Valid-Until "false"' --dpkgopt=force-unsafe-io --skip=cleanup/apt/lists \
    "$1" "$debian" "$("$root/packaging/mirror.sh")"
  fresh_systems 1
  cp -r "$packages" "$dir/root1/root/new"
}
# The booted system cannot reach apt's sources, so what apt will want waits in its cache.
download() { chroot "$dir/root1" sh -c "cd /root && $apt_install -qq --download-only $1" >/dev/null; }

live_through() { # the commands that install, upgrade and remove
  local before
  must "$1"
  must 'getent passwd sp-serve && getent group storpool && [ -e /run/sp/claims ]'
  [ -z "$(on 1 "systemctl list-units --no-legend 'sp-*'")" ] || fail "the installation has started a unit"
  # The packages may be those of a release that needs --hardened, and has no --drivers.
  must 'sp-setup --hardened berlin 10.0.0.1,/dev/nvme1n1 && systemctl start sp-api-proxy && sp-token create cloud --role volumes --output /etc/sp/token.drivers && storpool_mkconf --proxy'
  must 'sp-volume create v --size 64M --template "$(sp-template list --format=tsv --no-header | cut -f1 | head -n 1)" && sp-attach v'
  must 'head -c 8M /dev/urandom >data && [ -b /dev/storpool/v ] && dd if=data of=/dev/storpool/v bs=1M oflag=direct'

  before=$(services_of 1)
  must "$2"
  said 'until you restart them'
  [ "$(services_of 1)" = "$before" ] || fail "the upgrade has restarted a service"
  must "systemctl restart sp-grant $services"
  must 'timeout 100 dd if=/dev/storpool/v bs=1M count=8 iflag=direct | cmp - data'
  must 'cd /proc/$(systemctl show --value -p MainPID sp-serve@1) && grep /usr/lib/sp/libstdc++ maps && grep "^CapEff:.0*4000$" status'
  must 'storpool_req VolumesList && /usr/lib/storpool/confget -f /etc/storpool.conf -s alpha SP_OURID'
  [ ! -e "$dir/root1/root/fips.cnf" ] || refuses_fips

  must "! $3 && [ -x /usr/sbin/sp-serve ]"
  said 'the package stays'
  must "$(grep -o 'systemctl disable.*' "$dir/said") && sp-block --release"
  must "$3 && [ ! -e /usr/lib/sp ] && [ ! -e /etc/storpool.conf ] && [ -e /etc/sp/sp.toml ]"
}

configure_fips() {
  must 'openssl fipsinstall -module /usr/lib/*/ossl-modules/fips.so -out module.cnf'
  printf '%s\n' 'openssl_conf = init' '.include /root/module.cnf' '[init]' 'providers = providers' 'alg_section = algorithms' \
    '[providers]' 'fips = fips_sect' 'base = base' '[base]' 'activate = 1' '[algorithms]' 'default_properties = fips=yes' >"$dir/root1/root/fips.cnf"
}
refuses_fips() {
  local line
  must 'export OPENSSL_CONF=/root/fips.cnf && openssl sha256 data && sp-volume list'
  for line in 'sp-encrypt new-recovery-key' 'sp-volume export v' sp-iscsi sp-nvmf sp-block sp-mgmt sp-serve sp-beacon; do
    [[ $line == *' '* ]] || must "systemctl stop '$line*'"
    must "OPENSSL_CONF=/root/fips.cnf timeout 30 $line >/dev/null; [ \$? -eq 1 ]"
    said 'OpenSSL is in FIPS mode'
  done
  must "systemctl start $services && systemctl stop sp-stat"
  # sp-stat needs the key of its node only for HTTPS, which a hardened cluster demands.
  must 'systemd-run --unit=stat-in-fips -p Type=notify -E OPENSSL_CONF=/root/fips.cnf sp-stat'
  must '! openssl s_client 10.0.0.1:9781 | grep "BEGIN CERTIFICATE"'
  wait_for "on 1 'journalctl -u stat-in-fips | grep \"OpenSSL is in FIPS mode\"' >/dev/null"
  wait_for "on 1 '[ \$(systemctl show --value -p ExecMainStatus stat-in-fips) = 1 ]'"
}

old_packages() { # folder for them
  BUILD=$(realpath "$OLD") OUT=$1 COMPRESS=none "$OLD/../packaging/deb.sh" >/dev/null
}

part_lint() {
  lintian --allow-root --fail-on error "$packages"/*.deb
  rpmlint --config "$root/packaging/portable/rpmlint.toml" "$packages"/*.rpm >"$dir/said" || fail "$(grep -v ': W: ' "$dir/said")"
  said ' 0 errors'
}
part_bookworm() {
  start_system bookworm
  if [ -n "${OLD:-}" ]; then old_packages "$dir/root1/root/old"; else ln -s new "$dir/root1/root/old"; fi
  download './old/*.deb'
  download './new/*.deb'
  live_through "$apt_install ./old/*.deb" "$apt_install ./new/*.deb && apt-get autoremove -y" 'dpkg --purge sp-csi sp-compat sp'
}
part_trixie() {
  start_system trixie openssl,openssl-provider-fips
  download './new/*.deb'
  configure_fips
  live_through "$apt_install ./new/*.deb" "$apt_install ./new/*.deb" 'dpkg --purge sp-csi sp-compat sp'
}
# rpm does not know the packages of Debian, so it cannot check the dependencies.
part_rpm() {
  start_system bookworm
  VERSION=0.0.1 OUT=$dir/root1/root/old COMPRESS=none "$root/packaging/rpm.sh" >/dev/null
  download 'rpm acl'
  must "$apt_install rpm acl"
  live_through 'rpm -i --nodeps old/*.rpm' 'rpm -U --nodeps new/*.rpm && rpm -V --nodeps sp sp-compat sp-csi' 'rpm -e $(rpm -qa)'
}

if [ -z "${SP_TEST_PACKAGES:-}" ]; then
  OUT=$packages COMPRESS=gzip PORTABLE=1 "$root/packaging/deb.sh"
  OUT=$packages COMPRESS=gzip "$root/packaging/rpm.sh"
fi
[ $# -gt 0 ] || set -- lint bookworm trixie rpm
for part; do
  declare -F "part_$part" >/dev/null || fail "there is no part '$part': choose lint, bookworm, trixie or rpm"
  "part_$part"
  echo "$part: passed ($SECONDS s)"
done
