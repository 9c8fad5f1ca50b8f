#!/usr/bin/env bash
# The half of guest_nvmf.sh that runs inside the virtual machine, as root: the kernel's NVMe/TCP host and nvme-cli against our target.
# shellcheck disable=SC1091,SC2154 # what guest_asks.sh sets
set -Eeuo pipefail
. /share/guest_asks.sh
fail() { echo "FAILED: $*"; dmesg | tail -n 30; exit 1; }
trap 'fail "line $LINENO"' ERR
wait_for() { for _ in $(seq 300); do if eval "$1"; then return 0; fi; sleep 0.1; done; fail "never true: $1"; }
passed() { echo "ok ${SECONDS}s: $*"; }
says() { # PATTERN COMMAND...
  local said
  said=$("${@:2}" 2>&1 || true)
  grep -qE -- "$1" <<<"$said" || fail "${*:2} does not say '$1': $said"
}

disk='' one=11111111-1111-4111-8111-111111111111 two=22222222-2222-4222-8222-222222222222
name_of() { echo "nqn.2014-08.org.nvmexpress:uuid:$1"; }
fabric() { timeout 60 nvme "$1" -t tcp -a "$target_ip" -s "$2" --hostnqn "$(name_of "$3")" --hostid "$3" "${@:4}"; } # VERB PORT HOST
connect() { fabric connect "$1" "$2" -n "$subsystem" "${@:3}"; }
find_disk() { wait_for 'disk=$(compgen -G "/dev/nvme[0-9]n[0-9]") && [ "$(blockdev --getsize64 "$disk" 2>/dev/null)" -gt 0 ]'; }
disconnect() { timeout 30 nvme disconnect -n "$subsystem" >/dev/null; }
is_zero() { cmp -s -n "$2" -i "$1:0" /tmp/read /dev/zero; }
ana_states() { cat /sys/class/nvme/nvme*/nvme*n*/ana_state | xargs; }

read -r subsystem first second <<<"$(ask describe)"
ask admit "$(name_of $one)"
ask second_path

discovery() {
  fabric discover "$first" $one >/tmp/found
  says "subnqn: +$subsystem" cat /tmp/found
  says "trsvcid: +$second" cat /tmp/found
  ! fabric discover "$first" $two &>/dev/null || fail "a stranger may discover"
  ! connect "$first" $two &>/dev/null || fail "a stranger may connect"
  passed discovery
}

file_system() {
  connect "$first" $one --hdr-digest --data-digest
  connect "$second" $one --disable-sqflow
  find_disk
  [ "$(blockdev --getss --getpbsz "$disk" | xargs)" = "512 4096" ] || fail "sizes of blocks"
  wait_for '[ "$(ana_states)" = "optimized inaccessible" ]'
  mkfs.ext4 -q "$disk"
  mkdir /tmp/mounted
  mount "$disk" /tmp/mounted
  head -c 8M /dev/urandom >/tmp/data
  dd if=/tmp/data of=/tmp/mounted/one bs=1M oflag=direct status=none
  cp -r /usr/share/common-licenses /tmp/mounted/
  dd if=/tmp/data of=/tmp/mounted/two bs=16k oflag=direct status=none & writer=$!
  ask move
  wait_for '[ "$(ana_states)" = "inaccessible optimized" ]'
  wait $writer
  umount /tmp/mounted
  e2fsck -fn "$disk" &>/dev/null
  mount "$disk" /tmp/mounted
  cmp /tmp/data /tmp/mounted/one
  cmp /tmp/data /tmp/mounted/two
  diff -r /usr/share/common-licenses /tmp/mounted/common-licenses
  umount /tmp/mounted
  passed "ext4 with digests and without flow control, over a move"
  ask move
  wait_for '[ "$(ana_states)" = "optimized inaccessible" ]'
  ask grow
  wait_for '[ "$(blockdev --getsize64 "$disk")" = $((128 << 20)) ]'
  passed "a new size is seen"
}

commands() {
  dd if=/tmp/data of="$disk" bs=1M oflag=direct status=none
  blkdiscard -f -o 512 -l 2M "$disk" 2>/dev/null
  blkdiscard -f -z -o 4M -l 3M "$disk" 2>/dev/null
  dd if="$disk" of=/tmp/read bs=1M count=8 iflag=direct status=none
  is_zero 512 2M && is_zero 4M 3M && ! is_zero 0 512 && ! is_zero 7M 512 || fail "discard and write zeroes"
  says Success nvme compare "$disk" -s 0 -c 0 -z 512 -d /tmp/data
  says "Compare Failure" nvme compare "$disk" -s 1 -c 0 -z 512 -d /tmp/data
  says Success nvme verify "$disk" -s 0 -c 8191
  says "LBA Out of Range" nvme verify "$disk" -s 262144 -c 0
  says optimized nvme ana-log /dev/nvme0
  for verb in smart-log fw-log error-log effects-log; do nvme $verb /dev/nvme0 >/dev/null; done
  timeout 30 nvme reset /dev/nvme0
  cmp -n 512 /tmp/data "$disk"
  disconnect
  passed "discard, write zeroes, compare, verify, log pages, reset"
}

reservations() {
  ask admit "$(name_of $two)"
  connect "$first" $one
  # nvme-cli 2.3 connects no second host to the same portal.
  echo "transport=tcp,traddr=$target_ip,trsvcid=$first,nqn=$subsystem,hostnqn=$(name_of $two),hostid=$two" >/dev/nvme-fabrics
  find_disk
  local nsid by_one by_two
  nsid=$(cat "/sys/block/${disk#/dev/}/nsid")
  by_one=(/dev/nvme0 -n "$nsid") by_two=(/dev/nvme1 -n "$nsid")
  nvme resv-register "${by_one[@]}" --nrkey 17 --rrega 0 >/dev/null
  nvme resv-register "${by_two[@]}" --nrkey 34 --rrega 0 >/dev/null
  nvme resv-acquire "${by_one[@]}" --crkey 17 --rtype 1 --racqa 0 >/dev/null
  says 'regctl +: 2' nvme resv-report "${by_two[@]}" --eds
  says "Reservation Conflict" nvme io-passthru "${by_two[@]}" --opcode 8
  nvme resv-acquire "${by_two[@]}" --crkey 34 --prkey 17 --rtype 1 --racqa 2 >/dev/null
  says "Reservation Conflict" nvme io-passthru "${by_one[@]}" --opcode 8
  says 'Page Type\s+: 1 ' nvme resv-notif-log /dev/nvme0 # preempted; nvme-cli 2.3 gives the types wrong names
  nvme resv-release "${by_two[@]}" --crkey 34 --rrela 1 >/dev/null
  says 'regctl +: 0' nvme resv-report "${by_one[@]}" --eds
  disconnect
  passed reservations
}

secrets() {
  local own other wrong
  own=$(nvme gen-dhchap-key --hmac 1 --nqn "$(name_of $one)")
  other=$(nvme gen-dhchap-key --hmac 3 --nqn "$subsystem")
  wrong=$(nvme gen-dhchap-key --hmac 0 --nqn "$subsystem")
  ask secrets "$(name_of $one)" "$own" "$other"
  wait_for '! connect "$first" $one &>/dev/null || { disconnect; false; }'
  ! connect "$first" $one -S "$wrong" &>/dev/null || fail "a wrong secret is taken"
  ! connect "$first" $one -S "$own" -C "$wrong" &>/dev/null || fail "the target knows a secret that it has not"
  dmesg -C
  connect "$first" $one -S "$own"
  says 'authenticated with hash hmac\(sha256\) dhgroup ffdhe2048' dmesg
  disconnect
  connect "$first" $one -S "$own" -C "$other"
  says 'controller authenticated' dmesg
  find_disk
  echo "$own" >/sys/class/nvme/nvme0/dhchap_secret # once more, on queues that are live
  wait_for '[ "$(dmesg | grep -c "controller authenticated")" = 2 ]'
  cmp -n 512 /tmp/data "$disk"
  disconnect
  passed "secrets right and wrong, both ways"
}

discovery
file_system
commands
reservations
secrets
