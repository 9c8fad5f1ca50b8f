#!/usr/bin/env bash
# basics_test.sh: the real clusters of `make test`. A snapshot, the death of a node and of all
# nodes, a replication to a second cluster, and a rescue from a stopped disk. It needs no root.
# shellcheck disable=SC1091,SC2034,SC2154 # what two_sites.sh reads and sets
set -euo pipefail
DISK_SIZE=256M
. "$(dirname "$0")/two_sites.sh"
cd "$dir"

holds() { # volume or snapshot, file
  sp-volume export "$1" | cmp - "$2" || fail "$1 differs from the file '$2'"
}
healthy() { sp-status --wait healthy --timeout 120s >/dev/null; }
overwrite() { # volume, file
  local uri="nbd+unix:///$1?socket=$dir/nbd"
  sp-attach "$1" --socket "$dir/nbd" >>attach.log 2>&1 &
  echo $! >nbd.pid
  until nbdinfo --size "$uri" >/dev/null 2>&1; do
    kill -0 $!
    sleep 0.05
  done
  nbdcopy "$2" "$uri"
  kill $!
  wait $!
  rm nbd.pid
}

head -c 12M /dev/urandom >old
head -c 12M /dev/urandom >new
sp-volume import data old --template demo >/dev/null
sp-snap create data@before >/dev/null

cluster here kill 3 >/dev/null
overwrite data new
holds data new
holds data@before old
echo "a volume was overwritten while a node was dead, and its snapshot has not changed"

cluster here kill all >/dev/null
cluster here start all >/dev/null
healthy
holds data new
sp-compare >/dev/null
echo "after the death of all processes, the three copies are equal"

sp-volume update data --tag vmid=7 --tag vc-policy=gold >/dev/null
sp-vcctl take vmid=7 >/dev/null
sp-replicate run >/dev/null
there holds "$(rows there sp-snap list | cut -f1)" new
echo "a second cluster holds a recovery point of the volume"

cluster here stop all >/dev/null
disk=$(sed -nE 's/^disks = \["(.*)"\]/\1/p' here/sp.toml | tail -n 1)
sp-disk-check "$disk" >/dev/null
sp-disk-read data "$disk" >rescued 2>rescue.log
cmp rescued new
echo "the disk that had missed the writes gives the volume back without a cluster"
