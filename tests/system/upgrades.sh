# shellcheck shell=bash
# shellcheck disable=SC2016,SC2034,SC2154 # what one_cluster.sh sets and evaluates, and what tests use
# upgrades.sh, to be sourced after one_cluster.sh: what tests of upgrades share. They compare contents, read the formats of disks, and run a load that
# remembers each acknowledged write.

newest_level=$(sed -nE 's/.*feature_level_newest = ([0-9]+).*/\1/p' "$root/lib/platform/base/versions.h")
least_level=$(sed -nE 's/.*feature_level_least = ([0-9]+).*/\1/p' "$root/lib/platform/base/versions.h")
newest_minor=$(sed -nE 's/.*disk_minor_newest = ([0-9]+).*/\1/p' "$root/lib/platform/base/versions.h")

# A cluster that was off for long, and has anything with a date, warns for an hour that its clocks have leapt. No other warning passes.
is_healthy() {
  { sp-status --json --timeout 5s 2>&1 || true; } >"$dir/status.log"
  jq -e '.cluster.quorum and all(.warnings[]; .severity == "note" or .code == "CLOCK-WRONG")' "$dir/status.log" >/dev/null 2>&1
}
healthy() {
  local deadline=$((SECONDS + 120))
  until is_healthy; do
    [ "$SECONDS" -lt "$deadline" ] || fail "the cluster does not become healthy"
    sleep 0.1
  done
}
level() { { sp-status --json || true; } | jq .cluster.featureLevel; }
sum_of() { sp-volume export "$1" - --timeout 60s | sha256sum | cut -c1-64; } # volume or snapshot

# Every volume and snapshot with the sum of its content, except the volume of the load.
contents() {
  { sp-volume list --format=tsv --no-header | cut -f1; sp-snap list --format=tsv --no-header | cut -f1; } | grep -vx load | sort |
    while read -r each; do printf '%s %s\n' "$(sum_of "$each")" "$each"; done
}

# The minor versions in both superblocks of these disks, each once: sp-disk-format(5).
minors() { # file...
  local disk
  for disk in "$@"; do
    od -An -tu4 -j36 -N4 "$disk"
    od -An -tu4 -j$(($(stat -c %s "$disk") - 4096 + 36)) -N4 "$disk"
  done | tr -d ' ' | sort -u | paste -sd' '
}

# Puts a cluster of tests/data in the place of the test's own.
kept=$dir/cluster
unpack() { # archive
  rm -rf "$kept"
  tar -C "$dir" --sparse -xf "$1"
  sed -i "s,$(cat "$kept/was_at"),$kept," "$SP_CONFIG"
  sed -i "s,^block_dir = .*/,block_dir = \"$dir/," "$SP_CONFIG"
  mkdir -p "$kept"/{run,log}
  disks=("$kept"/disks/*)
  old_minor=$(minors "${disks[@]}")
}

# A disk knows its journal by the path that it had before it was unpacked.
with_journal() { # disk, command...
  local journal=$kept/journal${1##*/} options=()
  [ ! -e "$journal" ] || options=(--journal "$journal")
  "${@:2}" "${options[@]}" "$1"
}

# What copies and parity say of each other, and what the disks hold. Stops the cluster.
check_and_stop() { # options of sp-disk-check...
  local disk
  looks=20 wait_for 'sp-compare --json >"$dir/compare.log"' # copies differ for a moment while they are given back
  cluster stop all
  for disk in "$dir"/cluster/disks/*; do with_journal "$disk" sp-disk-check "$@" >"$dir/check.log" || fail "$disk is damaged"; done
}

# --- the load ---------------------------------------------------------------------------------------
# Write number n goes to place n modulo $places of the volume "load", and has a pattern of its own. Each write is of 4 KiB, and follows a read that
# compares the place with the write before. The file `written` has the number of acknowledged writes.
places=64
load_options=(-f raw "nbd+unix:///load?socket=$dir/load.sock")
load_pid='' attach_pid=''
leave() { kill -9 ${load_pid:+"$load_pid"} ${attach_pid:+"$attach_pid"} 2>/dev/null; }

step() { # read or write, number: adds a command of qemu-io to `steps`. Before the first write there are zeros.
  steps+=(-c "$1 -P $(($2 < 0 ? 0 : $2 % 251 + 1)) $((($2 + places) % places * 512))k 4k")
}
written() { cat "$dir/written"; }

create_load() {
  sp-volume create load --size $((places * 512))K --template demo >/dev/null
  echo 0 >"$dir/written"
}
attach_load() {
  rm -f "$dir/load.sock"
  sp-attach load --socket "$dir/load.sock" --force >>"$dir/attach.log" 2>&1 &
  attach_pid=$!
  # The socket is there before the export is.
  looks=1200 wait_for 'qemu-img info "${load_options[@]}" >/dev/null 2>&1'
}
detach_load() {
  kill "$attach_pid"
  wait "$attach_pid" || fail "sp-attach has not ended in order"
  attach_pid=''
}

# Until the file `enough` is there, or an operation fails.
write_on() {
  local from number code=0 steps
  while [ "$code" -eq 0 ] && [ ! -e "$dir/enough" ]; do
    from=$(written) steps=()
    for ((number = from; number < from + places; ++number)); do
      step read $((number - places))
      step write "$number"
    done
    qemu-io "${steps[@]}" "${load_options[@]}" >"$dir/load.log" 2>&1 || code=$?
    echo $((from + $(grep -c '^wrote 4096/4096' "$dir/load.log" || true))) >"$dir/written.new"
    mv "$dir/written.new" "$dir/written"
  done
  return "$code"
}
start_load() {
  rm -f "$dir/enough"
  attach_load
  write_on &
  load_pid=$!
  load_goes_on
}
# Waits until each place was compared and written again.
load_goes_on() {
  local wanted=$(($(written) + 2 * places))
  looks=2400 wait_for "[ \$(written) -ge $wanted ] || ! kill -0 $load_pid 2>/dev/null"
  kill -0 "$load_pid" 2>/dev/null || fail "the load has failed: $(grep -m3 failed "$dir/load.log")"
}
stop_load() {
  touch "$dir/enough"
  wait "$load_pid" || fail "the load has failed: $(grep -m3 failed "$dir/load.log")"
  load_pid=''
  detach_load
}

# All services and the client at once.
kill_everything() {
  # shellcheck disable=SC2046 # one word each
  kill -9 $(cat "$dir"/cluster/run/*.pid) "$attach_pid"
  { wait "$attach_pid" || wait "$load_pid" || true; } 2>/dev/null
  load_pid='' attach_pid=''
  cluster kill all
  ! grep 'Pattern verification failed' "$dir/load.log" >&2 || fail "the load has read what it had not written"
}

# Each place has its last acknowledged write. The one write that may have been open has happened or not; it is counted if it has.
check_load() {
  local number next steps=()
  next=$(written)
  attach_load
  step read "$next"
  if qemu-io "${steps[@]}" "${load_options[@]}" >/dev/null; then echo $((++next)) >"$dir/written"; fi
  steps=()
  for ((number = next - places; number < next; ++number)); do step read "$number"; done
  qemu-io "${steps[@]}" "${load_options[@]}" >"$dir/load.log" 2>&1 || fail "an acknowledged write is missing: $(grep -m3 failed "$dir/load.log")"
  detach_load
}
