# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the parts of sp-setup share variables
# sp-setup --add: new nodes, and new drives of a node.
joining=() # by node: it does not run yet

read_cluster() {
  local disk settings states
  list_computers --maintenance "$(maintenance_text)"
  need_admin
  is_served >/dev/null || was_critical=1
  key_file=$(listed key_file)
  settings=$(rows sp-security settings)
  states=$(rows sp-encrypt status | cut -f4)
  [[ $settings == no* && -e $key_file ]] || hardened=1
  [[ ! $states =~ encrypted|converting|waiting ]] || encrypt=1 encryption=(--encrypt)
  for disk in $(disks_up); do in_service[disk]=1; done
  other_addresses[own]=$(listed "other_addresses $own")
  cp /etc/sp/sp.toml "$stage/before.toml"
}

node_at() { # address: prints the number, or 0
  local node found=0
  for node in "${nodes[@]}"; do [ "${address[node]}" != "$1" ] || found=$node; done
  echo "$found"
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
      "To replace that disk, run: sp-setup --replace-disk $2 $3"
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
  [[ $job == rejoin || -z $status || -z $hardened$encrypt ]] || has "$1" /var/lib/sp/beacon.log ||
    cell_is 'none|invited' "$1" 3 sp-node keys ||
    fail 5 "${name[$1]} was installed again; nothing was changed." \
      "Bring it back with: sp-setup --rejoin ${address[$1]}"
  [ "$job" = rejoin ] || ! cell_is revoked "$1" 3 sp-node keys ||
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

# A node that was installed again lacks the key that the cluster knows.
has_enrolled() { # node
  cell_is 'enrolled|rotating' "$1" 3 sp-node keys && has "$1" /var/lib/sp/keys/node.key
}

invite_node() {
  local roles=(--roles all)
  ! is_hypervisor "$1" || roles=(--roles client)
  [ "$job" != rejoin ] || roles=()
  has_enrolled "$1" || on "$1" systemctl stop sp-beacon
  has_enrolled "$1" || retry 60 is_node_down "$1" || fail 6 "$said"
  has_enrolled "$1" || sp-node invite "$1" "${roles[@]}" --for 7d | feed "$1" sp-node join - >&2
}

is_node_down() {
  echo "${name[$1]} is still up"
  cell_is down "$1" 6 sp-node list
}

admit_node() {
  local token options=()
  [ "${votes[$1]}" = yes ] || options+=(--no-vote)
  [ -z "${fault_set[$1]}" ] || options+=(--fault-set "${fault_set[$1]}")
  [ -z "${room[$1]:-}" ] || options+=(--room "${room[$1]}")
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
  [ -n "$hardened" ] || put_file "$1" "$key_file" 077 <"$key_file"
  if [ -n "$hardened" ] || cell_is revoked "$1" 3 sp-node keys; then invite_node "$1"; fi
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

# Formats the new drives, and brings the nodes and their disks into service.
grow() {
  local node
  for node in "${planned_nodes[@]}"; do [ -z "${joining[node]:-}" ] || admit_node "$node"; done
  make_all_disks "${planned_nodes[@]}"
  for node in "${planned_nodes[@]}"; do
    [ "$job" != rejoin ] || unlock_disks "$node"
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
    check_ports "$node"
    attach_journals "$node"
    end_maintenance "$node"
  done
  fill_groups
}

show_growth() {
  local node
  show_new_config
  for node in "${planned_nodes[@]}"; do
    units_to_restart "$node" | sed "s/^/${name[node]}: would restart /"
  done
}

gets_manager() {
  local node
  for node in "${!joining[@]}"; do [ "${manages[node]}" = no ] || return 0; done
  [ -n "$(planned manage)" ]
}

job_add() {
  local node was_sealed='' outcome='done'
  [[ ${#words[@]} -gt 0 || -n $witness ]] ||
    fail 2 "name the servers and their new drives, as in: sp-setup --add 10.0.0.4,/dev/sdb"
  parse_servers 0
  open_session
  read_cluster
  meet_servers
  for node in "${servers[@]}"; do
    print_facts "$node" "$(node_at "${address[node]}")"
  done >"$stage/facts"
  make_plan add "${groups[@]/#/--group=}" "$stage/facts" "$stage/sp.toml"
  check_copies
  for node in "${planned_nodes[@]}"; do check_addition "$node"; done
  if [ -n "$dry_run" ]; then
    show_growth
    show_duties
    return
  fi

  ! is_closed secrets >/dev/null || was_sealed=1
  spread_config
  ! gets_manager || for_all refresh_services "${nodes[@]}" "${hosts[@]}"
  grow
  [ -z "$(planned reload)" ] || sp-node reload >&2
  pass_duties
  # Until a new node has confirmed that its log has no secrets, the status calls the cluster open.
  [ -z "$was_sealed" ] || retry 30 is_closed secrets || true
  refresh_host_lists
  for node in "${planned_nodes[@]}"; do warn_of_missing_timers "$node"; done
  [ -z "$(planned drive)" ] || outcome+='. Data moves to new disks in the background'
  end_job "$outcome"
}
