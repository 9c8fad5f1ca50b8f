# shellcheck shell=bash
# verified_load.sh, to be sourced: commands for qemu-io that write and verify until $dir/enough exists. The output of qemu-io belongs in $dir/load.log.
# shellcheck disable=SC2154 # dir is the caller's

# Each write is read back, and so is the one that is half a round older: an earlier write that came late would show there.
load() {
  local n=0
  until [ -e "$dir/enough" ] || [ ! -d "$dir" ]; do
    echo "write -P $((n % 251)) $((n % 16 * 4096)) 4k"
    echo "read -q -P $((n % 251)) $((n % 16 * 4096)) 4k"
    [ "$n" -lt 8 ] || echo "read -q -P $(((n - 8) % 251)) $(((n - 8) % 16 * 4096)) 4k"
    n=$((n + 1))
    sleep 0.02
  done
}
written() { grep -c 'wrote 4096/4096' "$dir/load.log" || true; }
