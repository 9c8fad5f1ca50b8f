#!/usr/bin/env bash
# scrub.sh: what a scrub costs those who read. Random reads of 4 KiB from disks in files of DISK_DIR (default: TMPDIR), in turns with the scrub paused and
# running. Each disk holds GIB (6) and has an hour for it: as many bytes a second as 336 times as much in two weeks. ROUNDS=8, SECONDS_EACH=2.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
PATH=$(cd "$root" && cd "${BUILD:-build}" && pwd)/bin:$PATH
dir=$(mktemp -d "${DISK_DIR:-${TMPDIR:-/tmp}}/sp-scrub.XXXXXX")
export SP_CONFIG=$dir/cluster/sp.toml SP_NODE=1
cluster() { "$root/examples/local-cluster.sh" "$@" --dir "$dir/cluster" --port-base "${SP_TEST_PORT:-4900}" --devices "$dir/dev"; }
trap 'cluster down >/dev/null 2>&1; rm -rf "$dir"' EXIT

gib=${GIB:-6}
# The disks are made two hours ago, so that a pass is due.
LD_PRELOAD=$(echo /usr/lib/*/faketime/libfaketimeMT.so.1) FAKETIME=-2h FAKETIME_DONT_FAKE_MONOTONIC=1 cluster up --clear-data --nodes 3 --disks 1 --size $((gib * 5 / 4 + 1))G >/dev/null
sp-volume create bench --size "${gib}G" --template demo >/dev/null
sp-bench bench --yes --reads 0 --pattern sequential --block 1M --depth 4 --operations $((gib * 1024)) --ramp 0s --time 1h >/dev/null 2>&1
cluster stop all
sed -i 's/^disks = .*/&\nscrub_period = "1h"/' "$SP_CONFIG"
cluster up >/dev/null

reads() { sp-bench bench --format=tsv --depth "$1" --time "${SECONDS_EACH:-2}s" --ramp 300ms 2>/dev/null | awk -F'\t' '$1 == "read" { print $3 }'; }
scrubbed() { sp-scrub status --json | jq '[.[].scrubbingBW] | add'; }
median() { sort -n | awk '{ all[NR] = $1 } END { print (all[int((NR + 1) / 2)] + all[int(NR / 2) + 1]) / 2 }'; }
echo "| depth | reads/s, paused | reads/s, scrubbing | ratio | scrub MiB/s, 3 disks |"
echo "|---|---|---|---|---|"
for depth in 1 32; do
  for _ in $(seq "${ROUNDS:-8}"); do
    sp-scrub pause >/dev/null; reads "$depth" >>"$dir/paused$depth"
    sp-scrub continue >/dev/null; reads "$depth" >>"$dir/running$depth"; scrubbed >>"$dir/rate$depth"
  done
  awk -v depth="$depth" -v a="$(median <"$dir/paused$depth")" -v b="$(median <"$dir/running$depth")" -v rate="$(median <"$dir/rate$depth")" \
    'BEGIN { printf "| %d | %.0f | %.0f | %.3f | %.1f |\n", depth, a, b, b / a, rate / 1048576 }'
done
