#!/usr/bin/env bash
# OLD=FOLDER upgrade_moves.sh: moves across an upgrade, and a system with members of two versions. FOLDER has the programs of the previous release, or has them in bin.
#
# The old programs begin moves to a template and between two members, and copy a part. The moves must end with the right content after both members are upgraded,
# and after only one is. Members of both versions then route calls and move a volume in both directions. The feature level stays that of the old programs.
# shellcheck disable=SC1091,SC2016,SC2154 # what members.sh sets and evaluates
set -euo pipefail
: "${OLD:?name the folder of the programs of an earlier release: OLD=FOLDER}"
. "$(dirname "$0")/members.sh"
for program in sp-{system,node,volume,snap,attach}; do [ -x "$old_programs/$program" ] || fail "OLD: there is no $program in $old_programs"; done
[ "$("$old_programs/sp-mgmt" --version)" != "$(sp-mgmt --version)" ] || fail "the programs of OLD have this version: name those of an earlier release"
new_programs=$build/bin
programs=("$old_programs" "$old_programs")
attacher=''
leave() { [ -z "$attacher" ] || kill "$attacher"; }

# With the commands of that member's version.
on() { PATH=${programs[$1]}:$PATH at "$@"; }
moves() { on "$1" sp-volume moving --json; }
row() { on "$1" sp-volume list --json | jq -r --arg name "$2" ".[] | select(.name == \$name) | $3"; } # member, volume, filter
ids() { { on "$1" sp-volume list --json && on "$1" sp-snap list --json; } | jq -r '.[] | "\(.name)=\(.globalId)"' | sort | xargs; }

restart_with() { # folder of programs, member...
  local member
  for member in "${@:2}"; do cluster "$member" stop all; done
  for member in "${@:2}"; do
    programs[member]=$1
    PATH=$1:$PATH cluster "$member" start all >/dev/null
  done
  wait_for 'moves 0 && moves 1'
  for member in "${@:2}"; do
    [ "/proc/$(cat "$dir/$member/run/mgmt1.pid")/exe" -ef "$1/sp-mgmt" ] || fail "member $member does not run the programs of $1"
  done
}

# The file $dir/VOLUME has what the volume must have.
create() { # member, volume
  head -c 32M /dev/urandom | tee "$dir/$2@first" >"$dir/$2"
  on "$1" sp-volume import "$2" "$dir/$2" --template demo --raw >/dev/null
  on "$1" sp-snap create "$2@first" >/dev/null
}
overwrite_ends() { # member, volume
  local target url="nbd+unix:///$2?socket=$dir/nbd"
  SP_CONFIG=$dir/$1/sp.toml SP_NODE=1 "${programs[$1]}/sp-attach" "$2" --socket "$dir/nbd" >>"$dir/attach.log" 2>&1 &
  attacher=$!
  wait_for "qemu-img info '$url'"
  for target in "$url" "$dir/$2"; do qemu-io -f raw -c 'write -P 7 0 64k' -c 'write -z 64k 64k' -c 'write -P 9 31M 64k' "$target" >/dev/null; done
  kill "$attacher"
  wait "$attacher" || true
  attacher=''
}
check_content() { # member, volume
  local name
  for name in "$2" "$2@first"; do on "$1" sp-volume export "$name" | cmp - "$dir/$name" || fail "$name has another content"; done
}

moves_survive_upgrade() { # prefix of the volumes, members to upgrade...
  local before
  create 0 "$1-local"
  create 0 "$1-out"
  create 1 "$1-in"
  before=$(ids 0)
  on 0 sp-volume move "$1-local" --template second --bandwidth 1M >/dev/null
  on 0 sp-volume move "$1-out" --to m1 --bandwidth 1M >/dev/null
  on 1 sp-volume move "$1-in" --to demo --bandwidth 1M >/dev/null
  wait_for 'moves 0 | jq -e "map(select(.copied > 0 and .copied < .size)) | length == 3"'
  overwrite_ends 0 "$1-local"
  overwrite_ends 0 "$1-out"
  overwrite_ends 1 "$1-in"
  restart_with "$new_programs" "${@:2}"
  [ "$(moves 0 | jq length)" = 3 ] || fail "a move has ended before the new programs could continue it: $(moves 0)"
  wait_for '[ "$(moves 0)" = "[]" ]'
  same "$(row 0 "$1-local" .templateName) $(row 0 "$1-out" .member) $(row 0 "$1-in" .member)" "second m1 demo"
  check_content 0 "$1-local"
  check_content 1 "$1-out"
  check_content 0 "$1-in"
  wait_for "[ \"\$(ids 0)\" = '$before' ]"
}

routes_calls() { # member that is asked, member that has the volume, volume
  on "$1" sp-snap create "$3@routed" >/dev/null
  on "$1" sp-volume create clone --snapshot "$3@routed" >/dev/null
  on "$1" sp-volume rename clone renamed >/dev/null
  on "$1" sp-volume update renamed --tag by="$1" >/dev/null
  same "$(row "$2" renamed '.member + " " + .tags.by')" "$(name_of "$2") $1"
  on "$2" sp-volume export renamed | cmp - "$dir/$3"
  on "$1" sp-volume delete renamed renamed --now >/dev/null
  same "$(row "$2" renamed .name)" ""
  refused 3 "renamed" on "$1" sp-snap create renamed@none
  refused 1 "exists already in '$(name_of "$2")'" on "$1" sp-volume create "$3" --size 1M --template demo
  refused 5 "no template 'none'" on "$1" sp-volume move "$3" --to "$(name_of "$1")" --template none
}

# With old_programs, make_members would upgrade a member and raise its level.
old_programs='' PATH=${programs[0]}:$PATH make_members 2 --nodes 1 --disks 1 --size 2G
PATH=$old_programs:$PATH join_member 1
on 0 sp-template create second --place-all demo --copies 1 >/dev/null

echo "== both members are upgraded during the moves"
moves_survive_upgrade both 0 1

echo "== one member is upgraded during the moves"
restart_with "$old_programs" 0 1
moves_survive_upgrade one 0

echo "== members of both versions route calls"
routes_calls 0 1 one-out
routes_calls 1 0 one-in

echo "== and move a volume in both directions"
before=$(ids 0)
for asked in 0 1; do
  for to in 1 0; do
    on "$asked" sp-volume move one-in --to "$(name_of "$to")" --wait >/dev/null
    wait_for '[ "$(moves 0)" = "[]" ]'
    same "$(row "$asked" one-in .member)" "$(name_of "$to")"
    check_content "$to" one-in
  done
done
same "$(ids 1)" "$before"
echo "upgrade_moves: passed"
