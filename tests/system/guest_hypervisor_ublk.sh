# shellcheck shell=bash
# A part of guest_hypervisor.sh: a quiet ublk device releases its buffers, and nbd replaces a refused device.
# shellcheck disable=SC2016,SC2154 # wait_for expands its words; what guest_hypervisor_host.sh sets
locked_kib() { awk '$1 == "Locked:" { print $2 }' "/proc/$pid/smaps_rollup"; }
write_data() { dd if="$dir/data" of=/dev/storpool/quiet bs=4M seek="$1" oflag=direct status=none; }

start_block block_way ublk
attach quiet
head -c 4M /dev/urandom >"$dir/data"

step "a quiet device releases its buffers"
write_data 0
# shellcheck disable=SC2034
before=$(locked_kib)
wait_for 'sleep 1; (($(locked_kib) < before - 3000))'

step "a write that arrives during the release is stored"
strace -f -p "$pid" -o "$dir/calls" -e trace=madvise -e inject=madvise:delay_enter=2s 2>"$dir/strace.log" &
wait_for 'grep -q attached "$dir/strace.log"'
dd if=/dev/storpool/quiet of=/dev/null count=1 iflag=direct status=none
wait_for 'grep -q DONTNEED_LOCKED "$dir/calls"'
write_data 1
kill $!
wait $! || true
dd if=/dev/storpool/quiet bs=4M count=2 iflag=direct status=none | cmp - <(cat "$dir/data" "$dir/data")

# This kernel does not apply ublks_max to root, so strace gives the answer of an older one.
step "a volume uses nbd if the kernel refuses another ublk device"
strace -f -p "$pid" -o /dev/null -P /dev/ublk-control -e trace=openat -e inject=openat:error=EACCES 2>"$dir/refusal.log" &
wait_for 'grep -qs attached "$dir/refusal.log"'
attach extra
kill $!
[[ $(readlink /dev/storpool/extra) == /dev/nbd* ]] || fail "the volume does not use nbd"
grep -q ublks_max "$dir/block.log" || fail "the log does not name the limit"
dd if=/dev/storpool/extra of=/dev/null count=1 iflag=direct status=none
