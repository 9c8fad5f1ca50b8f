#!/usr/bin/env bash
# tokens_test.sh: sp-token and sp-tenant on real processes. Racing requests meet a quota. A tenant moves a volume. A token is rotated while it is in use. A hypervisor
# attaches only what it was given. The first token is ended, and root gets in without any token. Needs root and a FUSE device.
# shellcheck disable=SC1091,SC2016,SC2034,SC2154 # what one_cluster.sh sets and reads
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
leave() { touch "$dir/stop"; }
as() { SP_TOKEN_FILE=$dir/$1 "${@:2}"; }
names() { "$@" --format=tsv --no-header | cut -f1 | xargs; }

cluster up --nodes 3 --disks 1 --size 256M >/dev/null
sp-status --wait healthy --timeout 60s >/dev/null
sp-volume create private --size 4M --template demo
sp-tenant create acme --prefix acme- --max-size 12M --nodes 2,3
sp-token create acme --role volumes --tenant acme --expires 90d --output "$dir/acme"
[ "$(stat -c %a "$dir/acme")" = 600 ] || fail "others may read the token"
if sp-token create lost --role admin --output "$dir/no/folder" 2>/dev/null; then fail "a token was written to nowhere"; fi
[ "$(names sp-token list)" = "first acme" ] || fail "tokens: $(sp-token list)"
refused 2 SP_TOKEN_FILE as missing sp-volume list
refused 2 quota sp-tenant update acme --max-size much

racers=()
for i in $(seq 8); do
  as acme sp-volume create "acme-$i" --size 4M --template demo >>"$dir/race.log" 2>&1 &
  racers+=($!)
done
wait "${racers[@]}" || true
[ "$(grep -c 'its quota is 12' "$dir/race.log")" = 5 ] || fail "not five of eight were refused"
read -r own _ < <(names as acme sp-volume list)
[ "$(names sp-tenant volumes acme | wc -w)" = 3 ] || fail "the tenant has: $(sp-tenant volumes acme)"
refused 3 'does not exist' as acme sp-volume delete private --yes
refused 8 "tenant 'acme'" as acme sp-status
sp-volume rebase "$own"
wait_for '[ "$(names sp-volume list | wc -w)" = 4 ]'
[ "$(as acme sp-tenant list --format=tsv --no-header | cut -f1,4,6 | xargs)" = "acme 3 0" ] || fail "after a move: $(sp-tenant list)"

# Each round of the load changes a tag and reads it back.
load() {
  for ((round = 1; ; ++round)); do
    [ ! -e "$dir/stop" ] || return 0
    as acme sp-volume update "$own" --tag "round=$round" >/dev/null
    [[ $(as acme sp-volume list) == *"round=$round"* ]] || fail "round $round is lost"
    echo >>"$dir/rounds"
  done
}
two_rounds() { : >"$dir/rounds"; wait_for '[ "$(wc -l <"$dir/rounds")" -ge 2 ]'; }
load &
loader=$!
for _ in 1 2 3; do
  cp "$dir/acme" "$dir/old"
  sp-token rotate acme --output "$dir/acme" --overwrite
  as old sp-volume list >/dev/null
  two_rounds
  sp-token revoke acme --old --yes
  refused 8 'was rotated' as old sp-volume list
done
touch "$dir/stop"
wait "$loader" || fail "a request failed during a rotation"
sp-token list acme --json | jq -e '.lastUsed > 0' >/dev/null || fail "the last use is unknown"

sp-token create hv2 --role host --host 2 --volumes "$own" --output "$dir/hv2"
refused 3 'does not exist' as hv2 sp-attach private --node 2
refused 8 'may not use client 3' as hv2 sp-attach "$own" --node 3
as hv2 sp-attach "$own" --node 2
as hv2 sp-attach "$own" --node 2 --detach

sp-token create drivers --role volumes --plain-http yes --output "$dir/cluster/token.drivers"
[[ $(storpool_mkconf --print) == *"SP_AUTH_TOKEN=$(cat "$dir/cluster/token.drivers")"* ]] || fail "drivers do not get their own token"
sp-token create checks --role viewer --output "$dir/checks"
as checks sp-status >/dev/null
as checks sp-check --json >"$dir/check.log" || [ $? -lt 3 ] || fail "sp-check does not work for a viewer"

refused 5 'shut out' sp-token revoke first --yes
cp "$dir/cluster/token" "$dir/cluster/token.second"
sp-token create nodes --role admin --output "$dir/cluster/token" --overwrite
sp-token revoke first --yes
refused 8 "token 'first' is revoked" as cluster/token.second sp-volume list
sp-token revoke nodes --yes --force
refused 8 "token 'nodes' is revoked" sp-volume list
for node in 1 2 3; do
  SP_TOKEN_FILE=none sp-token create "again$node" --role admin --node "$node" --output "$dir/cluster/token" --overwrite
done
sp-status >/dev/null
if grep -rqF -D skip --exclude='*.img' "$(cat "$dir/acme")" "$dir/cluster"; then fail "a token is in a file of the cluster"; fi
echo "tokens_test: ok"
