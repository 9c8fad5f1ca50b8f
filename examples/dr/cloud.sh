# shellcheck shell=bash
# cloud.sh: the common part of vm-openstack.sh, vm-cloudstack.sh and vm-opennebula.sh. Put it beside
# them, into /etc/sp/dr/. They need jq. These hooks are for one cloud that has hosts at both sites.
# Each site has these files beside the hook:
#   CLOUD.hosts  the hosts of this site, one in a line. A hook never stops a virtual machine that
#                has moved to another host.
#   CLOUD.twins  for tests: lines "ID TWIN". TWIN is a stopped virtual machine of this site with
#                the same disks, in a network that leads nowhere.
#   CLOUD.env    optional: shell code that exports the credentials for the client of the cloud.
# The hook sets `cloud` and `label` first. It defines `look`, which sets `state` and `host` for the
# virtual machine `vm`, and `off_states`, a regular expression. Calls for several virtual machines
# run at the same time.
# shellcheck disable=SC2034,SC2154
shopt -s inherit_errexit
fail() {
  echo "vm-$cloud.sh: $*" >&2
  exit 1
}

usage() {
  sed -z 's/\n#   / /g' "$0" | sed -n '/^# vm-/s/^# /usage: /p' >&2
  exit 2
}

lines_of() { tr -d '\r' <"$1" | awk 'NF && !/^#/'; }

[[ $# -ge 3 && $2 =~ ^(real|test)$ ]] || usage
action=$1 mode=$2 entity=$3
volumes=("${@:4}") was=${SP_DR_WAS:-}
read -ra ids <<<"${SP_DR_IDS:-}"
read -ra sources <<<"${SP_DR_SNAPSHOTS:-}"
[[ $entity =~ ^$label=([0-9a-f][0-9a-f-]*)(\+.*)?$ ]] ||
  fail "$entity is not named by the tag $label"
original=${BASH_REMATCH[1]} vm=${BASH_REMATCH[1]}
settings=$(dirname "$0")/$cloud
# shellcheck disable=SC1090
[ ! -e "$settings.env" ] || . "$settings.env"

if [ "$action" != adopt ]; then
  hosts=$(lines_of "$settings.hosts" | awk '{ print $1 }')
  [ -n "$hosts" ] || fail "$settings.hosts names no host"
fi
if [ "$mode" = test ]; then
  vm=''
  [ ! -e "$settings.twins" ] ||
    vm=$(lines_of "$settings.twins" |
      awk -v id="$original" '$1 "" == id && $2 "" != id { print $2 }')
  [[ -n $vm || $action != stop ]] || exit 0
  [ -n "$vm" ] || fail "$settings.twins names no twin for $original"
fi

is_here() { grep -qxF -- "$host" <<<"$hosts"; }
# At random, so that the load spreads, and a repeated call tries another host.
some_host() { shuf -n 1 <<<"$hosts"; }

is_off() { [[ $state =~ ^($off_states)$ ]]; }
# sp-dr counts the virtual machine as done.
stay_off() { exit 90; }
was_left_off() { [[ $was = off || $was = detached ]]; }

check() { # the state of a virtual machine that runs
  look
  if is_off; then stay_off; fi
  [ "$state" = "$1" ] && is_here
}

# A test starts the twins of those virtual machines that a failover would start.
skip_twin_of_stopped() {
  [ "$was" != on ] || return 0
  vm=$original look
  if is_off; then stay_off; fi
}

# The plan's hook-timeout ends the wait.
wait_while() { # regular expression of states
  look
  while [[ $state =~ ^($1)$ ]]; do
    sleep 1
    look
  done
}

# Volume names, one in a line. A virtual machine that has none of our volumes only has the same id.
has_our_volume() { grep -qxFf <(printf '%s\n' "${volumes[@]}") <<<"$1"; }

# After a power loss, the attachments that the driver has made are still there.
detach_everywhere() { # ~ID...
  # shellcheck disable=SC2016 # a variable of jq
  local member client volume ours='.[] | select("~" + .globalId | IN($ARGS.positional[]))'
  # In a system, the member that has the volume knows the hosts of other members by numbers of its
  # own.
  sp-attach --list --json | jq -r "[$ours | .member // \"\"] | unique[]" --args "$@" |
    while read -r member; do
      sp-attach ${member:+--in "$member"} --list --json |
        jq -r "$ours"' | "\(.client) ~\(.globalId)"' --args "$@" |
        while read -r client volume; do
          sp-attach ${member:+--in "$member"} --detach --client "$client" "$volume"
        done
    done
}

# Some drivers derive the name of a volume from their own ids, and the token of a tenant does not
# see the clones of sp-dr. So a twin gets clones of its own.
twin_clones() {
  sp-volume list --json |
    jq -r --arg twin "$cloud:$vm" \
      '.[] | select(.tags."dr-twin" == $twin) | "\(.name) ~\(.globalId)"'
}

source_with() { # tag, value
  local source value
  for source in "${sources[@]}"; do
    value=$(sp-snap show --json "$source" | jq -r --arg tag "$1" '.[0].tags[$tag]')
    if [ "$value" = "$2" ]; then echo "$source" && return; fi
  done
  fail "the recovery point lacks the volume $2"
}

# A tenant of the same name and another generation is another customer.
owner_of() { # snapshot
  local owner
  owner=$(sp-snap show --json "$1" | jq -r '.[0].tags."vc-owner" // ""')
  [ -z "$owner" ] ||
    sp-tenant list --json |
    jq -r --arg owner "$owner" '.[] | select("\(.generation):\(.name)" == $owner) | .name'
}

clone_for_twin() { # tag and value that identify the disk of the original, volume name for the twin
  local source clones tenant
  source=$(source_with "$1" "$2")
  clones=$(twin_clones | cut -d' ' -f1)
  grep -qxF -- "$3" <<<"$clones" ||
    sp-snap clone --tag "dr-twin=$cloud:$vm" --tag vc-policy=no -- "$source" "$3" >/dev/null ||
    fail "the twin $vm cannot get its disk: if $3 is the empty disk that the twin was created" \
      "with, delete it with sp-volume"
  tenant=$(owner_of "$source")
  [ -z "$tenant" ] || sp-tenant assign -- "$tenant" "$3" >/dev/null
}

delete_twin_clones() {
  local clones clone
  clones=$(twin_clones | cut -d' ' -f2)
  for clone in $clones; do
    detach_everywhere "$clone"
    sp-volume delete --now --yes "$clone"
  done
}
