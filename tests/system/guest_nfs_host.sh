#!/usr/bin/env bash
# What runs in the virtual machine of guest_nfs.sh. All the time it has a file open and locked, writes 4 KiB after 4 KiB to another one, and copies files.
set -euo pipefail
# shellcheck source=tests/system/guest_asks.sh
. /share/guest_asks.sh
fail() { echo "guest_nfs_host: $*" >&2; dmesg | tail -n 20; exit 1; }
now_ms() { echo $((${EPOCHREALTIME/./} / 1000)); }
home=/mnt/home

ip addr add 10.99.0.9/24 dev eth0
bash /share/mount.sh
exec 9<>$home/locked
flock 9
chmod 666 $home/locked

# Unstable writes, and an open for each file. Notes when each copy has ended.
copy() {
  local n
  for ((n = 0; ; n++)); do
    [ ! -e /tmp/enough ] || return 0
    head -c 200000 /dev/urandom >/tmp/file
    cp /tmp/file "$home/$1-$n"
    echo "$(md5sum </tmp/file | cut -d' ' -f1)  $home/$1-$n" >>/tmp/sums
    now_ms >>/tmp/copied
    sleep 0.1
  done
}
goes_on() { # until three more files are copied
  local count
  count=$(wc -l </tmp/copied)
  until [ "$(wc -l </tmp/copied)" -ge $((count + 3)) ]; do
    kill -0 "$copier" || fail "a copy has failed"
    sleep 0.1
  done
}

event() { # request, title
  local writer copier gap opens
  [ "$1" = wake ] || ask settle
  rm -f /tmp/enough $home/blocks
  : >/tmp/copied
  fio --name=w --filename=$home/blocks --size=1M --rw=write --bs=4k --direct=1 --fallocate=none --time_based --runtime=300 --thinktime=10ms --thread \
    --output-format=json --output=/tmp/fio.json 9>&- >/dev/null 2>&1 &
  writer=$!
  copy "$1" 9>&- &
  copier=$!
  until [ -s $home/blocks ]; do sleep 0.2; done
  goes_on
  ask "$1" || fail "$2: it could not be brought about"
  goes_on
  echo "$1" | dd oflag=dsync status=none >&9 || fail "$2: the open file, or its lock, is lost"
  [ "$(ask lock)" = "error 10010" ] || fail "$2: another client is not refused the lock"
  ! flock -n $home/locked true 9>&- || fail "$2: another process has got the lock"
  touch /tmp/enough
  wait "$copier" || fail "$2: a copy has failed"
  kill -INT "$writer"
  wait "$writer" || true
  gap=$(sed -n '/^{/,$p' /tmp/fio.json | jq -e '.jobs[0] | select(.error == 0) | .write.clat_ns.max / 1e7 | round / 100') || fail "$2: a write has failed"
  opens=$(awk 'NR > 1 && $1 - last > most { most = $1 - last } { last = $1 } END { print most / 1000 }' /tmp/copied)
  printf '%-40s %8.2f %10.2f\n' "$2" "$gap" "$opens"
}

printf '%-40s %8s %10s\n' "NFS 4.1: longest wait in seconds" "write" "new file"
event move "planned move"
event kill_ganesha "ganesha killed"
event kill_service "sp-nfs killed"
ask start_service
event silence "node silent"
event wake "that node wakes up"

exec 9>&-
[ -z "$(ask lock)" ] || fail "the lock is not free again"
umount $home
bash /share/mount.sh >/dev/null
[ "$(xargs <$home/locked)" = "move kill_ganesha kill_service silence wake" ] || fail "the locked file has: $(cat $home/locked)"
md5sum --quiet -c /tmp/sums || fail "files differ"
echo "$(wc -l </tmp/sums) files have their checksums"
umount $home
! dmesg | grep -iE 'lost [0-9]+ locks|stale|reclaim failed' || fail "the kernel complains"
