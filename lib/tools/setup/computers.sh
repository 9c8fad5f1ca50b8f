# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the parts of sp-setup share variables
# The computers that a job works on. The arrays have the number of a node or host as their index,
# and `own` is that of this computer.
address=() name=() known_as=() nodes=() hosts=() own=''
output_begins=sp-setup-output-begins
plain='^[A-Za-z0-9][A-Za-z0-9_.-]*$'

close_session() {
  local socket
  for socket in "$stage"/*; do
    [ ! -S "$socket" ] || ssh -S "$socket" -O exit server 2>/dev/null || true
  done
  rm -rf "$stage"
}

open_session() {
  [ "$(id -u)" -eq 0 ] || fail 8 "run it as root"
  if [[ -z $dry_run && $job != report && $job != shutdown ]]; then
    exec 9>/run/sp-setup.lock
    chmod 600 /run/sp-setup.lock
    flock -w 5 9 ||
      fail 4 "another sp-setup runs on this host, or a command that it started: wait for its end"
  fi
  stage=$(mktemp -d)
  trap close_session EXIT
  ssh=(ssh -l root -o ConnectTimeout=10 -o ServerAliveInterval=10
    -o ControlMaster=auto -o ControlPersist=30 -o "ControlPath=$stage/%C")
}

is_local() { [ -n "$(ip -o addr show to "$1" 2>/dev/null)" ]; }
feed() { # computer, command that reads the standard input...
  if [ "${address[$1]}" = "${address[own]}" ]; then
    "${@:2}"
  else
    "${ssh[@]}" ${known_as[$1]:+-o "HostKeyAlias=${known_as[$1]}"} "${address[$1]}" \
      "echo $output_begins; $(printf '%q ' "${@:2}")" | after_greeting
  fi
}

# The start files of a shell may print something.
after_greeting() {
  local line
  while IFS= read -r line && [[ $line != *"$output_begins" ]]; do :; done
  cat
}

# People log in by name, and this command by address. The key that ssh knows by the name counts.
find_host_key() { # computer
  local alias
  ! ssh-keygen -F "${address[$1]}" >/dev/null 2>&1 || return 0
  for alias in ${name[$1]:-} $(getent hosts "${address[$1]}" | cut -d' ' -f2-); do
    ! ssh-keygen -F "$alias" >/dev/null 2>&1 || known_as[$1]=$alias
  done
}

cannot_log_in() { # computer, more advice...
  fail 7 "cannot log in to ${address[$1]} as root with ssh; nothing was changed." \
    "Try 'ssh root@${address[$1]}'. After a new installation, first run" \
    "'ssh-keygen -R ${address[$1]}'." "${@:2}"
}

# Runs FUNCTION ITEM for all items, 64 at a time, and fails like the first one that has failed.
for_all() { # function, items...
  local item process code=0 running=()
  for item in "${@:2}" ''; do
    if [[ -z $item || ${#running[@]} -ge 64 ]]; then
      for process in "${running[@]}"; do wait "$process" || code=$((code == 0 ? $? : code)); done
      running=()
    fi
    [ -n "$item" ] || break
    "$1" "$item" &
    running+=($!)
  done
  return "$code"
}

on() { feed "$@" </dev/null; }
call() { # computer, function, arguments...
  on "$1" bash --norc -c "$(declare -f "$2"); $2 \"\$@\"" bash "${@:3}"
}

holds() { # computer, command: a lost connection does not count as "no"
  local code=0
  on "$@" || code=$?
  [ "$code" -ne 255 ] || fail 7 "${address[$1]} does not answer"
  return "$code"
}

has() { holds "$1" test -e "$2"; }
put_file() { # computer, path, umask of a new file. A cut connection leaves the earlier file.
  cat >"$stage/sent"
  [ -s "$stage/sent" ] || fail 1 "nothing to write to $2 of ${name[$1]}"
  feed "$1" sh -ec '
    file=$(realpath -m "$1")
    part=$file.sp-setup
    (umask 022 && mkdir -p "${file%/*}")
    umask "$2"
    rm -f "$part"
    [ ! -e "$file" ] || cp -a "$file" "$part"
    cat >"$part"
    [ "$(wc -c <"$part")" -eq "$3" ]
    sync "$part"
    mv "$part" "$file"
    sync "${file%/*}"' sh "$2" "$3" "$(wc -c <"$stage/sent")" <"$stage/sent"
  rm "$stage/sent"
}

rows() { "$@" --format=tsv --no-header; }
cell() { # first cell of the row, column, command...
  rows "${@:3}" | awk -F'\t' -v key="$1" -v column="$2" '$1 == key { print $column }'
}

cell_is() { # regular expression, arguments of `cell`: a missing answer does not count as "no"
  local value
  value=$(cell "${@:2}") || exit
  [[ $value =~ ^($1)$ ]]
}

listed() { sp-setup-plan listed | sed -n "s/^$1 //p"; } # the first words of its lines

has_level() { # feature level: a missing answer does not count as "no"
  local levels
  levels=$(sp-setup-plan level) || exit
  [ "${levels% *}" -ge "$1" ]
}

# Leaves the last output in `said`, and shows it twice a minute.
retry() { # seconds, command...
  local end=$((SECONDS + $1)) shown=$SECONDS
  until said=$("${@:2}" 2>&1); do
    [ "$SECONDS" -lt "$end" ] || return 1
    if [ $((SECONDS - shown)) -ge 30 ]; then
      say "waits: ${said#sp-*: }"
      shown=$SECONDS
    fi
    sleep 1
  done
}

list_computers() { # options of 'sp-setup-plan order'
  local list kind number rest
  [ -e /etc/sp/sp.toml ] ||
    fail 3 "this host has no /etc/sp/sp.toml: run it on a node of the cluster." \
      "If no node is left, see STATE-LOST in sp-recovery(7)"
  list=$(sp-setup-plan order "$@")
  nodes=() hosts=()
  while read -r kind number rest; do
    name[number]=${rest% *} address[number]=${rest##* }
    find_host_key "$number"
    if [ "$kind" = host ]; then
      hosts+=("$number")
    else
      nodes+=("$number")
    fi
    if [ "$kind" = node ] && is_local "${address[number]}"; then own=$number; fi
  done <<<"$list"
  [ -n "$own" ] || fail 2 "this host is no node: run it on ${name[nodes[0]]}"
  id=$(listed id)
}

role_of() { # computer
  if [[ " ${hosts[*]} " == *" $1 "* ]]; then
    echo host
  else
    echo node
  fi
}

is_skipped() { [[ " ${skipped[*]} " == *" ${name[$1]} "* ]]; }
check_skipped() {
  local word
  for word in "${skipped[@]}"; do
    [[ " ${name[*]} " == *" $word "* ]] ||
      fail 3 "--skip: no node or host is called '$word'; see 'sp-node list' and 'sp-host list'"
  done
}

is_of_cluster() { holds "$1" grep -qsiF "$id" /etc/sp/sp.toml; }

meet() { # computer: sets its name
  local known
  for known in "${!known_as[@]}"; do
    [ "${address[known]}" != "${address[$1]}" ] || known_as[$1]=${known_as[known]}
  done
  find_host_key "$1"
  name[$1]=$(on "$1" uname -n) || cannot_log_in "$1"
  [[ ${name[$1]} =~ $plain ]] ||
    fail 2 "${address[$1]} has a host name that no node can have: set one with hostnamectl"
  on "$1" sp-beacon --version >/dev/null || fail 3 "${name[$1]}: install the package sp there first"
  ! holds "$1" grep -qsx 1 /proc/sys/crypto/fips_enabled ||
    fail 5 "${name[$1]} runs in FIPS mode, which sp does not support; nothing was changed"
}

check_may_join() { # computer
  local theirs
  theirs=$(on "$1" sp-beacon --version)
  [ "$theirs" = "$(sp-beacon --version)" ] ||
    fail 5 "${name[$1]} has release ${theirs#* }, unlike this node; nothing was changed." \
      "Install the same package there"
  is_of_cluster "$1" ||
    ! holds "$1" test -e /etc/sp/sp.toml -o -e /var/lib/sp/beacon.log -o -e /var/lib/sp/host ||
    fail 5 "${name[$1]} has files of another cluster in /etc/sp or /var/lib/sp; nothing was changed"
}

# Data that moves to new disks is a warning, and no failure of the job. A disk set that changes its
# disks is critical for a moment.
is_served() { sp-status --format "$format" >"$stage/status" || [ $? -eq 4 ] || {
  echo "the health is critical"
  return 1
}; }
was_critical='' # before the job
print_status() {
  if [ -n "$was_critical" ]; then
    is_served >/dev/null || say "warning: the health is critical, as it was before this job"
  elif ! retry 120 is_served; then
    cat "$stage/status"
    fail 1 "the job is done, but $said"
  fi
  cat "$stage/status"
}
