#!/usr/bin/env bash
# laws.sh: each of the five laws sees something that no other check of the simulator does. For each
# law it takes one planted bug. That law must find it. The other laws must pass with it, and so must
# SEEDS (40) seeds of sp-sim. BUILD (build-planted) is a build with planted bugs.
set -euo pipefail
cd "$(dirname "$0")/../.."
build=${BUILD:-build-planted}
bugs=([1]=leader_leaves_idle_logs_untried [2]=serve_counts_deleted_snapshots
  [3]=client_counts_wait_for_limit [4]=status_offers_no_loss [5]=refused_deletion_ends_move)

with_commas() { local IFS=,; echo "$*"; }

BUILD=$build BUGS=${bugs[*]} tests/planted/run.sh
for law in "${!bugs[@]}"; do
  others=("${bugs[@]:1:law-1}" "${bugs[@]:law+1}")
  echo "law $law, with the bugs of the other laws"
  SP_PLANT=$(with_commas "${others[@]}") "$build/tests/sim_laws" -tc="law $law*"
done
"$build/bin/sp-sim" --plant "$(with_commas "${bugs[@]}")" --first-seed 1000 --seeds "${SEEDS:-40}"
