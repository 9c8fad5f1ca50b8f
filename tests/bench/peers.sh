#!/usr/bin/env bash
# peers.sh: our storage beside another one, on the same medium, with the same image and the same
# loads. Prints a section of docs/performance.md for each peer and medium. That page has the method.
#
#   VITASTOR=FOLDER     has vitastor-osd and libfio_vitastor.so somewhere below it
#   PEER="ceph nbdkit"  any of these packages of Debian; without a peer, ours runs alone
#   OLD=FOLDER          has the programs of another build
#   OPENSSL=FOLDER      has another libssl and libcrypto; adds a cluster, for the last client of FROM
#   CLEAR=1             adds a cluster of ours that does not encrypt
#   FROM="node host"    the client runs on a storage node, or on a host without disks
#   WAYS="library ublk nbd"  the front ends, if the kernel has them; also vhost, socket and fuse
#   LOADS="read1 write32"    the rows (default: all); see `all_loads` below
#   MEDIA=/dev/shm      a folder for each medium
#   SERVERS=3           of each system, with one disk each
#   SETTING="direct_writes = false"   a line of sp.toml for our clients
#   SPIN_US=100         our programs always poll for this time; 0: never (default: while it pays)
#   FLUSHES=no          Vitastor does not wait until a write is durable, as always on tmpfs
#   SIZE_MIB=128        of the image; with Vitastor, the medium needs about 50 times as much
#   AGE_PERCENT=100     random overwrites before the first snapshot, in percent of the blocks
#   SNAPSHOTS=7
#   TURNS=5, TURN_MS=400   of each system at each load
#   BUILD=build         the folder of our build
#   KEEP=1              store the section in docs/performance.md, and draw the chart again
# shellcheck disable=SC1091,SC2034,SC2154 # what the sourced files use and set
set -euo pipefail
shopt -s inherit_errexit
export PATH=$PATH:/usr/sbin LC_ALL=C
# As root it has a network of its own, so that only its own traffic is counted.
if [ -z "${SP_OWN_NETWORK:-}" ] && unshare --net ip link set lo up 2>/dev/null; then
  SP_OWN_NETWORK=1 exec unshare --net sh -c 'ip link set lo up && exec "$0"' "$0"
fi
root=$(cd "$(dirname "$0")/../.." && pwd)
build=$(cd "$root" && realpath -m "${BUILD:-build}")
. "$root/tests/bench/arguments.sh"
. "$root/tests/bench/page.sh"
. "$root/tests/bench/peer_ours.sh"
. "$root/tests/bench/peer_systems.sh"
. "$root/tests/bench/peer_turns.sh"
command="${VITASTOR:+VITASTOR=FOLDER }${OLD:+OLD=FOLDER }${OPENSSL:+OPENSSL=FOLDER }"
command+="${MEDIA:+MEDIA=FOLDER }$(settings PEER FLUSHES CLEAR FROM WAYS LOADS SERVERS SETTING SPIN_US \
  SIZE_MIB AGE_PERCENT SNAPSHOTS TURNS TURN_MS)peers.sh"
turns=${TURNS:-5} turn_ms=${TURN_MS:-400} ramp_ms=100 size=${SIZE_MIB:-128} servers=${SERVERS:-3}
age_percent=${AGE_PERCENT:-100} snapshots=${SNAPSHOTS:-7} clients=${FROM:-node host}
clusters="sp${CLEAR:+ clear}${OPENSSL:+ openssl}${OLD:+ old}"
port=$((20000 + RANDOM % 8000))
our_port=$((port + 100))
# Reads come first, because writes hide the snapshots. Large writes undo the ageing.
all_loads=( # key, name, percent of reads, depth, block in bytes
  "read1|4 KiB read, depth 1|100|1|4096"
  "read32|4 KiB read, depth 32|100|32|4096"
  "read-large|1 MiB read, depth 8|100|8|1048576"
  "read-scattered|1 MiB read right after small writes, depth 8|100|8|1048576"
  "write1|4 KiB write, depth 1|0|1|4096"
  "write32|4 KiB write, depth 32|0|32|4096"
  "mixed|4 KiB, 70 % reads, depth 32|70|32|4096"
  "write-large|1 MiB write, depth 8|0|8|1048576"
  "write-home|1 MiB write to a volume with a home, depth 8|0|8|1048576"
)
load_keys=${all_loads[*]%%|*}

for name in SPIN_US AGE_PERCENT SNAPSHOTS; do check_number $name 0; done
check_number TURN_MS 100
check_number TURNS 1
check_number SERVERS 3
check_number SIZE_MIB 64
check_words PEER "ceph nbdkit"
check_words WAYS "library vhost socket ublk nbd fuse"
check_words LOADS "$load_keys"
check_words FROM "node host"
check_words FLUSHES "yes no"
if [ -n "${VITASTOR:-}" ]; then
  VITASTOR=$(realpath -m "$VITASTOR") PEER="vitastor ${PEER:-}"
  for file in vitastor-osd libfio_vitastor.so; do
    [ -n "$(of_vitastor "$file")" ] || refuse "VITASTOR: there is no $file below $VITASTOR; name the folder of a build or an installation"
  done
fi
for medium in ${MEDIA:=/dev/shm}; do
  [[ -d $medium && -w $medium ]] || refuse "MEDIA: $medium is not a writable folder"
done
[ -x "$build/bin/sp-bench" ] || refuse "there is no sp-bench in $build/bin: run make, or give BUILD"
if [ -n "${OLD:-}" ]; then
  OLD=$(realpath -m "$OLD")
  [ -x "$OLD/sp-bench" ] || refuse "OLD: there is no sp-bench in $OLD; name a folder of programs"
fi
if [ -n "${OPENSSL:-}" ]; then
  OPENSSL=$(realpath -m "$OPENSSL")
  [[ -e $OPENSSL/libssl.so.3 && -e $OPENSSL/libcrypto.so.3 ]] ||
    refuse "OPENSSL: $OPENSSL lacks libssl.so.3 or libcrypto.so.3; name a folder with only these two"
fi

ways=''
for way in ${WAYS:-library ublk nbd}; do
  reason=$(lack_of "$way")
  [[ -z $reason || -z ${WAYS:-} ]] || refuse "WAYS: leave out '$way', because $reason"
  [ -n "$reason" ] || ways+=" $way"
done
[[ -n ${WAYS:-} || ${PEER:-} != *nbdkit* ]] || ways+=" socket"

blocks=$((size * 256))
blocks_per_snapshot=$((blocks / 16))
# The space for one copy. Vitastor allocates 128 KiB for a small write, so each layer becomes full.
our_copy_mib=$((size * (snapshots > 0 ? 4 + snapshots / 8 : 2)))
vitastor_copy_mib=$((size * (snapshots + 2)))
our_disk_mib=$(($(share_of_server "$our_copy_mib") + size)) # with the volume that has a home
[ "$our_disk_mib" -ge 256 ] || our_disk_mib=256

work=$(realpath "$(mktemp -d "${TMPDIR:-/tmp}/sp-peers.XXXXXX")") # logs and results
disks='' daemons=()
stop_systems() {
  stop_front_end || true
  if [ "${#daemons[@]}" -gt 0 ]; then
    { kill -9 "${daemons[@]}"; wait "${daemons[@]}"; } 2>/dev/null || true
  fi
  [ -n "$disks" ] || return 0
  stop_ours
  rm -rf "$disks"
  disks='' daemons=()
}
finish() {
  [[ $? =~ ^(0|130|143)$ ]] || tail -n 10 "$work/log" >&2 2>/dev/null || true
  stop_systems
  rm -rf "$work"
}
trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM HUP

on_ours() { # command...
  local name
  for name in $clusters; do
    use_cluster "$name"
    "$@"
  done
}
on_all() { # overwrite or snapshot, its argument
  on_ours "$1_ours" "$2"
  "$1_peer" "$2"
}

age_images() {
  local number
  [ "$age_percent" -eq 0 ] || on_all overwrite $((blocks * age_percent / 100))
  for number in $(seq "$snapshots"); do
    on_all snapshot "$number"
    on_all overwrite "$blocks_per_snapshot"
    on_ours discard_ours "$number"
  done
  on_ours pack_ours
  sync -f "$disks"
  sleep 1
}

# Prints system/client/way for each turn of a round. Only local reads make a peer's client on a node
# differ from that on a host. So the turn of its host also stands for its node without local reads.
columns_of() { # key of a load
  local way name client from=$clients
  if [ "$1" = write-home ]; then
    [[ $clients == *node* ]] || return 0
    from=node
  fi
  for way in $ways; do
    if peer_has "$way"; then
      echo "peer/host/$way"
      [[ $1 == write* || $from != *node* || $peer != vitastor ]] || echo "peer/node/$way"
    fi
    for name in $clusters; do
      for client in $from; do
        [[ $name == openssl && $client != "${clients##* }" ]] || echo "$name/$client/$way"
      done
    done
  done
}

take_turns() {
  local each key column order volume=bench
  # shellcheck disable=SC2086 # a list
  rest $clusters ${title[$peer]:+peer}
  for column in $(columns_of empty); do is_empty=1 turn "$column" 'empty|100|1|4096' bench; done
  for each in "${all_loads[@]}"; do
    key=${each%%|*}
    order=$(columns_of "$key")
    [[ " ${LOADS:-$load_keys} " == *" $key "* && -n $order ]] || continue
    if [ "$key" = write-home ]; then
      on_ours create_home
      volume=home
    fi
    for _ in $(seq "$turns"); do
      [ "$key" != read-scattered ] || on_all overwrite $((blocks / 2))
      for column in $order; do turn "$column" "${each#*|}" "$volume"; done
      order=$(tac <<<"$order")
    done
  done
}

# A run with other settings must not replace the headline.
section_title() { # file system
  local text="Beside ${title[$peer]}"
  [ "$peer" != none ] || text="Ways to attach"
  [[ $peer != none || -z ${CLEAR:-} ]] || text="Encrypted traffic"
  [ "$1" = tmpfs ] || text+=", on $1"
  [ "$servers" -eq 3 ] || text+=", with $servers servers"
  [ "$age_percent" -gt 0 ] || text+=", not aged"
  [ "$snapshots" -eq 7 ] || text+=", with $snapshots snapshots"
  [ -z "${SPIN_US:-}" ] || text+=", polling for $SPIN_US us"
  [[ $1 == tmpfs || ${FLUSHES:-} != no ]] || text+=", without its flushes"
  echo "$text${SETTING:+, with $SETTING}"
}

conditions() { # file system
  local text="A cluster has $servers servers, with disks in files on $1."
  text+=" The image has $size MiB and $snapshots snapshots."
  text+=" Each figure is the median of $turns turns of $turn_ms ms."
  text+=" sp uses OpenSSL $(openssl_of sp)${OPENSSL:+, unless a column names another}."
  [ -z "${OLD:-}" ] || text+=" The other build is version $(version_in "$OLD")."
  [ "$peer" = none ] || text+=" ${title[$peer]} $(version_of "$peer") ${traits[$peer]}"
  [ "$peer" != vitastor ] || text+=" ${vitastor_writes[$data_io]}"
  paragraph "$text"
  [ "$peer" = none ] || paragraph "Front ends that are not compared: $(missing_ways)."
}

missing_ways() {
  local way reason text=''
  local -A names=([library]="the library" [ublk]=ublk [nbd]=NBD [vhost]=vhost-user)
  for way in library ublk nbd vhost; do
    reason=$(lack_of $way)
    peer_has $way || : "${reason:=$(why_peer_lacks $way)}"
    [[ "$ways " == *" $way "* ]] || : "${reason:=WAYS leaves it out}"
    text+=${reason:+; ${names[$way]}, because $reason}
  done
  echo "${text#; }"
}

measure() { # folder
  local todo kind name generator engine=() data_io=directsync
  kind=$(df --output=fstype "$1" | tail -n 1)
  [[ $kind != tmpfs && ${FLUSHES:-} != no ]] || data_io=direct
  todo=$(obstacle "$peer" "$1")
  if [ -n "$todo" ]; then
    echo "peers.sh: $(section_title "$kind"): left out; to have it: $todo" >&2
    return
  fi
  echo "peers.sh: $(section_title "$kind"): preparing the images ..." >&2
  disks=$(realpath "$(mktemp -d "$1/sp-peers.XXXXXX")")
  place=$disks/$peer
  mkdir "$place"
  [ "$peer" = none ] || "start_$peer"
  for name in $clusters; do start_ours "$name"; done
  age_images
  [[ $peer != vitastor || $clients != *node* ]] || check_local_reads
  echo "peers.sh: measuring, after $SECONDS s ..." >&2
  take_turns >"$work/turns"
  stop_systems
  conditions "$kind" >"$work/figures"
  "$root/tests/bench/peer_table.py" "${title[$peer]}" $((turn_ms + ramp_ms)) "$(openssl_of openssl)" \
    <"$work/turns" >>"$work/figures" || { cat "$work/figures" && rm "$work/log" && exit 1; }
  publish "$(section_title "$kind")" "$command" "$work/figures"
}

for medium in $MEDIA; do
  for peer in ${PEER:-none}; do measure "$medium"; done
done
[ -s "$work/figures" ] || { echo "peers.sh: nothing could be measured" >&2 && exit 1; }
[ -z "${KEEP:-}" ] || "$root/tests/bench/chart.py" "$page"
