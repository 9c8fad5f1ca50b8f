#!/usr/bin/env bash
# state_bench.sh [ROWS]: what the copy of the agreed state costs a server with DISKS (4) disks, in a cluster with ROWS (100000) volumes and snapshots that have the names
# and tags of a cloud. Prints rows for docs/performance.md, and ends with 1 when a figure misses its bound.
# A turn is the time between two calls of io_uring (longest_turn.py). The bound is on the server's CPU time: other load on the machine makes the wall clock's longer.
# shellcheck disable=SC1091,SC2034,SC2154 # what three_servers.sh has
set -euo pipefail
place=${place:-${TMPDIR:-/var/tmp}} # not in memory: there the kernel counts no written bytes
. "$(dirname "$0")/three_servers.sh"
rows=${1:-100000} disks=${DISKS:-4} seconds=${SECONDS_EACH:-30}

mkdir -p "$work/cluster/state" "$work/cluster/run"
(umask 077 && openssl rand -hex 32 >"$work/cluster/key" && openssl rand -hex 16 >"$work/cluster/token")
cat >"$SP_CONFIG" <<END
[cluster]
name = "bench"
id = "$(openssl rand -hex 8)"
key_file = "$work/cluster/key"
[api]
token_file = "$work/cluster/token"
port = $((port + 1))
[node.1]
name = "n1"
address = "127.0.0.1"
beacon_port = $port
mgmt = true
state_dir = "$work/cluster/state"
[node.1.server.1]
port = $((port + 11))
disks = [$(seq -s, -f "\"$work/disk%g\"" "$disks")]
END
for disk in $(seq "$disks"); do sp-disk-init --id "$disk" --size 64G --sparse "$work/disk$disk" >/dev/null; done
pids=()
trap 'kill -9 "${pids[@]}" 2>/dev/null || true; wait 2>/dev/null; rm -rf "$work"' EXIT
launch() {
  "$@" >>"$work/$1.log" 2>&1 </dev/null &
  pids+=($!)
}
launch sp-beacon --bootstrap
launch sp-mgmt
launch sp-serve
server=${pids[-1]}
for _ in $(seq 300); do
  # shellcheck disable=SC2046 # one word for each disk
  if sp-placement add all $(seq "$disks") >/dev/null 2>&1; then break; fi
  sleep 0.2
done
sp-template create demo --place-all all --copies 1 --min-copies 1 >/dev/null
sp-status --wait healthy --timeout 120s >/dev/null

load() { python3 "$root/tests/bench/state_load.py" "$((port + 1))" "$work/cluster/token" "$@"; }
written() { awk '$1 == "write_bytes:" { print $2 }' "/proc/$server/io"; }
# Sets cpu_ms and wall_ms (of the longest turns), bytes (written to one disk) and took_ms.
measure() { # command...
  local from tracer
  python3 "$root/tests/bench/longest_turn.py" "$server" >"$work/turn" &
  tracer=$!
  sleep 2
  bytes=$(written) from=$(now_us)
  "$@"
  took_ms=$((($(now_us) - from) / 1000))
  sleep 3
  bytes=$((($(written) - bytes) / disks))
  kill "$tracer"
  wait "$tracer"
  read -r cpu_ms wall_ms <"$work/turn"
}

load fill "$rows"
sp-state save "$work/saved"
state=$(stat -c %s "$work/saved")
sleep 15 # for a whole copy that the filling has made due

measure load create "$seconds"
create_cpu_ms=$cpu_ms create_wall_ms=$wall_ms
# A whole copy that falls into these seconds would be counted twice. The next one is far off then.
[ "$bytes" -lt $((state / 2)) ] || measure load create "$seconds"
# A whole copy follows a journal as large as itself, unless the homes are nearly full.
daily_mb=$((2 * bytes * 86400 / took_ms / 1000))
# Changes as large as the state, twice over: whole copies are encoded and written meanwhile.
measure load retag $((2 * state))
ratio=$(awk -v bytes="$bytes" -v state="$state" 'BEGIN { printf "%.1f", bytes / (2 * state) }')

# All processes die as soon as the first write to a new volume is acknowledged.
head -c 1M /dev/zero | tr '\0' '\7' >"$work/newest"
sp-volume create newest --size 1M --template demo >/dev/null
launch sp-attach newest --socket "$work/nbd"
for _ in $(seq 600); do
  if qemu-io -f raw -c 'write -P 7 0 1M' "nbd+unix:///newest?socket=$work/nbd" >/dev/null 2>&1; then break; fi
  sleep 0.1
done
kill -9 "${pids[@]}"
wait 2>/dev/null
found=no
if sp-disk-read newest "$work"/disk* 2>"$work/read.log" | cmp -s - "$work/newest"; then found=yes; fi

echo "| rows | state, kB | longest turn while volumes are created: CPU / wall clock, ms | state for a disk at five volumes a second, MB a day |" \
  "longest turn with whole copies: CPU / wall clock, ms | bytes written for a byte changed | newest volume read after kill -9 |"
echo "|---|---|---|---|---|---|---|"
echo "| $rows | $((state / 1000)) | $create_cpu_ms / $create_wall_ms | $daily_mb | $cpu_ms / $wall_ms | $ratio | $found |"
[ "$found" = yes ] && [ "$daily_mb" -lt 1000 ] && awk -v ms="$create_cpu_ms" 'BEGIN { exit ms > 10 }'
