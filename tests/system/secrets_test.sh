#!/usr/bin/env bash
# Sealed secrets of hosts, with real iSCSI logins: no file keeps a secret in clear, and logins go on while keys change.
#   secrets_test.sh [all]     all: also a new target node, a revocation, and a rebuild without the node keys
# shellcheck disable=SC2016,SC2154 # wait_for expands its condition; one_cluster.sh sets dir and port
set -euo pipefail
# shellcheck source=tests/system/one_cluster.sh
. "$(dirname "$0")/one_cluster.sh"
umask 077

host=iqn.2026-01.org.example:Db1
portal=$((port + 300))
secrets_are() { sp-target secrets --json | jq -e "$1" >/dev/null; }
present_key() { sp-target secrets --json | jq -r .key; }
has_new_key() { secrets_are ".key != \"$key\" and .keys == 1"; }
status_text() { sp-status || true; }
# With mutual CHAP. A discovery session is answered by the node that is asked.
logs_in() { # node, secret
  LIBISCSI_CHAP_TARGET_USERNAME=t LIBISCSI_CHAP_TARGET_PASSWORD=MARKED-target \
    timeout 20 iscsi-ls -i "$host" "iscsi://u%$2@127.0.0.$1:$portal" >>"$dir/logins.log" 2>&1
}
refuses_strangers() { # node
  if logs_in "$1" another-secret; then fail "node $1 takes a wrong secret"; fi
  if iscsi-ls -i "$host" "iscsi://127.0.0.$1:$portal" >/dev/null 2>&1; then fail "node $1 asks for no secret"; fi
}
set_secret() { echo "$1" >"$dir/secret"; sp-target update-host "$host" --secret-file "$dir/secret" >/dev/null; }
marks() { { tar -cS "$@" 2>/dev/null || true; } | grep -ac MARKED || true; }
leave() { touch "$dir/stop"; wait; }

cluster up --disks 1 --size 256M --targets >/dev/null
sp-target add-group g --protocol iscsi >/dev/null
for node in 1 2; do sp-target add-portal g "127.0.0.$node:$portal" --node "$node" >/dev/null; done
echo MARKED-first >"$dir/secret"
echo MARKED-target >"$dir/target"
sp-target add-host "$host" --user u --secret-file "$dir/secret" --target-user t --target-secret-file "$dir/target" >/dev/null
sp-volume create v --size 4M --template demo >/dev/null
sp-target export v --group g --host "$host" >/dev/null
wait_for 'logs_in 1 MARKED-first && logs_in 2 MARKED-first'
[ "$(marks "$dir/cluster/state2/beacon.log")" != 0 ] || fail "the search does not find a secret in clear"

echo "logins go on while the secrets are sealed and the node keys rotate"
(until [ -e "$dir/stop" ]; do logs_in 1 MARKED-first; logs_in 2 MARKED-first; sleep 0.05; done) &
logins=$!
sp-security require secrets >/dev/null
wait_for 'secrets_are .done'
key=$(present_key)
sp-node rotate-key --all >/dev/null
wait_for has_new_key
touch "$dir/stop"
wait "$logins" || fail "a login has failed"
refuses_strangers 1

echo "a new secret is checked, works, and is in no file"
if set_secret MARKED-target 2>/dev/null; then fail "host and target got the same secret"; fi
set_secret MARKED-second
wait_for 'logs_in 2 MARKED-second'
if logs_in 2 MARKED-first; then fail "the old secret still works"; fi
iscsi-inq -i "$host" "iscsi://u%MARKED-second@127.0.0.1:$portal/$(sp-target exports --json | jq -r '.[0].name')/0" >/dev/null
sp-state save "$dir/saved" >/dev/null
[ "$(marks "$dir/saved" "$dir/cluster")" = 0 ] || fail "a file has a secret in clear"
[ "${1:-}" = all ] || exit 0

echo "a node loses its roles, and becomes a target node"
key=$(present_key)
for service in iscsi nvmf mgmt; do cluster stop 3 --only "$service" >/dev/null; done
wait_for 'sp-node roles 3 voter server >>"$dir/roles.log" 2>&1'
wait_for 'has_new_key && secrets_are ".readers == [1, 2]"'
sp-node roles 3 voter server target >/dev/null
cluster start 3 --only iscsi >/dev/null
sp-target add-portal g "127.0.0.3:$portal" --node 3 >/dev/null
wait_for 'logs_in 3 MARKED-second'

echo "a revocation replaces the key"
sp-encrypt new-recovery-key >"$dir/recovery" 2>/dev/null
sp-encrypt set-recovery-key --recovery-key - <"$dir/recovery" >/dev/null
wait_for 'secrets_are .recoveryKey'
key=$(present_key)
sp-node revoke 3 --yes --force >/dev/null
wait_for has_new_key
logs_in 1 MARKED-second || fail "no login after the revocation"

echo "after a rebuild from disks, without node keys, the host is refused until the recovery key is given"
cluster stop all >/dev/null
rm -r "$dir"/cluster/state*/{keys,beacon.*,state.db*}
sp-state rebuild --from "$dir/cluster/disks" --plan "$dir/plan" >/dev/null
sp-state apply "$dir/plan" --yes >/dev/null
for node in 1 2; do cluster start "$node" >/dev/null; done
wait_for '! logs_in 1 MARKED-second && [[ $(status_text) == *"was refused: its secret is sealed"* ]]'
refuses_strangers 1
[[ $(status_text) == *SECRET-LOCKED* ]] || fail "sp-status does not report the locked secret"
sp-encrypt new-recovery-key >"$dir/other" 2>/dev/null
if sp-target recover-secrets --recovery-key "$dir/other" 2>/dev/null; then fail "another recovery key is taken"; fi
sp-target recover-secrets --recovery-key "$dir/recovery" >/dev/null
wait_for 'logs_in 1 MARKED-second && logs_in 2 MARKED-second && [[ $(status_text) != *sealed* ]]'
