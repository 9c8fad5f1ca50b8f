# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the parts of sp-setup share variables
# sp-setup --add: new nodes, and new drives of a node.
joining=() # by node: it does not run yet
timer_folder=/etc/systemd/system/timers.target.wants

read_cluster() {
  local disk settings states
  list_computers --maintenance "$(maintenance_text)"
  need_admin
  key_file=$(setting key_file)
  settings=$(rows sp-security settings)
  states=$(rows sp-encrypt status | cut -f4)
  [[ $settings == no* && -e $key_file ]] || hardened=1
  [[ ! $states =~ encrypted|converting|waiting ]] || encrypt=1 encryption=(--encrypt)
  for disk in $(disks_up); do in_service[disk]=1; done
  other_addresses[own]=$(sp-status --show-config |
    sed -n "/^\[node\.$own\]/,/^\[/s/^other_addresses = //p" | tr -d '[]" ' | tr , +)
  cp /etc/sp/sp.toml "$stage/before.toml"
}

node_at() { # address: prints the number, or 0
  local node found=0
  for node in "${nodes[@]}"; do [ "${address[node]}" != "$1" ] || found=$node; done
  echo "$found"
}

# A copy may also be the new one, from a run that was interrupted.
check_copy() { # node
  has "$1" /etc/sp/sp.toml || return 0
  on "$1" cat /etc/sp/sp.toml >"$stage/copy"
  cmp -s "$stage/copy" "$stage/sp.toml" ||
    diff -u --label "${name[own]}" --label "${name[$1]}" "$stage/before.toml" "$stage/copy" >&2 ||
    fail 5 "/etc/sp/sp.toml differs between ${name[own]} and ${name[$1]}. Make the files equal," \
      "or repeat an interrupted 'sp-setup --add' first"
}

# A host may have settings of its own, so its copy is replaced only if no line gets lost.
refresh_host_copy() { # host, the new file
  local lost
  if ! on "$1" cat /etc/sp/sp.toml >"$stage/copy"; then
    say "warning: ${name[$1]} keeps its sp.toml. When it answers, run:" \
      "sp-setup --add-host ${address[$1]}"
  elif lost=$({ diff "$stage/copy" "$2" || true; } | grep '^<' |
    grep -Ev '^< (disks|journals) = '); then
    say "warning: ${name[$1]} keeps its sp.toml, which has lines of its own." \
      "Add new nodes there by hand:"$'\n'"$lost"
  elif ! cmp -s "$stage/copy" "$2"; then
    put_file "$1" /etc/sp/sp.toml 022 <"$2"
  fi
}

# This node comes last: until then, a repeated command computes the same file.
spread_config() {
  local node
  for node in $(printf '%s\n' "${nodes[@]}" "${planned_nodes[@]}" | sort -nu |
    grep -vx "$own") "$own"; do
    ! feed "$node" cmp -s - /etc/sp/sp.toml <"$stage/sp.toml" || continue
    check_copy "$node"
    put_file "$node" /etc/sp/sp.toml 022 <"$stage/sp.toml"
    say "${name[node]}: has the new sp.toml"
  done
  for node in "${hosts[@]}"; do refresh_host_copy "$node" "$stage/sp.toml"; done
}

# A server reads its list of disks only when it starts.
units_to_restart() { # node
  local instance disk
  while read -r instance _ disk _; do
    [ -n "${in_service[disk]:-}" ] || ! holds "$1" systemctl -q is-active "sp-serve@$instance" ||
      echo "sp-serve@$instance"
  done < <(planned "drive $1") | sort -u
}

check_added_disk() { # node, id, path
  cell_is '' "$2" 1 sp-disk list ||
    fail 5 "${name[$1]}: $3 is the path of disk $2, which is down; nothing was changed." \
      "To replace that disk, see DISK-DOWN in sp-recovery(7)"
  check_disk "$@"
}

check_addition() { # node
  local status roles
  status=$(cell "$1" 6 sp-node list)
  roles=$(cell "$1" 4 sp-node keys)
  check_may_join "$1"
  ! has "$1" /var/lib/sp/host ||
    fail 5 "${name[$1]} is a host, and cannot be a node too; nothing was changed. See sp-host(8)"
  [ -n "$status" ] || ! has "$1" /var/lib/sp/beacon.log ||
    fail 5 "${name[$1]} has the state of an earlier node; nothing was changed." \
      "Stop its services, and empty /var/lib/sp and /etc/sp there"
  ! cell_is revoked "$1" 3 sp-node keys ||
    fail 5 "${name[$1]} is revoked; nothing was changed. See sp-node-keys(7)"
  ! has_disks "$1" || [[ ${roles:-server} == *server* ]] ||
    fail 5 "${name[$1]} may run no server; nothing was changed. Allow it with:" \
      "sp-node roles $1 server ${roles//,/ }"
  check_copy "$1"
  [ "$status" = up ] || joining[$1]=1
  each_new_disk check_added_disk "$1"
  check_journals "$1"
  [[ $status != up || -z $(units_to_restart "$1") ]] || check_may_stop "$1"
}

has_enrolled() { cell_is 'enrolled|rotating' "$1" 3 sp-node keys; }
invite_node() {
  local roles=all
  ! is_hypervisor "$1" || roles=client
  has_enrolled "$1" || on "$1" systemctl stop sp-beacon
  has_enrolled "$1" || sp-node invite "$1" --roles "$roles" --for 7d | feed "$1" sp-node join - >&2
}

admit_node() {
  local token options=()
  [ "${votes[$1]}" = yes ] || options+=(--no-vote)
  [ -z "${fault_set[$1]}" ] || options+=(--fault-set "${fault_set[$1]}")
  [ -n "$(cell "$1" 6 sp-node list)" ] ||
    sp-node add "$1" "${name[$1]}" "${beacon[$1]}" "${options[@]}" >&2
  say "${name[$1]}: is node $1"
  token=$(token_on "$own" "$token_file")
  if [ -z "$token" ] || is_named_token "$token"; then
    give_node_tokens "$1"
  else
    # Not the whole file, whose other lines may hold other tokens.
    printf '%s\n' "$token" | put_file "$1" "$token_file" 077
  fi
  say "${name[$1]}: has its token"
  # shellcheck disable=SC2094 # on another computer
  if [ -n "$hardened" ]; then
    invite_node "$1"
  else
    put_file "$1" "$key_file" 077 <"$key_file"
  fi
  say "${name[$1]}: has its key"
}

is_node_up() {
  echo "${name[$1]} has not joined"
  [ "$(cell "$1" 6 sp-node list)" = up ]
}

extend_node() {
  local unit units
  units=$(units_to_restart "$1")
  [ -z "$units" ] || begin_maintenance "$1"
  for unit in $units; do
    on "$1" systemctl restart --no-block "$unit"
    say "${name[$1]}: restarts $unit"
  done
  for unit in $(server_units "$1"); do
    on "$1" systemctl enable --quiet --now --no-block "$unit"
  done
}

# These timers work only where management is active. What they need, such as a mounted store, cannot
# be copied.
outgoing_timers() {
  on "$1" find "$timer_folder" -name 'sp-backup*@*.timer' -printf '%f\n' \
    -o -name 'sp-replicate*@*.timer' -printf '%f\n' 2>/dev/null || true
}

warn_of_missing_timers() { # node
  local node missing
  [ "${manages[$1]}" != no ] || return 0
  missing=$(comm -23 <(for node in "${nodes[@]}"; do outgoing_timers "$node"; done |
    sort -u) <(outgoing_timers "$1" | sort) | paste -sd' ')
  [ -z "$missing" ] ||
    say "warning: ${name[$1]} sends nothing to stores and sites while its management service is" \
      "the active one." \
      "Prepare it by sp-backup(8) or sp-replicate(8), and run there:" \
      "systemctl enable --now $missing"
}

job_add() {
  local node
  [ "${#words[@]}" -gt 0 ] ||
    fail 2 "name the servers and their new drives, as in: sp-setup --add 10.0.0.4,/dev/sdb"
  parse_servers 0
  open_session
  read_cluster
  meet_servers
  for node in "${servers[@]}"; do
    print_facts "$node" "$(node_at "${address[node]}")"
  done >"$stage/facts"
  make_plan add "${groups[@]/#/--group=}"
  check_level_for_journals
  for node in "${nodes[@]}"; do check_copy "$node"; done
  for node in "${planned_nodes[@]}"; do check_addition "$node"; done
  if [ -n "$dry_run" ]; then
    diff -u --label sp.toml --label 'new sp.toml' "$stage/before.toml" "$stage/sp.toml" || true
    for node in "${planned_nodes[@]}"; do
      units_to_restart "$node" | sed "s/^/${name[node]}: would restart /"
    done
    return
  fi

  spread_config
  for node in "${planned_nodes[@]}"; do
    [ -z "${joining[node]:-}" ] || admit_node "$node"
    make_disks "$node"
    if [ -n "${joining[node]:-}" ]; then
      start_recovery_points "$node"
      start_node "$node"
    else
      extend_node "$node"
    fi
    say "${name[node]}: waits for its services"
    retry 180 is_node_up "$node" ||
      fail 6 "$said. See 'journalctl -u sp-beacon' there, and the firewalls; then run this again"
    await_disks "$node" "$timeout_s"
    attach_journals "$node"
    end_maintenance "$node"
  done
  fill_groups
  refresh_host_lists
  for node in "${planned_nodes[@]}"; do warn_of_missing_timers "$node"; done
  say "done. Data moves to new disks in the background"
  print_status
}
