#!/usr/bin/env bash
# vm-opennebula.sh start|stop|check real|test nvm=ID+nloc=CLOUD VOLUME...: a `vm` hook of sp-dr(8)
#   for OpenNebula with addon-storpool. See cloud.sh.
# It needs onevm, xmllint and the credentials of oneadmin (ONE_XMLRPC, ONE_AUTH). Set ONE_PX if the
# add-on has another prefix than "one". Before the virtual machines start, set SP_API_HTTP_HOST,
# SP_API_HTTP_PORT and SP_AUTH_TOKEN of their datastores to those of this site. A twin is
# undeployed, and has the disk ids of the original in a datastore of this site. Delete the volumes
# of these disks once, with sp-volume.
# shellcheck disable=SC1091,SC2034,SC2154 # what cloud.sh sets and reads
set -euo pipefail
cloud=opennebula label=nvm
. "$(dirname "$0")/cloud.sh"

field() { xmllint --xpath "string($1)" - <<<"$xml"; }

look() {
  xml=$(onevm show --xml "$vm")
  host=$(field '/VM/HISTORY_RECORDS/HISTORY[last()]/HOSTNAME')
  state=$(field 'concat(/VM/STATE, "/", /VM/LCM_STATE)')
  case $state in
    3/3) state=running ;;
    3/16) state=unknown ;;
    8/*) state=poweroff ;;
    [1249]/*) state=undeployed ;; # also pending, held or stopped: it is on no host
    3/3[6-9] | 3/4[01246-9] | 3/50 | 3/61) state=failed ;;
    3/*) state=busy ;;
  esac
}

# Lines of a disk id and the name that the add-on gives to its volume.
disks_of() {
  local xml count index disk number source format
  xml=$(onevm show --xml "$1")
  count=$(field 'count(/VM/TEMPLATE/DISK)')
  for ((index = 1; index <= count; ++index)); do
    disk="/VM/TEMPLATE/DISK[$index]"
    number=$(field "$disk/DISK_ID")
    source=$(field "$disk/SOURCE")
    if [ -z "$source" ]; then
      format=$(field "$disk/FORMAT")
      [ "$(field "$disk/TYPE")" != swap ] || format=swap
      echo "$number ${ONE_PX:-one}-sys-$1-$number-${format:-raw}"
    elif [[ $(field "$disk/CLONE") = YES || $(field "$disk/TYPE") = CDROM ]]; then
      echo "$number ${source##*/}-$1-$number"
    else
      echo "$number ${source##*/}"
    fi
  done
}

give_disks_to_twin() {
  local name number disks twin_disks twin_disk
  disks=$(disks_of "$original")
  twin_disks=$(disks_of "$vm")
  [ -n "$disks" ] || fail "virtual machine $original has no disks"
  while read -r number name; do
    twin_disk=$(awk -v number="$number" '$1 == number { print $2 }' <<<"$twin_disks")
    [[ -n $twin_disk && $twin_disk != "$name" ]] ||
      fail "the twin $vm has no disk $number of its own"
    clone_for_twin vc-name "$name" "$twin_disk"
  done <<<"$disks"
}

# The add-on detaches and attaches volumes only when a virtual machine leaves a host or comes to
# one.
stop() { # options of onevm undeploy
  wait_while busy
  if [ "$state" = undeployed ] || ! is_here; then return 0; fi
  onevm undeploy "$@" "$vm"
  wait_while busy
  [ "$state" = undeployed ] || fail "virtual machine $vm is not undeployed: see 'onevm show $vm'"
}

start() {
  wait_while busy
  if is_here; then
    [ "$state" != poweroff ] || stop
  else
    # OpenNebula moves a virtual machine without its old host only after it has missed that host.
    wait_while 'running|busy'
  fi
  case $state in
    running) ;;
    undeployed) onevm deploy "$vm" "$(some_host)" ;;
    unknown) if is_here; then
      onevm resume "$vm"
    else
      onevm migrate "$vm" "$(some_host)"
    fi ;;
    *)
      fail "virtual machine $vm cannot start from the state '$state' on $host: see 'onevm show $vm'"
      ;;
  esac
}

case "$action $mode" in
  "start real")
    disks=$(disks_of "$vm" | cut -d' ' -f2)
    has_our_volume "$disks" || fail "virtual machine $vm has none of the volumes ${volumes[*]}"
    start
    ;;
  "start test")
    give_disks_to_twin
    start
    ;;
  "check "*)
    look
    [ "$state" = running ] && is_here
    ;;
  "stop real")
    disks=$(disks_of "$vm" | cut -d' ' -f2)
    if has_our_volume "$disks"; then stop; fi
    detach_everywhere "${ids[@]}"
    ;;
  "stop test")
    clones=$(twin_clones)
    [ -z "$clones" ] || stop --hard
    delete_twin_clones
    ;;
  *) usage ;;
esac
