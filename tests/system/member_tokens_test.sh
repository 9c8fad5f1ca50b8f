#!/usr/bin/env bash
# member_tokens_test.sh: a token of the role host follows its volumes to another member and back, and gains nothing there.
# Needs root and a FUSE device.
# shellcheck disable=SC1091,SC2016,SC2154 # what members.sh sets and evaluates
set -euo pipefail
. "$(dirname "$0")/members.sh"
as() { SP_TOKEN_FILE=$dir/$1.token at 0 "${@:2}"; }
token() { at 0 sp-token create "$1" --role host --host 1 --output "$dir/$1.token" "${@:2}" >/dev/null; }
seen_by() { as "$1" sp-volume list --json | jq -r '.[].name' | sort | xargs; }
move() { at 0 sp-volume move "$1" --to "$2" --wait >/dev/null; }
post() { # token, call, JSON. Prints "ok", or the name of the error.
  curl -s --noproxy '*' -H "Authorization: Storpool v1:$(cat "$dir/$1.token")" -d "$3" "http://$api/ctrl/1.0/$2" | jq -r '.error.name // "ok"'
}

make_members 2 --nodes 1 --disks 1 --size 256M
join_member 1
api=$(at 0 sp-system card | jq -r '.addresses | split(" ")[0]')
make_host 0 1 --id 2048
for member in 0 1; do at $member sp-tenant create acme >/dev/null; done
for name in data given; do at 0 sp-volume create $name --size 4M --template demo >/dev/null; done
at 1 sp-volume create secret --size 4M --template demo >/dev/null
token listed --volumes data,given
token bare
token tenant --tenant acme

echo "== the list of a token follows a move"
for name in data given; do move $name m1; done
as listed sp-volume show data >/dev/null
same "$(seen_by listed)" "data given"
same "$(seen_by bare)$(seen_by tenant)" ""
as listed sp-attach data >/dev/null
same "$(as listed sp-attach --list --json | jq -r '.[].volume')" data

echo "== a token without a list only detaches what its node has"
same "$(seen_by bare)" data
same "$(post bare MultiCluster/VolumesReassign '[{"volume":"data","rw":[1]}]')" forbidden
as bare sp-attach data --detach >/dev/null
refused 3 "does not exist" as bare sp-volume show data

echo "== node 1 of the other member is another node"
for name in secret data; do at 1 sp-attach $name >/dev/null; done
refused 3 "does not exist" as listed sp-volume show secret
refused 3 "does not exist" as listed sp-volume show secret --in m1
same "$(post listed RemoteCommand/m1/VolumesReassign '[{"volume":"data","detach":[1]}]')" forbidden
for wish in '"detach":"all"' '"rw":[2048]' '"rw":[1],"force":true' '"rw":[1],"onRemoteAttached":"detachForce"'; do
  same "$wish $(post listed MultiCluster/VolumesReassign "[{\"volume\":\"data\",$wish}]")" "$wish forbidden"
done
same "$(post listed RemoteCommand/m1/VolumeDelete/given '{}')" forbidden
refused 8 "may only show" as listed sp-disk list --in m1
at 1 sp-attach data --detach >/dev/null

echo "== a volume that goes to a tenant leaves the list, also after its return"
at 1 sp-tenant assign acme given >/dev/null
same "$(seen_by listed), $(seen_by tenant)" "data, given"
for name in data given; do move $name demo; done
same "$(seen_by listed), $(seen_by tenant)" "data, given"

echo "== an administrator names a volume of another member, and takes it away"
at 0 sp-token update listed --volumes data,secret >/dev/null
same "$(seen_by listed)" "data secret"
at 0 sp-token update listed --volumes data >/dev/null
same "$(seen_by listed)" data

echo "== the next customer with the name of a tenant reaches nothing that it has left in another member"
move given m1
at 0 sp-token revoke tenant --yes >/dev/null
refused 5 "still has 'given' in member 'm1'" at 0 sp-tenant delete acme --yes
at 0 sp-tenant delete acme --yes --force >/dev/null
at 0 sp-tenant create acme >/dev/null 2>&1
at 0 sp-token create next --role volumes --tenant acme --output "$dir/next.token" >/dev/null
token next-host --tenant acme
same "$(seen_by next)$(seen_by next-host)" ""
refused 3 "does not exist" as next sp-volume delete given given
refused 8 "another customer" as next sp-volume delete given given --in m1
refused 5 "another customer" move given demo
at 0 sp-tenant update acme --generation 0 >/dev/null
same "$(seen_by next)" given

echo "== a bill keeps the next tenant of a name apart"
for words in "create shop" "delete shop shop" "create shop" "assign shop data"; do at 0 xargs sp-tenant <<<"$words" >/dev/null; done
at 0 sp-token create bills --role viewer --output "$dir/bills.token" >/dev/null
figures=$(curl -s --noproxy '*' -H "Authorization: Storpool v1:$(cat "$dir/bills.token")" "http://$api/ctrl/1.0/SpSpaceFigures")
same "$(jq -r '.data.volumes[] | select(.name == "data").tenant' <<<"$figures")" shop/1
