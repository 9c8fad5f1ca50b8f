#!/usr/bin/env bash
# fence-ipmi.sh PLAN SITE: a `fence` hook of sp-dr(8). It turns off the hosts of SITE that run machines, and succeeds only when each says that it is off.
# Put it into /etc/sp/dr/, with SITE.bmc beside it (one address a line) and ipmi-password. After a fire nothing answers: then give sp-dr --fenced.
set -euo pipefail
folder=$(dirname "$0")
mapfile -t hosts < <(tr -d '\r' <"$folder/$2.bmc" | awk 'NF && !/^#/ { print $1 }')
[ "${#hosts[@]}" -gt 0 ] || { echo "$folder/$2.bmc names no host" >&2; exit 1; }
power() { ipmitool -I lanplus -H "$1" -U "${IPMI_USER:-admin}" -f "$folder/ipmi-password" chassis power "$2"; }

turn_off() {
  local status
  power "$1" off
  status=$(power "$1" status)
  while [ "$status" != "Chassis Power is off" ]; do sleep 1; status=$(power "$1" status); done
}

# All at once, so that a host that does not answer keeps no other one on.
pids=() code=0
for host in "${hosts[@]}"; do
  turn_off "$host" &
  pids+=($!)
done
for index in "${!hosts[@]}"; do
  wait "${pids[index]}" || { echo "fence-ipmi.sh: ${hosts[index]} may still be on" >&2; code=1; }
done
exit $code
