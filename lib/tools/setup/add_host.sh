# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the parts of sp-setup share variables
# sp-setup --add-host: hypervisors, by sp-host(8), and what their cloud drivers need.
host_list=/etc/storpool.conf.d/sp-setup-hosts.conf

host_number() { rows sp-host list | awk -F'\t' -v name="${name[$1]}" '$2 == name { print $1 }'; }
is_node() { [ "$(node_at "${address[$1]}")" != 0 ]; }
is_host_up() { cell_is up "$1" 3 sp-host list; } # number
is_our_driver_file() { holds "$1" grep -q '^# Made by storpool_mkconf' /etc/storpool.conf; }
host_file() { echo "$(listed host_state_dir)/host"; }

check_host() { # server
  local number stored node rooms
  if [ -n "${room[$1]}" ]; then
    ! is_node "$1" || fail 2 "${name[$1]} is a node. 'sp-setup --add --room' gives it its room"
    rooms=$(listed room | cut -d' ' -f2 | sort -u | xargs)
    [[ " $rooms " == *" ${room[$1]} "* ]] ||
      fail 3 "no node is in room ${room[$1]}; nothing was changed. The rooms are: ${rooms:-none}"
  fi
  if [ -n "$drivers" ]; then
    on "$1" storpool_mkconf --version >/dev/null ||
      fail 3 "${name[$1]}: install the package sp-compat there first"
    ! has "$1" /etc/storpool.conf || is_our_driver_file "$1" ||
      fail 5 "${name[$1]} has an /etc/storpool.conf that sp did not write; nothing was changed." \
        "Move it away first"
    ! is_node "$1" || return 0
  fi
  for node in "${nodes[@]}"; do
    [[ ${name[node]%%.*} != "${name[$1]}" && ${name[node]} != "${name[$1]%%.*}" &&
      ${name[node]} != "${name[$1]}" ]] ||
      fail 2 "${address[$1]} has the name of node $node (${address[node]})." \
        "A node can attach volumes already, and another computer needs another host name"
  done
  check_may_join "$1"
  ! has "$1" /var/lib/sp/beacon.log ||
    fail 5 "${name[$1]} has the state of a node in /var/lib/sp; nothing was changed"
  number=$(host_number "$1")
  stored=$(on "$1" cut -d' ' -f3 "$(host_file)" 2>/dev/null || true)
  [[ -z $stored || $stored == "$number" ]] ||
    fail 5 "${name[$1]} has joined as host $stored, which is removed or has another name;" \
      "nothing was changed. See --replace in sp-host(8)"
  [[ $job == rejoin || $stored == "$number" || $(cell "$number" 8 sp-host list) == invited ]] ||
    fail 5 "host $number is called ${name[$1]} too; nothing was changed." \
      "If this computer replaces it, run: sp-setup --rejoin ${address[$1]}"
}

join_host() { # server
  local number
  # shellcheck disable=SC2094 # on another computer
  if has "$1" /etc/sp/sp.toml; then
    refresh_host_copy "$1" /etc/sp/sp.toml
  else
    put_file "$1" /etc/sp/sp.toml 022 </etc/sp/sp.toml
  fi
  number=$(host_number "$1")
  [ -n "$number" ] || sp-host add "${name[$1]}" >/dev/null
  number=$(host_number "$1")
  say "${name[$1]}: is host $number"
  [ -z "${room[$1]}" ] || sp-host room "$number" "${room[$1]}" >&2
  if ! is_host_up "$number" && ! { cell_is 'enrolled|rotating' "$number" 8 sp-host list &&
    has "$1" "$(host_file)"; }; then
    on "$1" systemctl stop sp-block
    sp-host invite "$number" | feed "$1" sp-host join - >&2
  fi
  say "${name[$1]}: has its key"
  give_host_token "$1" host "$number"
  say "${name[$1]}: starts sp-block sp-stat"
  on "$1" systemctl enable --quiet --now --no-block sp-block sp-stat
  retry 180 sp-setup-plan back "$number" ||
    fail 6 "${name[$1]} has not joined. See 'journalctl -u sp-block' there, and the firewalls;" \
      "then run this again"
}

prepare_drivers() { # server
  local number rules=driver
  if is_node "$1"; then
    number=$(node_at "${address[$1]}")
  else
    number=$(host_number "$1")
  fi
  [ "$(rows sp-system list 2>/dev/null | wc -l)" -lt 2 ] || rules=multi-cluster
  give_token "$1" "$token_file.drivers" drivers "$number" --role volumes --rules "$rules"
  say "${name[$1]}: starts sp-api-proxy, and writes storpool.conf"
  is_node "$1" || sp-cert trust | put_file "$1" /etc/sp/trust 022
  on "$1" systemctl enable --quiet --now sp-api-proxy
  on "$1" storpool_mkconf --proxy >&2
  put_host_list "$1"
  on "$1" storpool template list >/dev/null
}

# The controller of a cloud attaches volumes to all other computers, by their numbers.
put_host_list() { # computer
  {
    echo '# sp-setup replaces this file when it adds a node or host.'
    {
      rows sp-node list | awk -F'\t' '$6 != "removed"' && rows sp-host list
    } | awk -F'\t' '$2 !~ /@/ { print "[" $2 "]"; print "SP_OURID=" $1 }'
  } >"$stage/hosts.conf"
  put_file "$1" "$host_list" 022 <"$stage/hosts.conf"
}

refresh_host_lists() {
  local computer code
  for computer in "${nodes[@]}" "${hosts[@]}"; do
    takes_part "$computer" || continue
    code=0
    on "$computer" test -e "$host_list" || code=$?
    [ "$code" -ne 0 ] || put_host_list "$computer"
    [ "$code" -ne 255 ] ||
      say "warning: ${name[computer]} does not answer. If it runs a cloud driver," \
        "repeat this command later"
  done
}

job_add_host() {
  local server
  [[ ${#words[@]} -gt 0 && ${words[*]} != *[,+]* ]] ||
    fail 2 "give one IP address for each host, as in: sp-setup --add-host 10.0.0.21 10.0.0.22"
  parse_servers 0
  open_session
  list_computers
  need_admin
  meet_servers
  for server in "${servers[@]}"; do check_host "$server"; done
  if [ -n "$dry_run" ]; then
    for server in "${servers[@]}"; do
      is_node "$server" || echo "${name[server]}: would run sp-block and sp-stat as a host"
      [ -z "$drivers" ] ||
        echo "${name[server]}: would get a token for drivers, sp-api-proxy and storpool.conf"
    done
    return
  fi

  for server in "${servers[@]}"; do is_node "$server" || join_host "$server"; done
  for server in "${servers[@]}"; do [ -z "$drivers" ] || prepare_drivers "$server"; done
  refresh_host_lists
  print_status
}
