#!/usr/bin/env bash
# system_test.sh: three clusters, all named "demo", form a system (sp-system(7)). Calls are passed on with the limits of their token. Keys are rotated. A member
# hangs, loses its active management service, leaves, comes back, is killed and is forgotten.
# shellcheck disable=SC2016 # wait_for evaluates its argument
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
build=$(cd "$root" && cd "${BUILD:-build}" && pwd)
export PATH=$build/bin:$PATH SP_NODE=1 no_proxy='*'
dir=$(mktemp -d "${TMPDIR:-/tmp}/sp-system.XXXXXX")
port=${SP_TEST_PORT:-$((20000 + RANDOM % 12000))}
declare -A ports=([a]=$port [b]=$((port + 100)) [c]=$((port + 200)))
cluster() { "$root/examples/local-cluster.sh" "${@:2}" --dir "$dir/$1" --port-base "${ports[$1]}" --devices "$dir/dev-$1"; }
a() { SP_CONFIG=$dir/a/sp.toml "$@"; }
b() { SP_CONFIG=$dir/b/sp.toml "$@"; }
c() { SP_CONFIG=$dir/c/sp.toml "$@"; }
as() { SP_TOKEN_FILE=$dir/$1 a "${@:2}"; }
# shellcheck source=tests/system/helpers.sh
. "$root/tests/system/helpers.sh"
wait_for() { wait_looks "$1" 200 0.1 quietly; }
column() { "${@:2}" --format=tsv --no-header | cut -f"$1" | xargs; }
members() { column 1,2 "$1" sp-system list; }
# Like the commands, it repeats a call while its own cluster cannot answer.
api() {
  local answer
  for _ in $(seq 100); do
    answer=$(curl -sS -H "Authorization: Storpool v1:$(cat "$dir/a/token")" "${@:2}" "http://127.0.0.1:$((port + 1))/ctrl/1.0/$1")
    [[ $answer =~ ^\{\"error\":\{\"name\":\"(noQuorum|tryAgain|notActive)\" ]] || break
    sleep 0.1
  done
  echo "$answer"
}
cleanup() {
  status=$?
  set +e
  [ "$status" -eq 0 ] || tail -n 8 "$dir"/*/log/mgmt*.log >&2
  [ -z "${stopped:-}" ] || kill -CONT "$stopped"
  for which in a b c; do cluster "$which" down >/dev/null 2>&1 & done
  wait
  rm -rf "$dir"
  exit "$status"
}
trap cleanup EXIT

starting=()
for shape in a:1 b:2 c:1; do
  cluster "${shape%:*}" up --nodes "${shape#*:}" --disks 1 --size 256M >/dev/null &
  starting+=($!)
done
for pid in "${starting[@]}"; do wait "$pid"; done
for which in a b c; do wait_for "$which sp-node keys --json | jq -e 'all(.state == \"enrolled\")' && $which sp-system card"; done
b sp-volume create old --size 4M --template demo

b sp-status --acknowledge SINGLE-POINT --for 1d >/dev/null # two servers without a witness

echo "== join"
refused 3 'passes no calls on' a sp-volume list --in b
b sp-system card >"$dir/card"
refused 1 '--as NAME' a sp-system add "$dir/card"
refused 2 'of this cluster' b sp-system add "$dir/card"
refused 2 'is empty' a sp-system add /dev/null
refused 2 'stands for any member' a sp-system add "$dir/card" --as any
a sp-system add "$dir/card" --as b --dry-run
same "$(members a)" ""
a sp-system add "$dir/card" --as b >"$dir/invitation"
same "$(members a)" "b joining demo active"
refused 5 'not for this cluster' c sp-system join "$dir/invitation"
b sp-system join "$dir/invitation"
c sp-system card | b sp-system add - --as c | tee "$dir/invitation" | c sp-system join -
for which in a b c; do wait_for '[ "$(column 1-3 "$which" sp-system list)" = "b active ok c active ok demo active ok" ]'; done
a sp-system list
wait_for '[[ $(a sp-status) == *"member      b: ok, 2 of 2 nodes up"* ]]'

echo "== calls"
a sp-volume create new --size 4M --template demo --in b
same "$(column 1 b sp-volume list)" "old new"
same "$(column 1 c sp-volume list --in b)" "old new"
same "$(column 1 a sp-volume list --in demo)" ""
same "$(column 1 a sp-volume list)" "old new"
refused 2 'does not work with --in' a sp-volume import "$dir/card" image --template demo --in b
refused 2 'no name for a member' a sp-volume list --in ''
same "$(api AllClusters/VolumesList | jq -r '[.data.clusters[] | "\(.clusterName)=\(.response.data | length)"] | sort | join(" ")')" "b=2 c=0 demo=0"
same "$(api ClustersList | jq '.data.clusters | length')" 3
a sp-token create watcher --role viewer --output "$dir/watcher"
same "$(column 1 as watcher sp-volume list --in b)" "old new"
refused 8 'watcher@demo' as watcher sp-volume delete old --yes --in b
a sp-tenant create acme
a sp-token create acme --role volumes --tenant acme --output "$dir/acme"
refused 8 "tenant 'acme'" as acme sp-volume list --in b
a sp-tenant create acme --in b
as acme sp-volume create mine --size 4M --template demo --in b
same "$(column 1 as acme sp-volume list --in b)" mine
# All that a member states is public. Without the key of its node, it admits nobody.
claim=$(jq -cj '.members | INDEX(.name) | {cluster: .b.id, membership: .b.membership, yourMembership: .demo.membership, role: "admin"}' "$dir/invitation" | od -An -v -tx1 | tr -d ' \n')
same "$(api VolumesList -H "Sp-Member: $claim" | jq -r .error.descr)" "it does not know the key of the node that asks"
wait_for 'a sp-audit --json | grep -q b/VolumeCreate'
wait_for 'b sp-audit --json | grep -q acme@demo'

echo "== a report covers all members, or names those that it leaves out"
refused 1 "member 'b' leaves open" a sp-security check
for report in 'token list' 'tenant list' 'volume deleted' 'encrypt status' audit; do
  read -ra words <<<"sp-$report"
  refused 0 "leaves out members 'b', 'c'" a "${words[@]}"
  same "$(a "${words[@]}" 2>&1 >/dev/null)" ""
  a "${words[@]}" --json 2>&1 | jq . >/dev/null
done

echo "== new keys, TLS only, and a new active service"
b sp-security require api
keys_of_b() { b sp-system card | jq -r .publicKeys | xargs -n1 | sort; }
keys=$(keys_of_b)
for node in 1 2; do a sp-node rotate-key "$node" --in b & done
until [ "$(comm -12 <(echo "$keys") <(keys_of_b))" = "" ]; do
  a sp-volume list --in b >/dev/null
  b sp-volume list --in c >/dev/null
done
wait
cluster b kill "$(b sp-status --json | jq .cluster.activeMgmt)" --only mgmt
wait_for '[ "$(column 1 a sp-volume list --in b)" = "old new mine" ]'

echo "== a member hangs"
stopped=$(cat "$dir/c/run/mgmt1.pid")
kill -STOP "$stopped"
for i in $(seq 70); do api RemoteCommand/c/VolumesList >"$dir/answer$i" & done
same "$(column 1 a sp-volume list --in b --timeout 3s)" "old new mine"
wait
same "$(cat "$dir"/answer* | jq -r .error.name | sort -u | xargs)" "clusterUnreachable tooManyRequests"
refused 7 "cluster 'c' is unreachable" timeout 3 env SP_CONFIG="$dir/a/sp.toml" sp-volume list --in c
refused 4 MEMBER-UNREACHABLE a sp-status
same "$(api AllClusters/VolumesList | jq -r '.data.clusters[].error.name // empty')" clusterUnreachable
refused 7 'only while all answer' a sp-system leave b
refused 0 "warning: 'c' does not answer" a sp-system forget b --force --dry-run
kill -CONT "$stopped"
stopped=''
for which in a b c; do wait_for '[ "$(members "$which")" = "b active c active demo active" ]'; done

echo "== leave, and come back"
c sp-system leave c
same "$(members c)" ""
refused 3 'passes no calls on' c sp-volume list --in b
refused 5 'used the invitation' c sp-system join "$dir/invitation"
wait_for '[ "$(members a)" = "b active demo active" ]'
c sp-system card | a sp-system add - --as c | c sp-system join -

echo "== the recorder is killed, and forgotten"
refused 5 --force b sp-system forget demo demo
cluster a kill all
wait_for '[ "$(members b)" = "b active c active demo unreachable" ]'
b sp-system forget demo demo
wait_for '[ "$(members c)" = "b active c active" ]'
cluster a start all
wait_for '[ "$(a sp-system list --json)" = "[]" ]'
a sp-system card >"$dir/card"
refused 5 'never comes back' c sp-system add "$dir/card"
same "$(column 1 c sp-volume list --in b)" "old new mine"
echo "system_test: passed"
