# shellcheck shell=bash
# life_steps.sh, to be sourced after booted_systems.sh: sp-setup under kills, and a verifying load.
# shellcheck disable=SC2016,SC2154 # `on` expands its words; what booted_systems.sh sets
admin=1 # the system on which sp-setup runs

refused() { # exit code, part of the message, command
  must "$admin" "$3; [ \$? -eq $1 ]"
  grep -qF -- "$2" "$dir/said" || fail "$3: $(cat "$dir/said")"
}

# Runs on that system. Kills the command and its children at each line of progress that no earlier run has printed.
kill_at_each_step() {
  local line group code kills=0
  local -A seen=()
  while :; do
    rm -f progress # a dying child may still hold the last one open
    mkfifo progress
    setsid "$@" >progress 2>&1 &
    group=$! code=0
    while read -r line; do
      echo "  $line"
      [[ $line =~ ^sp-setup:\ [a-z]+:\  && $line != *warning:* && $line != *waits:* && -z ${seen[$line]:-} ]] || continue
      seen[$line]=1 kills=$((kills + 1))
      kill -KILL -- "-$group"
      break
    done <progress
    wait "$group" || code=$?
    [ "$code" -eq 137 ] || break
  done 2>/dev/null
  rm progress
  echo "  killed $kills times"
  [[ $code -eq 0 && $kills -gt 0 ]]
}
with_kills() {
  on "$admin" "$(declare -f kill_at_each_step); kill_at_each_step $1" || fail "$1"
  loads_continue
}

# Runs beside a device. It reads each block back at once, and again before it overwrites the block a round later.
verify_forever() { # volume
  local count=0 device=/dev/storpool/$1
  block_is() { [ "$(dd if="$device" bs=4k count=1 skip=$(($1 % 16 * 1024)) iflag=direct status=none)" -eq "$1" ]; }
  while sleep 0.2; do
    [ "$count" -lt 16 ] || block_is $((count - 16))
    printf '%4096d' "$count" | dd of="$device" bs=4k seek=$((count % 16 * 1024)) iflag=fullblock oflag=direct,sync status=none
    block_is "$count"
    echo $((count++)) >>/root/verified
  done
}
loaded=()
start_load() { # system, volume, client
  must "$admin" "sp-volume create $2 --size 64M --template default && sp-attach $2 --client $3"
  { declare -f verify_forever; echo "verify_forever $2"; } >"$dir/root$1/root/load"
  must "$1" 'touch verified && systemd-run --unit load bash -e /root/load'
  loaded+=("$1")
}
loads_continue() {
  local system goal
  for system in "${loaded[@]}"; do
    goal=$(($(wc -l <"$dir/root$system/root/verified") + 16))
    wait_for "must $system 'systemctl is-active load || ! journalctl -u load'; [ \$(wc -l <$dir/root$system/root/verified) -gt $goal ]"
  done
}
