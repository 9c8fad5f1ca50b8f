#!/usr/bin/env bash
# guest_kvm.sh: sp-kvm(7) with Debian's QEMU and libvirt. An emulated guest verifies its writes (guest_kvm_load.cc) while sp-block is killed and the guest
# migrates between two hosts. Node 1 has two threads. With sockets, node 2 has no block devices. Needs root, and Linux 6.16 if the devices are ublk devices.
#   DISK=device|socket  the kind of disk (both, one after the other)
#   KILLS=N             kills of sp-block at random moments (8); up to half of them are during migrations
#   MIGRATIONS=N        live migrations (4)
#   SEED=N              repeats the random choices of a run, but not its timing
#   GUEST_CACHE=FOLDER  the kernel is kept in FOLDER-kernel, which may be deleted (BUILD/guest)
#   LOGS=FOLDER         gets a copy of all logs
# shellcheck disable=SC1091,SC2154,SC2016 # what the sourced files set; wait_for and the guest expand their words
set -euo pipefail
umask 022
case ${DISK:-} in
  '') DISK=device "$0"; DISK=socket exec "$0" ;;
  device | socket) ;;
  *) echo "guest_kvm: DISK is device or socket" >&2; exit 2 ;;
esac
[ "$(id -u)" -eq 0 ] || { echo "guest_kvm: needs root, for namespaces and block devices" >&2; exit 1; }
. "$(dirname "$0")/one_cluster.sh"
. "$root/tests/system/guest_kvm_hosts.sh"
"$root/packaging/deps.sh" --for demo qemu-system-x86 libvirt-daemon libvirt-daemon-driver-qemu libvirt-clients busybox-static cpio

kills=${KILLS:-8} migrations=${MIGRATIONS:-4} seed=${SEED:-$RANDOM}
# shellcheck disable=SC2034 # of wait_for
looks=2400
RANDOM=$seed
echo "guest_kvm: DISK=$DISK KILLS=$kills MIGRATIONS=$migrations SEED=$seed"
host=1 volume=web stalled='' killed=0 migrated=0 migration_ms=1000 source_kills=0 target_kills=0

leave() {
  [ "$status" -eq 0 ] || echo "guest_kvm: failed after $killed kills and $migrated migrations, with DISK=$DISK SEED=$seed" >&2
  [ -z "$stalled" ] || kill -CONT "$stalled"
  [ -z "${LOGS:-}" ] || install -Dm 644 -t "$LOGS/$DISK" "$dir"/*.log "$dir"/cluster/log/*.log
  # A QEMU with open requests on a device cannot end while sp-block is down.
  cluster start all >/dev/null 2>&1
  stop_hosts
}
now_ms() { date +%s%3N; }
random_pause() { sleep "$((RANDOM % $1))e-3"; } # longest, in ms
logged() { cat "$dir"/cluster/log/block[12].log | grep -c "$1" || true; }
kill_block() { cluster kill "$1" --only block; }
guest_has() { guest "$1" && [ "$answer" = "$2" ]; }
expect() { guest_has "$@" || fail "in the guest, '$1' prints '$answer' and not '$2'"; }

# One round may have been under way already, and another on its way through the console.
guest_works() {
  local goal=$(($(printed '^round') + 3))
  wait_for "is_healthy; [ \"\$(printed ^round)\" -ge $goal ]"
  [ "$DISK" = device ] || [ "$(logged 'virtual machine connected')" -eq $((1 + migrated)) ] || fail "QEMU had to connect again"
}

set_up() {
  local first='block_threads = 2' second='' option=(--device) node
  cluster up --nodes 3 --disks 1 --size 512M --memory >/dev/null
  if [ "$DISK" = socket ]; then
    first+="\nvhost_group = \"disk\"\nvhost_dir = \"$dir/v1\""
    second="\nblock_devices = false\nvhost_group = \"disk\"\nvhost_dir = \"$dir/v2\""
    option=()
    start_hosts nobody "$dir/v1-byid" "$dir/v2-byid"
  else
    start_hosts root "$dir/dev-byid" "$dir/dev-node2-byid"
  fi
  sed -i -e "s|^\[node.1\]|&\n$first|" -e "s|^\[node.2\]|&$second|" "$SP_CONFIG"
  for node in 1 2; do cluster stop $node --only block; cluster start $node; done
  sp-status --wait healthy --timeout 60s >/dev/null
  # The idle volume occupies the first thread. The limit keeps requests open, although the guest is slow.
  sp-volume create idle --size 4M --template demo >/dev/null
  sp-volume create "$volume" --size 32M --template demo --iops 300 --tag serial=kvm-test >/dev/null
  sp-attach idle >/dev/null
  sp-attach "$volume" >/dev/null
  disk_xml=$(sp-attach "$volume" --libvirt vda "${option[@]}")
}

boot() {
  domain_xml "$disk_xml" >"$dir/guest.xml"
  on 1 create "$dir/guest.xml"
  wait_for 'is_healthy; grep -aq ^booted "$console"'
  expect 'cat serial' kvm-test
  expect 'ls mq' '0 1'
  expect 'cat queue/logical_block_size queue/physical_block_size' '512 4096'
  guest 'guest_kvm_load /dev/vda >/dev/console & load=$!'
  guest_works
}

kill_under_load() {
  local taken_over
  taken_over=$(logged 'virtual machine taken over')
  # A stalled server leaves writes half done, and lets other requests overtake them.
  if ((RANDOM % 2)); then
    read -r stalled <"$dir/cluster/run/serve$((1 + RANDOM % 3)).pid"
    kill -STOP "$stalled"
  fi
  random_pause 200
  kill_block "$host"
  [ -z "$stalled" ] || kill -CONT "$stalled"
  stalled='' killed=$((killed + 1))
  cluster start "$host"
  guest_works
  [ "$DISK" = device ] || [ "$(logged 'virtual machine taken over')" -gt "$taken_over" ] || fail "sp-block has not taken the connection over"
}

migrate() { # most kills
  local target=$((3 - host)) count=$1 started_ms job victim i
  sp-attach "$volume" --client $target --shared >/dev/null
  started_ms=$(now_ms)
  on "$host" migrate --live guest "$(uri $target)" --migrateuri "unix://$dir/migration/$migrated" --bandwidth 100 >"$dir/migrate.log" 2>&1 &
  job=$!
  for ((i = 0; i < count; i++)); do
    random_pause $((migration_ms / count + 1))
    kill -0 $job 2>/dev/null || break
    victim=$((1 + RANDOM % 2))
    kill_block $victim
    if [ $victim -eq "$host" ]; then ((++source_kills)); else ((++target_kills)); fi
    ((++killed))
    random_pause 500
    cluster start $victim
  done
  wait $job || fail "the migration has failed: $(cat "$dir/migrate.log")"
  [ "$count" -gt 0 ] || migration_ms=$(($(now_ms) - started_ms))
  sp-attach "$volume" --client "$host" --detach >/dev/null
  host=$target migrated=$((migrated + 1))
  guest_works
}

kills_and_migrations() {
  local due
  while [ "$migrated" -lt "$migrations" ]; do
    due=$((kills * (migrated + 1) / migrations))
    # Every tenth migration is undisturbed, and measures how long one takes.
    migrate $((migrated % 10 == 0 ? 0 : (due - killed + 1) / 2))
    while [ "$killed" -lt $due ]; do kill_under_load; done
  done
  while [ "$killed" -lt "$kills" ]; do kill_under_load; done
}

guest_sees_size() { # MiB
  if [ "$DISK" = device ]; then
    wait_for "[ \"\$(blockdev --getsize64 '$(link)')\" -eq $(($1 << 20)) ]"
    on "$host" blockresize guest vda "$1MiB" >/dev/null
  fi
  wait_for "guest_has 'cat size' $(($1 << 11))"
  guest "dd if=/dev/zero of=/dev/vda bs=4k count=1 seek=$((($1 << 8) - 1)) oflag=direct"
}
link() {
  case $DISK$host in
    device1) echo "$dir/dev/$volume" ;;
    device2) echo "$dir/dev-node2/$volume" ;;
    *) echo "$dir/v$host/$volume" ;;
  esac
}
resize() {
  sp-volume resize "$volume" 48M >/dev/null
  guest_sees_size 48
  kill_block "$host"
  sp-volume resize "$volume" 64M >/dev/null
  cluster start "$host"
  guest_sees_size 64
  guest_works
}

discard() {
  local nonzero_bytes='dd if=/dev/vda bs=1M skip=20 count=1 iflag=direct 2>/dev/null | tr -d "\000" | wc -c'
  guest 'tr "\000" x </dev/zero | dd of=/dev/vda bs=1M seek=20 count=1 iflag=fullblock oflag=direct'
  expect "$nonzero_bytes" $((1 << 20))
  guest "blkdiscard -o $((20 << 20)) -l $((768 << 10)) /dev/vda"
  expect "$nonzero_bytes" $((256 << 10))
}

pause_and_resume() {
  on "$host" suspend guest
  kill_block "$host"
  cluster start "$host"
  on "$host" resume guest
  guest_works
}

rename_volume() {
  sp-volume rename "$volume" renamed >/dev/null
  volume=renamed
  wait_for '[ -e "$(link)" ]'
  guest_works
}

detach_is_refused() {
  local code=0
  sp-attach "$volume" --client "$host" --detach --timeout 2s >"$dir/detach.log" 2>&1 || code=$?
  [ $code -eq 6 ] || fail "the detach of a volume in use exits with $code"
  guest_works
  sp-attach "$volume" --client "$host" >/dev/null
}

# The XML of a device has error_policy='stop'.
take_by_force() {
  local write='dd if=/bin/busybox of=/dev/vda bs=1M count=1 oflag=direct'
  guest "dmesg -n 1; $write seek=24"
  sp-attach "$volume" --client 3 --force >/dev/null
  if [ "$DISK" = device ]; then
    echo "0 $write seek=25" 1<>"$dir/serial.in"
    wait_for '[ "$(on "$host" domstate guest --reason)" = "paused (I/O error)" ]'
  else
    guest "$write seek=25 2>&1 | grep 'Input/output error'"
    # Neither a restart nor a new attachment lets the guest write again.
    kill_block "$host"
    cluster start "$host"
    sp-attach "$volume" --client "$host" --shared >/dev/null
    guest "$write seek=25 2>&1 | grep 'Input/output error'"
  fi
  cmp -n 1M -i 24M:0 "$dir/dev-node3/$volume" /bin/busybox || fail "the new owner does not see the last write"
  cmp -n 1M -i 25M:0 "$dir/dev-node3/$volume" /dev/zero || fail "a fenced guest has written to the volume"
}

set_up
boot
resize
discard
pause_and_resume
rename_volume
detach_is_refused
kills_and_migrations
guest 'kill $load; wait $load'
take_by_force
on "$host" destroy guest
echo "guest_kvm: $DISK: $(grep -a ^verified "$console"), $migrated migrations, $killed kills" \
  "($source_kills on the source and $target_kills on the target of a migration), $SECONDS s"
