#!/usr/bin/env bash
# The audit log on real processes: changes, refusals, a flood of wrong tokens, a full file system, the death of a node, and damaged files.
# Exit code 77 without mount namespaces.
# shellcheck disable=SC2016,SC2154 # wait_for expands its condition; one_cluster.sh sets dir and port
set -euo pipefail
if [ -z "${SP_OWN_MOUNTS:-}" ]; then
  unshare --mount true || exit 77
  SP_OWN_MOUNTS=1 exec "$(dirname "$0")/own_mounts.sh" "$0"
fi
# shellcheck source=tests/system/one_cluster.sh
. "$(dirname "$0")/one_cluster.sh"

has() { sp-audit --json --limit 0 "${@:2}" | jq -e "$1" >/dev/null; } # condition, options
exits_with() { local code=0; "${@:2}" >"$dir/said.log" 2>&1 || code=$?; [ "$code" = "$1" ] || fail "exit code $code, not $1: ${*:2}"; }
status_text() { sp-status || true; }
log_of() { echo "$dir/cluster/state$1/audit"; }
leave() { umount --lazy "$(log_of 3)" 2>/dev/null; }

cluster up --disks 1 --size 256M --memory >/dev/null
sp-token create alice --role volumes --output "$dir/alice" >/dev/null
sp-token create bob --role viewer --output "$dir/bob" >/dev/null
as() { SP_TOKEN_FILE=$dir/$1 "${@:2}"; }

echo "one record for each change, by name and by id"
as alice sp-volume create old --size 4M --template demo >/dev/null
id=$(sp-volume list --json | jq -r '.[0].globalId')
as alice sp-volume rename old new >/dev/null
sp-volume create old --size 4M --template demo >/dev/null
exits_with 8 as bob sp-volume delete new --yes
as alice sp-volume delete new --yes >/dev/null
story='map([.token, .call, .outcome] | join(" ")) == ["alice VolumeCreate ok", "alice VolumeUpdate ok", "bob VolumeDelete forbidden", "alice VolumeDelete ok"]'
wait_for 'has "$story" --volume "~$id"'
has 'map(.token) == ["alice", "alice", "first"]' --volume old || fail "a name does not select both volumes that had it"
has 'length == 1 and (.[0].source | startswith("127."))' --refused --token bob || fail "the refusal is not listed"
has 'length == 0' --until 1h || fail "--until lists later records"
exits_with 8 as alice sp-audit
exits_with 2 sp-audit --since 2026-02-30

echo "commands of nodes are recorded, and secrets are not"
sp-volume export old "$dir/image" >/dev/null
wait_for 'has "any(.service // \"\" | startswith(\"client\"))"'
wait_for 'has "map(.service) | unique | length == 3" --call EnrolKey'
echo MARKED-secret >"$dir/secret"
chmod 600 "$dir/secret"
sp-target add-host iqn.2026-01.org.example:a --user u --secret-file "$dir/secret" >/dev/null
sp-kv create b >/dev/null
sp-kv set b k MARKED-value >/dev/null
exits_with 3 sp-volume delete "$(cat "$dir/alice")" --yes
wait_for 'has "length == 3" --raw --call SetBucket'

echo "a flood of wrong tokens takes a few lines"
api=$(sp-audit --show-config | awk '/^api_port/ && !seen++ { print $3 }')
curl -s --noproxy '*' -H 'Authorization: Storpool v1:MARKED-guess' "http://127.0.0.1:$api/ctrl/1.0/VolumesList?[1-200]" >/dev/null
wait_for 'has "length >= 1 and length <= 3" --refused --call VolumesList'
exits_with 1 grep -r -e MARKED -e "$(cat "$dir/alice")" -e "$(cat "$dir/cluster/token")" "$dir"/cluster/state*/audit "$dir/cluster/log"

echo "a full file system stops no change, and is reported"
cluster stop 3 >/dev/null
cp -a "$(log_of 3)" "$dir/kept"
mount -t tmpfs -o size=256k audit "$(log_of 3)"
cp -a "$dir/kept/." "$(log_of 3)"
exits_with 1 cp /dev/zero "$(log_of 3)/filler"
truncate -s -8K "$(log_of 3)/filler" # less than the reserve for the beacon
cluster start 3 >/dev/null
for n in $(seq 12); do sp-kv set b k "$n" >/dev/null; done
wait_for '[[ $(status_text) == *"sp-beacon on node 3 cannot write its audit log"*"leave free space"*"No space"* ]]'
rm "$(log_of 3)/filler"
wait_for '[[ $(status_text) != *"audit log"* ]]'
has 'length == 13' --raw --call SetBucket --dir "$(log_of 3)" || fail "records are missing, or the restart has repeated some"
sp-audit verify >/dev/null

echo "the death of the node that took the requests loses no change"
dead=$(sp-audit --json --token bob | jq '.[0].node')
cluster kill "$dead" >/dev/null
has 'map(select(.outcome == "ok").call) == ["VolumeCreate", "VolumeUpdate", "VolumeDelete"] and all(.source)' --token alice --timeout 1s 2>"$dir/said.log" ||
  fail "changes were lost with node $dead"
grep -q "node $dead is left out" "$dir/said.log" || fail "the missing node is not named"

echo "files are read without a cluster, and damage is found"
cluster kill all >/dev/null
SP_CONFIG=$dir/none has "$story" --volume "~$id" --dir "$(log_of 1)" --dir "$(log_of 2)" --dir "$(log_of 3)" || fail "the files tell another story"
file=$(echo "$(log_of 2)"/beacon-changes.*.jsonl)
hash=$(tail -n 1 "$file" | sed 's/,"hash".*//' | tr -d '\n' | sha256sum | cut -c1-64)
exits_with 0 sp-audit verify --dir "$(log_of 2)" --expect "$hash"
sed -i '$d' "$file"
exits_with 9 sp-audit verify --dir "$(log_of 2)" --expect "$hash"
sed -i 's/"token":"alice"/"token":"bob"/' "$file"
exits_with 9 sp-audit verify --dir "$(log_of 2)"
exits_with 3 sp-audit --dir "$dir"
