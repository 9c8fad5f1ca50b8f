# shellcheck shell=bash
# A part of guest_hypervisor.sh: a quiet ublk device releases its buffers.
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
dd if=/dev/storpool/quiet bs=4M count=2 iflag=direct status=none | cmp - <(cat "$dir/data" "$dir/data")
