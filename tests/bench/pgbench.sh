#!/usr/bin/env bash
# pgbench.sh: PostgreSQL on a volume with ext4, beside PostgreSQL in a local folder. The folder is on
# the medium of the cluster's disks. Prints a section of docs/performance.md. Needs root.
#
# PEER=ceph adds a database on an image of Ceph, with three OSDs on the same medium.
# DISK_DIR=/var/tmp: the medium. SCALE=16: of pgbench. SECONDS_EACH=5: of each turn. REPEATS=3.
# BUILD=build: the folder of our programs. KEEP=1: store the section.
# shellcheck disable=SC1091,SC2034,SC2154 # what the sourced files use and set
set -euo pipefail
shopt -s inherit_errexit
export LC_ALL=C PATH=$PATH:/usr/sbin
place=$(realpath "${DISK_DIR:-/var/tmp}")
scale=${SCALE:-16} seconds=${SECONDS_EACH:-5} repeats=${REPEATS:-3}
. "$(dirname "$0")/three_servers.sh"
. "$root/tests/bench/page.sh"
. "$root/tests/bench/peer_systems.sh"

refuse() { echo "pgbench.sh: $*" >&2; exit 2; }
for name in SCALE SECONDS_EACH REPEATS; do
  [[ ${!name:-1} =~ ^[1-9][0-9]*$ ]] || refuse "$name=${!name}: give a whole number above 0"
done
[[ ${PEER:-ceph} = ceph ]] || refuse "PEER=$PEER: only ceph can be the peer"
reason=$(cluster check-devices) || refuse "cannot create a block device, because $reason"
"$root/packaging/deps.sh" postgresql ${PEER:+ceph-osd ceph-mon ceph-common qemu-block-extra qemu-system-common} >&2
programs=$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)
volume_mib=$((512 + 32 * scale))
sides=(local volume ${PEER:+"$PEER"}) daemons=()

# The empty environment keeps variables such as PGHOSTADDR from selecting another database.
postgres() { runuser -u postgres -- env -i -C / "$programs/$1" "${@:2}" 2>>"$work/log"; }
finish() {
  [ $? -eq 0 ] || tail -n 10 "$work/log" >&2 || true
  for side in "${sides[@]}"; do
    postgres pg_ctl stop -D "$work/$side/data" -m immediate >/dev/null || true
    ! mountpoint -q "$work/$side" || umount "$work/$side" || true
  done
  [ -z "${loop:-}" ] || losetup --detach "$loop" || true
  ! mountpoint -q "$work/image" || umount --lazy "$work/image" || true
  [ "${#daemons[@]}" -eq 0 ] || { kill -9 "${daemons[@]}" && wait "${daemons[@]}"; } 2>/dev/null || true
  cluster down >/dev/null 2>&1 || true
  rm -rf "$work"
}
trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM HUP

mount_volume() {
  cluster up --nodes 3 --disks 1 --size $((volume_mib * 3 / 2))M
  sp-volume create db --size "${volume_mib}M" --template demo
  # The disks are sparse files, in which the first write to a place costs more.
  sp-bench db --yes --reads 0 --pattern sequential --block 1M --depth 8 --ramp 0s --time 10m \
    --operations $((volume_mib * 3 / 2))
  sp-attach db
  mount_ext4 "$work/dev/db" volume
}

# Through FUSE and a loop device, as ours under a kernel without NBD and ublk.
mount_ceph() {
  local place=$work/peer port=$((port + 100)) servers=3 size=$volume_mib our_copy_mib=$volume_mib
  mkdir "$place"
  start_ceph
  touch "$work/image"
  launch qemu-storage-daemon \
    --blockdev "rbd,node-name=image,pool=rbd,image=bench,conf=$CEPH_CONF,cache.direct=on" \
    --export "fuse,id=image,node-name=image,mountpoint=$work/image,writable=on"
  await test -s "$work/image"
  loop=$(losetup --find --show --direct-io=on "$work/image")
  mount_ext4 "$loop" ceph
}

mount_ext4() { # device, side
  mkfs.ext4 -q -b 4096 -E nodiscard,lazy_itable_init=0,lazy_journal_init=0 "$1"
  mount "$1" "$work/$2"
}

start_database() { # side
  local data=$work/$1/data
  install -d -o postgres -m 700 "$data"
  postgres initdb --no-sync --auth=peer "$data"
  postgres pg_ctl start -D "$data" -l "$data/log" \
    -o "-c listen_addresses= -c max_wal_size=256MB -k '$data'"
  postgres pgbench -h "$data" --initialize --scale "$scale"
  postgres psql -h "$data" -c checkpoint
  sync -f "$data"
}

median() { sort -g "$1" | awk '{ value[NR] = $1 } END { print value[int((NR + 1) / 2)] }'; }
row() { # clients
  local side order=("${sides[@]}")
  for _ in $(seq "$repeats"); do
    for side in "${order[@]}"; do
      postgres pgbench -h "$work/$side/data" --protocol prepared --client "$1" --time "$seconds" |
        awk '$1 == "tps" { print $3 }' >>"$work/$side-$1"
    done
    order=("${order[@]:1}" "${order[0]}")
  done
  for side in "${sides[@]}"; do median "$work/$side-$1"; done | xargs | awk -v clients="$1" '{
    printf "| %d | %.0f | %.0f | %.2f |", clients, $1, $2, $2 / $1
    print (NF < 3 ? "" : sprintf(" %.0f | %.2f |", $3, $2 / $3)) }'
}

chmod 711 "$work"
mkdir -m 755 "${sides[@]/#/$work/}"
mount_volume >>"$work/log"
[ -z "${PEER:-}" ] || mount_ceph
for side in "${sides[@]}"; do start_database "$side" >>"$work/log"; done
{
  paragraph "PostgreSQL $(postgres postgres --version | cut -d' ' -f3) runs at scale $scale." \
    "The local folder and the cluster's disks are on $(df --output=fstype "$place" | tail -n 1)." \
    "The block device uses the kernel's $(basename "$(realpath "$work/dev/db")" | tr -d 0-9) driver." \
    ${PEER:+"Ceph $(version_of ceph) keeps three copies and does not encrypt. Its image is a loop" \
    "device over FUSE and librbd, without a cache."} \
    "Each figure is the median of $repeats turns of $seconds s."
  echo "| clients | transactions a second: local folder | volume | ratio |${PEER:+ Ceph | ratio |}"
  echo "|---|---|---|---|${PEER:+---|---|}"
  row 1
  row 16
} >"$work/figures"
publish PostgreSQL "${DISK_DIR:+DISK_DIR=FOLDER }$(settings PEER SCALE SECONDS_EACH REPEATS)pgbench.sh" \
  "$work/figures"
