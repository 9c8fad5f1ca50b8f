#!/usr/bin/env bash
# vm-openstack.sh start|stop|check real|test osvm=UUID VOLUME...: a `vm` hook of sp-dr(8) for
#   OpenStack. See cloud.sh and sp-openstack(7).
# It needs the compute API 2.91 (Zed), the command `openstack` in version 6.1 or later, and the
# credentials of an administrator.
# shellcheck disable=SC1091,SC2034,SC2154 # what cloud.sh sets and reads
set -euo pipefail
cloud=openstack label=osvm
. "$(dirname "$0")/cloud.sh"
prefix=${SP_OPENSTACK_VOLUME_PREFIX:-os}--volume-

server() { openstack --os-compute-api-version 2.91 server "$@"; }

look() {
  local row
  row=$(server show -f json "$vm")
  state=$(jq -r 'if (."OS-EXT-STS:task_state" // "") == "" then .status else "busy" end' <<<"$row")
  host=$(jq -r '."OS-EXT-SRV-ATTR:host" // ""' <<<"$row")
}

# Volume names, in the order of their devices.
disks_of() {
  server volume list -f json "$1" |
    jq -r --arg prefix "$prefix" 'sort_by(.Device)[] | $prefix + ."Volume ID"'
}

give_disks_to_twin() {
  local name disks twin_disks twin_disk
  disks=$(disks_of "$original")
  twin_disks=$(disks_of "$vm")
  [[ -n $disks && $(wc -w <<<"$disks") = $(wc -w <<<"$twin_disks") ]] ||
    fail "the twin $vm needs as many volumes as $original"
  paste <(echo "$disks") <(echo "$twin_disks") | while read -r name twin_disk; do
    clone_for_twin vc-name "$name" "$twin_disk"
  done
}

# StorPool's connector removes the tag when it detaches a volume, and sp-dr would then lose sight of
# the instance.
restore_tags() {
  local id
  for id in "${ids[@]}"; do sp-volume update "$id" --tag "osvm=$vm" >/dev/null; done
}

start() {
  wait_while busy
  if [ "$state" = SHELVED_OFFLOADED ]; then
    # Nova would not evacuate an instance out of an availability zone to which it is pinned.
    server unshelve --no-availability-zone --host "$(some_host)" "$vm"
  elif ! is_here; then
    server evacuate --host "$(some_host)" "$vm"
  fi
  wait_while busy
  is_here || fail "instance $vm has not come to this site: see 'openstack server event list $vm'"
  case $state in
    ACTIVE) ;;
    SHUTOFF) server start "$vm" ;;
    SHELVED) server unshelve "$vm" ;;
    *) fail "instance $vm is in the state $state" ;;
  esac
}

# A stopped instance would keep its host and its attachments.
stop() {
  wait_while busy
  is_here || return 0
  [ "$state" = SHELVED ] || server shelve "$vm"
  wait_while busy
  [ "$state" != SHELVED ] || server shelve --offload "$vm"
  wait_while busy
  [ "$state" = SHELVED_OFFLOADED ] || fail "instance $vm is in the state $state, and not shelved"
}

case "$action $mode" in
  "start real")
    disks=$(disks_of "$vm")
    has_our_volume "$disks" || fail "instance $vm has none of the volumes ${volumes[*]}"
    start
    ;;
  "start test")
    give_disks_to_twin
    start
    ;;
  "check "*)
    look
    [ "$state" = ACTIVE ] && is_here
    ;;
  "stop real")
    trap restore_tags EXIT
    disks=$(disks_of "$vm")
    if has_our_volume "$disks"; then stop; fi
    detach_everywhere "${ids[@]}"
    ;;
  "stop test")
    clones=$(twin_clones)
    [ -z "$clones" ] || stop
    delete_twin_clones
    ;;
  *) usage ;;
esac
