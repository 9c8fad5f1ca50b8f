# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the parts of sp-setup share variables
# sp-setup --remove-disk and --replace-disk. A replacement adds the new drive, and then removes.

leaving_disks() { planned "leave $1" | cut -d' ' -f1; } # node
is_known_disk() { ! cell_is '' "$1" 1 sp-disk list; }
ending_units() { planned "end $1" | sed 's/^/sp-serve@/'; }
restarting_units() { # node
  planned "restart $1" | sed 's/^/sp-serve@/' | sort -u |
    { grep -vxFf <(ending_units "$1") || true; }
}

# All begin before the first wait, so that no copy moves to a disk that leaves.
drain_disks() { # nodes...
  local node disk
  for node; do
    for disk in $(leaving_disks "$node"); do
      ! is_known_disk "$disk" || cell_is on "$disk" 2 sp-disk drain || {
        sp-disk drain "$disk" --timeout 5m >/dev/null
        say "${name[node]}: drains disk $disk"
      }
    done
  done
  for node; do
    for disk in $(leaving_disks "$node"); do
      is_known_disk "$disk" || continue
      cell_is on "$disk" 2 sp-disk drain ||
        fail 1 "somebody has stopped the drain of disk $disk. To continue, run this again"
      SP_PROGRESS=lines sp-disk drain "$disk" --wait --timeout 5m >/dev/null
      say "${name[node]}: disk $disk is empty"
    done
  done
}

forget_disks() { # node
  local disk
  for disk in $(leaving_disks "$1"); do
    is_known_disk "$disk" || continue
    retry 60 sp-disk forget "$disk" --yes || fail 1 "$said"
    say "${name[$1]}: disk $disk is forgotten"
  done
}

# Without its key, nobody can read an encrypted disk, not even with the recovery key.
erase_keys() { # node, paths...
  local path disk
  for path in "${@:2}"; do
    disk=$(rows on "$1" sp-disk-scan "$path" 2>/dev/null |
      awk -F'\t' -v id="$id" '$3 == id { print $2 }') || true
    if [ -z "$disk" ] || is_known_disk "$disk"; then continue; fi
    if on "$1" sp-encrypt erase "$path" --yes --force >/dev/null 2>&1; then
      say "${name[$1]}: the key of disk $disk is erased"
    else
      say "warning: $path of ${name[$1]} still holds old data. Erase it before you give it away"
    fi
  done
}

# The new hard disks get the journals of the old ones.
pass_journals() { # node
  local path holder heir
  for path in $(planned "flash $1"); do
    holder=$(call "$1" journal_holders "$path" "$id")
    if [[ " $(leaving_disks "$1" | xargs) " == *" ${holder:--} "* ]]; then
      on "$1" sp-disk-init --as-journal --force-overwrite journal "$path" >/dev/null
    elif [ "$holder" != 0 ]; then
      continue
    fi
    for heir in $(disk_numbers "$1"); do
      cell_is '' "$heir" 20 sp-disk list || continue
      [ "$(call "$1" medium_of "$(cell "$heir" 4 sp-disk list)")" = hdd ] || continue
      sp-disk journal "$heir" "$path" --timeout 5m >&2
      break
    done
  done
}

end_servers() { # node
  local unit
  for unit in $(ending_units "$1"); do on "$1" systemctl disable --quiet --now "$unit"; done
}

forget_servers() { # node
  local server
  for server in $(planned "end $1"); do
    retry 60 sp-node forget-server "$1" "$server" || fail 1 "$said"
    say "${name[$1]}: server $server has ended"
  done
}

# A server reads its list of disks only when it starts.
let_go_of_disks() { # node
  local unit units
  units=$(restarting_units "$1")
  [ -z "$units" ] || begin_maintenance "$1"
  end_servers "$1"
  for unit in $units; do
    on "$1" systemctl restart "$unit"
    say "${name[$1]}: restarts $unit"
  done
}

# Those that were up when the job began, and are still known.
has_own_disks() { # node
  local missing
  missing=$(rows sp-disk list | awk -F'\t' -v node="$1" -v before=" ${!in_service[*]} " \
    '$2 % 1000 == node && $3 != -1 && index(before, " " $1 " ") { print $1 }' | xargs) || return
  echo "${name[$1]}: these disks are not up: $missing"
  [ -z "$missing" ]
}

await_own_disks() { # node
  retry "$timeout_s" has_own_disks "$1" ||
    fail 6 "$said. See journalctl -u 'sp-serve@*' there; then run this again"
}

shrink() {
  local node disk
  [ -n "$(planned leave)$(planned end)" ] || return 0
  drain_disks "${planned_nodes[@]}"
  for node in "${planned_nodes[@]}"; do
    for disk in $(leaving_disks "$node"); do
      ! cell_is -1 "$disk" 3 sp-disk list || sp-disk eject "$disk" >/dev/null
    done
  done
  spread_config "$stage/sp.toml.final"
  for node in "${planned_nodes[@]}"; do
    ! takes_part "$node" || let_go_of_disks "$node"
    forget_disks "$node"
    forget_servers "$node"
    takes_part "$node" || continue
    ! is_in_own_maintenance "$node" || await_own_disks "$node"
    end_maintenance "$node"
    pass_journals "$node"
    # shellcheck disable=SC2046 # paths without blanks
    erase_keys "$node" $(planned "leave $node" | cut -d' ' -f2)
  done
}

show_shrinking() {
  local node
  for node in "${planned_nodes[@]}"; do
    leaving_disks "$node" | sed "s/^/${name[node]}: would empty and forget disk /"
    restarting_units "$node" | sed "s/^/${name[node]}: would restart /"
    ending_units "$node" | sed "s/^/${name[node]}: would end /"
  done
}

check_shrinking() {
  local node
  for node in "${planned_nodes[@]}"; do
    [ -z "$(restarting_units "$node")" ] || [ -n "${joining[node]:-}" ] || ! takes_part "$node" ||
      check_may_stop "$node"
  done
}

job_remove_disk() {
  local disk outcome='done'
  [[ ${words[*]} =~ ^[0-9][0-9\ ]*$ ]] ||
    fail 2 "name the numbers of the disks, as in: sp-setup --remove-disk 201 --yes"
  open_session
  read_cluster
  make_plan remove-disks "$stage/sp.toml" "${words[@]}"
  check_copies
  check_shrinking
  if [ -n "$dry_run" ]; then
    show_new_config
    show_shrinking
    return
  fi

  for disk in "${words[@]}"; do
    ! is_known_disk "$disk" || outcome='done. The drives may be pulled'
  done
  shrink
  end_job "$outcome"
}

job_replace_disk() {
  local word node old=() new=''
  for word in "${words[@]}"; do
    if [[ $word =~ ^[0-9]+$ ]]; then
      old+=("$word")
    else
      new+=,$word
    fi
  done
  [[ ${#old[@]} -gt 0 && 0$new =~ $server_form && $new == ,/* ]] ||
    fail 2 "name the number of the old disk and the path of the new drive, as in:" \
      "sp-setup --replace-disk 201 /dev/nvme2n1"
  open_session
  read_cluster
  node=$(sp-setup-plan node-of "${old[@]}")
  words=("${address[node]}$new")
  parse_servers 0
  meet_servers
  print_facts "${servers[0]}" "$node" >"$stage/facts"
  make_plan replace "${groups[@]/#/--group=}" "$stage/facts" "$stage/sp.toml" "${old[@]}"
  check_copies
  check_addition "$node"
  check_shrinking
  if [ -n "$dry_run" ]; then
    show_growth
    show_shrinking
    return
  fi

  spread_config
  grow
  shrink
  new=$(disk_numbers "$node" | xargs)
  end_job "done. The new drive is disk $new, and the old one may be pulled"
}
