#!/usr/bin/env bash
# tag-openstack.sh [--dry-run]: gives each volume of Cinder the tag osvm=UUID of its instance, so
# that sp-vcctl(8) and sp-dr(8) treat the instance as one virtual machine. Run it regularly: see
# sp-openstack(7). It needs jq, the command `openstack` and the credentials of an administrator. Set
# SP_OPENSTACK_VOLUME_PREFIX if the driver has another prefix than "os".
set -euo pipefail
[[ $# = 0 || $* = --dry-run ]] || {
  echo "usage: tag-openstack.sh [--dry-run]" >&2
  exit 2
}

ours=$(sp-volume list --json)
theirs=$(openstack volume list --all-projects -f json -c ID -c Status -c 'Attached to')
# Only a volume that Cinder calls available loses its tag: that of a shelved instance is reserved,
# and lists no attachment. A volume of several instances stays with the one that it has.
changes=$(jq -rs --arg prefix "${SP_OPENSTACK_VOLUME_PREFIX:-os}--volume-" '
  (.[1] | INDEX($prefix + .ID)) as $cinder | .[0][] | $cinder[.name] as $volume | select($volume) |
  (.tags.osvm // "") as $old |
  [$volume."Attached to"[].server_id // empty] as $instances |
  (if $volume.Status == "available" then ""
   elif $instances == [] or ($old | IN($instances[])) then $old
   else $instances | min end) as $new |
  select($new != $old) | "~\(.globalId) \(.name) \($new)"' <<<"$ours$theirs")
[ -n "$changes" ] || exit 0

status=0
while read -r id name instance; do
  if [ $# = 1 ] || sp-volume update "$id" --tag "osvm=$instance" >/dev/null; then
    echo "$name osvm=$instance"
  else
    status=1
  fi
done <<<"$changes"
exit $status
