#!/usr/bin/env bash
# database_test.sh [SNAPSHOTS]: a database works on ext4 on a block device, a snapshot is taken every second, and a server dies and comes back meanwhile. Each
# snapshot, cloned, attached and mounted, has to recover by itself and to hold every transaction that was answered before it was asked for. One that is taken
# with --freeze has nothing to recover.
# shellcheck disable=SC1091,SC2154 # what one_cluster.sh sets
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
count=${1:-6}
leave() {
  [ -z "${writer:-}" ] || kill "$writer" 2>/dev/null
  wait
  for mount in "$dir/books" "$dir/copy"; do ! mountpoint -q "$mount" || umount -l "$mount"; done
}

[ "$(id -u)" -eq 0 ] || fail "needs root, for block devices"
cluster up --nodes 3 --disks 1 --size 1G >/dev/null
mkdir "$dir/books" "$dir/copy"
sp-volume create books --size 256M --template demo >/dev/null
sp-attach books >/dev/null
mkfs.ext4 -q "$dir/dev/books"
mount "$dir/dev/books" "$dir/books"
sqlite3 "$dir/books/db" 'CREATE TABLE entries (number INTEGER PRIMARY KEY, text BLOB)'

# A transaction for each number, which is printed once its commit has returned.
sql() {
  # FULL does not flush the folder after the journal was deleted: a power failure then brings the journal back, which undoes the last transaction.
  echo "PRAGMA synchronous = EXTRA;"
  for ((number = 1; ; ++number)); do echo "INSERT INTO entries VALUES ($number, randomblob(500)); SELECT $number;"; done
}
sql 2>/dev/null | stdbuf -oL sqlite3 -bail "$dir/books/db" >"$dir/answered" 2>"$dir/sqlite.log" &
writer=$!

answered=()
for ((i = 0; i < count; ++i)); do
  sleep 1
  [ "$i" -ne $((count / 3)) ] || cluster kill 2 --only serve
  [ "$i" -ne $((count * 2 / 3)) ] || cluster start 2
  answered[i]=$(tail -n 1 "$dir/answered")
  sp-snap create "books@$i" >/dev/null
done
DEVICES=$dir/dev sp-snap create books@rest --freeze "$root/examples/freeze-mounted.sh" >/dev/null
kill "$writer" 2>/dev/null || fail "the database has ended: $(cat "$dir/sqlite.log")"
wait "$writer" 2>/dev/null || true
writer=
[ "${answered[count - 1]}" -gt "${answered[0]}" ] || fail "the database stood still"

for ((i = 0; i < count; ++i)); do
  sp-snap clone "books@$i" copy >/dev/null
  sp-attach copy >/dev/null
  mount "$dir/dev/copy" "$dir/copy"
  held=$(sqlite3 "$dir/copy/db" 'PRAGMA integrity_check; SELECT count(*), max(number) FROM entries' | xargs)
  umount "$dir/copy"
  e2fsck -f -n "$dir/dev/copy" >"$dir/fsck.log" 2>&1 || fail "@$i: the file system is damaged"
  [[ $held =~ ^ok\ ([0-9]+)\|([0-9]+)$ ]] || fail "@$i: the database is damaged: $held"
  [ "${BASH_REMATCH[1]}" -eq "${BASH_REMATCH[2]}" ] || fail "@$i: of ${BASH_REMATCH[2]} transactions ${BASH_REMATCH[1]} are there"
  [ "${BASH_REMATCH[2]}" -ge "${answered[i]}" ] || fail "@$i: transaction ${answered[i]} had been answered, ${BASH_REMATCH[2]} is the last one"
  sp-attach copy --detach >/dev/null
  sp-volume delete copy --now --yes >/dev/null
done

# Of a file system at rest nothing has to be replayed.
journal() { # snapshot
  sp-snap clone "$1" copy >/dev/null
  sp-attach copy >/dev/null
  dumpe2fs -h "$dir/dev/copy" 2>/dev/null | grep -c needs_recovery || true
  sp-attach copy --detach >/dev/null
  sp-volume delete copy --now --yes >/dev/null
}
[ "$(journal books@0)" -eq 1 ] || fail "a file system in use needs no recovery: this shows nothing"
[ "$(journal books@rest)" -eq 0 ] || fail "the file system was not at rest"
echo "database_test: $count snapshots of a database, after ${answered[0]} to ${answered[count - 1]} transactions, hold them all"
