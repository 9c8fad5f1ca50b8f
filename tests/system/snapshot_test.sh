#!/usr/bin/env bash
# snapshot_test.sh: sp-snap on real processes. A snapshot of two volumes under load is one moment of both; a clone and a volume that was taken back
# read what it holds; it is attached for reading only, goes by itself when it is to, and is refused, with nothing changed, while copies are missing.
# shellcheck disable=SC1091,SC2154 # what one_cluster.sh sets
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
leave() { for pid in "$dir"/*.pid; do kill "$(cat "$pid")"; done 2>/dev/null; }

# serve SOCKET NAME... [--read-only]: over NBD, until `stop SOCKET`.
serve() {
  local socket=$dir/$1
  shift
  sp-attach "$@" --socket "$socket" >>"$dir/attach.log" 2>&1 &
  echo $! >"$socket.pid"
  for name in "$@"; do
    [[ $name == --* ]] || wait_for "qemu-img info '$(uri "$name" "$socket")' >/dev/null 2>&1"
  done
}
stop() { kill "$(cat "$dir/$1.pid")"; wait "$(cat "$dir/$1.pid")" || true; }
uri() { echo "nbd+unix:///$1?socket=$2"; }
io() { # SOCKET NAME COMMAND...: qemu-io says of a pattern that differs "verification failed", and exits with 1
  local at
  at=$(uri "$2" "$dir/$1")
  shift 2
  local commands=()
  for command in "$@"; do commands+=(-c "$command"); done
  qemu-io -f raw "${commands[@]}" "$at" >"$dir/io.log" 2>&1
}

cluster up --nodes 3 --disks 1 --size 512M >/dev/null
sp-status --wait healthy --timeout 60s >/dev/null
for volume in data log; do sp-volume create "$volume" --size 64M --template demo >/dev/null; done
serve use data log
io use data "write -P 1 0 8M"
io use log "write -P 1 0 8M"

# Each number is written to the log first and then to the data, each answered before the next is sent.
(for ((i = 2; i < 250; ++i)); do io use log "write -P $i 0 4k" && io use data "write -P $i 0 4k" || exit; done) &
load=$!
sp-snap create data@one log@one --tag job=test >/dev/null
sp-snap create data@two log@two >/dev/null
kill "$load"
wait "$load" 2>/dev/null || true
serve read --read-only data@one log@one data@two log@two
first() { nbdcopy "$(uri "$1" "$dir/read")" - 2>/dev/null | head -c 1 | od -An -tu1 | tr -d ' ' || true; }
for name in one two; do
  log=$(first "log@$name") data=$(first "data@$name")
  [ "$log" -eq "$data" ] || [ "$log" -eq $((data + 1)) ] || fail "@$name is of two moments: $log in the log, $data in the data"
done
if io read data@one "write -P 9 0 4k"; then fail "a snapshot was written to"; fi
if sp-snap delete data@one --yes 2>"$dir/refused.log"; then fail "an attached snapshot was deleted"; else code=$?; fi
[ "$code" -eq 5 ] || fail "a refusal has exit code $code, not 5"
stop read

io use data "write -P 7 0 8M"
# What is counted is what was written, to the block, and what the disks say of themselves.
held=$(sp-volume space data --format=tsv --no-header | cut -f3)
[ "$held" -eq $((8 << 20)) ] || fail "the volume holds $held bytes of 8 MiB"
held=$(sp-snap space data --format=tsv --no-header | awk -F'\t' '$1 == "data@one" { print $3 }')
[ "$held" -eq $((8 << 20)) ] || fail "the first snapshot holds $held bytes of 8 MiB"
on_disks() { sp-disk list --format=tsv --no-header | awk -F'\t' '{ all += $5 } END { print all }'; }
wait_for '[ "$(sp-volume space --total --json | jq .onDiskSize)" = "$(on_disks)" ]'
sp-snap clone data@one copy >/dev/null
if sp-snap rollback data data@one --yes 2>"$dir/refused.log"; then fail "an attached volume was taken back"; fi
stop use
wait_for '[ -z "$(sp-attach --list --format=tsv --no-header)" ]'
sp-snap rollback data data@one --yes >/dev/null
serve use data copy
for volume in data copy; do io use "$volume" "read -P 1 4k 8188k" || fail "$volume does not hold what the snapshot does"; done
sp-snap delete data@one data@two --yes >/dev/null
io use copy "read -P 1 4k 8188k" || fail "the clone lost what it shares with a deleted snapshot"
stop use

# A volume becomes a snapshot, and is made volumes of.
sp-volume freeze copy >/dev/null
if sp-attach copy --socket "$dir/never" >"$dir/refused.log" 2>&1; then fail "a frozen volume was attached for writing"; fi
sp-snap clone copy copy2 >/dev/null
serve use copy2
io use copy2 "read -P 1 4k 8188k" || fail "the clone of a frozen volume does not hold what that does"
stop use

sp-snap create log@short --delete-after 3s >/dev/null
sp-snap create log@kept --delete-after 3s >/dev/null
sp-snap keep log@kept >/dev/null
wait_for '! sp-snap show log@short >/dev/null 2>&1'
sp-snap show log@kept >/dev/null || fail "a snapshot that is to be kept was deleted"

# Smaller and larger again, while it is attached: what was behind the end is gone, and its space is free; the snapshot keeps it.
sp-snap create data@large >/dev/null
serve use data
sp-volume resize data 4M --yes >/dev/null
sp-volume resize data 64M >/dev/null || fail "a volume that was made smaller does not grow again"
io use data "read -P 1 8k 4088k" "read -P 0 4M 4M" || fail "what was behind the end of a smaller volume is there again"

# A second writer beside the first one, as when a virtual machine moves.
if sp-attach data --socket "$dir/never" >"$dir/refused.log" 2>&1; then fail "a volume was attached for writing twice, unasked"; fi
serve other data --shared
io other data "write -P 7 1M 4k"
io use data "read -P 7 1M 4k" "write -P 8 1M 4k" || fail "the first writer does not see what the second one wrote"
io other data "read -P 8 1M 4k" || fail "the second writer does not see what the first one wrote"
stop other
stop use
sp-snap delete data@large --yes >/dev/null
for node in 2 3; do cluster kill "$node" --only serve >/dev/null; done
wait_for 'grep -q "disk sets have fewer than min_copies" <(sp-status --format=tsv)'
if sp-snap create log@never --timeout 6s 2>/dev/null; then fail "a snapshot was taken of what cannot write"; else code=$?; fi
[ "$code" -eq 4 ] || fail "what may be tried again has exit code $code, not 4"
last_disk=$(grep -oP 'sp-disk allow-reads \K\d+' <(sp-status --format=tsv)) || fail "sp-status does not advise allow-reads"
sp-disk allow-reads "$last_disk" >/dev/null
if grep -q "allow-reads $last_disk" <(sp-status --format=tsv); then fail "sp-status advises what was done already"; fi
for node in 2 3; do cluster start "$node" >/dev/null; done
sp-status --wait healthy --timeout 60s >/dev/null
wait_for 'sp-snap create log@again >/dev/null 2>&1 || sp-snap show log@again >/dev/null 2>&1'

# One that is stopped while no management service answers waits for none for long, and not at all when it is told twice.
serve use data
cluster kill all --only mgmt >/dev/null
kill "$(cat "$dir/use.pid")"
sleep 0.5
kill "$(cat "$dir/use.pid")"
for _ in $(seq 40); do kill -0 "$(cat "$dir/use.pid")" 2>/dev/null || break; sleep 0.05; done
if kill -0 "$(cat "$dir/use.pid")" 2>/dev/null; then fail "sp-attach goes on after two signals"; fi
echo "snapshot_test: ok"
