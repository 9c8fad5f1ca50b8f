# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the parts of sp-setup share variables
# sp-setup --rejoin: a node or host that has a new system gets its number, keys and disks back.

disks_on() { # server, paths...: prints "DISK PATH"
  rows on "$1" sp-disk-scan "${@:2}" 2>/dev/null |
    awk -F'\t' -v id="$id" '$3 == id { print $2, $1 }' || true
}

# The paths of sp.toml come first, because the plan takes the first one for each disk.
print_found() { # server, node
  local disk path
  for path in $(listed "disk $2"); do
    disks_on "$1" "$path" | sed "s,^\([0-9]*\) .*,found \1 $path,"
  done
  {
    for path in ${drives[$1]}; do disks_on "$1" "$path"; done
    disks_on "$1"
  } | while read -r disk path; do
    path=$(call "$1" describe_drive "$path")
    echo "found $disk ${path%,*}"
  done
}

# Old drives need not be named. One that is, and that the cluster uses, is no new drive.
drop_old_drives() { # server
  local path disk used new=''
  used=,$(rows sp-placement list | cut -f2 | paste -sd,),
  for path in ${drives[$1]}; do
    disk=$(disks_on "$1" "$path" | cut -d' ' -f1)
    [[ -n $disk && $used == *,$disk,* ]] || new+=" $path"
  done
  drives[$1]=$new
}

locked_disks() { # node: prints their paths
  local disk path
  while read -r disk path; do
    [ -n "${in_service[disk]:-}" ] || cell_is 'clear|waiting' "$disk" 4 sp-encrypt status ||
      [[ $(rows on "$1" sp-disk-scan "$path" 2>&1) != *'encrypted and locked'* ]] || echo "$path"
  done < <(planned "keep $1")
}

check_locked_disks() { # node
  local said
  [ -n "$(locked_disks "$1")" ] || return 0
  [ -n "$recovery_key" ] ||
    fail 2 "the disks of ${name[$1]} are encrypted, and its secret is lost; nothing was changed." \
      "Give --recovery-key FILE"
  # The file may be a pipe.
  (umask 077 && cat -- "$recovery_key" >"$stage/recovery.key")
  said=$(sp-encrypt check-recovery-key --recovery-key "$stage/recovery.key" 2>&1) ||
    fail 8 "${said#sp-encrypt: }; nothing was changed"
}

unlock_disks() { # node
  local path
  for path in $(locked_disks "$1"); do
    feed "$1" sp-encrypt adopt --recovery-key - "$path" <"$stage/recovery.key" >/dev/null
    say "${name[$1]}: $path opens with its new secret"
  done
}

# The old system had a token for cloud drivers.
renew_drivers() { # server, its number
  local token
  token=$(token_name drivers "$2")
  cell_is valid "$token" 5 sp-token list || return 0
  if on "$1" storpool_mkconf --version >/dev/null 2>&1; then
    prepare_drivers "$1"
  else
    sp-token revoke "$token" --yes >&2
    say "for its cloud driver, install sp-compat on ${name[$1]}, and run:" \
      "sp-setup --add-host ${address[$1]} --drivers"
  fi
}

rejoin_host() { # server
  local number
  number=$(host_number "$1")
  check_host "$1"
  has "$1" "$(host_file)" || ! is_host_up "$number" ||
    fail 5 "host ${name[$1]} is up on another computer; nothing was changed"
  if [ -n "$dry_run" ]; then
    echo "${name[$1]}: would get a new key and new tokens as host $number"
    return
  fi
  join_host "$1"
  renew_drivers "$1" "$number"
  print_status
}

check_same_node() { # server, node
  has "$1" /var/lib/sp/keys/node || [ "${name[$1]%%.*}" = "${name[$2]%%.*}" ] ||
    fail 5 "${address[$1]} is node ${name[$2]}, but has the host name ${name[$1]}; nothing was" \
      "changed. Run there: hostnamectl hostname ${name[$2]}"
  has "$1" /var/lib/sp/beacon.log || retry 10 is_node_down "$2" ||
    fail 5 "node ${name[$2]} is up on another computer; nothing was changed"
}

job_rejoin() {
  local node server unit
  [ "${#words[@]}" -eq 1 ] ||
    fail 2 "name one computer and any new drives, as in: sp-setup --rejoin 10.0.0.2,/dev/sdb"
  parse_servers 0
  open_session
  read_cluster
  meet_servers
  server=${servers[0]}
  node=$(node_at "${address[server]}")
  if [[ $node == 0 && -n $(host_number "$server") ]]; then
    rejoin_host "$server"
    return
  fi
  [ "$node" != 0 ] ||
    fail 3 "no node has the address ${address[server]}, and no host is called ${name[server]}." \
      "A new computer joins with --add or --add-host"
  check_same_node "$server" "$node"
  print_found "$server" "$node" >"$stage/found"
  drop_old_drives "$server"
  {
    print_facts "$server" "$node"
    cat "$stage/found"
  } >"$stage/facts"
  make_plan rejoin "${groups[@]/#/--group=}" "$stage/facts" "$stage/sp.toml"
  check_copies
  check_addition "$node"
  check_locked_disks "$node"
  if [ -n "$dry_run" ]; then
    show_growth
    echo "${name[node]}: would get new keys and tokens"
    planned "keep $node" | sed "s/^/${name[node]}: would keep disk /"
    show_shrinking
    return
  fi

  spread_config
  grow
  [ "${manages[node]}" = no ] || take_duties "$node"
  for unit in $(planned "unit $node"); do on "$node" systemctl enable --quiet --now "$unit"; done
  renew_drivers "$node" "$node"
  shrink
  end_job "done. The disks of ${name[node]} catch up in the background"
}
