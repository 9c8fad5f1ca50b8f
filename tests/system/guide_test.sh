#!/usr/bin/env bash
# guide_test.sh: runs the commands of README.md, and then every code block of docs/guide.md against a local cluster, in order, and checks the effects. It needs no root.
#   GUIDE=FILE  another copy of the page
# `localize` replaces paths, addresses, sizes and timeouts. These commands have stand-ins, and all others are real:
#   apt-get    checks its options, and that the package is the file of sp, or one that sp-watch asks for
#   ssh, scp   act on this computer, as the node of that name. Only delta has its own /etc/sp
#   systemctl  checks that sp ships the units, and starts or restarts the processes of the node
#   sp-setup   checks its options with the real program. local-cluster.sh creates the cluster (the real one: install_test.sh),
#              and the real steps harden it. With --encrypt, the disks of that cluster are converted.
#              For --add, --replace-disk and --upgrade, the real sp-setup-plan decides. setup_test.sh runs the real jobs
#   systemd-run  runs the command
#   sp-watch   checks its verb and options with the real program (the real one: watch_test.sh)
#   sp-attach  serves a socket. mkfs.ext4 writes a real file system through it, and mount checks that file system
#   sp-bench --record  is real. The servers of beta and gamma are killed under it, and a signal ends it
#   setfacl    names the user of the test
#   sp-node raise-level  is real, but a new cluster has the newest level, and must say that it has this level already
# shellcheck disable=SC1090,SC1091,SC2016,SC2154 # what one_cluster.sh sets
set -Eeuo pipefail
guide=$(realpath "${GUIDE:-$(dirname "$0")/../../docs/guide.md}")
. "$(dirname "$0")/one_cluster.sh"
PATH=$PATH:/usr/sbin:/sbin
kept=$dir/cluster attach_pid='' blocks_run=0
declare -A node_of=([beta]=2 [gamma]=3 [delta]=4 [127.0.0.2]=2 [127.0.0.3]=3 [127.0.0.4]=4)
leave() { [ -z "$attach_pid" ] || kill -9 "$attach_pid"; }
mkdir "$dir"/{blocks,backup,drives,home{1,2,3,4}}
cd "$dir/home1"

. "$root/tests/system/readme_steps.sh"
run_readme

# --- the page ----------------------------------------------------------------------------------------
# Block N goes into blocks/N, and its section into line N of `sections`. Code in another form is an error.
awk -v to="$dir/blocks/" '
  code && /^```$/ { code = 0; next }
  code { print >(to count); next }
  /^```sh$/ { code = 1; count++; print section; next }
  /^( *```| *~~~|    |\t)/ { print FILENAME ":" FNR ": code outside a block of sh" >"/dev/stderr"; exit 1 }
  sub(/^## /, "") { section = $0 }' "$guide" >"$dir/sections"

localize() {
  sed -E 's,/etc/sp,${SP_CONFIG%/*},g; s,/dev/(disk/by-id/)?nvme,$dir/drives/nvme,g; s,/(backup|srv|dev/storpool)/,$dir&,g
    s,</dev/null,<\&-,; s/10\.0\.0\./127.0.0./g; s/--size 10G/--size 16M/; s/--timeout [0-9]+h/--timeout 60s/' "$1"
}

run_block() { # the section of the next block
  blocks_run=$((blocks_run + 1))
  [ "$(sed -n "${blocks_run}p" "$dir/sections")" = "$1" ] || fail "block $blocks_run of the guide is not in the section $1"
  run_file "$1" "$dir/blocks/$blocks_run"
}
# An example of a man page that continues with the cluster of the guide.
run_example() { # page, heading, number of the block
  example "$@" >"$dir/example"
  run_file "$2" "$dir/example"
}
run_file() { # section, file
  localize "$2" >"$dir/block.sh"
  ! grep -E "(^|[ <>=:,'\"])/" "$dir/block.sh" || fail "$1: this path has no local replacement"
  echo "$SECONDS s: $1: $(head -n 1 "$2")"
  . "$dir/block.sh" >"$dir/block.log"
}
trap 'echo "$name: in or after block $blocks_run, this failed: $BASH_COMMAND" >&2' ERR
printed() { grep -qE "$1" "$dir/block.log" || fail "block $blocks_run did not print '$1'"; }

# Each line whose command has a stand-in here runs on real computers in another test.
run_elsewhere=$(grep -ohP "\\\$\\(guide \\K('[^']+'|[a-z-]+)" "$root"/tests/system/*.sh | tr -d "'" | while read -r words; do guide "$words"; done)
! guide_jobs | grep -vxF "$run_elsewhere" || fail "no test runs these lines of the guide: see guide in helpers.sh"

# --- stand-ins ---------------------------------------------------------------------------------------
apt-get() {
  local word
  [ "$1" = install ] || fail "apt-get $1 has no stand-in"
  for word in "${@:2}"; do
    case $word in
      -y | --reinstall | --no-remove | --no-install-recommends) ;;
      rclone) command -v rclone ;;
      ./*.deb) cp "$word" "$dir/installed$SP_NODE" ;;
      *) sed -n "/^need_all/,/^}/p" "$root/cmd/sp-watch.sh" | grep -E ":$word([ ;\"]|\$)" >/dev/null || fail "apt-get: '$word' is unknown" ;;
    esac
  done
}

ssh() (
  SP_NODE=${node_of[$1]}
  [ "$SP_NODE" != 4 ] || SP_CONFIG=$dir/etc4/sp.toml
  cd "$dir/home$SP_NODE"
  eval "${*:2}"
)

scp() {
  [[ $2 == *: ]] || fail "scp to $2 has no stand-in"
  cp "$1" "$dir/home${node_of[${2%:}]}/"
}

systemctl() {
  local verb=$1 unit service services=()
  [[ $verb =~ ^(restart|try-restart|enable|start)$ ]] || fail "systemctl $verb has no stand-in"
  for unit in "${@:2}"; do
    if [[ $unit == *.timer ]]; then
      [ -e "$root/packaging/systemd/${unit/@*./@.}" ] || fail "there is no unit $unit"
      continue
    fi
    [ -e "$root/packaging/systemd/${unit/@*/@}.service" ] || fail "there is no unit $unit"
    [ "$verb" != enable ] || continue
    service=${unit#sp-} service=${service%@*}
    if [ -e "$kept/run/$service$SP_NODE.pid" ]; then
      cluster stop "$SP_NODE" --only "$service"
    elif [ "$verb" = try-restart ] || [ "$service" = block ]; then # sp-block needs root
      continue
    fi
    services+=("$service")
  done
  for service in "${services[@]}"; do
    setsid "sp-$service" >>"$kept/log/$service$SP_NODE.log" 2>&1 </dev/null &
    echo $! >"$kept/run/$service$SP_NODE.pid"
  done
}

add_delta() { # address, drive
  local medium
  medium=$(sp-disk show 101 --json | jq -r 'if .ssd then "ssd" else "hdd" end')
  printf 'node delta %s 2\ndrive %s %s 1 %s\n' "$1" "$2" "$2" "$medium" >"$dir/facts"
  sp-setup-plan add "$dir/facts" "$dir/planned.toml" | grep -x 'group all 401'
  sed "s,^\[node\.4\]\$,&\nbeacon_port = $port\nstate_dir = '$kept/state4'\nblock_dir = '$dir/dev-node4',
    s,^\[node\.4\.server\.1\]\$,&\nport = $((port + 11))," "$dir/planned.toml" >"$SP_CONFIG"
  mkdir "$dir/etc4" "$kept/state4"
  sed "/_file = /s,$kept,$dir/etc4," "$SP_CONFIG" >"$dir/etc4/sp.toml"
  sp-node add 4 delta "$1:$port" --no-vote
  sp-node invite 4 --roles all | ssh delta 'sp-node join -'
  sp-token create node-4 --role admin --computer 4 --output "$dir/etc4/token"
  ssh delta "sp-encrypt new-secret; sp-disk-init --id 401 --encrypt $2; systemctl start sp-beacon sp-serve@1 sp-stat"
  wait_for 'is_up 401'
  sp-placement add all 401
}
add_witness() { # address
  for file in "$SP_CONFIG" "$dir/etc4/sp.toml"; do
    printf '\n[node.5]\nname = "omega"\naddress = "%s"\nbeacon_port = %d\nstate_dir = "%s/state5"\n' "$1" "$port" "$kept" >>"$file"
  done
  mkdir "$kept/state5"
  sp-node add 5 omega "$1:$port" --no-vote
  sp-node invite 5 --roles voter | SP_NODE=5 sp-node join -
  SP_NODE=5 systemctl start sp-beacon
  wait_for 'sp-node list 5 --format=tsv | grep -w up'
  sp-node voting 5 yes
}
replace_disk() { # disk of beta, drive
  local medium
  medium=$(sp-disk show 101 --json | jq -r 'if .ssd then "ssd" else "hdd" end')
  printf 'node beta 127.0.0.2 2\ndrive %s %s 1 %s\n' "$2" "$2" "$medium" >"$dir/facts"
  sp-setup-plan replace "$dir/facts" "$dir/planned.toml" "$1" | grep -x 'group all 202'
  cp "$dir/planned.toml.final" "$SP_CONFIG"
  ssh beta "sp-disk-init --id 202 --encrypt $2; systemctl restart sp-serve@1"
  wait_for 'is_up 202'
  sp-placement add all 202
  sp-disk drain "$1" --wait
  sp-disk forget "$1" --yes
}
upgrade_beta() { # package
  sp-setup-plan order | grep '^node 2 '
  wait_for 'sp-node maintenance 2 --for 1h 2>&1'
  ssh beta "apt-get install -y ./../home1/$1"
  cluster stop 2 --only serve
  wait_for '! sp-setup-plan back 2 2>&1'
  ssh beta "systemctl restart sp-serve@1; systemctl try-restart sp-beacon sp-mgmt sp-block sp-stat"
  wait_for 'sp-setup-plan back 2 2>&1'
  sp-node maintenance 2 --end
  wait_for "sp-node list --format=tsv | cut -f1,9 | grep -Fx '2"$'\t'"$(sp-serve --version | cut -d' ' -f2)'"
}

# Both scripts refuse an unknown option before they reach --help.
sp-watch() { [[ $("$root/cmd/sp-watch.sh" "$@" --help) == *$'\n'"  $1  "* ]] || fail "sp-watch refuses: $*"; }
sp-setup() {
  "$root/cmd/sp-setup.sh" "$@" --help >/dev/null
  case $* in
    '--add --witness '*) add_witness "$3"; return ;;
    *--room*) return ;;
  esac
  case $1 in
    --add) add_delta "${2%,*}" "${2#*,}"; return ;;
    --upgrade) upgrade_beta "$2"; return ;;
    --replace-disk) replace_disk "$2" "$3"; return ;;
    --encrypt) encrypt_disks "$3"; return ;;
    --servers | --remove-disk | --remove | --rejoin | --shutdown | --harden | --prove) return ;;
  esac
  [[ $* =~ ^[a-z]+(\ [0-9.]+,[^ ,]+){3}$ ]] || fail "sp-setup $* has no stand-in"
  cluster up --nodes 3 --disks 1 --size 128M
  sp-placement rename demo all
  sp-template update demo --rename default
  sp-status | grep NOT-HARDENED
  harden
  sp-status --wait healthy
} >"$dir/setup.log"
systemd-run() { "${@:3}" </dev/null; }

# The nodes of this cluster share their files, so the tokens of alpha serve all.
# shellcheck disable=SC2034 # the parts read them
harden() (
  for part in computers secrets harden; do . "$root/lib/tools/setup/$part.sh"; done
  say() { echo "$*"; }
  feed() { SP_NODE=$1 "${@:2}"; }
  job=create stage=$dir token_file=$kept/token name=([1]=alpha) skipped=()
  begin_hardening 1
  end_hardening 1
)
open_points() { { sp-security check --format=tsv --no-header || true; } | cut -f1 | xargs; }
encrypt_disks() { # the recovery key
  sp-encrypt set-recovery-key --recovery-key "$1"
  for node in 1 2 3; do sp-encrypt new-secret --node "$node"; done
  sp-encrypt start --all --wait
}

sp-bench() {
  [ "$2" = --record ] || { command sp-bench "$@"; return; }
  "$build/bin/sp-bench" "$@" &
  wait_for "grep -qs ^acknowledged $3"
  for node in 2 3; do cluster kill "$node" --only serve; done
  kill $!
  wait $!
}

setfacl() { command setfacl "${@//u:sp-backup:/u:$(id -un):}"; }

sp-node() {
  if [ "$1" = raise-level ]; then
    [[ $(command sp-node "$@" 2>&1 || true) == *"level is $2 already" ]] || fail "sp-node $*: that is not the newest level"
  else
    command sp-node "$@"
  fi
}

sp-attach() {
  mkdir -p "$dir/dev/storpool"
  "$build/bin/sp-attach" "$@" --socket "$dir/dev/storpool/$1" >"$dir/attach.log" 2>&1 &
  attach_pid=$!
  wait_for "nbdinfo --size '$(uri "$dir/dev/storpool/$1")' >/dev/null 2>&1"
}
uri() { echo "nbd+unix:///${1##*/}?socket=$1"; }
mkfs.ext4() {
  command mkfs.ext4 -q "${@:1:$#-1}" "$dir/monday" 16M
  nbdcopy "$dir/monday" "$(uri "${!#}")"
}
mount() {
  command mount "${@:1:$#-2}" --version
  nbdcopy "$(uri "${*: -2:1}")" "$dir/mounted"
  e2fsck -fn "$dir/mounted" 2>&1
}

# --- the blocks, and their effects -------------------------------------------------------------------
holds() { sp-volume export "$1" - | cmp - "$dir/$2" || fail "$1 does not have the data of $2"; }
is_up() { sp-disk list --format=tsv --no-header | awk -F'\t' -v disk="$1" '$1 == disk && $3 == -1 { up = 1 } END { exit !up }'; }

run_block Plan
printed read-write

echo old >sp_1_amd64.deb
run_block Install
for node in 1 2 3; do cmp sp_1_amd64.deb "$dir/installed$node"; done
run_block Install
printed 301
[ "$(open_points)" = disks ] || fail "the new cluster leaves open: $(open_points)"
[[ $(sp-status) != *NOT-HARDENED* && ! -e $kept/key ]] || fail "the new cluster is not hardened"
[ "$(sp-token list node-1 --json | jq '[.] | flatten[0].computer')" = 1 ] || fail "the token of alpha does not end with it"
run_block Install
[ "$(stat -c %a recovery.key)" = 600 ]

run_block Prove
run_block Prove
for node in 2 3; do cluster start "$node" --only serve; done
run_block Prove
printed '^ *301 .* (kept|untested) '
sp-status --wait healthy --timeout 60s >/dev/null

run_block Secure
! grep -w open "$dir/block.log" || fail "the encrypted cluster leaves a point open"
run_block Secure
printed anna
[[ $(SP_TOKEN_FILE=$PWD/anna.token sp-token whoami) == *viewer* ]]

run_block Connect
holds web1 monday

run_block Watch
printed 'health +ok'
printed default
run_block Watch

run_block 'Back up'
run_block 'Back up'
printed 'web1.* ok'
run_block 'Back up'
cp "$dir/monday" "$dir/tuesday"
seq -f '%4095g' 1 >"$dir/change"
dd if="$dir/change" of="$dir/tuesday" conv=notrunc status=none
nbdcopy "$dir/change" "$(uri "$dir/dev/storpool/web1")"
run_block 'Back up'
printed increment
run_block 'Back up'
sp-state show "$dir/backup/state" >/dev/null

sp-disk eject 201 >/dev/null
wait_for '! is_up 201'
rm "$kept/disks/201"
truncate -s 128M "$dir"/drives/nvme{1,2}n1
run_block 'Replace a disk'
sp-status --wait healthy --timeout 60s >/dev/null
cp "$dir/drives/nvme2n1" "$dir/copy"
sp-disk-read --recovery-key recovery.key web1 "$dir/copy" | cmp - "$dir/tuesday"

sp-volume create wide --size 256M --template default >/dev/null # web1 has too few objects to be on every disk
run_block Grow
cmp sp_1_amd64.deb "$dir/installed4"
wait_for '[[ $(sp-volume info wide --format=tsv | cut -f2) == *401* ]]'
wait_for 'sp-security check >"$dir/open.log"'
run_block Grow

# The disks that serve each disk set of the volume, the primary first.
served_by() { sp-volume info db1-data --format=tsv --no-header | awk -v disks="^$1\$" '$2 !~ disks { other = 1 } END { exit other || !NR }'; }
run_example sp-template.8 'Giving a volume a home' 1
sp-status --wait healthy --timeout 60s >/dev/null
sp-volume import db1-log "$dir/monday" --template db1 >/dev/null
served_by '202,...,...'
run_example sp-template.8 'Giving a volume a home' 2
served_by '401,...,...'
cluster kill 4 --only serve
holds db1-log monday
ssh delta 'systemctl start sp-serve@1'
wait_for "is_up 401 && served_by '401,...,...'"
cluster kill 4 --only serve
wait_for '! is_up 401'
sp-template update db1 --place-tail on-beta >/dev/null
wait_for "served_by '202,[13]01(,[13]01)?'"
holds db1-log monday
ssh delta 'systemctl start sp-serve@1'
sp-status --wait healthy --timeout 60s >/dev/null

for section in Shrink Shrink 'Reinstall a server' 'Reinstall a server' 'Shut down' 'Shut down' 'Shut down'; do run_block "$section"; done

echo new >sp_1_amd64.deb
cat "$kept"/run/*2.pid >"$dir/pids"
run_block Upgrade
cmp sp_1_amd64.deb "$dir/installed2"
! grep -xFf "$dir/pids" "$kept"/run/*2.pid || fail "a service of beta was not restarted"
run_block Upgrade
run_block Upgrade

kill "$attach_pid"
wait "$attach_pid" || true
attach_pid=''
sp-volume delete web1 --yes >/dev/null
run_block Recover
holds web1 tuesday
run_block Recover
holds web1-clone tuesday
sp-volume delete web1 --yes --now >/dev/null
sp-vcctl forget web1 all --yes >/dev/null 2>&1
run_block Recover
holds web1 tuesday
run_block Recover
cmp images/web1.raw "$dir/tuesday"

run_block 'Two rooms'
printed 'loss of a room +read-write'
for volume in db1-data db1-log; do sp-volume delete "$volume" --yes --now >/dev/null; done
sp-template delete db1 --yes >/dev/null
sed -i 's/^\[node\.[12]\]$/&\nroom = "east"/; s/^\[node\.[34]\]$/&\nroom = "west"/' "$SP_CONFIG" "$dir/etc4/sp.toml"
run_block 'Two rooms'
printed '^room +west: 2 of 2 nodes up'
! grep ROOM-SETUP "$dir/block.log" || fail "the converted cluster would not survive the loss of a room"
run_example sp-rooms.7 'WORK ON A ROOM' 1
printed 'room west is in maintenance'
holds web1 tuesday

wait_for '[ "$(open_points)" != secrets ]' # the witness reports by itself that it has none in clear text
[ -z "$(open_points)" ] || fail "the guide has opened: $(open_points)"
[ "$blocks_run" -eq "$(wc -l <"$dir/sections")" ] || fail "the guide has blocks after block $blocks_run, which this test does not run"
echo "all $blocks_run blocks of the guide work"
