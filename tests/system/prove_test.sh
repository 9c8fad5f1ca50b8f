#!/usr/bin/env bash
# prove_test.sh [STEP...]: sp-setup --prove on the computers of computers.sh. It needs iperf3, nft and python3-fusepy.
# The steps are: passes, is_refused, is_ended, names_faults and small_shapes (default: all).
# shellcheck disable=SC2016,SC2034,SC2154 # `on` expands its words; what computers.sh sets
set -euo pipefail
# shellcheck source=tests/system/computers.sh
. "$(dirname "$0")/computers.sh"
drive_size=256M
mkdir "$dir"/{slow,slowed}
"$root/tests/system/slow_folder.py" "$dir/slowed" "$dir/slow" &
wait_for "mountpoint -q $dir/slow"

prove() { # computer, exit code
  local code=0
  on "$1" "rm -f proof.txt; $(guide --prove)" >"$dir/said" 2>&1 </dev/null || code=$?
  cat "$dir/said"
  same "$code" "$2"
  ! grep -E '10\.99|alpha|beta|gamma|delta|lab|/dev/' "$dir/$1/run/proof.txt" || fail "the report has a name"
}
has_left_nothing() { # computer
  must "$1" 'sp-volume list --no-header; sp-volume deleted --no-header'
  ! grep sp-prove "$dir/said" || fail "a volume is left"
  must "$1" 'sp-node list'
  ! grep sp-setup "$dir/said" || fail "a maintenance is left"
  ! ls "$dir"/*/run/sp-prove* 2>/dev/null || fail "a file is left"
  ! pgrep -a 'iperf3|sp-bench' || fail "a process is left"
}
# Files in memory are as fast as their share of the processors, which differs.
slow_down() { # computer, names in /dev
  local drive
  must "$1" systemctl stop sp-serve@1
  for drive in "${@:2}"; do
    mv "$dir/$1/dev/$drive" "$dir/slowed/$1$drive"
    echo 0.003 >"$dir/slowed/$1$drive.delay"
    ln -s "$dir/slow/$1$drive" "$dir/$1/dev/$drive"
  done
  must "$1" systemctl start sp-serve@1
  wait_for "on $1 sp-setup-plan back $((($1 - 1) % 3 + 1)) 2>/dev/null" # each cluster has three computers
}
three_servers() {
  [ ! -e "$dir/1" ] || return 0
  new_computers 1 2 3
  must 1 'sp-setup lab 10.99.0.{1,2,3},/dev/sdb'
  for computer in 1 2 3; do slow_down "$computer" sdb; done
  must 1 'sp-volume create mine --size 4M --template default'
}

passes() {
  three_servers
  prove 1 0
  for part in drives links loads stops health; do grep -q "^$part *pass" "$dir/1/run/proof.txt"; done
  has_left_nothing 1
  refused 5 exists on 1 sp-setup --prove proof.txt
}

is_refused() {
  three_servers
  on 2 'echo $$ >user; exec sp-attach mine --socket /run/socket' >&2 </dev/null &
  wait_for "on 1 sp-attach --list | grep mine >/dev/null"
  refused 5 "such as 'mine'" on 1 sp-setup --prove
  must 2 'kill "$(<user)"'
  wait_for "! on 1 sp-attach --list | grep mine >/dev/null"
  must 1 sp-setup --prove --dry-run
  said 'would stop these nodes in turn: 1, 2, 3'
  has_left_nothing 1
}

# Sends the signal to all processes of the job on alpha, as a terminal does.
signal_when() { # signal, condition
  on 1 'echo $$ >job; exec env --default-signal setsid sp-setup --prove' >"$dir/job.log" 2>&1 </dev/null &
  wait_seconds "$2" 900 0.1
  kill -s "$1" -- "-$(<"$dir/1/run/job")"
  code=0
  wait $! || code=$?
}

is_ended() {
  three_servers
  signal_when KILL "[ -s $dir/1/run/sp-prove.units ] && ! on 1 systemctl is-active -q sp-beacon"
  must 2 sp-volume list
  said sp-prove-node-1
  signal_when INT "grep -q 'measures the link' $dir/job.log && pgrep iperf3 >/dev/null"
  same "$code" 130 "$(cat "$dir/job.log")"
  has_left_nothing 1
  must 1 'sp-status --wait healthy && sp-volume show mine'
}

names_faults() {
  three_servers
  echo 0.15 >"$dir/slowed/3sdb.delay"
  must 2 'nft "table ip wall { chain in { type filter hook input priority 0;
    ip saddr 10.99.0.1 numgen random mod 100 < 2 drop; }; }"'
  prove 1 1
  said 'disk 301 of node 3 is slow'
  said 'the link from node 1 to node 2 on network 1 loses packets'
  said 'stops   skipped'
  ! grep -E '^  (disk [12]01|the link .*node 3)' "$dir/said" || fail "it blames a good part"
  has_left_nothing 1
}

small_shapes() {
  [ ! -e "$dir/1" ] || discard_computers 1 2 3
  # The volumes of a proof take a part of the free space, and must reach four disks.
  drive_size=1G
  new_computers 4 5 6
  for n in 4 5; do add_drive "$n" sdc; done
  must 4 'sp-setup lab 10.99.0.4,/dev/sdb,/dev/sdc'
  slow_down 4 sdb sdc
  prove 4 0
  said 'stops   skipped'
  must 4 'sp-setup --add 10.99.0.5,/dev/sdb,/dev/sdc --witness 10.99.0.6 && sp-balance status --wait'
  slow_down 5 sdb sdc
  prove 4 0
  said 'to a witness'
  said 'stops   pass'
  has_left_nothing 4
}

[ $# -gt 0 ] || set -- passes is_refused is_ended names_faults small_shapes
for one; do
  step "$one"
  "$one"
done
step passed
