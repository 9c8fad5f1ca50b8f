#!/usr/bin/env bash
# dr_bench.sh [OTHERS [SECONDS]]: from `sp-dr failover` to a mounted ext4, beside the same by hand: a clone, its device, a mount. The plan has OTHERS (199) more machines,
# which start after it. Each call of their hook, `start` and `check`, takes SECONDS (3). Needs root. Prints a row for docs/performance.md.
# shellcheck disable=SC1091,SC2154,SC2016 # what two_sites.sh sets; text for the hook
set -euo pipefail
. "$(dirname "$0")/../system/two_sites.sh"
others=${1:-199} hook_s=${2:-3}
cd "$dir"
trap 'code=$?; umount "$dir/mounted" 2>/dev/null || true; (exit $code) && :; cleanup' EXIT
now_ms() { echo $(($(date +%s%N) / 1000000)); }

mkdir files mounted there/dr
head -c 64M /dev/urandom >files/data
mkfs.ext4 -q -d files image 256M >/dev/null
sp-volume import db image --template demo >/dev/null
sp-volume update db --tag vc-policy=gold >/dev/null
for ((n = 1; n <= others; ++n)); do sp-volume create "v$n" --template demo --size 16M --tag vc-policy=gold --tag app=rest >/dev/null; done
cat >there/dr/vm <<END
#!/bin/sh
# sp-dr-hook: 2
# sp-dr-at-once: 40
[ "\$SP_DR_GROUP" = db ] || exec sleep $hook_s
[ "\$1" = start ] || exit 0
sp-attach "\$4" && mount "$dir/dev-there/\$4" "$dir/mounted" && date +%s%N >"$dir/mounted-at"
END
chmod +x there/dr/vm
printf '[plan:p]\nsites = berlin rome\ngroup.db = volume:db\ngroup.rest = tag:app=rest\nvm = vm\n' >plan
sp-dr set p plan >/dev/null
there sp-dr set p plan >/dev/null
sp-vcctl run >/dev/null
sp-replicate run >/dev/null
cluster here kill all >/dev/null

snapshot=$(rows there sp-snap list | cut -f1 | grep '^berlin:db@')
from=$(now_ms)
there sp-snap clone "$snapshot" by-hand >/dev/null
there sp-attach by-hand >/dev/null
mount dev-there/by-hand mounted
by_hand=$(($(now_ms) - from))
umount mounted

from=$(now_ms)
there sp-dr failover p --yes --fenced bench >/dev/null 2>errors
all=$(($(now_ms) - from))
cmp mounted/data files/data
echo "| machines | a call of the hook, s | from failover to a mounted file system, ms | to its end, ms | one volume by hand, ms |"
echo "|---|---|---|---|---|"
echo "| $((others + 1)) | $hook_s | $(($(cat mounted-at) / 1000000 - from)) | $all | $by_hand |"
