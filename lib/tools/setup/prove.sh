# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the parts of sp-setup share variables
# sp-setup --prove: runs the steps that 'sp-setup-plan prove' names, and keeps their output for it.
# Work on a node lasts only while its standard input, the leash, is open. So it ends, and a stopped
# node starts again, however this command ends.
proof_record=/run/sp-prove.record proof_units=/run/sp-prove.units

# These four run on a node.
while_leashed() { # command...
  local work watch code=0
  "$@" </dev/null &
  work=$!
  { read -r || kill "$work"; } <&0 >/dev/null 2>&1 &
  watch=$!
  wait "$work" || code=$?
  kill "$watch" 2>/dev/null
  return "$code"
}

stop_for_a_while() { # file for the units, seconds
  local code=0
  trap '' HUP PIPE
  systemctl list-units --plain --no-legend --state=active,activating \
    sp-beacon.service 'sp-serve@*.service' sp-mgmt.service | cut -d' ' -f1 >"$1"
  xargs systemctl stop <"$1" || code=$?
  read -rt "$2"
  xargs systemctl start <"$1" && rm "$1" && return "$code"
}

await_listener() { # port
  for _ in {1..100}; do
    [ -z "$(ss -Hltn "sport = :$1")" ] || return 0
    sleep 0.05
  done
  return 1
}

tidy_node() { # file of the units, record
  rm -f "$2"
  [ ! -e "$1" ] || { xargs -r systemctl start <"$1" && rm "$1"; }
}

# Starts the function in the background. Its process is then in $!.
leashed() { # node, function, arguments...
  (
    # With a writer of its own, the open does not wait if the leash was dropped already.
    # shellcheck disable=SC2094
    exec 8<>"$stage/leash" <"$stage/leash" 8>&-
    feed "$1" bash --norc -c "$(declare -f "$2"); $2 \"\$@\"" bash "${@:3}"
  ) &
}

take_leash() { exec 8<>"$stage/leash"; }
drop_leash() {
  exec 8>&-
  wait
}

run_leashed() { # node, command...
  leashed "$1" while_leashed "${@:2}"
  wait $!
}

next_steps() { # part: sets `steps`, and fails when there are none
  steps=$(sp-setup-plan prove "$1" "$results") || exit
  [ -n "$steps" ]
}

tidy_proof() {
  local node volume volumes code=0
  for node in "${nodes[@]}"; do
    call "$node" tidy_node "$proof_units" "$proof_record" || code=1
    is_in_own_maintenance "$node" || continue
    retry "$timeout_s" sp-setup-plan back "$node" --timeout 10s || say "${name[node]}: $said"
    end_maintenance "$node" || code=1
  done
  retry 30 sp-setup-plan prove leftovers || {
    say "$said"
    return 1
  }
  volumes=$(sp-setup-plan prove leftovers) || return
  for volume in $volumes; do sp-volume delete "$volume" --yes --now >/dev/null || code=1; done
  return "$code"
}

leave_proof() {
  local code=$?
  set +e
  trap - INT TERM HUP
  say "removes its volumes and files"
  drop_leash
  (tidy_proof) || {
    say "something is left behind: run 'sp-setup --prove' again when all nodes are up"
    code=$((code == 0 ? 1 : code))
  }
  close_session
  exit "$code"
}

measure_drives() {
  local file volume block depth seconds
  while next_steps drives; do
    while read -r file volume block depth seconds; do
      say "measures durable writes of $block to $volume"
      take_leash
      run_leashed "$own" sp-bench "$volume" --yes --reads 0 --block "$block" --depth "$depth" \
        --ramp 0s --time "${seconds}s" --json >"$results/$file" || true
      drop_leash
    done <<<"$steps"
  done
}

run_iperf() { # file, options of the client... The caller has the words of its step.
  local iperf=(setpriv --reuid 65534 --regid 65534 --clear-groups iperf3 --port "$port") server
  leashed "$to" while_leashed timeout -k 1 15 "${iperf[@]}" --server --one-off --bind "$target" \
    >/dev/null 2>&1
  server=$!
  call "$to" await_listener "$port" || say "iperf3 does not listen at port $port of ${name[to]}"
  run_leashed "$from" timeout -k 1 12 "${iperf[@]}" --client "$target" --bind "$source" --json \
    --connect-timeout 4000 --time 2 "${@:2}" >"$results/$1" || true
  wait "$server" || true
}

measure_link() { # a line of the steps
  local file from source to target port rate segment
  exec 8>&-
  read -r file from source to target port rate segment <<<"$1"
  say "measures the link from ${name[from]} to ${name[to]} at $target"
  run_iperf "$file.paced" --interval 0.1 --bitrate "$rate" --length 8K --set-mss "$segment" \
    --no-delay
  run_iperf "$file.flood" --interval 0 --parallel 4
}

measure_links() {
  local lines
  while next_steps links; do
    mapfile -t lines <<<"$steps"
    take_leash
    for_all measure_link "${lines[@]}"
    drop_leash
  done
}

# Prints "done" or "late".
stop_and_return() { # node, seconds
  local since said=''
  since=$(on "$1" date +%s)
  say "${name[$1]}: stops for $2 seconds"
  leashed "$1" stop_for_a_while "$proof_units" "$2" >&2
  if wait $! && retry "$timeout_s" sp-setup-plan back "$1" --since "$since" --timeout 10s; then
    echo 'done'
  else
    say "${name[$1]} is not back: ${said:-its services have failed}"
    echo late
  fi
}

run_loads() { # the node that stops or 0, seconds, NODE=VOLUME...
  local load recorders=()
  if [ "$1" -ne 0 ] && ! retry 60 sp-node check-stop "$1"; then
    say "$said"
    echo refused >"$results/stop.$1"
    return
  fi
  say "runs checked loads from $(($# - 2)) nodes"
  take_leash
  for load in "${@:3}"; do
    leashed "${load%=*}" while_leashed sp-bench "${load#*=}" --record "$proof_record" --yes \
      --depth 8 --timeout 60s >/dev/null
    recorders[${load%=*}]=$!
  done
  for load in "${@:3}"; do retry 60 on "${load%=*}" test -s "$proof_record" || true; done
  if [ "$1" -eq 0 ]; then
    read -rt "$2" <&8 || true
    echo 'done'
  else
    begin_maintenance "$1"
    stop_and_return "$1" "$2"
    end_maintenance "$1"
  fi >"$results/stop.$1"
  exec 8>&-
  for load in "${@:3}"; do wait "${recorders[${load%=*}]}" || recorders[${load%=*}]=''; done
  say "verifies the writes"
  take_leash
  stopped=$1 for_all verify_load "${@:3}"
  drop_leash
}

verify_load() { # NODE=VOLUME
  exec 8>&-
  [ -z "${recorders[${1%=*}]}" ] ||
    run_leashed "${1%=*}" sp-bench "${1#*=}" --check "$proof_record" --timeout 60s --json \
      >"$results/load.$stopped.${1%=*}" 2>"$stage/check.$1" || cat "$stage/check.$1" >&2
  on "${1%=*}" rm -f "$proof_record" || true
}

check_prover() { # node
  on "$1" true || cannot_log_in "$1"
  is_of_cluster "$1" || fail 5 "${address[$1]} has no /etc/sp/sp.toml of this cluster"
  on "$1" sp-setup-plan prove cipher >"$results/cipher.$1" ||
    fail 5 "${name[$1]} has another release than this node: see sp-upgrade(7)"
  [ "${#nodes[@]}" -eq 1 ] || holds "$1" sh -c 'command -v iperf3 >/dev/null' ||
    fail 3 "${name[$1]}: install the package iperf3 there first; nothing was changed"
}

job_prove() {
  local file=${words[0]:-} results steps volume template bytes code=0
  [ "${#words[@]}" -le 1 ] || fail 2 "--prove takes one file, as in: sp-setup --prove proof.txt"
  [[ ! -e $file && ! -L $file ]] || fail 5 "$file exists: remove it, or choose another name"
  [ -d "$(dirname -- "$file")" ] || fail 3 "the directory of $file does not exist"
  open_session
  results=$stage/results
  mkdir "$results"
  mkfifo "$stage/leash"
  # A killed run may have left this node stopped.
  [[ -n $dry_run || ! -e $proof_units ]] || tidy_node "$proof_units" "$proof_record"
  list_computers
  need_admin
  for_all check_prover "${nodes[@]}"
  sp-status --wait healthy --timeout 1s >/dev/null 2>&1 ||
    say "sp-status has a warning. The proof fails unless that is cured or acknowledged by its end"
  if [ -n "$dry_run" ]; then
    sp-setup-plan prove plan
    return
  fi
  retry 30 sp-setup-plan prove leftovers || fail 4 "$said"
  (tidy_proof) || fail 1 "cannot remove what an earlier run has left"
  next_steps volumes
  trap leave_proof EXIT
  trap 'exit 130' INT TERM HUP
  while read -r volume template bytes; do
    sp-volume create "$volume" --template "$template" --size "$bytes" --tag sp-prove=yes \
      --tag vc-policy=no >/dev/null
  done <<<"$steps"
  measure_drives
  measure_links
  # shellcheck disable=SC2086 # the words of the step
  while next_steps loads; do run_loads $steps; done
  say "waits for the health"
  sp-status --wait healthy --timeout 60s --json >"$results/status" || true
  sp-setup-plan prove report "$results" >"$stage/report" 2>"$stage/verdict" || code=$?
  cat "$stage/report"
  [[ -z $file || ! -s $stage/report ]] || cp -- "$stage/report" "$file"
  [ "$code" -eq 0 ] || fail "$code" "$(sed 's/^sp-setup-plan: //' "$stage/verdict")"
}
