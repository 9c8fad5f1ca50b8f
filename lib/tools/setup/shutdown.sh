# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the parts of sp-setup share variables
# sp-setup --shutdown. All computers power off at once, so each systemd stops its own users of
# volumes in the right order. On each node one unit holds the shares back until their clients have
# gone, and another one the servers, until no computer uses a volume any more. That needs no ssh,
# which ends early.
deadline_file=/run/sp-setup-shutdown
shares_stop_s=45 # the servers must still run while sp-nfs unmounts

# These two run on each node. Without a quorum there is nothing to wait for.
volume_users() { sp-setup-plan users --timeout 15s | sed -n 's/^own //p'; }
# A client of NFS 4 keeps its connection for as long as any process has the share mounted.
share_users() {
  ss -Htn state established sport = :2049 | sed -E 's/ *$//; s/.* //; s/:[0-9]+$//; s/%.*//' |
    tr -d '[]' | sed 's/^::ffff://' | sort -u
}

# Runs on each node, while it shuts down.
await_users() { # the file with the deadline, the function that lists them, what to say then
  local users
  while users=$("$2") && [ -n "$users" ]; do
    if [ "$(date +%s)" -ge "$(cat "$1")" ]; then
      printf '%s\n' "$3" "$users"
      return
    fi
    sleep 1
  done
}

# Runs on each node. If no shutdown follows, the unit does nothing after the deadline.
hold_units() { # the file with the deadline, seconds, script, description, patterns, units before
  local units
  echo $(($(date +%s) + $2)) >"$1"
  echo "$3" >"$1.sh"
  ! systemctl -q is-active "${1##*/}" || return 0
  read -ra units <<<"$5"
  systemd-run --quiet --collect --unit "${1##*/}" --remain-after-exit -p Type=oneshot \
    -p "Description=$4" -p "Before=$6" -p EnvironmentFile=-/etc/sp/environment \
    -p "After=$(systemctl list-units --plain --no-legend "${units[@]}" | cut -d' ' -f1 | xargs)" \
    -p TimeoutStopSec=infinity -p "ExecStop=/bin/bash $1.sh" true
}

waiting_script() { # arguments of await_users
  declare -f await_users "$2"
  printf '%q ' await_users "$@"
}

# Without a quorum, sp.toml still names the nodes.
list_for_shutdown() {
  local node called at
  if sp-setup-plan order --timeout 10s >/dev/null; then
    list_computers
    return
  fi
  say "warning: the cluster does not answer, so hosts that are no nodes stay on"
  hosts_unknown=1
  while read -r node called at; do
    nodes+=("$node") name[node]=$called address[node]=$at
    find_host_key "$node"
    ! is_local "$at" || own=$node
  done < <(listed node)
  [ -n "$own" ] || fail 2 "this host is no node: run it on one"
  id=$(listed id)
}

# Runs on each computer.
print_addresses() { ip -o addr | awk '{ sub("/.*", "", $4); print $4 }'; }

survey() { # computer
  if is_skipped "$1" || ! on "$1" grep -qsiF "$id" /etc/sp/sp.toml; then
    touch "$stage/silent.$1"
    return
  fi
  call "$1" print_addresses >"$stage/addresses.$1" || true
  [ "$(role_of "$1")" = host ] || call "$1" share_users >"$stage/share-users.$1" || true
}

answers() { [ ! -e "$stage/silent.$1" ]; }
is_begun() { [ "$(cat "$deadline_file" 2>/dev/null || echo 0)" -gt "$(date +%s)" ]; }

print_unreached_users() {
  local kind computer volume
  sp-setup-plan users --timeout 10s 2>/dev/null | while read -r kind computer volume; do
    if [ "$kind" = guest ]; then
      echo "another member of the system uses $volume"
    elif ! answers "$computer"; then
      echo "${name[computer]:-$computer} uses $volume, and cannot be powered off"
    fi
  done
  rows sp-target sessions --timeout 10s 2>/dev/null | wc -l |
    sed -n 's/^[1-9].*/& sessions of NVMe\/TCP or iSCSI are open; see sp-target sessions/p'
  sort -u "$stage"/share-users.* | grep -vxFf <(cat "$stage"/addresses.*) |
    sed 's/$/ has a share mounted, and is not powered off/'
}

# Prints the names of those that stay on, although nobody has asked for that.
left_out() {
  local computer
  for computer in "${nodes[@]}" "${hosts[@]}"; do
    is_skipped "$computer" || answers "$computer" || echo "${name[computer]}"
  done | xargs
}

check_shutdown() {
  local computer obstacles
  for_all survey "${nodes[@]}" "${hosts[@]}"
  for computer in "${nodes[@]}" "${hosts[@]}"; do
    answers "$computer" || say "warning: ${name[computer]} is left out, and stays as it is"
  done
  obstacles=$(print_unreached_users || true)
  [ -z "$obstacles" ] || say "$obstacles"
  [ -z "$force" ] && ! is_begun || return 0
  [ -z "$obstacles" ] ||
    fail 4 "these users would lose writes; nothing was changed. Stop them first, or give --force"
  [ -z "$(left_out)" ] ||
    fail 7 "cannot log in as root with ssh to $(left_out); nothing was changed." \
      "Give --skip NAME for a computer that is off, or --force"
}

prepare_node() { # node
  local shares_s=$((timeout_s > 2 * shares_stop_s ? timeout_s - shares_stop_s : timeout_s / 2))
  answers "$1" || return 0
  call "$1" hold_units "$deadline_file" "$timeout_s" \
    "$(waiting_script "$deadline_file" volume_users \
      'the servers stop, although these volumes are in use (computer, volume):')" \
    'Wait for the users of volumes on other computers' \
    'sp-beacon.service sp-mgmt.service sp-serve@* sp-nvmf@* sp-iscsi@*' \
    'sp-block.service sp-nfs.service' ||
    say "warning: the servers of ${name[$1]} will not wait for other computers"
  holds "$1" systemctl -q is-active sp-nfs || return 0
  call "$1" hold_units "$deadline_file-shares" "$shares_s" \
    "$(waiting_script "$deadline_file-shares" share_users \
      'the shares stop, although these clients have them mounted:')" \
    'Wait for the clients of shares' sp-nfs.service '' ||
    say "warning: the shares of ${name[$1]} will not wait for their clients"
}

# The connection may end before the command does.
power_off() { # computer
  answers "$1" && [ "$1" != "$own" ] || return 0
  if on "$1" systemctl poweroff --no-block || [ $? -eq 255 ]; then
    say "${name[$1]}: powers off"
  else
    touch "$stage/silent.$1"
    say "warning: ${name[$1]} does not power off"
  fi
}

fail_if_left_out() {
  local names
  names=$(left_out)
  [ -z "$hosts_unknown" ] || names+="${names:+, and }any hosts"
  [ -n "$names" ] || return 0
  say "this shutdown leaves out $names. See SHUTTING DOWN in sp-setup(8)" || true
  exit 7
}

job_shutdown() {
  local computer hosts_unknown=''
  [ "${#words[@]}" -eq 0 ] ||
    fail 2 "--shutdown takes no '${words[0]}': it stops all computers. For one node," \
      "see 'sp-node maintenance'"
  open_session
  [ -t 0 ] || ssh+=(-o BatchMode=yes)
  list_for_shutdown
  check_skipped
  ! is_skipped "$own" || fail 2 "${name[own]} runs this command, and cannot be skipped"
  check_shutdown
  if [ -n "$dry_run" ]; then
    for computer in "${hosts[@]}" "${nodes[@]}"; do
      ! answers "$computer" || echo "${name[computer]}: would power off"
    done
    fail_if_left_out
    return
  fi

  trap '' HUP PIPE # the administrator's connection may pass through another computer
  for_all prepare_node "${nodes[@]}" || true
  say "${name[own]}: the servers will wait up to $timeout for the users of volumes" || true
  for_all power_off "${hosts[@]}" "${nodes[@]}" || true
  say "this computer powers off. To start the cluster, switch all computers on" || true
  trap '' TERM # the exit code must not be that of the shutdown's signal
  systemctl poweroff --no-block
  fail_if_left_out
}
