# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the parts of sp-setup share variables
# sp-setup --remove: nodes and hosts leave the cluster, and keep nothing that gives access to it.
leaving=() leaving_nodes=() state_dir=()

read_leaving() {
  local computer kind rest
  while read -r computer kind rest; do
    read -r 'name[computer]' 'address[computer]' 'state_dir[computer]' <<<"$rest"
    find_host_key "$computer"
    leaving+=("$computer") absent[computer]=1
    [ "$kind" = host ] || leaving_nodes+=("$computer")
  done < <(planned retire)
}

is_alive() { [[ -z $dead && ${address[$1]} != - ]]; }
is_member() { cell_is 'up|down' "$1" 6 sp-node list; }

check_leaving() { # computer
  [ "$1" != "$own" ] || fail 2 "${name[$1]} cannot remove itself: run this on a node that stays"
  is_alive "$1" || return 0
  on "$1" true || cannot_log_in "$1" "If ${name[$1]} will never run again, give --dead"
  is_of_cluster "$1" || ! has "$1" /etc/sp/sp.toml ||
    fail 5 "${address[$1]} belongs to another cluster; nothing was changed." \
      "If ${name[$1]} is gone, give --dead"
}

show_removal() {
  local computer
  show_new_config
  show_duties
  for computer in "${leaving[@]}"; do
    leaving_disks "$computer" | sed "s/^/${name[computer]}: would empty and forget disk /"
    planned "detach $computer" | sed "s/.* //; s/^/${name[computer]}: would detach volume /"
    echo "${name[computer]}: would leave, and its keys and tokens would end"
  done
}

# Runs on a computer that leaves. The beacon of a node must still hand over its part.
end_units() { # regular expression of those that stay
  local units
  units=$({
    systemctl list-units --plain --no-legend --state=active,activating 'sp-*'
    find /etc/systemd/system/*.wants -name 'sp-*' -printf '%f\n'
  } | cut -d' ' -f1 | grep -E '\.(service|timer|socket)$' | grep -vE "^($1)" | sort -u)
  # shellcheck disable=SC2086 # names of units
  [ -z "$units" ] || systemctl disable --quiet --now $units
}

# Runs on a computer that has left. Its audit log stays. sp.toml goes last, as the sign of the end.
remove_secrets() { # state directory, further files...
  [ ! -e /etc/sp/sp.toml ] || timeout 30 sp-block --release >/dev/null 2>&1
  ! grep -qs '^# Made by storpool_mkconf' /etc/storpool.conf || rm /etc/storpool.conf
  rm -rf "${1:?}"/{keys,host,beacon.*,state.db*} "${@:2}" /var/lib/sp-{api-proxy/*,watch/send} \
    /etc/sp/{key,token,token.*,disk-secret*,evictor.sp-csi,series.password,trust,watch} &&
    rm -f /etc/sp/sp.toml && sync /etc/sp "$1"
}

# The password of the backups may have no other copy.
spare_credentials() { # computer: prints those that another node has too
  local file node
  for file in "${outside_credentials[@]}"; do
    has "$1" "$file" || continue
    for node in "${nodes[@]}"; do
      takes_part "$node" || continue
      cmp -s <(on "$1" cat "$file") <(on "$node" cat "$file" 2>&1) || continue
      echo "$file"
      continue 2
    done
    say "warning: only ${name[$1]} has this $file, so it stays there. Save it, and delete it"
  done
}

warn_of_other_duties() { # computer
  ! holds "$1" systemctl -q is-enabled sp-vmalert sp-check.timer 2>/dev/null ||
    say "warning: ${name[$1]} has watched the cluster. Run 'sp-watch enable' on another node"
  ! holds "$1" systemctl -q is-active 'sp-send@*' 2>/dev/null ||
    say "warning: ${name[$1]} has fed a fleet server. Let another node do it by sp-fleet(7)"
  ! has "$1" /etc/ssh/sshd_config.d/sshd-sp-repl.conf ||
    say "warning: other sites may send to ${name[$1]}. Give them the address of another node"
}

clear_computer() { # computer
  is_alive "$1" || return 0
  call "$1" end_units none
  # shellcheck disable=SC2046 # paths without blanks
  erase_keys "$1" $(listed "disk $1")
  # shellcheck disable=SC2046
  call "$1" remove_secrets "${state_dir[$1]}" "$key_file" "$token_file" $(spare_credentials "$1")
  say "${name[$1]}: has no keys and tokens any more"
}

# A node that was removed as dead may run again.
clear_returned() {
  local node rest
  while read -r node rest <&3; do
    read -r 'name[node]' 'address[node]' 'state_dir[node]' <<<"$rest"
    find_host_key "$node"
    on "$node" grep -qsiF "$id" /etc/sp/sp.toml 2>/dev/null || continue
    has "$node" "${state_dir[node]}/beacon.log" || continue
    if [ -n "$dry_run" ]; then
      echo "${name[node]}: would lose its keys and tokens"
    else
      clear_computer "$node"
    fi
  done 3< <(planned left)
}

# If the removal is given up, the nodes still have equal files.
tell_leaving() { # node
  is_alive "$1" || return 0
  ! feed "$1" cmp -s - /etc/sp/sp.toml <"$stage/before.toml" ||
    put_file "$1" /etc/sp/sp.toml 022 <"$stage/sp.toml"
}

detach_volumes() { # computer
  local reference client volume
  while read -r reference client volume; do
    sp-attach "$reference" --detach --force --client "$client" >/dev/null
    say "${name[$1]}: $volume is detached"
  done < <(planned "detach $1")
}

remove_node() { # node
  if is_member "$1"; then
    if is_alive "$1"; then
      warn_of_other_duties "$1"
      call "$1" end_units 'sp-beacon|sp-grant'
      say "${name[$1]}: has stopped its services"
    fi
    forget_disks "$1"
    retry 120 sp-node remove "$1" --yes ${dead:+--force} || ! is_member "$1" || fail 1 "$said"
    say "${name[$1]}: is removed"
  fi
  clear_computer "$1"
}

# The cluster forgets the address of a host, so that comes last.
remove_host() { # host
  clear_computer "$1"
  retry 60 sp-host remove "$1" --yes ${dead:+--force} || fail 1 "$said"
}

# The cluster revokes them at the removal. A management service may have failed in between.
revoke_tokens() { # computer
  local tokens token
  tokens=$(rows sp-token list | awk -F'\t' -v computer="$1" '$10 == computer { print $1 }')
  for token in $tokens; do sp-token revoke "$token" --yes >&2; done
}

warn_of_drivers() { # computer
  local node
  takes_part "$1" || return 0
  for node in "${leaving_nodes[@]}"; do
    ! on "$1" grep -qsxF "SP_API_HTTP_HOST=${address[node]}" /etc/storpool.conf ||
      say "warning: /etc/storpool.conf of ${name[$1]} names ${name[node]}:" \
        "run storpool_mkconf there"
  done
}

warn_of_shared_secrets() {
  [ -n "$dead" ] || return 0
  { is_closed wire && is_closed first-token; } >/dev/null ||
    say "warning: the system drive of a dead node still has the shared key and token." \
      "Destroy it, or end both with 'sp-setup --harden'"
}

job_remove() {
  local computer
  [ "${#words[@]}" -gt 0 ] || fail 2 "name the nodes or hosts, as in: sp-setup --remove gamma --yes"
  open_session
  read_cluster
  make_plan retire ${dead:+--dead} "$stage/sp.toml" -- "${words[@]}"
  read_leaving
  for computer in "${leaving[@]}"; do check_leaving "$computer"; done
  [ "${#leaving_nodes[@]}" -eq 0 ] || check_copies
  clear_returned
  if [ -n "$dry_run" ]; then
    show_removal
    return
  fi

  for computer in "${leaving[@]}"; do detach_volumes "$computer"; done
  for computer in "${leaving_nodes[@]}"; do tell_leaving "$computer"; done
  [ "${#leaving_nodes[@]}" -eq 0 ] || spread_config
  pass_duties "${leaving_nodes[@]}"
  drain_disks "${leaving_nodes[@]}"
  for computer in "${leaving[@]}"; do
    if [[ " ${leaving_nodes[*]} " == *" $computer "* ]]; then
      remove_node "$computer"
    else
      remove_host "$computer"
    fi
    revoke_tokens "$computer"
  done
  if [ "${#leaving_nodes[@]}" -gt 0 ]; then
    spread_config "$stage/sp.toml.final"
    for_all warn_of_drivers "${nodes[@]}" "${hosts[@]}"
    warn_of_shared_secrets
  fi
  # Also in a run that finds nothing else to do, because the last one may have ended here.
  [[ ${#leaving_nodes[@]} -eq 0 && ${#leaving[@]} -gt 0 ]] ||
    for_all refresh_services "${nodes[@]}" "${hosts[@]}"
  refresh_host_lists
  end_job 'done'
}
