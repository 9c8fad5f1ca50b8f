#!/usr/bin/env bash
# sp demo from the package, on a fresh system without documents and recommended packages: as root
# and without root, under bad conditions, and on a node of a real cluster. It leaves nothing behind.
#   demo_test.sh [FOLDER-OF-PACKAGES]     Needs root, and apt's sources.
# shellcheck disable=SC2016,SC2154 # `on` expands its words; what booted_systems.sh has
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
"$root/packaging/deps.sh" mmdebstrap systemd-container
# shellcheck source=tests/system/booted_systems.sh
. "$root/tests/system/booted_systems.sh"

# The user starts in a folder that is closed to it, and has no /usr/sbin in PATH.
as_user='setpriv --reuid 1234 --regid 1234 --clear-groups env PATH=/usr/bin'
says() { grep -qF -- "$1" "$dir/said" || fail "it does not say '$1': $(cat "$dir/said")"; }

# Loop devices belong to the kernel, which other tests share.
traces() {
  on 1 'pgrep -l "^sp-"; cut -d" " -f5 /proc/self/mountinfo | grep sp-demo
    find /tmp /var/tmp /dev/shm /dev/storpool* /run/sp* /run/storpool /etc/sp /var/lib/sp \
      ! -path "*/systemd-private-*" 2>/dev/null | sort'
  grep -hs /tmp/sp-demo /sys/block/loop*/loop/backing_file || true
}
nothing_is_left() { same "$(traces)" "$before" "the traces of the demo"; }

# Ctrl-C signals the whole process group. A second one comes during the cleanup.
interrupt() { # prefix of the command, line to wait for
  must 1 "set -m; $1 /usr/sbin/sp demo >out 2>&1 &
    until grep -q '$2' out || ! kill -0 \$!; do sleep 0.05; done
    sleep 0.3; kill -INT -- -\$!; sleep 0.5; kill -INT -- -\$!; wait \$!; code=\$?
    cat out; [ \$code -eq 130 ]"
  nothing_is_left
}

step "a fresh system"
mkdir "$dir/packages"
if [ $# -gt 0 ]; then
  cp "$1"/sp_*.deb "$dir/packages"
else
  OUT=$dir/packages COMPRESS=none "$root/packaging/deb.sh"
fi
make_debian
ssh-keygen -q -t ed25519 -N '' -f "$dir/id"
fresh_systems 1
cp "$dir"/packages/sp_*.deb "$dir/root1/root/"
must 1 'echo "path-exclude=/usr/share/doc/*" >/etc/dpkg/dpkg.cfg.d/no-documents &&
  apt-get install -y --no-install-recommends ./sp_*.deb'
before=$(traces)

step "too little space"
must 1 'mkdir /mnt/small && mount -t tmpfs -o size=50M small /mnt/small
  TMPDIR=/mnt/small sp demo; [ $? -eq 1 ] && [ -z "$(ls -A /mnt/small)" ]'
says "Set TMPDIR to another folder"

step "ports in use"
# One UDP socket in each range of 32 ports.
must 1 'perl -MIO::Socket::INET -e "
  my @held = map { IO::Socket::INET->new(Proto => q(udp), LocalPort => 20007 + 32 * \$_) } 0..374;
  exit(system(qw(sp demo)) >> 8 != 1)"'
says "other programs use the ports"
nothing_is_left

step "as root and without root at once, where /tmp is noexec"
must 1 'mount -t tmpfs -o size=4G,noexec,nodev,nosuid tmp /tmp'
before=$(traces)
must 1 "{ $as_user /usr/sbin/sp demo >out 2>&1 & }
  sp demo && wait \$!; code=\$?; cat out; exit \$code"
cat "$dir/said"
says "ext4 made and mounted"
says "this user is not root"
nothing_is_left

step "Ctrl-C"
interrupt '' 'ext4 made'
interrupt '' 'killed with -9 at once'
interrupt "$as_user" 'left out'

step "the space runs out during the demo"
must 1 '{ sp demo >out 2>&1 & }
  until grep -q "ext4 made" out || ! kill -0 $!; do sleep 0.05; done
  mount -o remount,size=$(($(df --output=used -k /tmp | tail -1) + 40000))k /tmp
  wait $!; code=$?; mount -o remount,size=4G /tmp; cat out; [ $code -eq 1 ]'
says "/tmp has become full"
nothing_is_left

step "--keep, its hints, and --remove"
must 1 'sp demo --keep'
cat "$dir/said"
remove=$(sed -n 's/^Stop it with: //p' "$dir/said")
must 1 "set -e; $(sed -n 's/^  //p' "$dir/said" | grep -vE 'break|sp-check'); wait \$!"
must 1 "$remove"
nothing_is_left

step "on a node of a real cluster, which has a volume named demo"
must 1 'sp-setup berlin 10.0.0.1,/dev/nvme1n1 &&
  sp-volume create demo --size 16M --template default && sp-attach demo &&
  head -c 4M /dev/urandom >file && dd if=file of=/dev/storpool/demo bs=1M oflag=direct'
real_state() {
  services_of 1
  on 1 'sp-volume list --format=tsv | cut -f1,2; readlink /dev/storpool/demo; cksum /etc/sp/sp.toml'
}
before=$(traces) state=$(real_state)
must 1 'SP_CONFIG=/etc/sp/sp.toml SP_NODE=7 SP_TOKEN_FILE=/etc/sp/token sp demo'
cat "$dir/said"
says "another cluster uses this computer"
nothing_is_left
same "$(real_state)" "$state" "the real cluster"
must 1 'dd if=/dev/storpool/demo bs=1M count=4 iflag=direct status=none | cmp - file'
step "passed"
