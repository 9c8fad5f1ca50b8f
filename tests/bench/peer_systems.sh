# shellcheck shell=bash
# shellcheck disable=SC2034,SC2154 # what peers.sh sets and uses
# peer_systems.sh, sourced by peers.sh and pgbench.sh: how each peer is set up, and what is said of it.
# start_NAME puts its disks into $place, listens on loopback from $port on, and fills an image of
# $size MiB. attach_NAME WAY CLIENT sets `generator`, and its options in `engine`.

declare -A packages=(
  [none]=""
  [vitastor]="etcd-server etcd-client"
  [ceph]="ceph-osd ceph-mon ceph-common"
  [nbdkit]="nbdkit"
)
declare -A title=([none]='' [vitastor]=Vitastor [ceph]=Ceph [nbdkit]=nbdkit)
declare -A traits=(
  [vitastor]="keeps three copies with checksums. It does not encrypt. Its load is fio."
  [ceph]="keeps three copies with checksums, and flushes. It does not encrypt, and reads from its primaries, which is its default. Its load is fio with librbd, without a cache."
  [nbdkit]="serves one file from the page cache, without snapshots, checksums, encryption or flushes. Its load is fio."
)
declare -A vitastor_writes=( # by its setting data_io
  [direct]="Its flushes are off."
  [directsync]="Each of its writes is durable."
)

# A session of its own: Ctrl-C reaches the load first, which would else wait for its servers.
launch() { setsid "$@" >>"$work/log" 2>&1 </dev/null & daemons+=($!); }
quietly() { timeout --foreground -k 5 600 "$@" >>"$work/log" 2>&1 </dev/null; }
await() { # command...
  local deadline=$((SECONDS + 60))
  until "$@" >>"$work/log" 2>&1 </dev/null; do
    [ "$SECONDS" -lt "$deadline" ] || { echo "waited in vain for: $*" >>"$work/log" && return 1; }
    sleep 0.03
  done
}

share_of_server() { echo $(($1 * 3 / servers)); } # MiB of one copy
of_vitastor() { find -L "$VITASTOR" -type f -name "$1" -print -quit 2>/dev/null || true; } # name of a file

peer_has() { # way
  case $peer/$1 in
    vitastor/library | ceph/library | nbdkit/socket) ;;
    vitastor/ublk | vitastor/nbd) [ -n "$(of_vitastor "vitastor-$1")" ] ;;
    *) return 1 ;;
  esac
}
why_peer_lacks() { # way
  case $peer/$1 in
    vitastor/vhost) echo "Vitastor has it only through a patched QEMU" ;;
    vitastor/*) echo "VITASTOR has no vitastor-$1" ;;
    *) echo "the script cannot attach ${title[$peer]} in that way" ;;
  esac
}

version_of() { # peer
  if [ "$1" = vitastor ]; then
    "$(of_vitastor vitastor-osd)" --help | awk 'NR == 1 { print $NF }'
  else
    dpkg-query -W -f '${Version}' "${packages[$1]%% *}" | sed -E 's/^[0-9]+://; s/[-+].*//'
  fi
}

# Prints what has to be done before a peer can be measured in a folder; nothing when it can.
obstacle() { # peer, folder
  local package missing=() free need
  need=$((servers * our_disk_mib * $(wc -w <<<"$clusters") + size))
  for package in ${packages[$1]} fio jq python3 qemu-utils; do
    [ "$(dpkg-query -W -f '${db:Status-Status}' "$package" 2>/dev/null)" = installed ] || missing+=("$package")
  done
  case $1 in
    vitastor) need=$((need + 3 * vitastor_copy_mib + 128 * servers)) ;;
    ceph) need=$((need + 3 * our_copy_mib + 3072 * servers)) ;;
  esac
  free=$(df -m --output=avail "$2" | tail -n 1)
  if [ "$(stat -f -c %T "$2")" = tmpfs ]; then
    free=$(awk -v free="$free" '/^MemAvailable/ { print ($2 / 1024 < free ? int($2 / 1024) : free + 0) }' /proc/meminfo)
  fi
  if [ "${#missing[@]}" -gt 0 ]; then
    echo "apt-get install --no-install-recommends ${missing[*]}"
  elif [ "$free" -lt "$need" ]; then
    echo "free $need MiB in $2, which has $((free)); or give a smaller SIZE_MIB than $size"
  elif [[ $1 =~ vitastor|ceph ]] && ! takes_direct_writes "$2"; then
    echo "give MEDIA=FOLDER of a file system with O_DIRECT, which $2 has not"
  fi
}
takes_direct_writes() { # folder
  local file code=0
  file=$(mktemp "$1/sp-peers.XXXXXX")
  dd if=/dev/zero of="$file" bs=4096 count=1 oflag=direct status=none 2>/dev/null || code=$?
  rm -f "$file"
  return "$code"
}

# Written all over, on the medium, and out of the page cache.
disk() { # file, MiB
  dd if=/dev/zero of="$1" bs=1M count="$2" conv=fsync status=none
  dd if="$1" iflag=nocache count=0 status=none
}

# nbdkit writes in place, so its image does not age.
overwrite_peer() { # blocks
  [[ $peer =~ vitastor|ceph ]] || return 0
  quietly fio --name=age "${engine[@]}" --rw=randwrite --bs=4k --iodepth=32 --size="${size}M" \
    --io_size=$(($1 * 4096)) --randrepeat=0 --norandommap
}

# Vitastor ignores a wrong host name silently. The first OSD leads one share of the image, and has a
# copy of three. So it must do far more than one share of the local reads.
check_local_reads() {
  local osds=("${daemons[@]:1}") generator engine before percent
  local count=(/usr/bin/python3 -S "$root/tests/bench/peer_counters.py" / "${osds[0]}" "${osds[*]}")
  attach_vitastor library node
  before=$("${count[@]}")
  quietly fio --name=local "${engine[@]}" --rw=randread --bs=4k --size="${size}M" --io_size=16M
  percent=$(echo "$before $("${count[@]}")" | awk '{ printf "%d", 100 * ($8 - $2) / ($9 - $3) }')
  echo "peers.sh: with local reads, the client's OSD takes $percent % of the CPU of all OSDs" >&2
  [ $((percent * servers)) -ge 170 ] || refuse "Vitastor does not read locally: see start_vitastor"
}

snapshot_peer() { # number
  case $peer in
    ceph) quietly rbd snap create "bench@s$1" ;;
    vitastor) # as vitastor-cli does: the image becomes the read-only parent of a new inode
      put_inode "$1" "bench@s$1" true
      put_inode $(($1 + 1)) bench false
      ;;
  esac
}
put_inode() { # number, name, read-only
  quietly env ETCDCTL_API=3 etcdctl --endpoints "http://127.0.0.1:$port" put "/vitastor/config/inode/1/$1" \
    "$(jq -cn "{name: \"$2\", size: $((size * 1048576)), readonly: $3} | if $1 > 1 then .parent_id = $1 - 1 else . end")"
}

launch_as() { # host name, command...
  local options=(--uts)
  [ "$EUID" -eq 0 ] || options+=(--map-root-user)
  launch unshare "${options[@]}" sh -c 'hostname "$0" && exec "$@"' "$@"
}

# One etcd and the OSDs, with the options that vitastor-disk gives a flash drive whose cache it trusts, and with checksums. The placement groups are
# written into etcd here, so that no monitor has to run.
start_vitastor() {
  local number groups=$((16 * servers)) etcd=http://127.0.0.1:$port members=http://127.0.0.1:$((port + 1)) library
  local journal_mib=32 metadata_mib=$((vitastor_copy_mib / 128 + 8))
  local keys=(env ETCDCTL_API=3 etcdctl --endpoints "$etcd")
  launch etcd --name bench --data-dir "$place/etcd" --listen-client-urls "$etcd" --advertise-client-urls "$etcd" \
    --listen-peer-urls "$members" --initial-advertise-peer-urls "$members" --initial-cluster "bench=$members" --max-txn-ops 100000
  await "${keys[@]}" put /vitastor/config/global '{"immediate_commit": "all"}'
  quietly "${keys[@]}" put /vitastor/config/pools "$(jq -cn --argjson groups "$groups" '{"1": {name: "bench", scheme: "replicated", pg_size: 3,
    pg_minsize: 2, pg_count: $groups, failure_domain: "host", local_reads: "nearest", immediate_commit: "all"}}')"
  quietly "${keys[@]}" put /vitastor/pg/config "$(jq -cn --argjson groups "$groups" --argjson osds "$servers" '{items: {"1": [range(1; $groups + 1) |
    ((. - 1) / $osds | floor % ($osds - 2) + 1) as $step | ([., . + $step, . + $step + 1] | map(. % $osds + 1)) as $set |
    {key: tostring, value: {osd_set: $set, primary: $set[0]}}] | from_entries}}')"
  put_inode 1 bench false
  echo "{\"etcd_address\": \"$etcd\", \"use_rdma\": false}" >"$place/vitastor.conf"
  # If no OSD is near, a client reads from the first of the set. That is the primary, as without
  # local_reads. So one pool serves both ways, and does not have to peer between the turns.
  jq '.hostname = "node1"' "$place/vitastor.conf" >"$place/node.conf"
  jq '.hostname = "diskless"' "$place/vitastor.conf" >"$place/host.conf"
  for number in $(seq "$servers"); do
    disk "$place/osd$number" $(($(share_of_server "$vitastor_copy_mib") + journal_mib + metadata_mib))
    launch_as "node$number" "$(of_vitastor vitastor-osd)" --config_path "$place/vitastor.conf" --osd_num "$number" \
      --bind_address 127.0.0.1 --bind_port $((port + 1 + number)) --data_device "$place/osd$number" --meta_format 3 \
      --journal_offset 0 --meta_offset $((journal_mib * 1048576)) --data_offset $(((journal_mib + metadata_mib) * 1048576)) \
      --journal_no_same_sector_overwrites true --journal_sector_buffer_count 1024 \
      --data_csum_type crc32c --disable_data_fsync true --immediate_commit all \
      --data_io "$data_io" --meta_io "$data_io" --journal_io "$data_io"
  done
  await groups_active "$groups" "${keys[@]}"
  library=$(of_vitastor libfio_vitastor.so)
  export LD_LIBRARY_PATH=${library%/*}${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH} # the client library lies beside it
  attach_vitastor library host
  quietly fio --name=fill "${engine[@]}" --rw=write --bs=1M --iodepth=8 --size="${size}M"
}
attach_vitastor() {
  local program device
  if [ "$1" = library ]; then
    generator=by_fio engine=(--thread --ioengine="$(of_vitastor libfio_vitastor.so)"
      --conf="$place/$2.conf" --image=bench --direct=1)
    return
  fi
  program=$(of_vitastor "vitastor-$1")
  start_front_end "$program" map --foreground 1 --config_path "$place/$2.conf" --image bench
  await grep -q ^/dev/ "$work/front-end"
  device=$(grep ^/dev/ "$work/front-end")
  remove_device=(quietly "$program" unmap "$device")
  await grep -qvx 0 "/sys/block/${device#/dev/}/size"
  use_device "$device"
}
groups_active() { # how many, etcdctl...
  "${@:2}" get --prefix /vitastor/pg/state/1/ --print-value-only | jq -se --argjson groups "$1" 'map(select(.state == ["active"])) | length == $groups'
}

# One monitor and the OSDs with BlueStore.
start_ceph() {
  local number id
  id=$(cat /proc/sys/kernel/random/uuid)
  export CEPH_CONF=$place/ceph.conf
  # A disk in a file counts as a rotating one: bluestore_debug_enforce_settings and osd_op_num_* are what Ceph takes by itself for flash.
  # Debian builds the OSD without tcmalloc, for which Ceph is made, though it installs it: large writes cost less than half with it, and the cache is that of the unit.
  cat >"$CEPH_CONF" <<END
[global]
fsid = $id
mon_host = [v2:127.0.0.1:$port]
public_addr = 127.0.0.1
cluster_addr = 127.0.0.1
auth_cluster_required = none
auth_service_required = none
auth_client_required = none
run_dir = $place
crash_dir = $place
admin_socket =
log_file = $place/\$name.log
mon_cluster_log_file = $place/cluster.log
mon_data = $place/mon
osd_data = $place/osd\$id
osd_crush_chooseleaf_type = 0
osd_pool_default_size = 3
osd_pool_default_min_size = 2
bluestore_debug_enforce_settings = ssd
osd_op_num_shards = 8
osd_op_num_threads_per_shard = 2
rbd_cache = false
END
  mkdir "$place/mon"
  quietly monmaptool --create --fsid "$id" --addv a "[v2:127.0.0.1:$port]" "$place/monmap"
  quietly ceph-mon -f --mkfs -i a --monmap "$place/monmap"
  launch ceph-mon -f -i a
  for number in $(seq 0 $((servers - 1))); do
    mkdir "$place/osd$number"
    disk "$place/osd$number/block" $(($(share_of_server "$our_copy_mib") + 2048))
    id=$(cat /proc/sys/kernel/random/uuid)
    quietly ceph osd new "$id"
    quietly ceph-osd -f --mkfs -i "$number" --osd-uuid "$id"
    launch env LD_PRELOAD=libtcmalloc.so.4 TCMALLOC_MAX_TOTAL_THREAD_CACHE_BYTES=134217728 ceph-osd -f -i "$number"
  done
  quietly ceph osd pool create rbd 128
  quietly rbd create --size "$size" bench
  attach_ceph
  quietly fio --name=fill "${engine[@]}" --rw=write --bs=1M --iodepth=8 --size="${size}M"
}
attach_ceph() {
  generator=by_fio engine=(--ioengine=rbd --clientname=admin --pool=rbd --rbdname=bench)
}

start_nbdkit() {
  disk "$place/disk" "$size"
  launch nbdkit -f -U "$place/socket" -P "$place/ready" file "$place/disk"
  await test -s "$place/ready"
}
attach_nbdkit() { generator=by_fio engine=(--ioengine=nbd --uri="nbd+unix://?socket=$place/socket"); }
