#!/usr/bin/env bash
# sites_bench.sh: sp-replicate between two clusters on this machine, of three nodes and of one, with disks in files of TMPDIR. One large first copy beside
# `sp-snap send | sp-snap receive`, best of three; a run with many volumes that have not changed, beside that pipe for one of them. CPU is that of the sending
# and the receiving command, and of all services of both clusters. Prints Markdown. SIZE_MIB=1024, VOLUMES=1000.
# shellcheck disable=SC1091,SC2154 # what two_sites.sh sets
set -Eeuo pipefail
shopt -s inherit_errexit # a copy that fails must not give a figure
trap 'echo "sites_bench: line $LINENO: $BASH_COMMAND has failed" >&2' ERR
size=${SIZE_MIB:-1024} volumes=${VOLUMES:-1000}
export DISK_SIZE=$((3 * size + 512))M
. "$(dirname "$0")/../system/two_sites.sh"
cd "$dir"

services_cpu() { cat here/run/*.pid there/run/*.pid | sed 's|.*|/proc/&/stat|' | xargs awk -v tick="$(getconf CLK_TCK)" '{ sum += $14 + $15 } END { print sum / tick }'; }
measure() { # command...; prints seconds: in all, of its CPU, of the services' CPU
  local before TIMEFORMAT='%R %U %S'
  before=$(services_cpu)
  { time "$@" >/dev/null 2>>errors; } 2>took
  awk -v services="$(services_cpu)" -v before="$before" '{ printf "%.3f %.2f %.2f\n", $1, $2 + $3, services - before }' took
}
piped() { sp-snap send "${@:2}" | there sp-snap receive "$1"; }
clear_there() { rows there sp-snap list | cut -f1 | xargs -r env "SP_CONFIG=$dir/there/sp.toml" sp-snap delete --yes --now >/dev/null; }
best() { # command...: MiB/s
  for _ in 1 2 3; do
    measure "$@" | awk -v mib="$size" '{ print int(mib / $1) }'
    clear_there
    end=$((SECONDS + 120))
    until [ "$(there sp-volume space --total --json | jq .storedSize)" -eq 0 ]; do
      [ "$SECONDS" -lt "$end" ] || fail "the space of the deleted copy does not come back"
      sleep 0.2
    done
  done | sort -n | tail -n 1
}

sp-volume create large --size "${size}M" --template demo --tag vc-policy=gold >/dev/null
sp-bench large --yes --pattern sequential --reads 0 --block 1M --depth 16 --ramp 0s --time 600s --operations "$size" >/dev/null
sp-vcctl take large >/dev/null
snapshot=$(rows sp-snap list | cut -f1)
pipe=$(best piped copy "$snapshot")
row() { printf '| %s | %d | %d %% |\n' "$1" "$2" "$((100 * $2 / pipe))"; }
echo "| a first copy of $size MiB | MiB/s | of the pipe |"
echo "|---|---|---|"
row 'sp-snap send \| sp-snap receive' "$pipe"
rate=$(best sp-replicate run)
row "sp-replicate run" "$rate"
start_sshd
know there "accept = *\nkey = $(sp-replicate key --json | jq -r .key)"
printf '[site:rome]\nid = %s\naddress = %s\nhost-key = %s\n' "$(id_of there)" "$address" "$(cat host_key.pub)" | sp-replicate site set rome - >/dev/null
rate=$(best sp-replicate run)
row "sp-replicate run through sshd" "$rate"
know here 'accept = *'
sp-snap delete "$snapshot" --yes --now >/dev/null
sp-volume delete large --yes --now >/dev/null

for number in $(seq "$volumes"); do sp-volume create "v$number" --size 10G --template demo --tag vc-policy=gold >/dev/null; done
many() { # what, count, command...
  measure "${@:3}" | awk -v what="$1" -v count="$2" '{ printf "| %s | %.2f | %.2f | %.2f | %.1f |\n", what, $1, $2, $3, 1000 * $1 / count }'
}
echo
echo "| $volumes volumes of 10 GiB | s | CPU of commands, s | CPU of services, s | ms a volume |"
echo "|---|---|---|---|---|"
sp-vcctl run >/dev/null
many "first copies, all empty" "$volumes" sp-replicate run
# Not by faketime(1), which fails where a killed process with its number has left a file in /dev/shm.
LD_PRELOAD=$(echo /usr/lib/*/faketime/libfaketimeMT.so.1) FAKETIME=+16m FAKETIME_DONT_FAKE_MONOTONIC=1 sp-vcctl run >/dev/null
many "a new point of each, unchanged" "$volumes" sp-replicate run
same "$(rows there sp-snap list | wc -l)" $((2 * volumes)) "snapshots that have arrived"
many "nothing to send" "$volumes" sp-replicate run
mapfile -t both < <(rows sp-snap list v1 | cut -f1)
piped one "${both[0]}" >/dev/null
many 'one of them by sp-snap send \| sp-snap receive' 1 piped two "${both[1]}" --from "${both[0]}"
