#!/usr/bin/env bash
# join-and-move.sh VOLUME NAME COMMAND...: moves the virtual machine of VOLUME from this cluster to
# another one, while it runs. COMMAND runs what follows it in the other cluster: ssh root@other. If
# that cluster is no member of this system yet, it joins under NAME. Read sp-system(7) first,
# because the administrators of both clusters then manage both. The script can be repeated.
set -euo pipefail
[ $# -ge 3 ] || {
  echo "usage: join-and-move.sh VOLUME NAME COMMAND..." >&2
  exit 2
}
volume=$1 name=$2
over=("${@:3}")
there() { "${over[@]}" "$@"; }

state=$(sp-system list --json | jq -r --arg name "$name" '.[] | select(.name == $name) | .state')
if [ -z "$state" ] || [ "$state" = joining ]; then
  there sp-system card | sp-system add - --as "$name" | there sp-system join -
fi

if ! sp-volume show "$volume" --in "$name" >/dev/null 2>&1; then
  sp-volume move "$volume" --to "$name" --wait
fi
sp-volume list
