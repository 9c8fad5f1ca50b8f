#!/usr/bin/env bash
# unattended_test.sh [all | PATTERN]: each long command runs under nohup and gets SIGHUP all the time. Then it is killed, and repeated. All that happens without a
# terminal, and on one at which nobody types. Without an argument, only a few commands run. dr_test.sh kills the other verbs of sp-dr.
# shellcheck disable=SC1091,SC2154,SC2016 # what two_sites.sh sets; the tables are evaluated
set -euo pipefail
export DISK_COUNT=2
. "$(dirname "$0")/two_sites.sh"
export ASAN_OPTIONS=${ASAN_OPTIONS:-}:verify_asan_link_order=0 SHELL=/bin/bash TERM=xterm dir n=0
cd "$dir"
wanted=${1:-'^(import|delete|attach|open)$'}
[ "$wanted" != all ] || wanted=.
# Where a command is killed, in percent of its steps.
declare -A percents=([none]=40 [terminal]=75)
[ "${1:-}" != all ] || percents=([none]='30 80' [terminal]='55 97')

# name | preparation | command | check of its result | what a repetition may say if the killed command had finished
# $n is new for each preparation.
jobs_table='
import||sp-volume import v$n image --template demo|holds v$n|exists already
import-from||sp-volume import v$n --from image.qcow2 --source-format qcow2 --template demo|holds v$n|exists already
export||sp-volume export db out$n|cmp image out$n|exists
sparsify||sp-volume sparsify db|holds db
send||sp-snap send db@a >out$n|cmp stream out$n
receive||sp-snap receive r@$n --template demo <stream|holds r@$n|exists
verify||sp-snap verify stream|:
diff||sp-snap diff db@a >out$n|grep -q data out$n
delete|clone; sp-volume delete v$n --yes; clone|sp-volume delete v$n --now --yes|sp-volume undelete v$n|only in the trash
move|clone|sp-volume move v$n --template other --wait|holds v$n && shows v$n templateName other
rebase|clone|sp-volume rebase v$n --wait|holds v$n && shows v$n parentName ""
scrub||sp-scrub start --wait|:
compare||sp-compare|:
bench||sp-bench db --operations 200 --ramp 0s --no-verify|:
status||sp-status --wait healthy|:
state||sp-state save out$n|sp-state show out$n|exists
take||sp-vcctl take db|:
revert|take; io db "write 0 4k"|sp-vcctl revert db latest --yes|holds db
clone|take|sp-vcctl clone db latest --suffix=-$n|holds db-$n|exists
backup|take|sp-backup run vault db --full|sp-backup extract vault db latest out$n && cmp image out$n/db.raw|the newest point already
backup-verify||sp-backup verify vault|:
backup-prune|take; sp-backup run vault db|sp-backup prune vault|sp-backup verify vault
extract||sp-backup extract vault db latest out$n|cmp image out$n/db.raw|exists
fetch|take; sp-backup run vault db; lose_point|sp-backup fetch vault db latest --full|holds "vault:db@vc-$slot"
replicate|take|sp-replicate run --entity db --full|there holds "berlin:db@vc-$slot"
replicate-verify|sp-replicate run|sp-replicate verify|:
replicate-fetch|take; sp-replicate run; lose_point|sp-replicate fetch rome db "$slot"|holds "rome:db@vc-$slot"
dr-test|plan_exists|SP_CONFIG=$dir/there/sp.toml sp-dr test shop|! there sp-volume show db-drtest
drain|sp-disk drain 101 --cancel; sp-balance apply --wait|sp-disk drain 101 --wait|sp-disk drain --json >out$n && jq -e ".[0].empty" out$n
balance|sp-disk drain 101 --wait; sp-disk drain 101 --cancel|sp-balance apply --wait|holds db
encrypt|may_encrypt|sp-encrypt start $((n % 3 + 1))0$((n % 2 + 1)) --wait|holds db
'
# These serve the volume db on the socket until they are told to end.
servers_table='
attach|sp-attach db --read-only --socket $dir/socket
open|sp-backup open vault db latest $dir/socket
'

wait_for() { wait_seconds "$1" 240 0.05; }
holds() { sp-volume export "$1" | cmp - image; }
shows() { [ "$(sp-volume show "$1" --json | jq -r ".[0].$2")" = "$3" ]; }
clone() { sp-snap clone db@a "v$n"; }
take() {
  slot=$(sp-vcctl take db --json | jq -r .slot)
  export slot
}
lose_point() { sp-snap delete "db@vc-$slot" --now --yes; }
plan_exists() {
  [ ! -e there/dr ] || return 0
  for site in here there; do
    install -D -m 755 /dev/stdin $site/dr/vm <<<$'#!/bin/sh\n# sp-dr-hook: 2'
    printf '[plan:shop]\nsites = berlin rome\nstart = db\ngroup.db = volume:db\nvm = vm\n' | SP_CONFIG=$dir/$site/sp.toml sp-dr set shop -
  done
  take
  sp-replicate run
}
may_encrypt() {
  [ ! -e recovery.key ] || return 0
  sp-encrypt new-recovery-key >recovery.key
  sp-encrypt set-recovery-key --recovery-key recovery.key
  for node in 1 2 3; do sp-encrypt new-secret --node $node; done
}

# Each command has a session of its own, so that its signals reach nothing else. It leaves its process id in `pid`, and its exit code in `code`.
mkfifo keys
exec 7<>keys
start() { # none|terminal, nohup or '', settings of signal_at_step.cc, command
  rm -f pid code nohup.out
  printf '(echo $BASHPID >pid; exec env LD_PRELOAD=%q %s %s)\necho $? >code.new\nmv code.new code\n' "$build/tests/system/libsignal_at_step.so" "$3" "$4" >job
  if [ "$1" = none ]; then
    env --default-signal=HUP setsid ${2:+"$2"} bash job </dev/null >said.log 2>&1 &
  else
    env --default-signal=HUP script -qefc "$2 bash job" /dev/null <&7 >said.log 2>&1 &
  fi
  local session=$!
  disown
  wait_for '[ -s pid ]'
  # The connection is lost.
  [[ $1 = none || -z $2 ]] || kill -9 "$session" 2>/dev/null || true
}
said() { cat said.log nohup.out 2>/dev/null || true; }
finish() {
  wait_for '[ -e code ]'
  code=$(<code)
}
must() { # what, commands
  eval "$2" >step.log 2>&1 </dev/null || fail "$name ($way): $1: $2: $(<step.log)"
}
prepare() {
  n=$((n + 1))
  must preparation "$preparation"
}
trap 'code=$?; [ -e code ] || [ ! -s pid ] || kill -9 "$(<pid)"; (exit $code) && :; cleanup' EXIT

try_job() {
  local percent at
  prepare
  start "$way" nohup SP_HANG_UP=steps "$words"
  finish
  [ "$code" = 0 ] || fail "$name ($way): exit code $code under nohup: $(said)"
  must "under nohup" "$check"
  for percent in ${percents[$way]}; do
    # The number of steps varies, so a command may end before its step.
    for ((at = $(<steps) * percent / 100 + 1; ; at /= 2)); do
      [ "$at" -gt 0 ] || fail "$name ($way) was never killed"
      prepare
      start "$way" nohup "SP_KILL_AT_STEP=$at" "$words"
      finish
      [ "$code" = 0 ] || break
    done
    [ "$code" = 137 ] || fail "$name ($way): exit code $code: $(said)"
    repeat
    [[ $code = 0 || (-n $finished && $(said) == *"$finished"*) ]] || fail "$name ($way): exit code $code after a kill at $percent %: $(said)"
    must "after a kill at $percent %" "$check"
  done
}
# Exit code 4 asks for another try, while the cluster has not noticed the end of the killed command.
repeat() { wait_for 'start "$way" "" "" "$words"; finish; [ "$code" != 4 ]'; }

serves() {
  wait_for '[ -e code ] || qemu-nbd --list -k "$dir/socket" >exports 2>&1'
  [ ! -e code ] || fail "$name ($way) has ended with $(<code): $(said)"
  must "reading" "qemu-img compare -f raw -F raw image 'nbd+unix:///$(sed -n "s/^ export: '\(.*\)'/\1/p" exports | head -n 1)?socket=$dir/socket'"
}
try_server() {
  start "$way" nohup SP_HANG_UP=steps "$words"
  serves
  kill -9 "$(<pid)"
  finish
  same "$code" 137 "$name ($way) under nohup"
  start "$way" '' '' "$words"
  serves
  kill -HUP "$(<pid)"
  finish
  [[ $code = 0 && ! -e socket ]] || fail "$name ($way): without nohup, SIGHUP has not ended it in order: $code: $(said)"
}

head -c 4M /dev/urandom >image
qemu-img convert -f raw -O qcow2 image image.qcow2
name=setup way=none
must volumes 'sp-volume import db image --template demo && sp-volume update db --tag vc-policy=gold && sp-snap create db@a && sp-snap send db@a >stream'
must template 'sp-placement add other 102 202 302 && sp-template create other --place-all other --disk-sets 4'
printf '[store:vault]\npath = %s\nmin-delete-delay = 0\n' "$dir/vault" | sp-backup store set vault - >/dev/null
printf '[volumecare]\nmode = primary_backup\nremote = rome vault\npace = 1000\n[policy:gold]\nevery = 1d\nlast = 3\n[template:*]\npolicy = no\n' | sp-vcctl config set - >/dev/null
must backup 'take && sp-backup run vault db'

while IFS='|' read -r -u 3 name words; do
  [[ -n $name && $name =~ $wanted ]] || continue
  step "$name"
  for way in none terminal; do try_server; done
done 3<<<"$servers_table"
while IFS='|' read -r -u 3 name preparation words check finished; do
  [[ -n $name && $name =~ $wanted ]] || continue
  step "$name"
  for way in none terminal; do try_job; done
done 3<<<"$jobs_table"
echo "unattended_test: passed"
