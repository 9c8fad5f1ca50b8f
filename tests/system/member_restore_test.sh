#!/usr/bin/env bash
# member_restore_test.sh: what sp-system(7) tells an administrator to do when a member has gone back in time: to before it joined, or to keys that the others
# have dropped. Then a member is forgotten while another one is down. Needs root and a FUSE device.
# shellcheck disable=SC1091,SC2016,SC2154 # what members.sh sets and evaluates
set -euo pipefail
. "$(dirname "$0")/members.sh"

states() { column 1,2 at "$1" sp-system list; }
all_are_active() { for i in "$@"; do wait_for "at $i sp-system list --json | jq -e 'length == $# and all(.state == \"active\")'"; done; }
back_up() { # member
  cluster "$1" stop all
  rm -rf "$dir/backup"
  mkdir "$dir/backup"
  cp -a --sparse=always "$dir/$1"/{disks,state1} "$dir/backup"
  cluster "$1" start all
}
restore() { # member, disks or state1...
  local part
  cluster "$1" stop all
  for part in "${@:2}"; do
    rm -rf "${dir:?}/$1/$part"
    cp -a --sparse=always "$dir/backup/$part" "$dir/$1"
  done
}

make_members 3 --nodes 1 --disks 1 --size 256M
head -c 1M /dev/urandom >"$dir/image"
for volume in stays moves; do at 1 sp-volume import "$volume" "$dir/image" --template demo >/dev/null; done

echo "== a member is rebuilt from a state that was saved before it joined"
at 1 sp-state save "$dir/saved"
back_up 1
wait_for 'at 1 sp-system card'
join_member 1
all_are_active 0 1
at 1 sp-volume move moves --to demo --wait >/dev/null
wait_for '[ "$(at 0 sp-volume moving --json)" = "[]" ]'
restore 1 disks
rm "$dir"/1/state1/{beacon.*,keys/trust}
(umask 077 && openssl rand -hex 32 >"$dir/1/key")
at 1 sp-state rebuild --from "$dir/saved" --from "$dir/1/disks" --plan "$dir/plan" >"$dir/rebuild.log"
at 1 sp-state apply "$dir/plan" --yes >/dev/null
cluster 1 start all
wait_for 'at 1 sp-system card'
same "$(states 1)" ""
wait_for '[ "$(states 0)" = "demo active m1 unreachable" ]'
at 1 sp-system card | at 0 sp-system add - | at 1 sp-system join -
all_are_active 0 1
wait_for '[ "$(at 1 sp-volume list --json | jq -r ".[] | .name, .member" | xargs -n 2 | sort | xargs)" = "moves demo stays m1" ]'
at 1 sp-snap list --json | jq -e 'any(.tags.salvaged == "outdated")' >/dev/null || fail "the outdated volume is not kept"
at 1 sp-volume move stays --to demo --wait >/dev/null
for volume in stays moves; do at 0 sp-volume export "$volume" | cmp - "$dir/image"; done

echo "== a member is restored with a key that the other one has dropped"
wait_for '[ "$(at 0 sp-volume moving --json)" = "[]" ]'
back_up 1
wait_for 'at 1 sp-system card'
for _ in 1 2 3 4 5; do
  at 1 sp-node rotate-key 1 >/dev/null
  wait_for 'at 0 sp-volume list --in m1'
done
version=$(at 1 sp-system card | jq .version)
restore 1 disks state1
cluster 1 start all
wait_for '[ "$(states 0), $(states 1)" = "demo active m1 unreachable, demo unreachable m1 active" ]'
[ "$(at 1 sp-system card | jq .version)" -lt "$version" ] || fail "the card is not an older one"
at 1 sp-system card | refused 0 "renewed the addresses and keys of member 'm1'" at 0 sp-system add -
all_are_active 0 1
at 1 sp-volume move moves --to m1 --wait >/dev/null
at 1 sp-volume export moves | cmp - "$dir/image"

echo "== a member is forgotten while another one is down"
wait_for '[ "$(at 0 sp-volume moving --json)" = "[]" ]'
join_member 2
all_are_active 0 1 2
for i in 1 2; do cluster "$i" kill all; done
wait_for '[ "$(states 0)" = "demo active m1 unreachable m2 unreachable" ]'
refused 0 "warning: 'm1' does not answer" at 0 sp-system forget m2 m2
refused 7 "m1" at 0 sp-volume create new --size 4M --template demo
at 0 sp-volume create new --size 4M --template demo --in demo >/dev/null
cluster 1 start all
all_are_active 0 1
wait_for 'at 0 sp-volume create newer --size 4M --template demo'
at 0 sp-volume resize moves 8M >/dev/null
echo "member_restore_test: passed"
