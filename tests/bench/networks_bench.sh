#!/usr/bin/env bash
# networks_bench.sh PART: what the faults of networks cost, on real processes in namespaces. Needs root. Prints rows of a Markdown table.
#   switch  a switch dies under load, TURNS (10) times; needs cyclictest (package rt-tests)
#   faults  a wrong MTU, loss and changed bytes at one port, with two networks
#   flaps   a link is lost five times
#   loss    one of two networks loses 1 % of the packets, TURNS (7) times
#   single  a wrong MTU and loss on the only network
#   spread  six servers and six clients: how the bytes spread, and the throughput at RATE (1gbit) for each port
#   calm    moves in CALM_SECONDS (600) of full load, and while a server is stopped
# KIND=routed puts a router in place of each switch. With TLS=1 the data is encrypted.
# shellcheck disable=SC1091,SC2016,SC2034,SC2154 # what the sourced files set and evaluate
set -euo pipefail
. "$(dirname "$0")/../system/switches.sh"
leave() {
  cluster down >/dev/null
  remove_nodes
}
looks=3000

begin() { # servers, other nodes, networks
  local network options=(--clear-data)
  [ -z "${TLS:-}" ] || options=()
  make_nodes $(($1 + $2))
  for network in $(seq "$3"); do make_network "$network" "${KIND:-switched}"; done
  cluster up "${options[@]}" --nodes "$1" --others "$2" --networks "$3" --disks 1 --size 1G --memory >/dev/null
  sp-volume create paced --size 128M --template demo --iops 1000 >/dev/null
}
row() { echo "| $1 | $2 |"; }
now_ms() { date +%s%3N; }
ratio() { awk -v a="$1" -v b="$2" 'BEGIN { printf "%.2f", a / b }'; }

# 4 KiB, half reads, one at a time. Prints the p99 in us and the longest request in ms.
load() { # ramp, time
  sp-bench paced --yes --reads 50 --depth 1 --ramp "$1" --time "$2" --json 2>>"$dir/bench.log" |
    jq -r '"\([.load[].p99_us] | max | floor) \([.load[].most_us] | max / 1000 | ceil)"'
}
load_and_fault() { # time, ports, statement
  load 200ms "$1" &
  sleep 0.7
  fault "$2" "$3"
  wait $!
}
# Changes with each epoch, each election and each node that is declared down.
disturbances() {
  sqlite3 -cmd '.timeout 5000' "$dir/cluster/state1/state.db" 'SELECT sum(epoch) FROM sets'
  cat "$dir"/cluster/log/beacon*.log | grep -cE 'leadership|a node is|does not answer'
}
moves() {
  local node
  for node in $(seq "$node_count"); do at "$node" sp-stat print --node "$node" --parts local; done |
    awk '/^sp_network_moves/ { sum += $2 } END { print sum + 0 }'
}
# Connections remember a fault for minutes, and would avoid the network that is to fail next.
start_afresh() {
  repair
  cluster stop all
  cluster start all
  sp-status --wait healthy --timeout 60s >/dev/null
}
until_named() { # time of the fault, text
  wait_for "says '$2' || ! sleep 0.2"
  row "until sp-status says \"$2\"" "$(ratio $(($(now_ms) - $1)) 1000) s"
}

# A hypervisor may stop this whole machine for longer than a dead switch may cost. Real-time threads notice that, and our processes cannot delay them.
watch_machine() {
  cyclictest --quiet --smp --priority 50 --interval 4000 --distance 0 --default-system --duration 60 --json="$dir/stalls.json" >/dev/null 2>&1 &
  watcher=$!
}
machine_has_stalled() {
  kill -INT "$watcher"
  wait "$watcher"
  jq -e 'any(.thread[]; .max >= 20000)' "$dir/stalls.json" >/dev/null
}

# A turn in which the machine has stalled for 20 ms is repeated, whatever its times are.
part_switch() {
  local turn=0 repeated=() before calm hit steady watcher
  command -v cyclictest >/dev/null || fail "cyclictest is missing: install the package rt-tests"
  begin 3 1 2
  while ((turn < ${TURNS:-10})); do
    start_afresh
    watch_machine
    read -r _ calm < <(load 200ms 1s)
    before=$(disturbances)
    read -r _ hit < <(load_and_fault 2s "net$((turn % 2 + 1))-*" drop)
    steady=$([ "$before" = "$(disturbances)" ] && echo 1 || echo 0)
    if machine_has_stalled && ((steady)); then
      repeated+=("$hit")
      ((${#repeated[@]} <= ${TURNS:-10})) || fail "this machine stalls in most turns: use a quiet one"
      continue
    fi
    echo "$((hit - calm)) $hit $steady"
    turn=$((turn + 1))
  done >"$dir/turns"
  sort -n "$dir/turns" | awk -v kind="${KIND:-switched}" '{ more[NR] = $1; good += $1 <= 50; steady += $3; if ($2 > most) most = $2 }
    END { printf "| a %s network dies: added to the longest request; median, worst | %d ms, %d ms (the longest request: %d ms) |\n", kind, more[int((NR + 1) / 2)], more[NR], most
          printf "| turns with at most 50 ms more; without a new epoch, an election or a node down | %d of %d; %d of %d |\n", good, NR, steady, NR }'
  row "turns that were repeated because the machine stalled; their longest requests, ms" "${#repeated[@]}; ${repeated[*]:--}"
}

part_faults() {
  local calm hit from before case
  begin 3 1 2
  read -r _ calm < <(load 1s 2s)
  for case in 'drop:is down' 'meta length > 1514 drop:drops large packets' 'numgen random mod 100 < 1 drop:loses packets' \
    'meta length > 1514 numgen random mod 20 < 1 @th,8000,8 set 0x55:changes bytes'; do
    start_afresh
    before=$(disturbances) from=$(($(now_ms) + 700))
    read -r _ hit < <(load_and_fault 2s net2-3 "${case%:*}")
    row "one port ${case#*:}: longest request, and without the fault" "$hit ms, $calm ms$([ "$before" = "$(disturbances)" ] || echo '; DISTURBED')"
    until_named "$from" "network 2 ${case#*:} at node 3"
  done
}

part_loss() {
  local calm lossy ratios=()
  begin 3 1 2
  for _ in $(seq "${TURNS:-7}"); do
    start_afresh
    # The filter costs time for each packet, also if it drops none.
    fault 'net2-*' 'numgen random mod 100 < 1 accept'
    read -r calm _ < <(load 1s 10s)
    repair
    fault 'net2-*' 'numgen random mod 100 < 1 drop'
    read -r lossy _ < <(load 10s 10s)
    ratios+=("$(ratio "$lossy" "$calm")")
  done
  row "1 % loss on one of two networks: p99 after 10 s, beside no loss" "${ratios[*]}"
}

part_flaps() {
  local from before
  begin 3 1 2
  before=$(disturbances) from=$(now_ms)
  load 200ms 6s >"$dir/flaps" &
  for _ in 1 2 3 4 5; do
    sleep 0.8
    at switch ip link set net2-3 down
    sleep 0.3
    at switch ip link set net2-3 up
  done
  wait $!
  row "a link is lost five times for 0.3 s: longest request" "$(cut -d' ' -f2 "$dir/flaps") ms$([ "$before" = "$(disturbances)" ] || echo '; DISTURBED')"
  looks=20 until_named "$from" "network 2 fails and returns repeatedly at node 3"
}

part_single() {
  local p99 hit
  begin 3 1 1
  fault 'net1-*' 'numgen random mod 100 < 1 drop'
  read -r p99 hit < <(load 2s 15s)
  row "1 % loss on the only network: p99, longest request" "$p99 us, $hit ms"
  start_afresh
  read -r _ hit < <(load_and_fault 6s net1-3 'meta length > 1514 drop')
  row "the only network drops large packets at one node: longest request" "$hit ms"
}

bytes_on() { at switch ip -j -s link | jq "map(select(.ifname | startswith(\"net$1-\")).stats64.rx.bytes) | add"; }
# Prints MiB/s of all clients together.
loads_on() { # nodes, options of sp-bench...
  local node
  for node in $1; do at "$node" sp-bench "v$node" --node "$node" --yes --json "${@:2}" 2>>"$dir/bench.log" & done |
    jq -s '[.[].load[].mib_per_second] | add | floor'
}

part_spread() {
  local node network first second both=() one big=(--reads 100 --block 256K --depth 32 --time 5s)
  segments_per_packet=64 begin 6 1 2
  for node in 1 2 3 4 5 6 7; do sp-volume create "v$node" --size 192M --template demo >/dev/null; done
  loads_on "1 2 3 4 5 6 7" --reads 0 --pattern sequential --block 1M --depth 2 --ramp 0s --time 10m --operations 192 >/dev/null
  first=$(bytes_on 1) second=$(bytes_on 2)
  loads_on "1 2 3 4 5 6" --reads 50 --block 16K --depth 4 --time 5s >/dev/null
  first=$(($(bytes_on 1) - first)) second=$(($(bytes_on 2) - second))
  row "bytes on the busier network, beside the other; 6 servers, 6 clients" "$(ratio $((first > second ? first : second)) $((first > second ? second : first)))"

  for node in 1 2 3 4 5 6 7; do
    for network in 1 2; do at switch tc qdisc add dev "net$network-$node" root tbf rate "${RATE:-1gbit}" burst 256k latency 100ms; done
  done
  sed -i '/^\[node\.1\]/a local_reads = false' "$SP_CONFIG" # or half of its reads use no network
  for node in 7 1; do both[node]=$(loads_on "$node" "${big[@]}"); done
  sed -i /^other_addresses/d "$SP_CONFIG"
  sp-node reload >/dev/null
  for node in 7 1; do
    one=$(loads_on "$node" "${big[@]}")
    row "a client reads from $((node == 7 ? 6 : 5)) other nodes at ${RATE:-1gbit} for each port: two networks, one" \
      "${both[node]} MiB/s, $one MiB/s: $(ratio "${both[node]}" "$one")"
  done
}

part_calm() {
  local before seconds=${CALM_SECONDS:-600} server
  segments_per_packet=64 begin 3 1 2
  sp-volume create v4 --size 256M --template demo >/dev/null
  loads_on 4 --reads 50 --depth 32 --time $((seconds + 8))s >/dev/null &
  sleep 1
  before=$(moves)
  sleep "$seconds"
  row "moves in $seconds s of full load" $(($(moves) - before))
  before=$(moves) server=$(cat "$dir/cluster/run/serve2.pid")
  for seconds in 0.05 0.4 2; do
    kill -STOP "$server"
    sleep "$seconds"
    kill -CONT "$server"
    sleep 1
  done
  row "moves while a server is stopped for 0.05, 0.4 and 2 s" $(($(moves) - before))
  wait $!
}

case ${1:-} in
  switch | faults | flaps | loss | single | spread | calm) "part_$1" ;;
  *) fail "name a part: switch, faults, flaps, loss, single, spread or calm" ;;
esac
