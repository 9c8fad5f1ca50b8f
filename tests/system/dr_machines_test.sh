#!/usr/bin/env bash
# dr_machines_test.sh: how sp-dr calls a `vm` hook, between two clusters of real processes: in parallel, not for machines that were off, and after a trial at the
# destination. Needs root and a FUSE device.
# shellcheck disable=SC1091,SC2154 # what two_sites.sh sets
set -euo pipefail
. "$(dirname "$0")/two_sites.sh"
cd "$dir"
here() { "$@"; }
state() { "$1" sp-dr show shop --json | jq -r .state; }
running() { find "$1/on" -type f -printf '%f\n' | sort | xargs; }
called() { grep -c "^$1" calls || true; }

# A machine runs while SITE/on has a file of its name. SITE/fails-ACTION-NAME makes a call fail. With the file `meet`, a call ends only when its whole group has come.
cat >hook <<END
#!/usr/bin/env bash
# sp-dr-hook: 2
# sp-dr-at-once: 2
set -e
cd "$dir"
END
cat >>hook <<'END'
site=$(dirname "$SP_CONFIG") name=${4%-drtest}
echo "$1 $name $SP_DR_WAS" >>calls
[ ! -e "$site/fails-$1-$name" ]
if [ -e meet ] && [[ $1 = start || $1 = stop ]]; then
  touch "meet/$1.$SP_DR_GROUP.$name"
  until [ "$(find meet -name "$1.$SP_DR_GROUP.*" | wc -l)" = 2 ]; do sleep 0.05; done
fi
case $1 in
  start)
    [[ ! $SP_DR_WAS =~ off|detached ]] || exit 90
    sp-attach "$4" >/dev/null
    touch "$site/on/$name"
    ;;
  check) [ -e "$site/on/$name" ] || exit 90 ;;
  stop)
    rm -f "$site/on/$name"
    sp-attach --detach "$4" >/dev/null
    ;;
esac
END
install_hook() { install hook here/dr/vm && install hook there/dr/vm; }
set_plan() { # more lines
  local site
  for site in here there; do
    printf '%s\n' '[plan:shop]' 'sites = berlin rome' 'group.db = volume:db1 volume:db2' 'group.web = volume:web1 volume:web2' 'vm = vm' 'hook-timeout = 1m' "$@" |
      $site sp-dr set shop - >/dev/null
  done
}
by_hand() { SP_DR_WAS='' "$1" "$1/dr/vm" "$2" real - "$3"; } # site, action, name
all='db1 db2 web1 web2' but_db2='db1 web1 web2'

mkdir {here,there}/{dr,on}
install_hook
set_plan
for name in $all; do
  sp-volume create "$name" --template demo --size 4M --tag vc-policy=gold >/dev/null
  by_hand here start "$name"
done
sp-vcctl run >/dev/null
sp-replicate run >/dev/null
printf '[plan:p]\nsites = berlin rome\ngroup.g = vmid=1\nat-once = 0\n' | expect 2 sp-dr set p -
says at-once

echo "== the machines of a group start and stop together if the hook says so, and else one by one"
mkdir meet
: >calls
expect 0 there sp-dr test shop
same "$(cut -d' ' -f1,2 calls | tr -d 12 | uniq | xargs)" "start db check db start web check web stop web stop db" "the order of the groups"
rm -r meet
is_serial() {
  : >calls
  expect 0 there sp-dr test shop
  same "$(grep ^stop calls | cut -d' ' -f2 | xargs)" "$(grep ^start calls | cut -d' ' -f2 | tac | xargs)" "the order of serial calls"
}
set_plan 'at-once = 1'
is_serial
set_plan
sed -i /sp-dr-at-once/d there/dr/vm
is_serial
install_hook

echo "== a call that fails ends no other one"
touch there/fails-start-db1
expect 1 there sp-dr test shop --keep
says "group web waits for that"
same "$(running there)" db2 "beside a machine that does not start"
expect 1 there sp-dr test shop --keep --partial
same "$(running there)" "db2 web1 web2" "with --partial"
mv there/fails-start-db1 there/fails-stop-web1
expect 1 there sp-dr test shop --end
same "$(running there)" web1 "beside a machine that does not stop"
rm there/fails-stop-web1

echo "== a switch stops nothing while the hook at the destination is known to fail"
is_refused() {
  : >calls
  expect 5 sp-dr switch shop --to rome --yes
  says "$1"
  same "$(state here) $(called stop)" "running 0" "after a refusal"
}
expect 4 there sp-dr check shop
expect 0 sp-dr switch shop --to rome --dry-run
says "the last test has failed"
expect 0 there sp-dr test shop
chmod -x there/dr/vm
is_refused "chmod +x"
chmod +x there/dr/vm

echo "== a hook that does not declare its interface is refused early, and not in a test"
sed -i /sp-dr-hook/d there/dr/vm
printf '%s\n' '[plan:p]' 'sites = berlin rome' 'group.g = vmid=1' 'vm = vm' | expect 2 there sp-dr set p -
says "sp-dr-hook: 2"
expect 4 there sp-dr check shop
[[ $(there sp-dr check shop 2>&1) = *"sp-dr-hook: 2"* ]] || fail "the check does not name the fault of the hook"
is_refused "sp-dr-hook: 2"
expect 0 there sp-dr test shop
install_hook

echo "== a switch does not start what was off"
by_hand here stop db2
touch here/fails-check-web1 # it is attached, so it may only be ill
expect 0 there sp-dr check shop
expect 0 sp-dr switch shop --to rome --yes
expect 0 there sp-dr switch shop --to rome --yes
says "was off, and stays off"
same "$(running here), $(running there), $(state there)" ", $but_db2, running" "after a switch"
rm here/fails-check-web1

echo "== the hook is tried at the destination"
expect 5 there sp-dr switch shop --yes
says "run 'sp-dr check shop' there"
touch here/fails-ready-web2
expect 1 sp-dr switch shop --yes
says "could not start here"
: >calls
expect 5 there sp-dr switch shop --yes
says "ready real"
same "$(state there) $(called stop)" "running 0" "after a trial that has failed"
rm here/fails-ready-web2
expect 4 sp-dr switch shop --yes

echo "== what a switch has stopped is not taken for off: after --abort, and when it is repeated"
touch there/fails-stop-db1
expect 1 there sp-dr switch shop --yes
same "$(running there)" db1 "when a machine does not stop"
expect 0 there sp-dr switch shop --abort --yes
same "$(running there)" "$but_db2" "after --abort"
expect 1 there sp-dr switch shop --yes
rm there/fails-stop-db1
expect 0 there sp-dr switch shop --yes
: >calls
expect 0 sp-dr switch shop --yes
same "$(running here), $(called 'start db2 off'), $(called 'check db2')" "$but_db2, 1, 0" "after the return"
same "$(sp-volume list --json | jq '[.[].tags | keys[] | select(endswith("-was"))] | length')" 0 "tags that are left"

echo "== a test and a failover follow what the site has said last"
by_hand here start db2
by_hand here stop web2
sp-replicate run >/dev/null
expect 0 there sp-dr test shop --keep
same "$(running there)" "db1 db2 web1" "in a test"
expect 0 there sp-dr test shop --keep --all
same "$(running there)" "$all" "in a test of all"
expect 0 there sp-dr test shop --end
# The site is lost in the middle of a switch.
expect 0 there sp-dr check shop
touch here/fails-stop-db1
expect 1 sp-dr switch shop --to rome --yes
sp-replicate run >/dev/null
expect 0 there sp-dr failover shop --yes --fenced test
says "berlin was told of the failover"
same "$(state here)" superseded "the old site after a failover"
same "$(running there), $(state there)" "db1 db2 web1, running" "after a failover"
expect 0 there sp-dr failover shop --yes --all
same "$(running there)" "$all" "after a failover of all"
echo "dr_machines_test: ok"
