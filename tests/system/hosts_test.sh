#!/usr/bin/env bash
# hosts_test.sh: the procedures of sp-host(8) on real processes with two networks. A host joins without the cluster key, and a file system on it stays in use
# while its beacon and its sp-block are killed and its key rotates. Then the host loses its key, the state is rebuilt, and the host is removed.
# Needs root and a FUSE device.
# shellcheck disable=SC1091,SC2016,SC2154 # what one_cluster.sh sets
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"

block_pid=
on_host() { env -u SP_NODE SP_CONFIG="$dir/host.toml" "$@"; }
start_block() {
  env -u SP_NODE SP_CONFIG="$dir/host.toml" sp-block 2>>"$dir/host.log" &
  block_pid=$!
}
kill_block() { [ -z "$block_pid" ] || { kill -9 "$block_pid" && wait "$block_pid" 2>/dev/null; } || true; }
leave() {
  timeout 10 umount -l "$dir/mnt" 2>/dev/null
  kill_block
  on_host timeout 20 sp-block --release 2>/dev/null
}
column() { sp-host list --json | jq -r --arg name "$1" '.[] | select(.name == "hv1") | .[$name]'; }
is_enrolled() { [ "$(column state) $(column key)" = "up enrolled" ]; }
write_more() {
  head -c 1M /dev/urandom | tee -a "$dir/expected" | timeout 60 dd of="$dir/mnt/file" oflag=append conv=notrunc,fsync status=none || fail "no write $1"
}

cluster up --nodes 3 --disks 1 --size 256M --networks 2 >/dev/null
wait_for '[ "$(sp-node keys --format=tsv --no-header | grep -c enrolled)" -eq 3 ]'
sed -e "s|^key_file.*|key_file = \"$dir/no-key\"|" -e "s|^token_file.*|token_file = \"$dir/host-token\"|" "$SP_CONFIG" >"$dir/host.toml"
printf '\n[host]\nstate_dir = "%s/host"\nblock_dir = "%s/host-dev"\nblock_threads = 2\n' "$dir" "$dir" >>"$dir/host.toml"
on_host sp-status --show-config >"$dir/shown.toml"
sp-status --show-config --config "$dir/shown.toml" | cmp - "$dir/shown.toml" || fail "[host] is not shown as it is read"
grep -qx 'block_threads = 2' "$dir/shown.toml" || fail "[host] is not shown"

wait_for 'sp-node drain-network 2 >/dev/null 2>"$dir/drain.log"'
[ ! -s "$dir/drain.log" ] || fail "a drain without hosts warns: $(cat "$dir/drain.log")"
sp-node drain-network 2 --end >/dev/null
(umask 077 && sp-host add hv1 >"$dir/ticket" && sp-host add hv2 --id 1024 >"$dir/ticket2")
[ "$(column id) $(column state) $(column key)" = "3007 new invited" ] || fail "a new host is listed as $(sp-host list)"
wait_for 'sp-node drain-network 2 >/dev/null 2>"$dir/drain.log"'
grep -q "only the nodes were checked" "$dir/drain.log" || fail "a drain does not say that it has checked no host"
sp-node drain-network 2 --end >/dev/null
refused 1 "'sp-host invite hv1' prints a new ticket" sp-host add hv1
refused 1 "is the name of a node" sp-host add node2
refused 1 "client 1024 exists" sp-host add hv3 --id 1024
refused 2 "is not a number" sp-host add 17
refused 5 "cannot be a host too" sp-host join "$dir/ticket"
refused 5 "'sp-host join'" sp-node join "$dir/ticket"
head -n -2 "$dir/ticket" | refused 2 "not a complete ticket" on_host sp-host join -
{ printf '\xef\xbb\xbf' && sed 's/$/\r/' "$dir/ticket"; } | on_host sp-host join - >/dev/null
refused 5 "is host 3007 ('hv1') already" on_host sp-host join "$dir/ticket2"
sp-host remove 1024 1024 >/dev/null
start_block
wait_for is_enrolled
refused 5 "needs no ticket" sp-host invite hv1
refused 5 "nothing was changed" on_host sp-host join "$dir/ticket"
refused 5 "runs only sp-block" on_host sp-beacon

# The values of the Helm chart are all that a pod has to reach the cluster.
as_pod() { env -u SP_NODE SP_CONFIG="$dir/pod/sp.toml" SP_TOKEN_FILE="$dir/pod/token" "$@"; }
refused 3 "template 'none' does not exist" sp-host kubernetes k8s --template none
refused 3 "tenant 'k9s' does not exist" sp-host kubernetes k9s --template demo --rotate
sp-host kubernetes k8s --template demo --workers 3 --json >"$dir/values"
mkdir "$dir/pod"
for file in sp.toml:cluster.config trust:cluster.trust token:secret.token; do
  jq -ej ".${file#*:}" "$dir/values" | install -m 600 /dev/stdin "$dir/pod/${file%:*}"
done
as_pod sp-volume create k8s-claim --size 1M --template demo >/dev/null
refused 8 "may not" as_pod sp-attach k8s-claim --client 3007
sp-volume delete k8s-claim --yes --now >/dev/null
same "$(sp-host kubernetes k8s --json 2>/dev/null | jq .secret)" null "the secret in a repetition"
same "$(sp-kv get sp-settings workers.k8s)" 3 "the limit after a repetition"
same "$(sp-host kubernetes k8s --shares --rotate | grep -cE '^  (token|sharesToken): "sp_')" 2 "the new secrets"
refused 5 "until 'helm upgrade'" sp-host kubernetes k8s --rotate
sp-token revoke k8s-chart --old --yes >/dev/null
sp-template create second --place-all demo --copies 2 >/dev/null
refused 5 "sp-tenant update k8s --templates demo,second" sp-host kubernetes k8s --template second

sp-volume create data --size 64M --template demo >/dev/null
sp-volume create other --size 1M --template demo >/dev/null
(umask 077 && sp-token create hv1 --role host --host hv1 --volumes data >"$dir/host-token")
refused 2 "has no such host" sp-attach data --client 3006
refused 3 "other" on_host sp-attach other
refused 5 "runs only sp-block" on_host sp-volume export data -
on_host sp-attach data >/dev/null
refused 5 "host 3007 (hv1)" sp-volume delete data data
on_host storpool_mkconf --print | grep -A1 -Fx '[hv1]' | grep -qx SP_OURID=3007 || fail "storpool.conf lacks the number of the host"
wait_for 'on_host sp-stat print >"$dir/metrics" && grep -q "^sp_client_.*3007" "$dir/metrics"'
mkfs.ext4 -q -F "$dir/host-dev/data"
mkdir "$dir/mnt"
mount "$dir/host-dev/data" "$dir/mnt"
write_more "at first"

# The shipped freeze hook finds the computer that has a volume.
mkdir "$dir/ssh"
printf '#!/bin/bash\necho "${*: -3:1} $(tail -n 1)"\n' >"$dir/ssh/ssh"
chmod +x "$dir/ssh/ssh"
[[ $(TMPDIR=$dir PATH=$dir/ssh:$PATH "$root/lib/tools/vcctl/guest-agent.sh" freeze data other | xargs) == "hv1 "*.b.* ]] || fail "the hook asks other hosts"

# The periodic commands of CloudStack's agent. It takes a failure for "dead", reads both streams as one, and lets the first client of that computer decide.
export SP_STORPOOL_CONF=$dir/storpool.conf
{ storpool_mkconf --print | sed '/^\[/,$d' && echo SP_OURID=3007; } >"$SP_STORPOOL_CONF"
sed 's/^SP_AUTH_TOKEN=.*/SP_AUTH_TOKEN=revoked/' "$SP_STORPOOL_CONF" >"$dir/refused.conf"
agent_finds() { # computer; none: its own
  local own list
  own=$(storpool_confget | awk -F= 'NF == 2 && $1 == "SP_OURID" { print $2; exit }')
  list=$(storpool -j ${patience:+--timeout "$patience"} service list 2>&1) || list='{}'
  jq -r --argjson id "${1:-$own}" '[.data.clients[]? | select(.nodeId == $id)][0].status == "running"' <<<"$list"
}
# shellcheck disable=SC2120 # wait_for passes the computer
agent_without_api_finds() { SP_STORPOOL_CONF=$dir/refused.conf agent_finds "$@"; }
for finds in agent_finds agent_without_api_finds; do
  [ "$($finds) $($finds 1) $($finds 3006)" = "true true false" ] || fail "$finds wrong hosts: $(storpool -j service list 2>&1)"
done
! SP_STORPOOL_CONF=$dir/refused.conf storpool service list 2>/dev/null || fail "people do not see the failure of the API"
[ "$(storpool_req ServicesList | jq '.clients["3007"].nodeId')" = 0 ] || fail "drivers get a node above 63"

beacon=$(column beacon)
cluster kill "$beacon" --only beacon >/dev/null
write_more "without the beacon"
wait_for '[[ $(column beacon) == [123] && $(column beacon) != "$beacon" ]]'
cluster start "$beacon" >/dev/null

kill_block
wait_for 'grep -q "host 3007 (hv1) is down, with data attached.*HOST-DOWN$" <(sp-status --format=tsv)'
[ "$(agent_finds) $(agent_without_api_finds)" = "false false" ] || fail "CloudStack takes a dead host for alive"
sed -i s/^SP_OURID=.*/SP_OURID=1/ "$dir/refused.conf"
wait_for '[ "$(agent_without_api_finds 3007) $(agent_without_api_finds)" = "false true" ]'
sed -i s/^SP_OURID=.*/SP_OURID=3007/ "$dir/refused.conf"
start_block
write_more "after a restart"
before=$(column fingerprint)
sp-host rotate-key hv1 >/dev/null
[ "$(column fingerprint)" != "$before" ] || fail "the key has not changed"
write_more "with a new key"

kill_block
rm -r "$dir/host/keys"
refused 3 "'sp-host invite 3007'" on_host sp-block
wait_for '[ "$(column state)" = down ]'
sp-host invite hv1 | on_host sp-host join - >/dev/null
start_block
write_more "after a new ticket"
sp-status --wait healthy --timeout 60s >/dev/null

# The file system stays mounted, and its sp-block runs on.
cluster stop all >/dev/null
wait_for '[ "$(patience=1s agent_without_api_finds)" = false ]'
rm "$dir"/cluster/state[123]/{beacon.*,keys/trust}
sp-state rebuild --sole-voter 1 --plan "$dir/plan" --from="$dir"/cluster/disks/{1,2,3}01 >"$dir/rebuild.log" 2>&1
grep -q "'sp-host invite'" "$dir/rebuild.log" || fail "the rebuild does not mention the hosts"
sp-state apply "$dir/plan" --yes >/dev/null
cluster start all >/dev/null
wait_for '[ "$(sp-node keys --format=tsv --no-header 2>/dev/null | grep -c enrolled)" -eq 3 ]'
[ "$(column state) $(column key)" = "down none" ] || fail "the rebuilt state trusts the host"
sp-host invite hv1 | on_host sp-host join - >/dev/null
write_more "after the rebuild"
umount "$dir/mnt"

refused 5 "attached" sp-host remove hv1 hv1 --dry-run
refused 5 "attached" sp-host remove hv1 hv1
sp-host remove hv1 hv1 --force >/dev/null
wait_for 'grep -q "host 3007 has no key that the cluster trusts" "$dir/host.log"'
sp-attach data >/dev/null
debugfs -R 'cat file' "$dir/dev/data" 2>/dev/null | cmp - "$dir/expected" || fail "the file differs"
