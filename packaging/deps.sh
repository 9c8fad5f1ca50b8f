#!/usr/bin/env bash
# deps.sh [--for GROUP] [PACKAGE...]: installs a group of Debian's packages (default: test-all), and what one long test needs beside. Says what it does, and
# does nothing when all is there. With --list first, it only prints the names. It knows Debian 12 and 13.
# It waits for another program that uses apt. Without root or apt it installs nothing, and fails only if something that is needed cannot be found.
set -euo pipefail

# shellcheck source=/dev/null
case $(. /etc/os-release && echo "${VERSION_CODENAME:-}") in
  bookworm) sanitizers=libclang-rt-14-dev ;;
  *) sanitizers=libclang-rt-dev ;;
esac

tools=(cmake ninja-build make pkg-config ccache mold)
libraries=(
  libfmt-dev libisal-dev liburing-dev libblkid-dev libfdisk-dev libnvme-dev libsqlite3-dev libssl-dev libcli11-dev
  libgoogle-perftools-dev robin-map-dev libtomlplusplus-dev libcpp-httplib-dev nlohmann-json3-dev
)
test_libraries=(doctest-dev libiscsi-dev)
# For sp-backup, which `make demo` does not build.
backup=(libzstd-dev)
# For sp-csi, which `make` and `make demo` do not build.
csi=(libgrpc++-dev libprotobuf-dev protobuf-compiler)
build=(g++ "${tools[@]}" "${libraries[@]}")
# What debian13.sh and cross-arm64.sh need on this machine.
debian13=(mmdebstrap debian-archive-keyring mount util-linux)
cross_arm64=(mmdebstrap debian-archive-keyring g++-aarch64-linux-gnu qemu-user protobuf-compiler "${tools[@]}")
demo=(e2fsprogs mount util-linux mandoc)
# examples/local-cluster.sh watch
watch=(victoria-metrics prometheus-alertmanager python3-aiosmtpd libjs-dygraphs jq curl)
deb=(dpkg-dev "${backup[@]}" "${csi[@]}")
portable=("${deb[@]}" patchelf)
rpm=("${portable[@]}" rpm confget libjs-dygraphs)
image=(umoci kmod xfsprogs e2fsprogs mount "${deb[@]}")
format=(git clang-format)
tidy=(
  clang clang-tidy shellcheck shfmt mandoc eslint node-typescript flake8 mypy
  "${format[@]}" "${backup[@]}" "${csi[@]}" "${test_libraries[@]}"
)
test=(
  doctest-dev git bats bats-assert bats-support bats-file jq curl procps fdisk acl confget shellcheck zstd iproute2 systemd openssh-client
  libnbd-bin "${demo[@]}" "${deb[@]}"
)
test_all=(
  libxml2-utils
  clang "$sanitizers" valgrind
  faketime strace tcpdump
  openssh-server
  fio qemu-utils sqlite3 psmisc nftables
  keepalived rclone
  libiscsi-bin libmonitoring-plugin-perl
  bird2 qemu-block-extra
  nfs-ganesha nfs-ganesha-vfs xfsprogs
  prometheus prometheus-node-exporter
  chromium chromium-driver
  "${test[@]}" "${test_libraries[@]}" "${watch[@]}" "${rpm[@]}" "${image[@]}"
)

group=test-all only_list=''
if [ "${1:-}" = --list ]; then
  only_list=1
  shift
fi
if [ "${1:-}" = --for ]; then
  group=${2:?name a group}
  shift 2
fi
case $group in
  build) packages=("${build[@]}") ;;
  demo) packages=("${build[@]}" "${demo[@]}") ;;
  programs) packages=("${build[@]}" "${backup[@]}") ;;
  csi) packages=("${build[@]}" "${csi[@]}") ;;
  deb) packages=("${build[@]}" "${deb[@]}") ;;
  deb-portable) packages=("${build[@]}" "${portable[@]}") ;;
  rpm) packages=("${build[@]}" "${rpm[@]}") ;;
  image) packages=("${build[@]}" "${image[@]}") ;;
  watch) packages=("${watch[@]}") ;;
  format) packages=("${format[@]}") ;;
  tidy) packages=("${build[@]}" "${tidy[@]}") ;;
  test) packages=("${build[@]}" "${test[@]}") ;;
  test-all) packages=("${build[@]}" "${test_all[@]}") ;;
  html) packages=(mandoc) ;;
  libraries) packages=("${libraries[@]}" "${test_libraries[@]}" "${backup[@]}" "${csi[@]}") ;;
  none) packages=() ;;
  debian13) packages=("${debian13[@]}") ;;
  cross-arm64) packages=("${cross_arm64[@]}") ;;
  all) packages=("${build[@]}" "${test_all[@]}" "${tidy[@]}" "${format[@]}") ;;
  *) echo "deps.sh: there is no group '$group': choose build, demo, programs, csi, deb, deb-portable, rpm, image, watch, format, tidy, test, test-all, html, none, libraries, debian13, cross-arm64 or all" >&2; exit 2 ;;
esac
mapfile -t packages < <(printf '%s\n' "${packages[@]}" "$@" | sort -u)
if [ -n "$only_list" ]; then
  printf '%s\n' "${packages[@]}"
  exit 0
fi

# One query for all. A package that dpkg never heard of prints nothing and makes the query fail: on a
# fresh machine that is the ordinary case.
installed=$({ dpkg-query -W -f '${Package} ${db:Status-Status}\n' "${packages[@]}" 2>/dev/null || true; } |
  awk '$2 == "installed" { print $1 }')
missing=()
for package in "${packages[@]}"; do
  grep -qxF "$package" <<<"$installed" || missing+=("$package")
done
[ "${#missing[@]}" -gt 0 ] || exit 0

# What shows that a package of `make`, `make demo` or `make test` was installed in another way: a header or a command. Other packages have the name
# of their command.
declare -A proof=(
  [libfmt-dev]=fmt/format.h [libisal-dev]=isa-l/crc64.h [liburing-dev]=liburing.h [libblkid-dev]=blkid/blkid.h [libfdisk-dev]=libfdisk/libfdisk.h
  [libnvme-dev]=libnvme.h [libsqlite3-dev]=sqlite3.h [libssl-dev]=openssl/ssl.h [libcli11-dev]=CLI/CLI.hpp [robin-map-dev]=tsl/robin_map.h
  [libgoogle-perftools-dev]=gperftools/malloc_extension.h [libtomlplusplus-dev]=toml++/toml.h [libcpp-httplib-dev]=httplib.h
  [nlohmann-json3-dev]=nlohmann/json.hpp [doctest-dev]=doctest/doctest.h [libzstd-dev]=zstd.h
  [libgrpc++-dev]=grpcpp/server.h [libprotobuf-dev]=google/protobuf/message.h [protobuf-compiler]=protoc
  [g++]=${CXX:-c++} [ninja-build]=ninja [e2fsprogs]=mke2fs [util-linux]=setsid [libnbd-bin]=nbdcopy [procps]=pgrep [acl]=setfacl [dpkg-dev]=dpkg-shlibdeps
  [iproute2]=ip [systemd]=systemd-analyze [openssh-client]=ssh-keygen [node-typescript]=tsc
)
can_go_without() { # package
  local sign=${proof[$1]:-$1}
  case $group:$sign in
    *:ccache | *:mold | demo:mandoc) ;;
    *:bats-*) [ -d "/usr/lib/bats/$1" ] ;;
    *.h | *.hpp) printf '#if !__has_include(<%s>)\n#error\n#endif\n' "$sign" | "${CXX:-c++}" -E -xc++ - >/dev/null 2>&1 ;;
    *) PATH=$PATH:/usr/sbin:/sbin command -v "$sign" >/dev/null ;;
  esac
}

# apt's own DPkg::Lock::Timeout covers neither the lock of the lists nor that of the downloads.
patient_apt() { # arguments of apt-get
  local said code has_told='' until=$((SECONDS + 1800))
  while true; do
    code=0
    said=$(LC_ALL=C apt-get "$@" 2>&1 >/dev/null) || code=$?
    [[ $code -ne 0 && $said == *'Could not get lock'* && $SECONDS -lt $until ]] || break
    [ -n "$has_told" ] || echo "waiting up to 30 minutes for another program that uses apt"
    has_told=1
    sleep 2
  done
  [ -z "$said" ] || echo "$said" >&2
  return "$code"
}

if [ "$(id -u)" -ne 0 ] || ! command -v apt-get >/dev/null; then
  needed=()
  for package in "${missing[@]}"; do can_go_without "$package" || needed+=("$package"); done
  [ "${#needed[@]}" -gt 0 ] || exit 0
  if command -v apt-get >/dev/null; then
    echo "missing packages; as root run: apt-get install ${needed[*]}" >&2
  else
    echo "missing packages; install what Debian calls: ${needed[*]}" >&2
  fi
  exit 1
fi
echo "installing from Debian: ${missing[*]}"
had_rpcbind=$(command -v rpcbind || true)
export DEBIAN_FRONTEND=noninteractive
patient_apt update -qq
patient_apt install -y -qq --no-install-recommends "${missing[@]}"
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
