#!/usr/bin/env bash
# namesakes_test.sh: commands act on the right volume, or say why not, when two members have one name or a member is down.
# Needs root and a FUSE device.
# shellcheck disable=SC1091,SC2016,SC2154 # what members.sh sets and evaluates
set -euo pipefail
. "$(dirname "$0")/members.sh"
create() { at "$1" sp-volume create "$2" --size "$3" --template demo --in "$(name_of "$1")" --json | jq -r .globalId; }
size_of() { echo $(($(blockdev --getsize64 "$dir/dev0/$1") >> 20))M; }
owners_attached() { at 0 sp-attach --list --json | jq -r '.[].member' | sort | xargs; }
says() { refused 0 "$@"; }

make_members 3 --nodes 1 --disks 1 --size 256M
for member in 1 2; do join_member $member; done
create 0 web 4M >/dev/null
theirs=$(create 1 web 8M)
single=$(create 1 single 4M)
for member in 0 1; do wait_for "at $member sp-system names | grep -w web"; done
head -c 1M /dev/urandom >"$dir/image"

echo "== a host has the volume of another member"
at 0 sp-attach "~$theirs" >/dev/null
same "$(size_of web)" 8M
refused 3 "~$theirs" at 0 sp-attach web --detach
says "-byid/$single" at 0 sp-attach single --libvirt vda --device
[[ $(at 0 sp-node check-stop 1 2>&1) == *"volumes of member 'm1'"* ]] || fail "check-stop does not name the member"

echo "== the name of a device means the volume of the own cluster"
at 0 sp-attach web >/dev/null
same "$(size_of web) $(size_of "$theirs")" "4M 8M"

echo "== the advice of a refusal detaches the volume that was meant"
said=$(at 0 sp-volume delete "~$theirs" --yes 2>&1) && fail "an attached volume was deleted"
at 0 bash -c "${said##*first: }" >/dev/null
same "$(owners_attached)" demo
at 0 sp-attach web --detach >/dev/null

echo "== a third member changes nothing by that name"
refused 1 "exists already" at 2 sp-volume import web "$dir/image" --template demo
refused 5 "exists in" at 2 sp-volume rebase web
at 0 sp-volume delete web web --now >/dev/null
refused 5 "seen in another member too" at 2 sp-volume rebase web
refused 5 "seen in another member too" at 2 sp-volume move web --template demo

echo "== a creation in any member can be repeated"
for _ in 1 2; do at 0 sp-volume create spread --size 4M --template demo --in any --exist-ok; done

echo "== a member is down"
at 2 sp-volume create hidden --size 4M --template demo >/dev/null
at 1 sp-attach single >/dev/null
create 0 lent 4M >/dev/null
at 2 sp-attach lent >/dev/null
cluster 2 kill all >/dev/null
refused 3 "but to 1 of member" at 0 sp-attach single --detach --force --client 1
refused 7 "lacks the volumes of other members" at 0 sp-attach --list
refused 5 "is attached at client" at 0 sp-volume delete single --dry-run
guest=$(at 0 sp-attach --list --in demo --json | jq '.[0].client')
says "lent detached" at 0 sp-attach lent --detach --force --client "$guest"
says "another member may have" at 0 sp-volume import hidden "$dir/image" --template demo
echo "namesakes_test: passed"
