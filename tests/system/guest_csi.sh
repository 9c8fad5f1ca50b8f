#!/usr/bin/env bash
# guest_csi.sh: sp-csi on two workers with a stock kernel, which are virtual machines on the bridge of three nodes. ext4 grows. A ReadWriteMany file system
# is created, loses its serving node, grows, is copied, restored and deleted. The test makes the calls of Kubernetes. Needs root.
# guest_csi.sh full [xfs|ext4]: instead, a shared claim is deleted on a full cluster.
# shellcheck disable=SC1091,SC2016,SC2034,SC2154 # what the sourced files set and use
set -euo pipefail
"$(dirname "$0")/../../packaging/deps.sh" --for none socat
"$(dirname "$0")/../guest/run.sh" --prepare
. "$(dirname "$0")/share_cluster.sh"
. "$root/tests/system/csi_calls.sh"
# Under emulation on a busy computer, these options make a guest several times faster.
export APPEND=${APPEND:-nosmp norandmaps mitigations=off}
how=once one=3001 two=3002 controller=''
step() { echo "== $* ($SECONDS s)"; }
on() { # worker, script
  rm -f "$dir/$1/status"
  echo "$2" >"$dir/$1/script.new"
  mv "$dir/$1/script"{.new,}
  patience=400 wait_for "[ -s '$dir/$1/status' ]"
  cat "$dir/$1/output"
  [ "$(cat "$dir/$1/status")" = 0 ] || fail "on worker $1: $2: $(cat "$dir/$1/output")"
}
mib_on() { on "$1" "df -BM --output=size $2$1" | tail -n 1 | tr -dc 0-9; }
share_of() { share list --json | jq -r ".[] | select(.volume == \"k8s-$1\") | .$2"; }
grow() { # name, MiB, worker, more members
  call controller ControllerExpandVolume "id: 'k8s-$1', range: {required_bytes: $(($2 * mib))}"
  call "$3" NodeExpandVolume "id: 'k8s-$1', path: '$mounts/$1$3', staging_path: '$mounts/staged-$1$3', range: {required_bytes: $(($2 * mib))}, ${4:-}"
}
start_controller() { # more options
  [ -z "$controller" ] || { kill "$controller"; wait "$controller"; }
  nsenter --net="/run/netns/${net}4" sp-csi --controller --socket "$dir/controller.sock" --share-addresses 10.99.0.100-10.99.0.101/24 \
    --share-client 10.99.0.0/24 "$@" 2>>"$dir/controller.log" &
  controller=$!
  wait_for '[ -S "$dir/controller.sock" ]'
}
boot_worker() { # number
  local worker=$1 folder=$dir/$1
  mkdir "$folder"
  at 4 sp-host add "worker$1" --id "$1" >"$folder/ticket"
  sed -E 's,^(key|token)_file.*,\1_file = "/nonexistent",' "$SP_CONFIG" >"$folder/sp.toml"
  declare -p PATH worker mounts >"$folder/settings"
  SHARE=$folder NETNS=${net}switch MODULES='nbd ext4 xfs nfs nfsv4' TIME_LIMIT=1500 "$root/tests/guest/run.sh" "$root/tests/system/guest_csi_worker.sh" >"$dir/$1.log" 2>&1 &
  wait_for "at switch ip link set guest$! master bridge 2>/dev/null"
  nsenter --net="/run/netns/${net}4" socat -lf "$dir/socat.log" "UNIX-LISTEN:$dir/$1.sock,fork" "TCP:10.99.0.1${1: -1}:7001,retry=30" &
  disown -a
}

full_share_gives_up() { # file system
  step "a shared claim with $1 fills the cluster, and gives up its unwritten data"
  create "$1" 4096 "$1" MULTI_NODE_MULTI_WRITER
  use "$1" $one
  on $one "{ until [ -e /tmp/full ]; do sleep 1; done; head -c 32M /dev/urandom; : >/tmp/cached; } |
    dd of=staged-$1$one/file bs=1M conv=fsync &>/tmp/dd.log &
    until [ -e $1$one/file ]; do sleep 0.2; done"
  # The filler is faster than an emulated worker.
  at 4 sp-volume create filler --size 4G --template demo >/dev/null
  with_volume filler 'qemu-io -f raw -c "write -q -P 7 0 2000M" "$url" &>/dev/null & writer=$!
    wait_for "sleep 1; [[ \$(at 4 sp-status) == *\"no writes\"* ]]"; kill $writer'
  on $one 'touch /tmp/full; timeout 40 sh -c "until [ -e /tmp/cached ]; do sleep 0.2; done"'
  wait_for 'grep -q "writes wait for" "$dir"/cluster/log/nfs*.log'
  refused DEADLINE 'sp-share update' unpublish "$1" $one
  share update "$(share_of "$1" name)" --wait-for-room 0 >/dev/null
  wait_for "[[ \$(on $one 'cat /tmp/dd.log') == *copied* ]]"
  on $one 'grep -E "Input/output error|No space|Read-only" /tmp/dd.log'
  # Sooner or later, a write to the journal fails too. That shuts the file system down.
  on $one "for n in {1..2000}; do mkdir staged-$1$one/\$n || exit 0; done; exit 1"
  wait_for "unpublish $1 $one"
  release "$1" $one
  on $one "! grep $mounts /proc/mounts"
  if [ "$1" = ext4 ]; then
    step "it is usable again with free space"
    at 4 sp-volume delete filler --yes --now >/dev/null
    share update "$(share_of "$1" name)" --wait-for-room forever >/dev/null
    share move "$(share_of "$1" name)" --timeout 90s >/dev/null
    use "$1" $one
    on $one "echo again >$1$one/file; sync $1$one/file"
    release "$1" $one
  fi
  delete "$1"
  same "$(share list --json | jq length)" 0 "shares after the deletion"
  wait_for '[ -z "$(left_by)" ]'
}

workers="$one $two"
[ "${1:-}" != full ] || workers=$one
for worker in $workers; do boot_worker $worker; done
at 4 sp-tenant create k8s --prefix k8s- --nodes all >/dev/null
at 4 sp-token create k8s --role volumes --tenant k8s --output "$dir/cluster/token.sp-csi" >/dev/null
at 4 sp-token create k8s-shares --role operator --output "$dir/cluster/token.sp-csi-shares" >/dev/null
printf '[policy:daily]\nevery = 1d\ndaily = 3\n' | at 4 sp-vcctl config set - >/dev/null
start_controller
for worker in $workers; do
  patience=400 wait_for "grep -q 'the worker is ready' '$dir/$worker.log'"
done
if [ "${1:-}" = full ]; then
  full_share_gives_up "${2:-xfs}"
  kill "$controller"
  step passed
  exit
fi

step "ext4 grows while it is mounted, on Linux $(on $one 'uname -r')"
create plain 64 ext4
use plain $one
on $one "head -c 1M /dev/urandom >/tmp/file; cp /tmp/file plain$one/"
before=$(mib_on $one plain)
grow plain 256 $one
on $one "cmp /tmp/file plain$one/file; fallocate -l 150M plain$one/large"
echo "from $before MiB to $(mib_on $one plain) MiB"
release plain $one

step "two workers share a file system"
# The nodes run outside of the guests, where root may lack the right to grow ext4.
create files 300 xfs MULTI_NODE_MULTI_WRITER "parameters: {'vc-policy': 'daily'}"
for worker in $one $two $one; do use files $worker; done
pod=b publish files $two 'readonly: true'
on $one "echo hello >files$one/first; chown 1000:1000 files$one/first"
on $two "grep -q hello files${two}b/first; [ ! -w files${two}b/first ]"
pod=b unpublish files $two

step "its node is killed while both write"
for worker in $one $two; do
  on $worker "touch /tmp/sums; { for ((n = 0; ; n++)); do
    [ ! -e /tmp/enough ] || break
    head -c 30000 /dev/urandom >/tmp/file
    dd if=/tmp/file of=files$worker/$worker-\$n conv=fsync status=none
    echo \"\$(md5sum </tmp/file | cut -c1-32)  $worker-\$n\" >>/tmp/sums
    date +%s >>/tmp/times
    sleep 0.2
  done; touch /tmp/done; } >/tmp/writer.log 2>&1 &"
done
both_go_on() {
  local worker count
  for worker in $one $two; do
    count=$(on $worker 'wc -l </tmp/sums')
    patience=200 wait_for "sleep 0.5; [ \$(on $worker 'wc -l </tmp/sums') -ge $((count + 10)) ]"
  done
}
both_go_on
owner=$(share_of files node)
isolate "$owner"
ip netns pids "$net$owner" | xargs kill -9
both_go_on
[ "$(share_of files node)" != "$owner" ] || fail "the share has not moved"
for worker in $one $two; do
  on $worker 'touch /tmp/enough; timeout 60 sh -c "until [ -e /tmp/done ]; do sleep 0.2; done"; cat /tmp/sums' >>"$dir/sums"
  echo "worker $worker waited at most $(on $worker 'cat /tmp/times' | awk 'NR > 1 && $1 - last > most { most = $1 - last } { last = $1 } END { print most }') s"
done
has_all_files() { cp "$dir/sums" "$dir/$2/"; on "$2" "echo 3 >/proc/sys/vm/drop_caches; cd $1$2; md5sum --quiet -c /share/sums"; }
for worker in $one $two; do has_all_files files $worker; done
echo "both read all $(wc -l <"$dir/sums") synced files"
join "$owner"
cluster start "$owner" >/dev/null
at 4 sp-status --wait healthy --timeout 120s >/dev/null

step "it grows"
grow files 600 $two
wait_for '[ "$(mib_on $one files)" -gt 500 ]'
call $one NodeGetVolumeStats "id: 'k8s-files', path: '$mounts/files$one'"
[ "$(answer '.usage[0].total')" -gt $((500 * mib)) ] || fail "the statistics have the old size"

step "its snapshot is restored as each kind of claim"
call controller CreateSnapshot "volume_id: 'k8s-files', name: 'monday'"
at 4 sp-vcctl take k8s-files >/dev/null
for mode in SINGLE_NODE_WRITER MULTI_NODE_READER_ONLY MULTI_NODE_MULTI_WRITER; do
  create $mode 600 xfs $mode "source: {snapshot: {id: 'k8s-monday'}}"
  if [ $mode = MULTI_NODE_MULTI_WRITER ]; then
    refused PRECONDITION trust-content attach $mode $one
    start_controller --share-trust-content
  fi
  use $mode $one
  has_all_files $mode $one
  [ $mode != MULTI_NODE_READER_ONLY ] || grow $mode 700 $one "capability: ${capability[$mode]}"
  release $mode $one
done

step "the addresses run out, until a claim is deleted"
create third 32 ext4 MULTI_NODE_MULTI_WRITER
refused EXHAUSTED share-addresses attach third $two
delete MULTI_NODE_MULTI_WRITER
use third $two
on $two "echo kept >third$two/file && sync third$two/file"

step "the mount of a deleted claim does not reach a copy at the same address"
create fourth 32 ext4 MULTI_NODE_MULTI_WRITER "source: {volume: {id: 'k8s-third'}}"
detach third $two
delete third
attach fourth $one
on $two "! sh -c 'echo lost >third$two/file && sync third$two/file'"
use fourth $two
same "$(on $two "cat fourth$two/file")" kept "the file of the copy"
release third $two
release fourth $two
detach fourth $one

step "it returns from its recovery point: in place, and after its deletion"
for loss in revert delete; do
  on $one "rm files$one/$one-*"
  for worker in $one $two; do release files $worker; done
  [[ $(at 4 sp-vcctl revert k8s-files latest --yes 2>&1) == *"'sp-share delete'"* ]] ||
    fail "the revert of a shared volume does not name sp-share delete"
  if [ $loss = delete ]; then delete files; else share delete "$(share_of files name)" --yes >/dev/null; fi
  at 4 sp-vcctl revert k8s-files "${point:=$(at 4 sp-snap list k8s-files --json | jq -r 'map(select(.tags["vc-slot"]))[-1].tags["vc-slot"]')}" --yes >/dev/null
  for worker in $one $two; do use files $worker; done
  has_all_files files $two
done

step "it is deleted"
for worker in $one $two; do release files $worker; done
for name in files fourth files; do delete $name; done
same "$(share list --json | jq length)" 0 "shares at the end"
for worker in $one $two; do on $worker "! grep $mounts /proc/mounts"; done
kill "$controller"
step passed
