#!/usr/bin/env bash
# make soak: SEEDS fresh simulator seeds, and 10000 sequences of all that is done with volumes; then, on real processes, servers killed under a verified
# load for SECONDS_LOAD seconds, and FAULTS faults of processes and links (as root), and SNAPSHOTS snapshots of a database at work.
# The simulator measures the control plane with 756 servers and 100000 volumes and snapshots, which takes 19 GB of memory. A system of 4032 nodes takes 21 GiB.
# OLD=FOLDER: also an upgrade under load from the programs of an earlier release in that folder.
# MINUTES (120): how long the memory of all services is watched under coding, snapshots and moves.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)
first=$((RANDOM * 32768 + RANDOM + 1))
"$root/${BUILD:-build}/bin/sp-sim" --seeds "${SEEDS:-1000}" --first-seed "$first" --jobs "$(nproc)" --require-probes --shrink
for beyond in 1 2; do
  "$root/${BUILD:-build}/bin/sp-sim" --seeds $((${SEEDS:-1000} / 10)) --first-seed "$first" --jobs "$(nproc)" --set beyond=$beyond --shrink
done
"$root/${BUILD:-build}/bin/sp-sim" --seeds $((${SEEDS:-1000} / 10)) --first-seed "$first" --jobs "$(nproc)" --set reprieves=16 --shrink
# Leases are paced in another way above 16 nodes.
"$root/${BUILD:-build}/bin/sp-sim" --seeds $((${SEEDS:-1000} / 10)) --first-seed "$first" --jobs "$(nproc)" --nodes 24 --shrink
"$root/${BUILD:-build}/bin/sp-sim" --scale --set phase_ms=500 --set snapshot_rate=250
"$root/${BUILD:-build}/bin/sp-sim" --scale --set phase_ms=500 --set nodes=6 --compare rows=10000
SP_SEQUENCES=10000 "$root/${BUILD:-build}/tests/sim_data_path" --test-case="*hold what a model says*"
SP_FIRST_YEAR=$first SP_YEARS=${SEEDS:-1000} "$root/${BUILD:-build}/tests/model_year"
SP_TEST_FIRST_SEED=$first SP_TEST_SEEDS=$((${SEEDS:-1000} * 20)) "$root/${BUILD:-build}/tests/model_direct"
SP_CRASH_WHOLE=1 "$root/${BUILD:-build}/tests/crash_store"
SP_CRASH_WHOLE=1 "$root/${BUILD:-build}/tests/sim_cluster" --test-case="a cluster that loses power while*"
SP_TEST_FIRST_SEED=$first SP_TEST_SEEDS=$((${SEEDS:-1000} / 10)) "$root/${BUILD:-build}/tests/sim_cluster" --test-case="a volume is forced from host to host*"
SP_TEST_HOSTS=1100 "$root/${BUILD:-build}/tests/sim_cluster" --test-case="many hosts use one cluster*"
SP_TEST_FIRST_SEED=$first SP_TEST_SEEDS=$((${SEEDS:-1000} / 10)) SP_TEST_MEMBERS=64 "$root/${BUILD:-build}/tests/sim_system"
SP_TEST_MEMBERS=64 SP_TEST_ROWS=98500 SP_TEST_LOOKUPS=1000000 SP_TEST_MOVES=1000 "$root/${BUILD:-build}/tests/sim_system" --test-case="a large system*"
SP_TEST_MEMBERS=64 SP_TEST_NODES=63 "$root/${BUILD:-build}/tests/sim_system" --test-case="a system of many nodes*"
SP_BANDS_DEEP=1 "$root/${BUILD:-build}/tests/model_bands"
SP_BAND_WALKS=20000 "$root/${BUILD:-build}/tests/unit_state" --test-case="coding: after any commands*"
"$here/kill_under_load.sh" "${SECONDS_LOAD:-60}"
"$here/memory_soak.sh"
"$here/secrets_test.sh" all
"$here/node_keys_test.sh" all
"$here/erasure_full.sh"
OLD='' "$here/growth_test.sh"
[ -z "${OLD:-}" ] || "$here/growth_test.sh"
"$here/https_watch_test.sh"
[ -z "${OLD:-}" ] || "$here/rolling_upgrade.sh"
[ -z "${OLD:-}" ] || "$here/hardening_test.sh"
"$here/partition_test.sh" "${FAULTS:-60}" || [ $? -eq 77 ]
DIRECT_WRITES=1 "$here/partition_test.sh" "${FAULTS:-60}" || [ $? -eq 77 ]
[ "$(id -u)" -ne 0 ] || "$here/wrecks_test.sh" all
[ "$(id -u)" -ne 0 ] || "$here/database_test.sh" "${SNAPSHOTS:-60}"
[ "$(id -u)" -ne 0 ] || "$here/member_moves_test.sh" all
[ "$(id -u)" -ne 0 ] || "$here/member_restore_test.sh"
[ "$(id -u)" -ne 0 ] || "$here/install_test.sh"
[ "$(id -u)" -ne 0 ] || "$here/target_units_test.sh"
[ "$(id -u)" -ne 0 ] || { "$root/packaging/deps.sh" frr; "$here/routed_test.sh" frr; }
"$here/web_test.sh" --full
"$here/web_manage_test.sh"
PHYSICAL_BLOCK=512 "$here/iscsi_suite_test.sh"
