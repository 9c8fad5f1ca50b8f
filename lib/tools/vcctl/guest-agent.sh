#!/bin/bash
# The freeze hook and the definition hook for libvirt and Proxmox VE. sp-vcctl(8)
#   guest-agent.sh freeze|thaw VOLUME...  on a management node: asks the hosts that have the volumes
#   guest-agent.sh definition VOLUME...   likewise; prints nothing if no host has the volumes
#   guest-agent.sh host                   on such a host: reads the request from standard input
# The virtual machine is found by its volumes, because tenants choose the tags.
# A host thaws only a freeze of which it has a record, and so never that of another tool.
set -euo pipefail
export PATH=$PATH:/usr/sbin:/sbin LC_ALL=C
umask 077

# The exit code of a host whose frozen virtual machine has stopped or migrated.
has_left=3

fail() {
  echo "guest-agent.sh: $*" >&2
  exit 1
}

# --- on the host of the virtual machine ----------------------------------------------------------

pve=${PVE_DIR:-/etc/pve}
records=${SP_GUEST_RECORDS:-/run/sp-guest-agent}
limit_s=${SP_GUEST_LIMIT:-120}
also=''

is_proxmox() { [ -d "$pve/qemu-server" ]; }

# Prints the devices and sockets of the volumes, with their links resolved.
paths_of() { # global id...
  local id folder
  for id; do
    for folder in "${SP_BLOCK_DIR:-/dev/storpool}" "${SP_VHOST_DIR:-/run/storpool/vhost}"; do
      realpath -qe "$folder-byid/$id" || true
    done
  done
}

# Reads paths. Succeeds if one of them leads to the volumes.
has_one_of() { # resolved paths
  [ -n "$1" ] && { xargs -rd '\n' realpath -qe -- || true; } | grep -xF "$1" >/dev/null
}

is_running() { # virtual machine
  local said
  if is_proxmox; then
    [ -e "$pve/qemu-server/$1.conf" ] || return 1
    said=$(qm status "$1") || fail "qm does not know whether $1 runs"
    [ "$said" != 'status: stopped' ]
  else
    said=$(virsh -c qemu:///system list --uuid) || fail "libvirt does not answer"
    grep -qxF "$1" <<<"$said"
  fi
}

# Both print the virtual machines that have one of the volumes. libvirt has only running ones,
# unless `also` is --all.
proxmox_guests() { # global id...
  local file disks id ids=() paths
  paths=$(paths_of "$@")
  for id; do ids+=(-e "-sp-$id.raw"); done
  for file in "$pve"/qemu-server/*.conf; do
    [ -e "$file" ] || continue
    # The sections below the first one describe snapshots.
    disks=$(sed -nE '/^\[/q; s/^(scsi|virtio|sata|ide)[0-9]+: (file=)?([^,]*).*/\3/p' "$file")
    grep -qF "${ids[@]}" <<<"$disks" || has_one_of "$paths" <<<"$disks" || continue
    basename "$file" .conf
  done
}
libvirt_guests() { # global id...
  local guests guest disks paths
  paths=$(paths_of "$@")
  [ -n "$paths" ] || fail "none of the volumes has a device or a socket on this host"
  guests=$(virsh -c qemu:///system list --uuid ${also:+"$also"}) || fail "libvirt does not answer"
  for guest in $guests; do
    if ! disks=$(virsh -c qemu:///system domblklist "$guest"); then
      ! is_running "$guest" || fail "libvirt does not list the disks of $guest"
      continue
    fi
    disks=$(sed -nE 's,^ *[a-z]+ +(/.*[^ ]) *$,\1,p' <<<"$disks")
    if has_one_of "$paths" <<<"$disks"; then echo "$guest"; fi
  done
}

# Prints the answer, or the error.
ask_agent() { # virtual machine, status|freeze|thaw
  local said
  if is_proxmox; then
    said=$(qm guest cmd "$1" "fsfreeze-$2" 2>&1) || true
  else
    said=$(virsh -c qemu:///system qemu-agent-command "$1" --timeout 60 \
      "{\"execute\":\"guest-fsfreeze-$2\"}" 2>&1) || true
  fi
  sed -E 's/^\{"return":"?([a-z0-9]+)"?\}$/\1/' <<<"$said"
}

# A record has the virtual machine, a word for this freeze, and asked, frozen or expired.
write_record() { echo "$guest $stamp $1" >"$record"; }
read_record() { [ -e "$record" ] && read -r guest stamp phase <"$record"; }
lock_record() { exec 9>"$record.lock" && flock 9; }

# For a thaw that never comes, because the management node or its network has failed.
expire() { # the word of the freeze
  local tries
  for ((tries = 0; tries < limit_s; ++tries)); do
    sleep 1
    read_record && [ "$stamp" = "$1" ] || return 0
  done
  lock_record
  read_record && [ "$stamp" = "$1" ] || return 0
  if [[ $(ask_agent "$guest" thaw) =~ ^[0-9]+$ ]]; then write_record expired; fi
}

begin_record() { # phase
  stamp=$$.$RANDOM
  write_record "$1"
  (
    trap '' HUP
    expire "$stamp"
  ) </dev/null &>/dev/null 9>&- &
}

# Sets guest. It is empty if the virtual machine does not run here.
find_guest() { # global id...
  local all one
  if is_proxmox; then
    all=$(proxmox_guests "$@")
  else
    all=$(libvirt_guests "$@")
  fi
  guest=''
  for one in $all; do
    is_running "$one" || continue
    [ -z "$guest" ] || fail "several virtual machines use the volumes: $guest and $one"
    guest=$one
  done
}

# For volumes that no running virtual machine has. Proxmox also gives them to containers.
check_at_rest() { # global id...
  local path
  for path in $(paths_of "$@"); do
    ! findmnt --source "$path" >/dev/null || fail "$path is mounted on this host"
  done
  ! is_proxmox || [ -n "$(proxmox_guests "$@")" ] ||
    fail "no virtual machine of this host has the volumes, and a container has no guest agent"
}

freeze_here() { # global id...
  local said
  find_guest "$@"
  if [ -z "$guest" ]; then
    check_at_rest "$@"
    return 0
  fi
  said=$(ask_agent "$guest" status)
  [ "$said" != frozen ] || fail "$guest is frozen already, for example by another backup tool"
  [ "$said" = thawed ] || fail "the guest agent of $guest does not answer: $said"
  # Before the request, whose answer may be lost.
  begin_record asked
  said=$(ask_agent "$guest" freeze)
  if [[ $said =~ ^[0-9]+$ ]]; then
    write_record frozen
    return 0
  fi
  # A frozen agent disables this command, so another tool has been faster.
  [[ $said != *disabled* ]] || rm "$record"
  fail "the guest agent of $guest does not freeze: $said"
}

thaw_here() {
  local said
  read_record || return 0
  if [ "$phase" = expired ]; then
    rm "$record"
    fail "$guest was thawed by its host after $limit_s seconds"
  fi
  if ! is_running "$guest"; then
    rm "$record"
    exit "$has_left"
  fi
  if [ "$(ask_agent "$guest" status)" = thawed ]; then
    rm "$record"
    [ "$phase" = asked ] || fail "$guest has not stayed frozen"
    return 0
  fi
  said=$(ask_agent "$guest" thaw)
  [[ $said =~ ^[0-9]+$ ]] || fail "the guest agent of $guest does not thaw: $said"
  rm "$record"
}

# The freeze is ours, and has migrated to this host.
take_over_here() { # global id...
  find_guest "$@"
  [ -n "$guest" ] || return 0
  begin_record asked
  thaw_here
}

definition_here() { # global id...
  find_guest "$@"
  if [ -z "$guest" ] && is_proxmox; then
    guest=$(proxmox_guests "$@")
  elif [ -z "$guest" ]; then
    guest=$(also=--all libvirt_guests "$@")
  fi
  [ -n "$guest" ] || return 0
  [[ $guest != *$'\n'* ]] || fail "several virtual machines use the volumes: ${guest//$'\n'/ }"
  if is_proxmox; then
    # Snapshots of Proxmox, a saved memory and a running task are not part of a recovery point.
    sed -E '/^\[/,$d; /^(lock|parent|vmstate|running[a-z-]*):/d' "$pve/qemu-server/$guest.conf"
  else
    # Without its password, the console of the restored virtual machine would be open.
    virsh -c qemu:///system dumpxml --inactive --security-info "$guest"
  fi
}

serve() {
  local request id
  mapfile -t -n 1026 request
  [[ ${#request[@]} -ge 3 && ${request[1]} =~ ^[0-9a-f]{64}$ ]] ||
    fail "the request is incomplete: install the same version of sp on all computers"
  for id in "${request[@]:2}"; do
    [[ $id =~ ^[0-9a-v]+\.b\.[0-9a-v]+$ ]] || fail "'$id' is not the id of a volume"
  done
  mkdir -p "$records"
  record=$records/${request[1]}
  lock_record
  case ${request[0]} in
    freeze) freeze_here "${request[@]:2}" ;;
    thaw) thaw_here ;;
    definition) definition_here "${request[@]:2}" ;;
    take-over) take_over_here "${request[@]:2}" ;;
    *) fail "'${request[0]}' is no request: install the same version of sp on all computers" ;;
  esac
}

# --- on the management node ----------------------------------------------------------------------

# Prints a line for each computer that may write to the volumes: its name, and their global ids.
hosts_of() { # volume...
  local clients client ids computers
  clients=$(sp-attach --list --json | jq -r '
    map(select(.rights == "rw" and IN(.volume, "~" + .globalId; $ARGS.positional[]))) |
    group_by(.client)[] | [.[0].client, .[].globalId] | join(" ")' --args -- "$@") ||
    fail "cannot list the attachments"
  [ -n "$clients" ] || return 0
  while read -r client ids; do
    if [ "$client" -lt 64 ]; then
      computers=sp-node
    else
      computers=sp-host
    fi
    "$computers" list --json | jq -er --argjson id "$client" --arg ids "$ids" \
      '.[] | select(.id == $id) | "\(.name) \($ids)"' ||
      fail "client $client has the volumes, and is no node or host of this cluster"
  done <<<"$clients"
}

ask_host() { # request, a line of hosts_of
  local ids=${2#* }
  printf '%s\n' "$1" "$key" "${ids// /$'\n'}" |
    ssh -F "$(dirname "${SP_CONFIG:-/etc/sp/sp.toml}")/freeze/ssh_config" -T -o BatchMode=yes \
      -o ConnectTimeout=10 -- "${2%% *}" "$(realpath "$0")" host
}

freeze() { # volume...
  local hosts host
  : >"$asked"
  hosts=$(hosts_of "$@")
  while read -r host && [ -n "$host" ]; do
    echo "$host" >>"$asked"
    ask_host freeze "$host"
  done <<<"$hosts"
}

# It asks the API only if it must, because a slow API is a likely reason for a long freeze.
thaw() { # volume...
  local hosts host code has_failed=''
  if [ -e "$asked" ]; then
    hosts=$(<"$asked")
  else
    hosts=$(hosts_of "$@")
  fi
  while read -r host && [ -n "$host" ]; do
    code=0
    ask_host thaw "$host" || code=$?
    case $code in
      0) ;;
      "$has_left") : >"$asked.left" ;;
      *) has_failed=1 ;;
    esac
  done <<<"$hosts"
  if [ -e "$asked.left" ]; then
    hosts=$(hosts_of "$@")
    while read -r host && [ -n "$host" ]; do
      ask_host take-over "$host" || has_failed=1
    done <<<"$hosts"
  fi
  [ -z "$has_failed" ] || exit 1
  rm -f "$asked" "$asked.left"
}

# During a migration two hosts have the volumes.
definition() { # volume...
  local hosts host text
  hosts=$(hosts_of "$@")
  while read -r host && [ -n "$host" ]; do
    text=$(ask_host definition "$host")
    [ -n "$text" ] || continue
    printf '%s\n' "$text"
    return 0
  done <<<"$hosts"
}

case ${1:-}:$# in
  host:1) serve ;;
  freeze:1 | thaw:1 | definition:1) fail "name the volumes" ;;
  freeze:* | thaw:* | definition:*)
    key=$(sha256sum <<<"${SP_VC_ENTITY:-${*:2}}")
    key=${key%% *}
    folder=${TMPDIR:-/tmp}/sp-guest-agent.$UID
    mkdir -p "$folder"
    [[ -O $folder && ! -L $folder ]] || fail "$folder belongs to another user: remove it"
    asked=$folder/$key
    "$@"
    ;;
  *) fail "say freeze, thaw or definition, and the volumes; see sp-vcctl(8)" ;;
esac
