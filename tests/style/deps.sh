#!/usr/bin/env bash
# Installs what building and testing need from Debian's packages; says what it does, and does nothing when all is there.
set -euo pipefail

packages=(
  g++ cmake ninja-build make git pkg-config ccache mold
  libfmt-dev libisal-dev liburing-dev libblkid-dev libfdisk-dev libnvme-dev libsqlite3-dev libssl-dev libcli11-dev
  libtcmalloc-minimal4 robin-map-dev libtomlplusplus-dev libcpp-httplib-dev nlohmann-json3-dev doctest-dev
  clang libclang-rt-14-dev clang-tidy clang-format
  bats bats-assert bats-support bats-file shellcheck mandoc systemd
  faketime strace
  openssh-client openssh-server
  fio qemu-utils libnbd-bin zstd jq curl sqlite3 e2fsprogs fdisk util-linux procps psmisc iproute2
  dpkg-dev confget keepalived
  libiscsi-bin libmonitoring-plugin-perl
  bird2 libiscsi-dev qemu-block-extra
  nfs-ganesha nfs-ganesha-vfs xfsprogs
  victoria-metrics prometheus-alertmanager prometheus prometheus-node-exporter python3-aiosmtpd libjs-dygraphs
  chromium chromium-driver
  "$@" # what one long test needs beside
)

# One query for all. A package that dpkg never heard of prints nothing and makes the query fail: on a
# fresh machine that is the ordinary case.
installed=$({ dpkg-query -W -f '${Package} ${db:Status-Status}\n' "${packages[@]}" 2>/dev/null || true; } |
  awk '$2 == "installed" { print $1 }')
missing=()
for package in "${packages[@]}"; do
  grep -qxF "$package" <<<"$installed" || missing+=("$package")
done
[ "${#missing[@]}" -gt 0 ] || exit 0

if [ "$(id -u)" -ne 0 ]; then
  echo "missing packages; as root run: apt-get install ${missing[*]}" >&2
  exit 1
fi
echo "installing from Debian: ${missing[*]}"
had_rpcbind=$(command -v rpcbind || true)
export DEBIAN_FRONTEND=noninteractive
apt-get update -qq
apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
# Tests start an sshd of their own, on loopback. A machine that had none is not to get one that listens everywhere.
if [[ " ${missing[*]} " == *" openssh-server "* ]]; then
  systemctl disable ssh.service >/dev/null 2>&1 || true
  systemctl stop ssh.service >/dev/null 2>&1 || true
fi
# The same for routing daemons, series and alarms.
for unit in bird frr victoria-metrics prometheus prometheus-alertmanager prometheus-node-exporter; do
  if [[ " ${missing[*]/bird2/bird} " == *" $unit "* ]]; then
    systemctl disable "$unit.service" >/dev/null 2>&1 || true
    systemctl stop "$unit.service" >/dev/null 2>&1 || true
  fi
done
# Tests start ganesha themselves, in namespaces. What came with it is not to listen, or to start at a boot.
if [[ " ${missing[*]} " == *" nfs-ganesha "* ]]; then
  units=(nfs-ganesha.service nfs-ganesha-lock.service)
  [ -n "$had_rpcbind" ] || units+=(rpc-statd.service nfs-client.target rpcbind.socket rpcbind.service)
  systemctl disable "${units[@]}" >/dev/null 2>&1 || true
  systemctl stop "${units[@]}" >/dev/null 2>&1 || true
fi
