#!/usr/bin/env bash
# links.sh [TEXT]: promise 16 of sp-guarantees(7) on real processes, for each row of links.tsv whose
# name has the text. A row has a cluster of its own, in network namespaces, with loads that verify.
# Its fault lasts for HOLD (30) seconds, or until the status names the culprit. No request may wait
# 10 s, and the status may blame no healthy disk. Prints a line for each row. Needs root.
# JOBS (2) rows run at a time.
# shellcheck disable=SC1091,SC2016,SC2034,SC2154 # what the sourced files set and evaluate
set -euo pipefail
table=$(dirname "$0")/links.tsv
if [ "${1:-}" != --row ]; then
  unshare --net true 2>/dev/null || { echo "skipped: network namespaces need root" && exit 77; }
  grep -v '^#' "$table" | cut -f1 | grep -F -- "${1:-}" | xargs -d '\n' -n 1 -P "${JOBS:-2}" "$0" --row
  exit
fi
. "$(dirname "$0")/switches.sh"
row=$2 loads=() others=()
IFS=$'\t' read -r _ storage drops served culprits < <(awk -F'\t' -v row="$row" '$1 == row' "$table")
leave() {
  kill -9 "${loads[@]}" "${others[@]}" 2>/dev/null
  cluster kill all
  rm -f "$SP_CONFIG"
  remove_nodes
}
declare -A node_of

give_letters() {
  local node letters=(F G H I)
  node_of[L]=$(leader_in "$dir/cluster")
  node_of[C]=$node_count
  for node in $(seq "$storage"); do
    if at "$node" sp-mgmt --node "$node" --is-active >/dev/null 2>&1; then node_of[M]=$node; fi
  done
  for node in $(seq "$storage" | grep -vx "${node_of[L]}"); do
    node_of[${letters[0]}]=$node
    letters=("${letters[@]:1}")
  done
}

start_load() { # node, options of fio...
  local socket=$dir/nbd$1
  sp-volume create "v$1" --size 64M --template demo >/dev/null
  nsenter --net="/run/netns/$net$1" sp-attach "v$1" --node "$1" --socket "$socket" >"$dir/attach$1.log" 2>&1 &
  others+=($!)
  disown
  wait_for '[ -S "$socket" ]'
  fio --name=load --thread --ioengine=nbd --uri="nbd+unix:///v$1?socket=$socket" --rw=randwrite \
    --bssplit=4k/75:64k/25 --verify=crc32c --verify_backlog=4 --verify_state_save=0 --verify_fatal=1 \
    --time_based --runtime=1h --randrepeat=0 --output-format=json --output="$dir/load$1.json" "${@:2}" >/dev/null &
  loads+=($!)
}

drop() { # FROM>TO[:KIND]
  local from=${1:0:1} to=${1:2:1} match=''
  [ "$from" = '*' ] || match+=" ip saddr 10.99.0.${node_of[$from]}"
  [ "$to" = '*' ] || match+=" ip daddr 10.99.0.${node_of[$to]}"
  case ${1:4} in
    '') ;;
    server) match+=" tcp dport 4711" ;;
    beacon) match+=" tcp dport 4700" ;;
    api) match+=" tcp dport 4701" ;;
    jumbo) match+=" ip length > 1500" ;;
    1000) match+=" ip length > 1000" ;;
    *) match+=" ip protocol tcp numgen random mod 100 < ${1:4}" ;;
  esac
  echo "table bridge fault { chain forward { type filter hook forward priority 0; $match drop; }; }"
}

# Adds the findings above a note to $dir/findings, and leaves the newest in $dir/now.
look() {
  local asked=${node_of[${served%% *}]}
  at "$asked" sp-status --node "$asked" --json --timeout 5s 2>/dev/null |
    jq -c '.warnings[] | select(.severity != "note")' | tee -a "$dir/findings" >"$dir/now" || true
}
culprit_numbers() { for letter in ${culprits#-}; do echo "${node_of[$letter]}"; done | jq -sc .; }
naming() { jq -sr --argjson nodes "$(culprit_numbers)" "map(select(.code != \"REQUESTS-WAIT\")) | $1" "$dir/now"; }
names_culprits() { [ "$(naming '$nodes - [.[].nodes[]?] == []')" = true ]; }

check_blame() {
  local wrong
  wrong=$(jq -sr --argjson nodes "$(culprit_numbers)" '
    map(select((.code | test("^DISK-(TESTED|ERRORS|RETIRED)")) or
      ((.code | test("^(NODE|SERVICE)-")) and .nodes != [] and .nodes - $nodes == .nodes))) | .[0].text // ""' "$1")
  [ -z "$wrong" ] || fail "$row: the status blames a healthy part: $wrong"
}

longest_wait_ms() {
  local letter
  for letter in $served; do sed -n '/^{/,$p' "$dir/load${node_of[$letter]}.json"; done |
    jq -s 'map(.jobs[0]) | if any(.error != 0 or .read.total_ios == 0) then error("a load has failed") else . end |
      map(.read, .write | .lat_ns.max) | max / 1e6 | floor'
}

make_nodes $((storage + 1))
make_network 1 switched
cluster up --nodes "$storage" --others 1 --disks 1 --size 512M --memory >/dev/null
give_letters
for letter in $served; do
  if [ "$drops" = - ]; then start_load "${node_of[$letter]}" --iodepth=128; else start_load "${node_of[$letter]}" --rate_iops=40; fi
done
sleep 3
if [ "$drops" = - ]; then
  for _ in $(seq $((4 * $(nproc)))); do
    head -c 100G /dev/zero | sha256sum &
    others+=($!)
    disown
  done
else
  read -ra words <<<"$drops"
  for word in "${words[@]}"; do drop "$word"; done | at switch nft -f -
fi
began=$SECONDS named_after=''
until [ -n "$named_after" ] && [ $((SECONDS - began)) -ge "${HOLD:-30}" ]; do
  [ $((SECONDS - began)) -lt 180 ] || fail "$row: the status does not name $culprits $(culprit_numbers): $(cat "$dir/now")"
  sleep 2
  look
  if names_culprits; then named_after=${named_after:-$((SECONDS - began))}; else named_after=''; fi
done
check_blame "$dir/now"
for letter in $served; do
  at "${node_of[$letter]}" sp-volume list --node "${node_of[$letter]}" >/dev/null || fail "$row: no command works on $letter"
done
[ "$drops" != - ] || check_blame "$dir/findings"
repair
kill -INT "${loads[@]}"
wait "${loads[@]}" || true
waited=$(longest_wait_ms)
printf '%-42s %5d ms  named after %3d s  %s\n' "$row" "$waited" "$named_after" "$(naming 'map(.code) | unique | join(" ")')"
[ "$waited" -lt 10000 ] || fail "$row: a request has waited for $waited ms"
