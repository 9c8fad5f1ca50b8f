#!/usr/bin/env bash
# The half of guest_iscsi.sh that runs inside the virtual machine, as root. It is two hosts, by two interfaces of open-iscsi: plain and chap.
# shellcheck disable=SC2016 # wait_for expands its words
set -Eeuo pipefail
ln -sfn /proc/self/fd /dev/fd
# shellcheck source=tests/system/guest_asks.sh
. /share/guest_asks.sh
fail() { echo "FAILED: $*"; dmesg | tail -n 30; tail /tmp/iscsid.log; exit 1; }
trap 'fail "line $LINENO"' ERR
wait_for() { for _ in $(seq 300); do if eval "$1"; then return 0; fi; sleep 0.1; done; fail "never true: $1"; }
passed() { echo "ok ${SECONDS}s: $*"; }
ends_with() { local code=0; "${@:2}" >/tmp/said 2>&1 || code=$?; [ "$code" -eq "$1" ] || fail "${*:2} ends with $code, not $1: $(</tmp/said)"; }
says() { ends_with 0 "${@:2}"; grep -qE -- "$1" /tmp/said || fail "${*:2} does not say '$1': $(</tmp/said)"; }
not_authenticated=24 conflict=24 miscompare=14 # exit codes of iscsiadm and of sg3_utils

ip addr add 10.99.0.20/24 dev eth0
tar -xf /share/initiator.tar -C / --keep-directory-symlink
mkdir -p /run/lock/iscsi /etc/iscsi/ifaces /tmp/mounted
echo InitiatorName=iqn.2026-01.test:stranger >/etc/iscsi/initiatorname.iscsi
for host in plain chap; do
  printf 'iface.transport_name = tcp\niface.initiatorname = iqn.2026-01.test:%s\n' $host >/etc/iscsi/ifaces/$host
done
iscsid --foreground >/tmp/iscsid.log 2>&1 &
group=10.99.0.90 disk=''
wait_for '(exec 3<>/dev/tcp/$group/3260) 2>/dev/null'

admin() { timeout 60 iscsiadm "$@"; }
update() { # MODE HOST NAME=VALUE...
  local words=() pair
  for pair in "${@:3}"; do words+=(-n "${pair%%=*}" -v "${pair#*=}"); done
  admin -m "$1" -p $group -I "$2" -o update "${words[@]}"
}
# Sets $session and $disk.
log_in() { # HOST
  ends_with 0 admin -m node -I "$1" --login
  session=$(dirname "$(grep -l ":$1" /sys/class/iscsi_session/*/initiatorname)")
  wait_for 'disk=$(compgen -G "$session/device/target*/*/block/*") && disk=/dev/${disk##*/} && [ -b "$disk" ]'
}
log_out() { ends_with 0 admin -m node -I "$1" --logout; }
of_connection() { cat "$session"/device/connection*/iscsi_connection/*/"$1"; }
is_zero() { cmp -s -n "$2" -i "$1:0" <(dd if="$disk" bs=1M count=16 iflag=direct status=none) /dev/zero; }

discovery() {
  ends_with 21 admin -m discovery -t sendtargets -p $group -I default # no targets for a stranger
  says "^$group:3260,[0-9]+ iqn" admin -m discovery -t sendtargets -p $group -I plain
  ends_with $not_authenticated admin -m discovery -t sendtargets -p $group -I chap -o new
  printf 'discovery.sendtargets.auth.%s\n' 'authmethod = CHAP' 'username = guest' 'password = host-secret-12' >>/etc/iscsi/iscsid.conf
  says "^$group:3260" admin -m discovery -t sendtargets -p $group -I chap -o new
  passed "discovery, without and with CHAP"
}

file_system() {
  update node plain 'node.conn[0].iscsi.HeaderDigest=CRC32C' 'node.conn[0].iscsi.DataDigest=CRC32C'
  log_in plain
  [ "$(of_connection header_digest) $(of_connection data_digest)" = "1 1" ] || fail "no digests"
  [ "$(of_connection address)" = "10.99.0.$(ask owner)" ] || fail "not redirected to the owner"
  [ "$(blockdev --getss --getpbsz "$disk" | xargs)" = "512 4096" ] || fail "sizes of blocks"
  mkfs.ext4 -q "$disk"
  mount "$disk" /tmp/mounted
  head -c 12M /dev/urandom >/tmp/data
  dd if=/tmp/data of=/tmp/mounted/one bs=1M oflag=direct status=none
  cp -r /usr/share/common-licenses /tmp/mounted/
  dd if=/tmp/data of=/tmp/mounted/two bs=8k oflag=direct status=none & writer=$!
  ask move
  wait $writer
  says trimmed fstrim -v /tmp/mounted
  [ "$(of_connection address)" = "10.99.0.$(ask owner)" ] || fail "it has not followed the move"
  umount /tmp/mounted
  ends_with 0 e2fsck -fn "$disk"
  mount "$disk" /tmp/mounted
  cmp /tmp/data /tmp/mounted/one
  cmp /tmp/data /tmp/mounted/two
  diff -r /usr/share/common-licenses /tmp/mounted/common-licenses
  umount /tmp/mounted
  passed "ext4 with digests and fstrim, over a move"
  ask grow
  wait_for 'is_zero 0 512; dmesg | grep "Capacity data has changed" >/dev/null'
  ends_with 0 admin -m session --rescan
  wait_for '[ "$(blockdev --getsize64 "$disk")" = $((128 << 20)) ]'
  passed "a new size is announced and seen"
  log_out plain
}

commands() {
  update node plain 'node.conn[0].iscsi.HeaderDigest=None' 'node.conn[0].iscsi.DataDigest=None' node.session.iscsi.InitialR2T=Yes \
    node.session.iscsi.ImmediateData=No node.session.iscsi.MaxBurstLength=65536 node.session.iscsi.FirstBurstLength=4096
  log_in plain
  dd if=/tmp/data of="$disk" bs=1M oflag=direct status=none
  dd if="$disk" bs=1M count=12 iflag=direct status=none | cmp - /tmp/data
  blkdiscard -f -o 4096 -l 2M "$disk" 2>/dev/null
  blkdiscard -f -z -o 4M -l 3M "$disk" 2>/dev/null
  if ! is_zero 4096 2M || ! is_zero 4M 3M || is_zero 0 512 || is_zero 7M 512; then fail "discard and write zeroes"; fi
  head -c 1024 /tmp/data >/tmp/pair
  ends_with 0 sg_compare_and_write --in /tmp/pair --lba 0 "$disk"
  ends_with $miscompare sg_compare_and_write --in /tmp/pair --lba 0 "$disk"
  ends_with 0 sg_reset --device --no-escalate "$disk"
  ends_with 0 sg_reset --target --no-escalate "$disk"
  dd if="$disk" bs=512 count=1 iflag=direct status=none | cmp -n 512 -i 0:512 - /tmp/pair
  passed "data by R2T alone, discard, write zeroes, compare and write, resets"
}

secrets() {
  local auth=node.session.auth hash
  ends_with $not_authenticated admin -m node -I chap --login
  update node chap $auth.authmethod=CHAP $auth.username=guest $auth.password=wrong-secret-56
  ends_with $not_authenticated admin -m node -I chap --login
  update node chap $auth.password=host-secret-12
  log_in chap
  log_out chap
  update node chap $auth.username_in=array $auth.password_in=wrong-secret-56
  ! admin -m node -I chap --login &>/dev/null || fail "the target knows a secret that it has not"
  for hash in MD5 SHA1 SHA256 SHA3-256; do
    update node chap $auth.password_in=array-secret-34 $auth.chap_algs=$hash
    log_in chap
    [ $hash = SHA3-256 ] || log_out chap
  done
  passed "CHAP right and wrong, both ways, with four hashes"
}

reservations() { # DISK DISK
  ends_with 0 sg_persist --out --register --param-sark 0x11 "$1"
  ends_with 0 sg_persist --out --register --param-sark 0x22 "$2"
  ends_with 0 sg_persist --out --reserve --param-rk 0x11 --prout-type 1 "$1"
  ends_with $conflict sg_write_same --lba 0 --num 1 "$2"
  ask move
  for each in "$1" "$2"; do dd if="$each" of=/dev/null bs=4k count=1 iflag=direct status=none; done
  says 'Key=0x11' sg_persist --read-reservation "$2"
  says 'iqn.2026-01.test:plain' sg_persist --read-full-status "$2"
  ends_with $conflict sg_write_same --lba 0 --num 1 "$2"
  ends_with 0 sg_write_same --lba 0 --num 1 "$1"
  ends_with 0 sg_persist --out --preempt-abort --param-rk 0x22 --param-sark 0x11 --prout-type 1 "$2"
  sg_turs "$1" &>/dev/null || true # takes the unit attention
  ends_with $conflict sg_write_same --lba 0 --num 1 "$1"
  ends_with 0 sg_persist --out --clear --param-rk 0x22 "$2"
  passed "reservations of two hosts, over a move"
}

discovery
file_system
commands
first=$disk
secrets
reservations "$first" "$disk"
echo "refused last: $(ask refused | xargs)"
log_out chap
log_out plain
! dmesg | grep -E 'I/O error, dev sd|EXT4-fs error' || fail "the kernel has seen errors"
