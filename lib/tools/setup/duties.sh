# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the parts of sp-setup share variables
# Votes and management pass between nodes, with the timers that send to stores and sites.
timer_folder=/etc/systemd/system/timers.target.wants
outside_credentials=(/etc/sp/rclone.conf /etc/sp/replicate.key)

# These timers work only where management is active.
outgoing_timers() {
  on "$1" find "$timer_folder" -name 'sp-backup*@*.timer' -printf '%f\n' \
    -o -name 'sp-replicate*@*.timer' -printf '%f\n' 2>/dev/null || true
}

missing_timers() { # node
  local node
  comm -23 <(for node in "${nodes[@]}"; do outgoing_timers "$node"; done | sort -u) \
    <(outgoing_timers "$1" | sort) | paste -sd' '
}

warn_of_missing_timers() { # node
  local missing
  [ "${manages[$1]}" != no ] || return 0
  missing=$(missing_timers "$1")
  [ -z "$missing" ] ||
    say "warning: ${name[$1]} sends nothing to stores and sites while its management service is" \
      "the active one." \
      "Prepare it by sp-backup(8) or sp-replicate(8), and run there:" \
      "systemctl enable --now $missing"
}

copy_from_any_node() { # node, file
  local node
  ! has "$1" "$2" || return 0
  for node in "${nodes[@]}"; do
    on "$node" test -s "$2" 2>/dev/null || continue
    on "$node" cat "$2" | put_file "$1" "$2" 077
    return
  done
}

# A package or a mounted store cannot be copied. If one is missing, the timer fails and alarms.
take_duties() { # node
  local file missing
  missing=$(missing_timers "$1")
  if [ -n "$missing" ]; then
    for file in "${outside_credentials[@]}"; do copy_from_any_node "$1" "$file"; done
    # shellcheck disable=SC2086 # names of units
    on "$1" systemctl enable --quiet --now $missing
    say "${name[$1]}: runs $missing"
  fi
  [[ $missing != *sp-backup* ]] ||
    say "warning: ${name[$1]} needs rclone and the mounts of the stores." \
      "Check there with: sp-backup list"
  ! holds "$1" systemctl -q is-enabled sp-mgmt || return 0
  on "$1" systemctl enable --quiet --now --no-block sp-vcctl.timer sp-mgmt
  say "${name[$1]}: starts sp-mgmt"
}

is_managing() { # node
  echo "sp-mgmt of ${name[$1]} has not started"
  sp-setup-plan managers | grep -qx "$1"
}

show_duties() {
  local node
  for node in $(planned vote); do echo "${name[node]}: would get a vote"; done
  for node in $(planned unvote); do echo "${name[node]}: would lose its vote"; done
  for node in $(planned manage); do echo "${name[node]}: would run sp-mgmt"; done
}

pass_duties() { # nodes that leave...
  local node
  for node in $(planned vote); do
    retry 120 sp-node voting "$node" yes || fail 4 "$said"
    say "${name[node]}: votes"
  done
  for node in $(planned manage); do
    takes_part "$node" || continue
    take_duties "$node"
    retry 120 is_managing "$node" || fail 6 "$said. See 'journalctl -u sp-mgmt' there"
  done
  for node in "$@" $(planned unvote); do
    cell_is yes "$node" 5 sp-node list || continue
    retry 120 sp-node voting "$node" no || fail 4 "$said"
    say "${name[node]}: has no vote any more"
  done
}

# These read the addresses of the management services when they start.
refresh_services() { # computer
  takes_part "$1" || return 0
  on "$1" sh -c 'for unit in sp-stat sp-api-proxy sp-csi-controller; do
    ! systemctl -q is-active $unit || systemctl restart --no-block $unit; done' ||
    say "warning: restart sp-stat and sp-api-proxy on ${name[$1]}"
}
