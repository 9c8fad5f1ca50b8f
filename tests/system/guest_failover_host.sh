#!/usr/bin/env bash
# The guest's side of guest_machine.sh: it runs /share/ask/1, 2, ... as they appear, each with the functions below, and leaves output and exit code beside.
set -uo pipefail
ip addr add 10.99.0.20/24 dev eth0
ln -sfn /proc/self/fd /dev/fd
tar -xf /share/initiators.tar -C / --keep-directory-symlink
mkdir -p /etc/nvme /etc/iscsi /run/lock/iscsi
echo 5b1e7d00-0000-4000-8000-000000000026 >/etc/nvme/hostid
echo "nqn.2014-08.org.nvmexpress:uuid:$(cat /etc/nvme/hostid)" >/etc/nvme/hostnqn
echo InitiatorName=iqn.2026-01.test:guest >/etc/iscsi/initiatorname.iscsi
iscsid --foreground >/share/iscsid.log 2>&1 &
mkfifo /run/never
exec 9<>/run/never
pause() { read -rt "$1" -u 9 || true; } # without a process, which is dear here
await() { local end=$((SECONDS + 90)); until eval "$1"; do [ "$SECONDS" -lt "$end" ] || { echo "never true: $1"; return 1; }; pause 0.1; done; }

# The disk of this size, in MiB.
disk_of() {
  local disk
  for disk in /sys/block/{sd*,nvme*}; do
    [ -b "/dev/${disk##*/}" ] && [ "$(<"$disk/size")" -eq $(($1 * 2048)) ] && raw=${disk##*/} && return
  done
  return 1
}
paths_are_up() { ! grep -qsvx 'live\|LOGGED_IN' /sys/class/nvme/*/state /sys/class/iscsi_session/*/state; }
writes() { read -r _ _ _ _ count _ <"/sys/block/$raw/stat"; }
goes_on() { writes; await "writes; [ \$count -gt $((count + 50)) ]"; }

begin_writes() {
  await paths_are_up || return
  fio --name=gap --filename="/dev/$raw" --rw=randwrite --bs=4k --direct=1 --ioengine=psync --thinktime=5ms --time_based --runtime=1h --thread \
    --output-format=terse --output=/run/gap >/dev/null 2>&1 &
  writer=$!
  goes_on
}
# Prints the longest time that a write took, in microseconds: field 80 of fio's terse output. Field 5 is its error.
end_writes() {
  goes_on || return
  kill -INT "$writer"
  wait "$writer"
  awk -F';' '$1 == 3 && $5 == 0 { print $80; found = 1 } END { exit !found }' /run/gap
}

# 32 files are written over in turn, each made durable; their sums are kept in memory.
begin_files() {
  rm -rf /run/sums /run/enough
  mkdir /run/sums
  (
    n=0
    until [ -e /run/enough ]; do
      dd if=/dev/urandom of=/run/file bs=96k count=1 status=none
      dd if=/run/file of="/mnt/$((n % 32))" bs=96k conv=fsync,notrunc status=none || exit 1
      sum=$(md5sum </run/file)
      echo "${sum%% *}  /mnt/$((n % 32))" >"/run/sums/$((n % 32))"
      n=$((n + 1))
      echo "$n" >/run/files
      pause 0.2
    done
  ) >/share/files.log 2>&1 &
  filer=$!
}
end_files() {
  local device
  touch /run/enough
  wait "$filer" || { echo "a file could not be written"; return 1; }
  device=$(findmnt -no SOURCE /mnt)
  umount /mnt && blockdev --flushbufs "$device" && e2fsck -fn "$device" && mount -o ro "$device" /mnt &&
    cat /run/sums/* | md5sum --check --quiet && umount /mnt || return
  ! dmesg | grep -E 'I/O error, dev (sd|nvme[0-9]+n)|EXT4-fs error' && echo "$(</run/files)"
}

for ((asked = 1; ; asked++)); do
  until [ -e "/share/ask/$asked" ]; do pause 0.1; done
  # shellcheck disable=SC1090
  . "/share/ask/$asked" >"/share/ask/$asked.out" 2>&1 <"/share/ask/$asked.in"
  echo $? >"/share/ask/$asked.code"
done
