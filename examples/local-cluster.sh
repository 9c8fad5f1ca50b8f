#!/usr/bin/env bash
# local-cluster.sh: a whole cluster on this machine, of the sp-* commands and nothing else: one address 127.0.0.N a node, disks in files.
#
#   local-cluster.sh up     [--nodes N] [--disks M] [--size S] [--port-base P] [--devices D] [--witness] [--others N] [--clear-data]
#                          [--memory] [--targets] [--shares] [--stat] [--direct-writes] [--spin US] [--encrypt] [--networks N] [--netns P] [--dir D]
#                          [--no-devices]
#   local-cluster.sh watch  [--dir D]
#   local-cluster.sh check-devices
#   local-cluster.sh status | down | kill NODE|all | stop NODE|all | start NODE|all | flip VOLUME | break DISK   [--only SERVICE] [--netns P] [--dir D]
#
# up       makes key, token, sp.toml and disks in D (once), starts all services, waits until all is well, makes placement group and template "demo"
# --port-base  first port of the services (4700); one below 32768, where the kernel's ports for clients begin, is never in use by one
# --witness a further node that only votes; --others: N more that do not even vote, for clients
# --memory  disks in memory (tmpfs), which survive the death of a process, not of the machine
# --targets sp-nvmf and sp-iscsi run on the nodes with disks as well; they wait for portals: sp-targets(7). $SP_HOME_AFTER is their --home-after
# --shares  so does sp-nfs; it needs root and nfs-ganesha
# --stat   sp-stat runs on all nodes
# --direct-writes  all nodes get direct_writes = true in place of "auto": sp.toml(5)
# --spin   a busy server polls for so many microseconds before it sleeps, also on full cores; 0: never: sp-serve(8)
# --encrypt the disks are encrypted, and the recovery key is in D/safe/recovery.key: sp-encryption(7)
# --networks  each node has 1 to 4 addresses: 127.0.0.N, 127.0.1.N and so on: sp-networks(7)
# --clear-data  volume data is not encrypted between the services: sp-node-keys(7)
# --devices folder of the block devices of node 1 (/dev/storpool); those of node N are in FOLDER-nodeN
# --no-devices  the cluster never runs a block device service
# --netns  node N runs in the network namespace P + N, at 10.99.0.N (10.99.1.N...), and has no block device service; the caller has made them, and is in one
# watch    starts sp-stat, both series and the alarms, on loopback: sp-monitoring(7). Mail lands in D/mail/new, a file each
# stop     ends the processes of a node in order, with SIGTERM
# kill     ends all processes of a node with SIGKILL (or those of one SERVICE: beacon, serve, mgmt, block, nvmf, iscsi, nfs, stat); start brings them back
# flip     damages blocks of one disk that holds the volume's data, and says how many
# break    kills a disk under its server: its file loses all it holds, and cannot be read. Waits until the server has given it up
# down     stops everything and removes D
# check-devices  succeeds if this process can create block devices, and otherwise prints why not
# If it can, a block device service runs on the nodes with disks. Otherwise use sp-attach --socket.
# Exit codes: 0 done, 1 failed, 2 usage.
set -euo pipefail

dir=${SP_CLUSTER_DIR:-${TMPDIR:-/tmp}/sp-local-cluster}
clear_data='' encrypt='' spin='' no_devices=''
nodes=3 networks=1 disks=2 size=1G port_base=4700 devices=/dev/storpool witness='' others=0 memory='' with_targets='' with_shares='' with_stat='' direct_writes='' only='' netns=''

usage() { sed -n 's/^# \{0,1\}//; 2,/^$/p' "$0" >&2; exit 2; }
fail() { echo "local-cluster.sh: $1" >&2; exit 1; }
number() {
  if ! [[ $2 =~ ^[0-9]+$ ]] || [ "$2" -lt "$3" ] || [ "$2" -gt "$4" ]; then fail "$1: $3 to $4, not '$2'"; fi
}

[ $# -gt 0 ] || usage
verb=$1
shift
target=''
case $verb in
  kill | stop | start | flip | break) [ $# -gt 0 ] || usage; target=$1; shift ;;
esac
while [ $# -gt 0 ]; do
  case $1 in
    --nodes) nodes=${2:?}; shift ;;
    --networks) networks=${2:?}; shift ;;
    --disks) disks=${2:?}; shift ;;
    --size) size=${2:?}; shift ;;
    --dir) dir=${2:?}; shift ;;
    --only) only=${2:?}; shift ;;
    --netns) netns=${2:?}; shift ;;
    --port-base) port_base=${2:?}; shift ;;
    --devices) devices=${2:?}; shift ;;
    --no-devices) no_devices=1 ;;
    --witness) witness=1 ;;
    --clear-data) clear_data=1 ;;
    --others) others=${2:?}; shift ;;
    --memory) memory=1 ;;
    --targets) with_targets=1 ;;
    --shares) with_shares=1 ;;
    --encrypt) encrypt=1 ;;
    --stat) with_stat=1 ;;
    --direct-writes) direct_writes=1 ;;
    --spin) spin=${2:?}; shift ;;
    *) usage ;;
  esac
  shift
done
number --nodes "$nodes" 1 50
number --networks "$networks" 1 4
number --disks "$disks" 1 50
number --others "$others" 0 50
number --spin "${spin:-0}" 0 10000
number --port-base "$port_base" 1024 65000
[[ $dir == /* ]] || dir=$PWD/$dir

export SP_CONFIG=$dir/sp.toml SP_NODE=1
run=$dir/run log=$dir/log
# Of disks in memory. Folders of two clusters may have the same last name.
in_memory=/dev/shm/sp-$(basename "$dir")-$(cksum <<<"$dir" | cut -d' ' -f1)

for program in sp-beacon sp-serve sp-mgmt sp-status; do
  command -v "$program" >/dev/null || fail "$program is not in PATH: add the folder of the built programs"
done

all_nodes() { sed -nE 's/^\[node\.([0-9]+)\]$/\1/p' "$SP_CONFIG"; }
has_disks() { grep -q "^\[node\.$1\.server\.1\]$" "$SP_CONFIG"; }
disk_path() { if [ -n "$memory" ]; then echo "$in_memory-$1"; else echo "$dir/disks/$1"; fi; }
# A zombie does not run, though its parent may be slow to notice.
runs() { grep -qs '^State:.[^ZX]' "/proc/$1/status"; }
alive() { [ -f "$run/$1.pid" ] && runs "$(cat "$run/$1.pid")"; }

# Processes of which a whole argument is this path. It is read from a pipe, so that grep is none of them.
# shellcheck disable=SC2062 # a path, not a pattern
holders() { (grep -lzxF --file=- /proc/[0-9]*/cmdline 2>/dev/null || true) <<<"$1" | cut -d/ -f3; }

can_open() { [ -c "$1" ] && { true <>"$1"; } 2>/dev/null; }
# Prints nothing if block devices can be created. In a container, being root is not enough.
why_no_devices() {
  local cap_sys_admin=21 capabilities
  capabilities=0x$(sed -n 's/^CapEff:\s*//p' /proc/self/status)
  if [ "$(id -u)" -ne 0 ]; then
    echo "this user is not root"
  elif ((!(capabilities >> cap_sys_admin & 1))); then
    echo "root lacks CAP_SYS_ADMIN here"
  elif grep -qsvw 4294967295 /proc/self/uid_map; then
    echo "root is confined to a user namespace"
  elif ! { can_open /dev/fuse && can_open /dev/loop-control; } &&
    ! can_open /dev/ublk-control && [ ! -b /dev/nbd0 ]; then
    echo "there is no ublk, no NBD, and no FUSE with loop devices"
  fi
}
has_devices() { [ -z "$netns" ] && [ ! -e "$dir/no-devices" ] && [ -z "$(why_no_devices)" ]; }

# Fails when a service that was started has ended.
all_run() {
  local file name
  for file in "$run"/*.pid; do
    name=$(basename "$file" .pid)
    alive "$name" || fail "$name has ended: $(tail -n 2 "$log/$name.log")"
  done
}

# Waits until a command succeeds; the message says what was waited for.
await() {
  local what=$1 deadline=$((SECONDS + 60))
  shift
  until "$@" >/dev/null 2>&1; do
    all_run
    [ "$SECONDS" -lt "$deadline" ] || { "$@" || true; tail -n 3 "$log"/*.log >&2 || true; fail "waited 60 s in vain for $what"; }
    sleep 0.1
  done
}

launch() { # name, node, command...
  local name=$1$2 inside=()
  ! alive "$name" || return 0
  [ -z "$netns" ] || inside=(nsenter --net="/run/netns/$netns$2")
  shift 2
  setsid "${inside[@]}" "$@" >>"$log/$name.log" 2>&1 </dev/null &
  echo $! >"$run/$name.pid"
}

start_node() {
  local node=$1 first=''
  if [ "$node" = 1 ] && [ ! -e "$dir/bootstrapped" ]; then
    first=--bootstrap
    touch "$dir/bootstrapped"
  fi
  launch beacon "$node" sp-beacon --node "$node" $first
  [ ! -e "$dir/stat" ] || launch stat "$node" sp-stat --node "$node" --refresh "${SP_STAT_REFRESH:-10s}"
  has_disks "$node" || return 0
  launch serve "$node" sp-serve --node "$node"
  launch mgmt "$node" sp-mgmt --node "$node"
  if has_devices; then launch block "$node" sp-block --node "$node"; fi
  [ ! -e "$dir/shares" ] || launch nfs "$node" sp-nfs --node "$node"
  [ -e "$dir/targets" ] || return 0
  launch nvmf "$node" sp-nvmf --node "$node" --home-after "${SP_HOME_AFTER:-30s}"
  launch iscsi "$node" sp-iscsi --node "$node" --home-after "${SP_HOME_AFTER:-30s}"
}

# Signals all processes of some nodes before it waits for any of them.
stop_nodes() { # signal, node...
  local signal=$1 node name pids=()
  shift
  for node in "$@"; do
    for name in "stat$node" "nfs$node" "nvmf$node" "iscsi$node" "block$node" "mgmt$node" "serve$node" "beacon$node"; do
      [ -z "$only" ] || [ "$name" = "$only$node" ] || continue
      if alive "$name"; then
        pids+=("$(cat "$run/$name.pid")")
        kill -s "$signal" "${pids[-1]}" 2>/dev/null || true
      fi
      rm -f "$run/$name.pid"
    done
    # What holds the descriptors of block devices outlives sp-block on purpose; with the node it goes.
    [ -n "$only" ] || for name in $(holders "$dir/state$node/block"); do kill -9 "$name" 2>/dev/null || true; done
  done
  await_ends ${pids[@]+"${pids[@]}"}
  [ "$signal" != KILL ] || [ "${only:-serve}" != serve ] || await_free_disks "$@"
}
# The kernel closes the files of a killed server a moment after its end.
await_free_disks() { # node...
  local node disk
  for node in "$@"; do
    for disk in "$(disk_path "$node")"??; do [ ! -f "$disk" ] || flock --shared --wait 5 "$disk" true || true; done
  done
}
await_ends() { # pid...
  local pid deadline=$((SECONDS + 15))
  for pid in "$@"; do
    while runs "$pid"; do
      [ "$SECONDS" -lt "$deadline" ] || kill -9 "$pid" 2>/dev/null || true
      sleep 0.02
    done
  done
}

# The nodes that "all" or a number stands for.
targets() {
  if [ "$1" = all ]; then all_nodes
  elif all_nodes | grep -qx "$1"; then echo "$1"
  else fail "there is no node $1 in $SP_CONFIG"
  fi
}
stop() { # signal, target
  local chosen
  chosen=$(targets "$2")
  # shellcheck disable=SC2086
  stop_nodes "$1" $chosen
}
start() {
  local node chosen
  chosen=$(targets "$1")
  for node in $chosen; do start_node "$node"; done
}

write_config() {
  local node disk votes=$((nodes + ${witness:-0})) prefix=127.0
  [ -z "$netns" ] || prefix=10.99
  mkdir -p "$dir/disks" "$run" "$log"
  [ -z "$no_devices" ] || touch "$dir/no-devices"
  (umask 077 && od -An -N32 -tx1 /dev/urandom | tr -d ' \n' >"$dir/key" && od -An -N16 -tx1 /dev/urandom | tr -d ' \n' >"$dir/token")
  {
    printf '[cluster]\nname = "demo"\nid = "%s"\nkey_file = "%s/key"\n' "$(od -An -N8 -tx1 /dev/urandom | tr -d ' \n')" "$dir"
    printf '\n[api]\ntoken_file = "%s/token"\nport = %d\n' "$dir" $((port_base + 1))
    printf '\n[monitoring]\nstat_port = %d\nsecond_series = "127.0.0.1:%d"\nminute_series = "127.0.0.1:%d"\n' $((port_base + 21)) $((port_base + 22)) $((port_base + 23))
    for node in $(seq $((votes + others))); do
      mkdir -p "$dir/state$node"
      printf '\n[node.%d]\nname = "node%d"\naddress = "%s.%d"\n' "$node" "$node" "$prefix.0" "$node"
      [ "$networks" -eq 1 ] || printf 'other_addresses = [%s]\n' "$(seq -s ', ' -f "\"$prefix.%g.$node\"" $((networks - 1)))"
      printf 'beacon_port = %d\n' "$port_base"
      [ -z "$direct_writes" ] || printf 'direct_writes = true\n'
      [ "$node" -le "$votes" ] || printf 'voting = false\n'
      printf 'state_dir = "%s/state%d"\n' "$dir" "$node"
      printf 'block_dir = "%s"\n' "$devices$([ "$node" -eq 1 ] || echo "-node$node")"
      [ "$node" -le "$nodes" ] || continue
      printf 'mgmt = true\n[node.%d.server.1]\nport = %d\ndisks = [' "$node" $((port_base + 11))
      for disk in $(seq "$disks"); do
        printf '%s"%s%s"' "$([ "$disk" -eq 1 ] || echo ', ')" "${memory:+memory:}" "$(disk_path $((node * 100 + disk)))"
      done
      printf ']\n'
      [ -z "$spin" ] || printf 'spin = "%sus"\n' "$spin"
    done
  } >"$SP_CONFIG.new"
  mv "$SP_CONFIG.new" "$SP_CONFIG"
}

make_disks() {
  local node disk encryption=()
  if [ -n "$encrypt" ]; then
    mkdir -p "$dir/safe"
    sp-encrypt new-recovery-key >"$dir/safe/recovery.key" 2>/dev/null || fail "sp-encrypt failed"
    encryption=(--encrypt --recovery-public-key "$(sp-encrypt public-key --recovery-key "$dir/safe/recovery.key")")
  fi
  for node in $(seq "$nodes"); do
    [ -z "$encrypt" ] || sp-encrypt new-secret --node "$node" >/dev/null
    for disk in $(seq "$disks"); do
      sp-disk-init --node "$node" --id $((node * 100 + disk)) --size "$size" --sparse "${encryption[@]}" --format=tsv --no-header \
        "$(disk_path $((node * 100 + disk)))" >/dev/null || fail "sp-disk-init failed"
    done
  done
}

# Each try gets more time than the last, because a command needs seconds on an emulated CPU.
ask() { "$@" --timeout $((2 + SECONDS / 5))s; }
disks_up() { [ "$(ask sp-disk list --format=tsv --no-header | awk -F'\t' '$3 == -1' | wc -l)" -eq "$1" ]; }

up() {
  if [ ! -e "$SP_CONFIG" ]; then
    write_config
    make_disks
  fi
  [ -z "$with_targets" ] || touch "$dir/targets"
  [ -z "$with_shares" ] || touch "$dir/shares"
  [ -z "$with_stat" ] || touch "$dir/stat"
  start all
  await "a quorum and an active management service" ask sp-template list
  await "all disks" disks_up "$(grep -oE '"[^"]*"' <<<"$(grep '^disks = ' "$SP_CONFIG")" | wc -l)"
  # A release without sp-security encrypts nothing.
  if [ -n "$clear_data" ] && [ -x "$(dirname "$(command -v sp-beacon)")/sp-security" ]; then sp-security encrypt-data no >/dev/null; fi
  if ! sp-template show demo >/dev/null 2>&1; then
    local ids
    ids=$(sp-disk list --format=tsv --no-header | cut -f1)
    # shellcheck disable=SC2086
    sp-placement add demo $ids >/dev/null
    sp-template create demo --place-all demo --copies "$((nodes < 3 ? nodes : 3))" >/dev/null
  fi
  sp-status --wait healthy --timeout 60s
  echo "the cluster runs; export SP_CONFIG=$SP_CONFIG SP_NODE=1"
}

# What `sp-watch enable` does on a server, without systemd. Behind the ports of the series come vmalert, Alertmanager, the mailbox and a node exporter's.
watch() {
  local watcher port part node here
  here=$(dirname "$(readlink -f "$0")")
  watcher=$here/../cmd/sp-watch.sh
  [ -x "$watcher" ] || watcher=sp-watch
  port=$(sed -nE 's/^minute_series = ".*:([0-9]+)"$/\1/p' "$SP_CONFIG")
  [ -n "$port" ] || fail "$SP_CONFIG names no minute_series: create the cluster again"
  command -v sp-stat >/dev/null || fail "sp-stat is not in PATH: add the folder of the built programs"
  command -v sp-cert >/dev/null || fail "sp-cert is not in PATH: add the folder of the built programs"
  /usr/bin/python3 -c 'import aiosmtpd' 2>/dev/null || fail "the mailbox needs a package: apt-get install python3-aiosmtpd"
  export SP_WATCH_DIR=$dir/series SP_NODE_EXPORTER_PORT=$((port + 4))
  [ -e "$dir/watch/alertmanager.yml" ] || "$watcher" configure --mail admin@example.org --from sp@example.org --smtp "127.0.0.1:$((port + 3))"
  touch "$dir/stat"
  for node in $(all_nodes); do
    ! alive "beacon$node" || launch stat "$node" sp-stat --node "$node" --refresh "${SP_STAT_REFRESH:-10s}"
  done
  "$watcher" run targets
  launch watch-mailbox '' /usr/bin/python3 -m aiosmtpd --nosetuid --listen "127.0.0.1:$((port + 3))" --class aiosmtpd.handlers.Mailbox "$dir/mail"
  for part in second minute alertmanager vmalert; do launch "watch-$part" '' "$watcher" run "$part"; done
  await "the mailbox" test -d "$dir/mail/new"
  await "series and alarms" watchers_answer "$watcher"
  "$watcher" status || true
  echo "the page: http://127.0.0.1:$(sed -nE '/^\[api\]$/,/^$/s/^port = //p' "$SP_CONFIG")/ with the token $(cat "$dir/token")"
  echo "mail of alarms: $dir/mail/new"
}
# A node that was killed has no sp-stat.
watchers_answer() {
  { "$1" status --json || true; } | jq -en --arg live "$(cd "$run" && echo stat*.pid)" \
    'input | all(.parts[]; .answers or (.part | startswith("stat-") and (sub("-"; "") + ".pid" | inside($live) | not)))'
}
stop_watchers() {
  local file pids=()
  for file in "$run"/watch-*.pid; do
    ! alive "$(basename "$file" .pid)" || pids+=("$(cat "$file")")
  done
  [ "${#pids[@]}" -gt 0 ] || return 0
  # Their data go with the folder.
  kill -9 "${pids[@]}" 2>/dev/null || true
  await_ends "${pids[@]}"
}

# Damages up to 64 blocks of one disk that holds data of the volume: the first copy of some of its objects. Data is the last region of a disk.
flip() {
  local disk file first data block done=0
  for disk in $(sp-volume info "$1" --format=tsv --no-header | cut -f2 | cut -d, -f1 | sort -u); do
    file=$(disk_path "$disk")
    [ -f "$file" ] || file=$in_memory-$disk
    # Of its superblock, see sp-disk-format(5): data_offset and data_bytes.
    read -r first data < <(od -An -tu8 -j88 -N16 "$file" | awk '{ print $1 / 4096, $2 / 4096 }')
    for ((block = first + 16; block < first + data && done < 64; block += 16)); do
      [ "$(dd if="$file" bs=4096 skip="$block" count=1 status=none | tr -d '\0' | head -c 1 | wc -c)" -eq 1 ] || continue
      dd if=/dev/urandom of="$file" bs=1 seek=$((block * 4096 + 1000)) count=8 conv=notrunc status=none
      done=$((done + 1))
    done
    [ "$done" -eq 0 ] || break
  done
  [ "$done" -gt 0 ] || fail "no disk of volume $1 holds anything to damage"
  echo "$done blocks of disk $disk damaged"
}

# Each write makes the file longer again, and the server would mend what it lacks. So it is cut until the server has given up.
break_disk() {
  local file=$dir/disks/$1 deadline=$((SECONDS + 120)) server
  [[ $1 =~ ^[0-9]+$ && -f $file ]] || fail "there is no disk $1 in $dir/disks; one in memory cannot be broken"
  while :; do
    for _ in $(seq 20); do : >"$file"; sleep 0.02; done
    server=$(sp-disk list --format=tsv --no-header --timeout 2s | awk -F'\t' -v disk="$1" '$1 == disk { print $3 }') || server=-1
    [ "$server" = -1 ] || break
    [ "$SECONDS" -lt "$deadline" ] || fail "disk $1 is still up after 120 s"
  done
  : >"$file"
  echo "disk $1 is dead"
}

# Block devices outlive sp-block on purpose; here nobody is to take them over. In order while the cluster answers, then by force what is left.
release_devices() {
  local volume client node
  while IFS=$'\t' read -r volume client _; do
    timeout 20 sp-attach "$volume" --detach --client "$client" --force --timeout 5s >/dev/null 2>&1 || true
  done < <(timeout 10 sp-attach --list --format=tsv --no-header --timeout 2s 2>/dev/null || true)
  stop TERM all
  for node in $(all_nodes); do
    [ ! -d "$dir/state$node/nfs" ] || timeout 60 sp-nfs --node "$node" --release || true
  done
  has_devices || return 0
  for node in $(all_nodes); do
    has_disks "$node" || continue
    timeout 60 sp-block --node "$node" --release >/dev/null 2>"$run/release$node.log" || cat "$run/release$node.log" >&2
  done
}

down() {
  [ -e "$SP_CONFIG" ] || { echo "there is no cluster in $dir"; return; }
  stop_watchers
  release_devices
  rm -f "$in_memory"-*
  rm -rf "${dir:?}"
}

case $verb in
  up) up ;;
  down) down ;;
  check-devices) if why_no_devices | grep .; then exit 1; fi ;;
  status | watch | kill | stop | start | flip | break)
    [ -e "$SP_CONFIG" ] || fail "there is no cluster in $dir: run up first"
    case $verb in
      status) sp-status ;;
      watch) [ -z "$netns" ] || fail "watch is for a cluster on loopback"; watch ;;
      kill) stop KILL "$target" ;;
      stop) stop TERM "$target" ;;
      start) start "$target" ;;
      flip) flip "$target" ;;
      break) break_disk "$target" ;;
    esac
    ;;
  *) usage ;;
esac
