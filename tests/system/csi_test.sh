#!/usr/bin/env bash
# csi_test.sh [PART...]: drives the sockets of sp-csi as Kubernetes does. After each call, the service is killed, and a new one must give the same answer.
# strace kills it inside of calls too. Needs root and a FUSE device.
# shellcheck disable=SC1091,SC2016,SC2034,SC2154 # what the sourced files set and use
set -euo pipefail
# A namespace of another test must not get a copy of our mounts, which would keep their devices busy.
[ -n "${SP_TEST_UNSHARED:-}" ] || SP_TEST_UNSHARED=1 exec "$(dirname "$0")/own_mounts.sh" "$0" "$@"
. "$(dirname "$0")/csi_cluster.sh"
. "$(dirname "$0")/csi_calls.sh"

put() { dd if="$dir/data" of="$1" bs=4k conv=notrunc,fsync status=none "${@:2}"; }
shown() { sp-volume list --json | jq -r ".[] | select(.name == \"k8s-$1\") | $2"; }
mib_of() { df -BM --output=size "$1" | tail -n 1 | tr -dc 0-9; }

part_life() {
  create web 300 xfs '' "parameters: {iops: '50000', 'write-bandwidth': '2G', 'csi.storage.k8s.io/pvc/name': 'www'}"
  same "$(shown web '"\(.iops) \(.writeBw) \(.tags["csi-claim"]) \(.tenant)"')" "50000 2147483648 www k8s" "the new volume"
  attach web 1
  same "$(answer .context.emptyBytes)" $((300 * mib)) "the report on a new volume"
  refused PRECONDITION 'not staged' publish web 1
  stage web 1
  publish web 1
  put "$mounts/web1/file"
  pod=b killed_at mount:2 publish web 1 'readonly: true'
  [ ! -w "$mounts/web1b/file" ] || fail "a read-only mount is writable"
  call controller CreateSnapshot "volume_id: 'k8s-web', name: 'monday'"
  call controller ControllerExpandVolume "id: 'k8s-web', range: {required_bytes: $((600 * mib))}"
  call 1 NodeExpandVolume "id: 'k8s-web', path: '$mounts/web1b', staging_path: '$mounts/staged-web1', range: {required_bytes: $((600 * mib))}"
  once 1 NodeGetVolumeStats "id: 'k8s-web', path: '$mounts/web1'"
  [ "$(answer '.usage[0].total')" -gt $((500 * mib)) ] || fail "the file system has not grown"
  once controller ControllerExpandVolume "id: 'k8s-web', range: {required_bytes: 4096}"
  same "$(shown web .size)" $((600 * mib)) "the size after a smaller request"
  pod=b killed_at 'umount2:1 rmdir:1' unpublish web 1

  create larger 900 xfs '' "source: {snapshot: {id: 'k8s-monday'}}"
  how=once use larger 1
  cmp "$dir/data" "$mounts/larger1/file"
  [ "$(mib_of "$mounts/larger1")" -gt 800 ] || fail "a larger clone has not grown"
  refused PRECONDITION attached delete web
  release web 1
  delete web
  sp-volume deleted | grep k8s-web >/dev/null || fail "the volume is not in the trash"
  call controller ListSnapshots "volume_id: 'k8s-web'"
  same "$(answer '.entries[].snapshot.id')" k8s-monday "the snapshots of a deleted volume"
  call controller DeleteSnapshot "id: 'k8s-monday'"
  how=once create larger 900 xfs '' "source: {snapshot: {id: 'k8s-monday'}}"
  how=once release larger 1
}

part_interrupted() {
  killed_at "$(echo recvfrom:{1..4})" create half 32 ext4
  killed_at recvfrom:1 attach half 1
  # During mkfs, before and after the mark, in the middle, and before and after the first block.
  killed_at 'wait4:1 pwrite64:1 pwrite64:2 pwrite64:3 fsync:2 fsync:3' stage half 1
  how=once unstage half 1
  e2fsck -fn "$dir/dev/k8s-half" >"$dir/fsck.log" 2>&1
  killed_at recvfrom:1 detach half 1

  local how=once first
  create slow 16 ext4
  attach slow 1
  mkdir "$dir/bin"
  printf '#!/bin/sh\ntouch "$0.runs"\nwhile [ -e "$0.runs" ]; do sleep 0.05; done\nexec %s "$@"\n' "$(command -v mkfs.ext4)" >"$dir/bin/mkfs.ext4"
  chmod +x "$dir/bin/mkfs.ext4"
  start_service 1 "PATH=$dir/bin:$PATH"
  stage slow 1 &
  first=$!
  wait_for '[ -e "$dir/bin/mkfs.ext4.runs" ]'
  refused ABORTED 'still running' stage slow 1
  rm "$dir/bin/mkfs.ext4.runs"
  wait "$first"
  start_service 1
  release slow 1
}

stays_untouched() { # name, status, words
  local before
  before=$(dd if="$dir/dev/k8s-$1" bs=4M iflag=direct status=none | cksum)
  refused "$2" "$3" stage "$1" 1
  same "$(dd if="$dir/dev/k8s-$1" bs=4M iflag=direct status=none | cksum)" "$before" "the content of $1"
}
part_never_formatted() {
  local how=once device=$dir/dev/k8s-old
  # In all these cases, the worker has the old report that the volume is empty.
  create old 32 ext4
  attach old 1
  start_traced 1 pread64 error=EIO -P "$(realpath "$device")"
  stays_untouched old INTERNAL 'Input/output error'
  start_service 1
  stage old 1
  unstage old 1
  capability[old]=${capability[old]/ext4/xfs}
  stays_untouched old PRECONDITION 'ext4 instead of xfs'
  capability[old]=${capability[old]/xfs/ext4}
  dd if=/dev/zero of="$device" bs=1M count=1 oflag=direct status=none
  stays_untouched old PRECONDITION 'holds data'
  blkdiscard -f "$device" 2>/dev/null
  mkswap -q "$device"
  stays_untouched old PRECONDITION 'holds data'
  echo , | sfdisk -q --no-reread --no-tell-kernel "$device" >/dev/null 2>&1
  stays_untouched old PRECONDITION 'partition table'

  # One block without a signature: in the volume, in its snapshot, and below a clone.
  create deep 32 ext4
  attach deep 1
  put "$dir/dev/k8s-deep" seek=7000 count=1
  attach deep 1
  stays_untouched deep PRECONDITION 'holds data'
  call controller CreateSnapshot "volume_id: 'k8s-deep', name: 'below'"
  attach deep 1
  stays_untouched deep PRECONDITION 'holds data'
  create above 32 ext4 '' "source: {snapshot: {id: 'k8s-below'}}"
  sp-snap delete k8s-below --yes --now >/dev/null
  attach above 1
  stays_untouched above PRECONDITION 'holds data'

  create blank 16 ext4
  create twin 16 ext4 '' "source: {volume: {id: 'k8s-blank'}}"
  use twin 1
  release twin 1
}

part_block() {
  local how=once
  create disk 4 block MULTI_NODE_MULTI_WRITER
  how=twice use disk 1
  use disk 2
  put "$mounts/disk1"
  cmp -n 65536 "$dir/data" "$mounts/disk2"
  pod=b refused PRECONDITION ReadOnlyMany publish disk 1 'readonly: true'
  release disk 1
  put "$mounts/disk2"
  release disk 2
  create golden 4 block MULTI_NODE_READER_ONLY "source: {volume: {id: 'k8s-disk'}}"
  use golden 1
  cmp -n 65536 "$dir/data" "$mounts/golden1"
  if put "$mounts/golden1" 2>/dev/null; then fail "a read-only device is writable"; fi
  detach golden 1
  release golden 1
}

part_restore() {
  local how=once
  printf '[format]\nversion = 1.0\n[policy:daily]\nevery = 1d\nlast = 3\n' | sp-vcctl config set - >/dev/null
  create kept 16 ext4 SINGLE_NODE_SINGLE_WRITER "parameters: {'vc-policy': 'daily'}"
  use kept 1
  pod=b refused PRECONDITION 'for one pod' publish kept 1
  put "$mounts/kept1/file"
  sp-vcctl run >/dev/null
  call controller ListSnapshots "volume_id: 'k8s-kept'"
  same "$(answer .)" '{}' "the snapshots of a volume with a recovery point"
  call controller GetSnapshot "id: '$(sp-snap list k8s-kept --json | jq -r '.[0].name')'"
  refused PRECONDITION 'recovery point' call controller DeleteSnapshot "id: '$(answer .snapshot.id)'"
  for loss in true delete; do
    rm "$mounts/kept1/file"
    release kept 1
    [ $loss = true ] || call controller ControllerExpandVolume "id: 'k8s-kept', range: {required_bytes: $((20 * mib))}"
    "$loss" kept
    sp-vcctl revert k8s-kept latest --yes >/dev/null
    use kept 1
    cmp "$dir/data" "$mounts/kept1/file"
  done
  same "$(shown kept .size)" $((20 * mib)) "the size of a claim that grew after its recovery point"

  # The folders of a share count only if nothing is beside them, or for a copy of release 0.4.0.
  mkdir -p "$mounts"/kept1/sp-share/{files/shared,clients}
  unpublish kept 1
  pod_sees() {
    publish kept 1
    [ -e "$mounts/kept1/$1" ] || fail "the pod does not see '$1'"
    unpublish kept 1
  }
  pod_sees file
  for copied in true:file yes:shared; do
    volume_context[kept]="{copied: '${copied%:*}'}"
    attach kept 1
    pod_sees "${copied#*:}"
  done
  volume_context[kept]={}
  attach kept 1
  rm "$mounts/staged-kept1/file"
  pod_sees shared
  release kept 1
}

part_dead_worker() {
  local how=once name
  create ext4 16 ext4
  create xfs 300 xfs
  for name in ext4 xfs; do
    use $name 2
    put "$mounts/${name}2/file"
  done
  cluster stop 2 --only block >/dev/null
  cluster kill "$(sp-status --json | jq .cluster.activeMgmt)" --only mgmt >/dev/null
  wait_for 'once controller ListVolumes ""'
  for name in ext4 xfs; do
    refused PRECONDITION 'client 2' attach $name 1
    detach $name 2
    use $name 1
  done
  cluster start 2 >/dev/null
  for name in ext4 xfs; do
    if put "$mounts/${name}2/file" seek=1 2>/dev/null; then fail "a fenced worker has written"; fi
    release $name 1
  done
  # Kubelet cleans up first, or else the pod returns to the dead mounts.
  release ext4 2
  for name in ext4 xfs; do
    use $name 2
    cmp "$dir/data" "$mounts/${name}2/file"
    release $name 2
  done
}

read_snapshot() { # name, MiB: into the file $dir/NAME
  local how=once
  create "of-$1" "$2" block '' "source: {snapshot: {id: 'k8s-$1'}}"
  attach "of-$1" 1
  dd if="$dir/dev/k8s-of-$1" of="$dir/$1" bs=1M iflag=direct status=none
  detach "of-$1" 1
}

part_groups() {
  local how=once name writer lead all="volume_ids: ['k8s-wal', 'k8s-table']"
  local group="id: 'k8s-app', snapshot_ids: ['k8s-app-1', 'k8s-app-2']"
  for name in wal table; do
    create $name 1 block
    attach $name 1
  done
  # At any instant, the log has the number of the table, or the next one.
  touch "$dir/writing"
  for ((i = 1; ; i++)); do
    [ -e "$dir/writing" ] || break
    for name in wal table; do printf '%4096d' $i | dd of="$dir/dev/k8s-$name" bs=4k iflag=fullblock oflag=direct conv=notrunc,nocreat status=none; done
    : >"$dir/written"
  done &
  writer=$!
  wait_for '[ -e "$dir/written" ]'
  twice controller CreateVolumeGroupSnapshot "name: 'app', $all, parameters: {'csi.storage.k8s.io/volumegroupsnapshot/namespace': 'shop'}"
  rm "$dir/writing"
  wait $writer
  same "$(answer '.groupSnapshot | [.id, .ready, (.snapshots[] | .id, .volumeId, .groupId)] | join(" ")')" \
    'k8s-app true k8s-app-1 k8s-table k8s-app k8s-app-2 k8s-wal k8s-app' "the group snapshot"
  call controller GetVolumeGroupSnapshot "$group"
  cmp "$dir/first" "$dir/answer"
  same "$(sp-snap list k8s-wal --json | jq -r '.[].tags["csi-namespace"]')" shop "the namespace of the only snapshot"
  for name in app-1 app-2; do read_snapshot $name 1; done
  lead=$(($(head -c 4096 "$dir/app-2") - $(head -c 4096 "$dir/app-1")))
  [[ $lead = [01] ]] || fail "the log leads the table by $lead writes"

  call controller CreateVolumeGroupSnapshot "name: 'app', volume_ids: ['k8s-table', 'k8s-wal']"
  refused EXISTS 'other volumes' call controller CreateVolumeGroupSnapshot "name: 'app', volume_ids: ['k8s-wal']"
  refused INVALID '1 to 256' call controller CreateVolumeGroupSnapshot "name: 'bad'"
  refused INVALID '1 to 256' call controller CreateVolumeGroupSnapshot "name: 'bad', volume_ids: [$(seq -f '"v%g"' -s , 257)]"
  refused INVALID twice call controller CreateVolumeGroupSnapshot "name: 'bad', volume_ids: ['k8s-wal', 'k8s-wal']"
  refused NOT_FOUND k8s-zero call controller CreateVolumeGroupSnapshot "name: 'bad', volume_ids: ['k8s-wal', 'k8s-zero']"
  refused NOT_FOUND k8s-bad call controller GetVolumeGroupSnapshot "id: 'k8s-bad'"
  refused INVALID VolumeGroupSnapshot call controller DeleteSnapshot "id: 'k8s-app-1'"
  refused INVALID "lack 'k8s-app-2'" call controller DeleteVolumeGroupSnapshot "id: 'k8s-app', snapshot_ids: ['k8s-app-1']"
  call controller CreateSnapshot "volume_id: 'k8s-wal', name: 'app-3'"
  refused INVALID "'k8s-app-3' is not part" call controller DeleteVolumeGroupSnapshot "${group%]}, 'k8s-app-3']"

  # As after a deletion that was interrupted.
  sp-snap delete k8s-app-1 --yes >/dev/null
  refused INVALID "'k8s-app-1' is not part" call controller GetVolumeGroupSnapshot "$group"
  twice controller DeleteVolumeGroupSnapshot "$group"
  call controller ListSnapshots "volume_id: 'k8s-wal'"
  same "$(answer '.entries[].snapshot.id')" k8s-app-3 "the snapshots after the deletion of the group"
  for name in wal table; do detach $name 1; done
}

extents() { answer '.extents[]? | "\((.offset // 0 | tonumber) / 4096)+\(.bytes | tonumber / 4096)"' | paste -sd ' '; } # in blocks
apply_extents() { # from file, to file
  local extent
  truncate -s "$(answer .capacityBytes | sort -u)" "$2"
  for extent in $(extents); do
    dd if="$1" of="$2" bs=4k skip="${extent%+*}" seek="${extent%+*}" count="${extent#*+}" conv=notrunc status=none
  done
  cmp "$1" "$2"
}
part_changed_blocks() {
  local how=once device=$dir/dev/k8s-db block both="base_id: 'k8s-before', target_id: 'k8s-after'"
  create db 16 block
  attach db 1
  call controller CreateSnapshot "volume_id: 'k8s-db', name: 'empty'"
  for block in 0 1020 3000; do put "$device" oflag=direct seek=$block; done
  call controller CreateSnapshot "volume_id: 'k8s-db', name: 'before'"
  put "$device" oflag=direct seek=5 count=1
  call controller CreateSnapshot "volume_id: 'k8s-db', name: 'between'"
  blkdiscard -f -o $((1024 * 4096)) -l 16k "$device" 2>/dev/null
  blkdiscard -f -o $((3000 * 4096)) -l 64k "$device" 2>/dev/null
  detach db 1
  call controller ControllerExpandVolume "id: 'k8s-db', range: {required_bytes: $((32 * mib))}"
  attach db 1
  for block in 4090 7000; do put "$device" oflag=direct seek=$block; done
  call controller CreateSnapshot "volume_id: 'k8s-db', name: 'after'"
  detach db 1
  call controller DeleteSnapshot "id: 'k8s-between'"
  read_snapshot before 16
  read_snapshot after 32

  call controller GetMetadataDelta "$both"
  same "$(extents)" '5+1 1024+4 3000+16 4090+6 4096+10 7000+16' "the changed blocks"
  apply_extents "$dir/after" "$dir/before"
  call controller GetMetadataAllocated "snapshot_id: 'k8s-after', max_results: 2"
  same "$(extents)" '0+16 1020+4 1028+8 4090+16 7000+16' "the allocated blocks"
  same "$(answer '"\(.style):\(.extents | length)"' | xargs)" "$(echo VARIABLE_LENGTH:{2,2,1})" "the answers of the stream"
  apply_extents "$dir/after" "$dir/full"
  call controller GetMetadataDelta "$both, starting_offset: $((3004 * 4096 + 1))"
  same "$(extents)" '3004+12 4090+6 4096+10 7000+16' "the rest of the changed blocks"
  for request in "GetMetadataAllocated snapshot_id: 'k8s-empty'" "GetMetadataAllocated snapshot_id: 'k8s-before', starting_offset: $((16 * mib))" \
    "GetMetadataDelta base_id: 'k8s-before', target_id: 'k8s-before'"; do
    call controller "${request%% *}" "${request#* }"
    same "$(answer '[.capacityBytes, .extents]')" "[\"$((16 * mib))\",null]" "$request"
  done

  for offset in -1 $((32 * mib + 1)); do refused RANGE offset call controller GetMetadataDelta "$both, starting_offset: $offset"; done
  refused INVALID max_results call controller GetMetadataDelta "$both, max_results: -1"
  refused INVALID missing call controller GetMetadataDelta "target_id: 'k8s-after'"
  refused NOT_FOUND k8s-between call controller GetMetadataDelta "base_id: 'k8s-between', target_id: 'k8s-after'"
  call controller CreateSnapshot "volume_id: 'k8s-of-before', name: 'cousin'"
  refused INVALID 'different volumes' call controller GetMetadataDelta "base_id: 'k8s-cousin', target_id: 'k8s-after'"
  sp-volume create k8s-alien --size 1M --template demo >/dev/null
  sp-snap create k8s-alien@1 >/dev/null
  refused NOT_FOUND k8s-alien@1 call controller GetMetadataAllocated "snapshot_id: 'k8s-alien@1'"
}

# It needs the template "second".
change_attributes() {
  local limits='[.iops, .bw, .readIops, .writeIops, .readBw, .writeBw, .burstIops, .burstBw, .burstSeconds, .guaranteedIops] | map(. // 0) | join(" ")'
  modify() { call controller ControllerModifyVolume "id: 'k8s-live', parameters: {$1}"; }
  create live 4 block '' "parameters: {template: 'second', iops: '9000'}, mutable_parameters: {template: 'demo', iops: '8000'}"
  same "$(shown live '"\(.templateName) \(.iops)"')" 'demo 8000' "a new volume with attributes"
  attach live 1
  put "$dir/dev/k8s-live" oflag=direct
  call controller CreateSnapshot "volume_id: 'k8s-live', name: 'in-demo'"
  refused INVALID 'demo second' modify "iops: '1', template: 'third'"
  refused INVALID "'qc' of the class" modify "qc: 'secnod'"
  refused INVALID "'qc' of the class" create bad 1 block '' "parameters: {template: 'demo', qc: 'secnod'}"
  refused INVALID burst modify "'burst-iops': '10', template: 'second'"
  refused INVALID fstype modify "iops: '1', 'csi.storage.k8s.io/fstype': 'xfs'"
  sp-tenant update k8s --set-limits no >/dev/null
  refused INVALID limits modify "iops: '1', template: 'second'"
  sp-tenant update k8s --set-limits yes >/dev/null
  same "$(shown live '"\(.templateName) \(.iops)"')" 'demo 8000' "the volume after refused changes"
  call controller ValidateVolumeCapabilities "id: 'k8s-live', capabilities: [${capability[live]}], mutable_parameters: {template: 'third'}"
  same "$(answer keys)" '["message"]' "the verdict on an unknown template"
  call controller ValidateVolumeCapabilities "id: 'k8s-live', capabilities: [${capability[live]}], mutable_parameters: {iops: '1'}"
  same "$(answer .confirmed.mutableParameters)" '{"iops":"1"}' "the confirmed attributes"

  how=twice modify "template: 'second', iops: '2000', bandwidth: '100M', 'read-iops': '1500', 'write-iops': '1000', 'read-bandwidth': '80M', \
    'write-bandwidth': '60M', 'burst-iops': '4000', 'burst-bandwidth': '200M', 'burst-time': '1m', 'guaranteed-iops': '100'"
  wait_for 'put "$dir/dev/k8s-live" oflag=direct seek=16 && [ "$(shown live .templateName)" = second ]'
  modify "'read-iops': '0'"
  same "$(shown live "$limits")" "2000 $((100 * mib)) 0 1000 $((80 * mib)) $((60 * mib)) 4000 $((200 * mib)) 60 100" "the limits"
  dd if="$dir/dev/k8s-live" bs=128k count=1 iflag=direct status=none | cmp - <(cat "$dir/data" "$dir/data")
  call controller CreateSnapshot "volume_id: 'k8s-live', name: 'in-second'"
  refused PRECONDITION 'read all of the newer' call controller GetMetadataDelta "base_id: 'k8s-in-demo', target_id: 'k8s-in-second'"
  call controller GetMetadataAllocated "snapshot_id: 'k8s-in-second'"
  same "$(extents)" 0+32 "the allocated blocks in the new template"
  detach live 1
}

part_settings() {
  local how=once
  create one 1 block
  refused EXISTS 'another size' create one 2 block
  refused INVALID "'iosp'" create bad 1 block '' "parameters: {iosp: '1'}"
  refused INVALID ReadWriteOnce create bad 16 ext4 MULTI_NODE_MULTI_WRITER
  refused INVALID 'ext4 or xfs' create bad 16 btrfs
  refused INVALID '../bad' create ../bad 1 block
  refused RANGE limit create bad $((1 << 42)) block
  refused NOT_FOUND 'client 60' attach one 60
  refused UNIMPLEMENTED 'this socket' call 1 DeleteVolume "id: 'k8s-one'"
  detach one 60
  sp-volume create k8s-foreign --size 1M --template demo >/dev/null
  delete foreign
  same "$(shown foreign .size)" $mib "a volume of no tenant"

  sp-template create second --place-all demo --copies 2 >/dev/null
  refused INVALID 'demo second' create bad 1 block
  how=twice create two 1 block '' "parameters: {template: 'second'}, source: {volume: {id: 'k8s-one'}}"
  twice controller ControllerModifyVolume "id: 'k8s-one', parameters: {template: 'second', bandwidth: '1M'}"
  wait_for '[ "$(shown two .templateName) $(shown one .templateName) $(shown one .bw)" = "second second $mib" ]'
  change_attributes
  sp-token rotate k8s --output "$dir/cluster/token.sp-csi" --overwrite >/dev/null
  sp-token revoke k8s --old --yes >/dev/null
  sp-tenant update k8s --max-size 1M >/dev/null
  refused EXHAUSTED quota create bad 1 block '' "parameters: {template: 'demo'}"
  create one 1 block
  call controller GetCapacity ''
  same "$(answer .)" '{}' "the capacity above the quota"
  call 1 GetInfo ''
  same "$(answer .endpoint)" "$dir/1.sock" "the endpoint for kubelet"
}

# The following parts are not in the default list, because they are slow.

part_readers_of_mounted_source() {
  local how=once type source name
  for type in ext4 xfs; do
    create $type 300 $type
    use $type 1
    put "$mounts/${type}1/file"
    call controller CreateSnapshot "volume_id: 'k8s-$type', name: '$type-live'"
    for source in "snapshot: {id: 'k8s-$type-live'}" "volume: {id: 'k8s-$type'}"; do
      name=$type-of-${source%%:*}
      create "$name" 300 $type MULTI_NODE_READER_ONLY "source: {$source}"
      how=twice attach "$name" 1
      how=twice attach "$name" 2
      refused INTERNAL 'cannot replay' stage "$name" 2
      use "$name" 1
      use "$name" 2
      for worker in 1 2; do
        cmp "$dir/data" "$mounts/$name$worker/file"
        [ ! -w "$mounts/$name$worker/file" ] || fail "a reader can write"
      done
      release "$name" 1
      use "$name" 2
      cmp "$dir/data" "$mounts/${name}2/file"
      release "$name" 2
      delete "$name"
    done
    release $type 1
  done
}

copy_of_mounted() { # name, file system, more members of the attachments to the workers 1 and 2
  create "$1-source" 300 "$2"
  use "$1-source" 1
  put "$mounts/$1-source1/file"
  create "$1" 300 "$2" MULTI_NODE_READER_ONLY "source: {volume: {id: 'k8s-$1-source'}}"
  release "$1-source" 1
  for worker in 1 2; do attach "$1" $worker "${3:-}"; done
}
reads_file() { # name, worker
  wait_for "stage $1 $2"
  publish "$1" "$2"
  cmp "$dir/data" "$mounts/$1$2/file"
  [ ! -w "$mounts/$1$2/file" ] || fail "a reader can write"
}
rights_of() {
  sp-attach --list --json |
    jq -r "map(select(.volume == \"k8s-$1\") | \"\(.client)\(.rights)\") | sort | join(\" \")"
}

part_first_reader_leaves_before_replay() {
  local how=once looks=100 type
  for type in ext4 xfs; do
    copy_of_mounted left-$type $type
    refused INTERNAL 'cannot replay' stage left-$type 2
    how=twice detach left-$type 1
    reads_file left-$type 2
    # A reader that has mounted keeps its device, also while its sp-block is down.
    attach left-$type 1
    reads_file left-$type 1
    [ $type = ext4 ] || cluster kill 1 --only block >/dev/null
    release left-$type 2
    same "$(rights_of left-$type)" 1ro "the attachments"
    [ $type = ext4 ] || cluster start 1 >/dev/null
    dd if="$mounts/left-${type}1/file" iflag=direct bs=64k status=none | cmp "$dir/data"
    release left-$type 1
  done
  sp-attach k8s-left-xfs --client 3 --read-only >/dev/null
  attach left-xfs 1
  detach left-xfs 1
  same "$(rights_of left-xfs)" 3ro "the attachment of an administrator"
  create raw 300 block MULTI_NODE_READER_ONLY "source: {volume: {id: 'k8s-left-xfs'}}"
  for worker in 1 2; do attach raw $worker; done
  detach raw 1
  same "$(rights_of raw)" 2ro "the attachments of a raw device"
  detach raw 2
}

part_readonly_copy_is_replayed() {
  local how=once looks=100
  copy_of_mounted flagged ext4 'readonly: true'
  for worker in 1 2; do reads_file flagged $worker; done
  for worker in 1 2; do release flagged $worker; done
}

part_empty_readers_are_refused() {
  local how=once
  refused INVALID dataSource create void 16 ext4 MULTI_NODE_READER_ONLY
  create void 16 block MULTI_NODE_READER_ONLY
  create filled-later 16 ext4 MULTI_NODE_READER_ONLY \
    "capabilities: [{mount: {}, access: {mode: 'SINGLE_NODE_WRITER'}}]"
}

part_empty_clone_is_not_read() {
  local how=once
  create unused 16384 ext4
  call controller CreateSnapshot "volume_id: 'k8s-unused', name: 'nothing'"
  create nothing-restored 16384 ext4 '' "source: {snapshot: {id: 'k8s-nothing'}}"
  call controller DeleteSnapshot "id: 'k8s-nothing'"
  attach nothing-restored 1
  same "$(answer .context.emptyBytes)" $((16384 * mib)) "the report on the clone"
  use nothing-restored 1
  if grep 'reading the whole volume' "$dir/csi-1.log"; then fail "the clone was read"; fi
  release nothing-restored 1
}

part_revert_keeps_size() {
  local how=once
  printf '[format]\nversion = 1.0\n[policy:daily]\nevery = 1d\nlast = 3\n' | sp-vcctl config set - >/dev/null
  create grown 16 block '' "parameters: {'vc-policy': 'daily'}"
  sp-vcctl take k8s-grown >/dev/null
  call controller CreateSnapshot "volume_id: 'k8s-grown', name: 'small'"
  call controller ControllerExpandVolume "id: 'k8s-grown', range: {required_bytes: $((64 * mib))}"
  for revert in 'sp-vcctl revert k8s-grown latest --yes' 'sp-snap rollback k8s-grown k8s-small --yes'; do
    $revert >"$dir/revert.log" 2>&1
    grep -q 'size.* from 64.* to 16' "$dir/revert.log" || fail "$revert does not name the sizes"
    use grown 1
    same "$(blockdev --getsize64 "$mounts/grown1")" $((64 * mib)) "the size after $revert"
    release grown 1
  done
}

part_snapshot_after_revert_has_size_of_claim() {
  local how=once
  create shrunk 16 block
  call controller CreateSnapshot "volume_id: 'k8s-shrunk', name: 'early'"
  call controller ControllerExpandVolume "id: 'k8s-shrunk', range: {required_bytes: $((64 * mib))}"
  sp-snap rollback k8s-shrunk k8s-early --yes >"$dir/revert.log" 2>&1
  call controller CreateSnapshot "volume_id: 'k8s-shrunk', name: 'late'"
  same "$(answer .snapshot.bytes)" $((64 * mib)) "the size of the snapshot"
}

# More ranges than a page of the API has, in a large volume, and while a server is down.
part_many_ranges() {
  local how=once
  create sieve $((1 << 20)) block
  attach sieve 1
  python3 - "$dir/dev/k8s-sieve" <<'END'
import os, sys
device = os.open(sys.argv[1], os.O_WRONLY)
for block in [*range(0, 40000, 2), (1 << 28) - 1]:
    os.pwrite(device, b"x" * 4096, block * 4096)
os.fsync(device)
END
  call controller CreateSnapshot "volume_id: 'k8s-sieve', name: 'holes'"
  detach sieve 1
  call controller GetMetadataAllocated "snapshot_id: 'k8s-holes'"
  extents >"$dir/extents"
  { seq -f %.0f+1 0 2 39998; echo $(((1 << 28) - 1))+1; } | paste -sd ' ' | cmp - "$dir/extents"
  cluster kill 3 --only serve >/dev/null
  call controller GetMetadataAllocated "snapshot_id: 'k8s-holes'"
  extents | cmp - "$dir/extents"
  cluster start 3 >/dev/null
  call controller DeleteSnapshot "id: 'k8s-holes'"
  delete sieve
}

part_full_cluster_names_way_out() {
  local how=once
  create logs 1024 ext4
  use logs 1
  while head -c 32M /dev/urandom >>"$mounts/logs1/file" && sync -f "$mounts/logs1"; do :; done 2>/dev/null &
  looks=2400 wait_for '[[ $(sp-status) == *"no writes"* ]]'
  refused DEADLINE 'sp-attach VOLUME --detach --force' unpublish logs 1
  refused ABORTED 'the cluster is full' unpublish logs 1
  sp-attach k8s-logs --detach --client 1 --force >/dev/null
  wait $! || true
  wait_for 'unpublish logs 1'
  release logs 1
  grep -q 'not synced may be lost' "$dir/csi-1.log" || fail "the worker does not log the loss"
  delete logs
}

part_evictor_asks_for_suspect() {
  local api lists
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=api -addext subjectAltName=IP:127.0.0.1 \
    -keyout "$dir/api.key" -out "$dir/api.crt" 2>/dev/null
  timeout 300 python3 "$root/tests/system/three_workers.py" "$dir" >"$dir/api.log" &
  api=$!
  wait_for '[ -s "$dir/api.port" ]'
  jq -n --rawfile authority "$dir/api.crt" --arg url "https://127.0.0.1:$(<"$dir/api.port")" \
    '{metadata: {annotations: {"sp-csi/api-server": $url}}, data: {token: "dA==", "ca.crt": ($authority | @base64)}}' |
    install -m 600 /dev/stdin "$dir/cluster/evictor.sp-csi"
  wait_for 'grep -q "watching for dead workers" "$dir/csi-controller.log"'
  cluster kill 3 --only block >/dev/null
  looks=2400 wait_for '[ "$(grep -c "metadata.name=w3$" "$dir/api.log")" -ge 5 ]'
  touch "$dir/w3.lost"
  wait_for 'grep -q "^PATCH /api/v1/nodes/w3 .*own.*out-of-service" "$dir/api.log"'
  lists=$(grep -cx 'GET /api/v1/nodes' "$dir/api.log")
  [ "$lists" -le $((SECONDS / 10 + 2)) ] || fail "all nodes were listed $lists times in $SECONDS s"
  rm "$dir/cluster/evictor.sp-csi"
  kill "$api"
  cluster start 3 >/dev/null
}

part_full() {
  local how=once filler staging
  create filler 2048 block
  attach filler 2
  dd if=/dev/urandom of="$dir/dev-node2/k8s-filler" bs=1M oflag=direct 2>/dev/null &
  filler=$!
  looks=2400 wait_for '[[ $(sp-status) == *"no writes"* ]]'
  create late 4096 ext4
  sp-template create other --place-all demo >/dev/null
  refused PRECONDITION 'no free space' call controller ControllerModifyVolume "id: 'k8s-filler', parameters: {template: 'other'}"
  sp-template delete other --yes >/dev/null
  attach late 1
  csi_tool "$dir/1.sock" <<<"NodeStageVolume {$(staged late 1)}" >/dev/null &
  staging=$!
  detach filler 2
  delete filler
  wait "$filler" || true
  wait "$staging"
  release late 1
}

begin_csi_cluster --size 512M
start_service 1
start_service 2
head -c 64k /dev/urandom >"$dir/data"
[ $# -gt 0 ] || set -- life interrupted never_formatted block groups changed_blocks restore dead_worker settings
for part; do
  "part_$part"
  echo "$part: passed after $SECONDS s"
done
same "$(findmnt -rno TARGET | grep "^$mounts/")" '' "mounts at the end"
