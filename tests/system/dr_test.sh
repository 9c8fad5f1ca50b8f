#!/usr/bin/env bash
# dr_test.sh: sp-dr between two clusters of real processes. Berlin is killed while it writes, Rome takes over, Berlin returns and gets its machines back. Each command is
# killed after each of its steps, and given again. Then the page's examples, and those of examples/.
# shellcheck disable=SC1091,SC2154,SC2016 # what two_sites.sh sets; text for hooks
set -euo pipefail
. "$(dirname "$0")/two_sites.sh"
export ASAN_OPTIONS=${ASAN_OPTIONS:-}:verify_asan_link_order=0
cd "$dir"
here() { "$@"; }
state() { "$1" sp-dr show shop --json | jq -r .state; }
volumes() { rows "$1" sp-volume list | cut -f1 | sort | xargs; }
hooks() { xargs <hooks.log && : >hooks.log; }

# Gives the command until it is through. It dies after 1, 2 .. `most` changes, then after 1 again; also after 1 in each new state.
in_steps() { # here|there, most, arguments of sp-dr...
  local site=$1 most=$2 steps=0 deaths=0 code was='' now
  shift 2
  while true; do
    code=0
    "$site" env "LD_PRELOAD=$build/tests/system/libdie_at_change.so" SP_DIE_AT=$((steps % most + 2)) sp-dr "$@" >out 2>errors || code=$?
    [ $code -eq 137 ] || [ $code -eq 4 ] || break # 4: the session of the killed one is still there
    [ $((++deaths)) -lt 100 ] || fail "it never ends: $*"
    now=$(state "$site")
    [ "$now" = "$was" ] && steps=$((steps + 1)) || steps=0
    was=$now
    case $now in making | leaving | stopping | offered | standby | superseded) expect 5 "$site" sp-dr gate shop ;; esac
  done 2>/dev/null
  [ $code -eq 0 ] || fail "exit code $code: $*: $(cat errors)"
  [ $deaths -ge 5 ] || fail "only $deaths steps: $*"
}

for site in here there; do
  mkdir $site/dr
  printf '#!/bin/sh\n# sp-dr-hook: 2\n[ "$1" != ready ] || exit 0\necho "$1:$2:$SP_DR_GROUP:$(shift 3; echo "$@" | tr " " "\\n" | sort | paste -sd,)" >>%s/hooks.log\n[ ! -e "%s/fails-$1" ]\n' "$dir" "$dir" >$site/dr/vm
  printf '#!/bin/sh\n[ "$*" = "shop berlin" ] && [ -e %s/is-off ]\n' "$dir" >$site/dr/off
  chmod +x $site/dr/*
  printf '[plan:shop]\nsites = berlin rome\nstart = db web\ngroup.web = volume:web\ngroup.db = tag:app=shop\nvm = vm\nfence = off\ntest-every = 1d\n' |
    $site sp-dr set shop - >/dev/null
done
create() { sp-volume create "$1" --template demo --size 64M --tag vc-policy=gold "${@:2}" >/dev/null; }
create db --tag cvm=1 --tag app=shop
create log --tag cvm=1
create web
create old --tag cvm=2 --tag app=shop
io db "write -P 1 0 16M"
io web "write -P 2 0 8M"
expect 4 there sp-dr rpo
sp-vcctl run >/dev/null
sp-replicate run >/dev/null
sp-volume delete old old >/dev/null

# --- points arrive while writes go on; the last one is cut off ---
sp-attach log --socket "$dir/log.nbd" >>attach.log 2>&1 &
attached=$!
until qemu-img info "nbd+unix:///log?socket=$dir/log.nbd" >/dev/null 2>&1; do sleep 0.05; done
for ((n = 1; ; ++n)); do echo "write -P $((n % 250 + 1)) $((n % 16))M 4k" && echo "sleep 20"; done 2>/dev/null | qemu-io -f raw "nbd+unix:///log?socket=$dir/log.nbd" >/dev/null 2>&1 &
writer=$!
trap 'code=$?; kill $writer $attached 2>/dev/null || true; (exit $code) && :; cleanup' EXIT
slot=$(sp-vcctl take cvm=1 --json | jq -r .slot)
sp-replicate run >/dev/null
for volume in db log; do sp-volume export "$volume@vc-$slot" $volume.point; done
expect 0 sp-dr rpo
for site in here there; do
  same "$($site sp-vcctl status --json | jq -r --arg rome "$(id_of there)" '.[] | select(.id.name == "cvm=1") | [.history[] | select(.id.location == $rome)][0].id.name')" \
    "$slot" "the newest point in Rome, as scripts find it $site"
done
expect 4 there sp-dr check shop
alarms() { "$@" sp-check sites --json | jq -r '[.findings[] | select(.state != "OK").code] | unique | join(" ")' || true; }
same "$(alarms env), $(alarms there)" ", PlanUntested" "alarms before a test"
expect 0 there sp-dr test shop
same "$(alarms there)" "" "alarms in Rome after a test"
same "$(alarms faketime -f +40m), $(alarms there faketime -f +3h)" "PlanAtRisk SiteLate SiteUnreachable, PlanAtRisk SiteFarBehind" "alarms when nothing is sent"
same "$(hooks)" "start:test:db:db-drtest,log-drtest check:test:db:db-drtest,log-drtest start:test:web:web-drtest check:test:web:web-drtest \
stop:test:web:web-drtest stop:test:db:db-drtest,log-drtest" "hooks of a test"
expect 137 there env "LD_PRELOAD=$build/tests/system/libdie_at_change.so" SP_DIE_AT=3 sp-dr test shop
expect 0 there sp-dr test shop --keep
there sp-volume export db-drtest | cmp - db.point
expect 0 there sp-dr test shop --end
same "$(volumes there)" "" "volumes after tests"
for site in here there; do expect 0 $site sp-dr check shop; done
expect 5 there sp-dr gate shop
expect 5 sp-dr failover shop --yes
sp-volume export web web.point
io db "write -P 3 32M 4M"
sp-vcctl take cvm=1 >/dev/null
echo 2000000 >here/cut
expect 7 sp-replicate run
rm here/cut

# --- Berlin is killed, and its link stays down ---
for site in here there; do
  mv $site/via/link $site/via/down
  printf '#!/bin/sh\nexit 255\n' >$site/via/link
  chmod +x $site/via/link
done
cluster here kill all >/dev/null
kill -9 $attached $writer && attached="" writer=""

# --- Rome takes over ---
: >hooks.log
expect 5 there sp-dr failover shop --yes
says "berlin may still run, so nothing was done"
touch is-off
there sp-volume create web --template demo --size 4M >/dev/null
expect 5 there sp-dr failover shop --yes
says "the name web is taken"
there sp-volume delete web web >/dev/null
expect 0 there sp-dr failover shop --dry-run
says "cvm=2 stays down"
same "$(state there) $(hooks)" "standby " "before the fail-over"
in_steps there 1 failover shop --yes
same "$(hooks | tr ' ' '\n' | tail -n 4 | xargs)" "start:real:db:db,log check:real:db:db,log start:real:web:web check:real:web:web" "hooks of a fail-over"
for volume in db log web; do there sp-volume export $volume | cmp - $volume.point; done
there sp-dr failover shop --yes >out 2>errors
says "berlin was not told of the failover"
grep -qE "^plan shop runs at rome, in term 2; .* at most [0-9]{1,2} (minute is|minutes are) lost$" out || fail "the report: $(cat out)"
there sp-vcctl run >/dev/null
same "$(rows there sp-vcctl status | grep -v ^cvm=2 | cut -f1,2,3,7 | xargs)" "cvm=1 gold 2 ok web gold 1 ok" "protection in Rome"
expect 0 there sp-dr gate shop
SP_CONFIG=$dir/there/sp.toml io db "write -P 4 1M 1M"

# --- Berlin returns ---
cluster here start all >/dev/null
sp-status --wait healthy >/dev/null
expect 5 sp-dr gate shop
says "this cluster has been down"
# A host waits, and goes on when the gate opens.
sp-attach web --socket "$dir/web.nbd" >>attach.log 2>&1 &
attached=$!
until [ -S web.nbd ]; do sleep 0.05; done
write_web() { qemu-io -f raw -c "write -P 2 0 4k" "nbd+unix:///web?socket=$dir/web.nbd" >written 2>&1; }
write_web &
writer=$!
until sp-status --requests 2>&1 | grep "may have taken over" >/dev/null; do kill -0 $writer; sleep 0.2; done
held() { sp-status --json | jq -r '.warnings[] | select(.code == "PLAN-HELD").text' | grep -o "sp-dr [a-z]*" || true; }
same "$(held)" "sp-dr gate" "the advice while a host waits"
expect 0 sp-dr gate shop --alone
wait $writer && writer=""
same "$writer$(held)" "" "behind an open gate"
expect 0 sp-dr gate shop
for site in here there; do cp $site/via/down $site/via/link; done
create new --tag cvm=3 --tag app=shop
expect 0 there sp-dr failover shop --yes
says "berlin was told of the failover"
if write_web; then fail "a site that is superseded takes a write"; fi
grep -q "Input/output error" written || fail "the error of a write: $(cat written)"
same "$(held)" "sp-dr rejoin" "the advice at a site that is superseded"
expect 5 sp-dr gate shop --alone
says "is rome's since term 2"
kill $attached
wait $attached || true
attached=""
expect 5 sp-replicate run
says "sp-dr rejoin shop"
expect 5 there sp-dr switch shop --yes
says "berlin does not stand by"
sp-volume export db db.lost
same "$(alarms env)" "NotRejoined" "alarms of a site that is superseded"
in_steps here 2 rejoin shop --yes
same "$(state here) $(volumes here)" "standby new" "Berlin after rejoin"
sp-volume export db@lost-1 | cmp - db.lost
io new "write 0 4k"
sp-volume delete new new >/dev/null
expect 0 sp-replicate run
sp-vcctl config show | sed 's/last = 100/last = 1/' | sp-vcctl config set - >/dev/null 2>&1
sp-vcctl run >/dev/null

# --- a switch that fails is taken back; then home, by differences ---
expect 4 sp-dr switch shop --yes
touch fails-stop
expect 1 there sp-dr switch shop --yes
rm fails-stop
expect 5 there sp-dr gate shop
term=$(there sp-kv get dr term.shop) stopping=$(there sp-kv get dr work.shop)
expect 0 there sp-dr switch shop --abort --yes
same "$(state there)" running "after --abort"
SP_CONFIG=$dir/there/sp.toml io db "write -P 5 2M 1M"
there sp-volume export db db.home
same "$(rows there sp-replicate run --dry-run | cut -f4 | sort -u)" difference "what Rome has to send"
in_steps there 100 switch shop --yes
same "$(state there) $(state here) $(volumes there)" "standby offered " "after the first half"
# Rome's state is rebuilt without the hand-over.
standby=$(there sp-kv get dr work.shop)
there sp-kv set dr term.shop "$term" >/dev/null
there sp-kv set dr work.shop "$stopping" >/dev/null
expect 5 there sp-dr switch shop --abort --yes
says "no switch can be taken back"
there sp-kv set dr work.shop "$standby" >/dev/null
in_steps here 1 switch shop --yes
for pair in db:home log:point web:point; do sp-volume export "${pair%:*}" | cmp - "${pair/:/.}"; done
for site in there here; do expect 0 $site sp-dr switch shop --yes; done
same "$(rows sp-dr list | cut -f3-5 | xargs)" "berlin 3 running" "at home"
expect 0 sp-dr gate shop
expect 5 there sp-dr gate shop
sp-vcctl take web >/dev/null
sp-vcctl take db >/dev/null
same "$(rows sp-replicate run --entity db --entity web | cut -f4,5 | xargs)" "difference 0 difference 0" "the first points after the switch"
expect 0 there sp-replicate run
# No first copy went to Berlin: all that came from Rome holds little more than was written there.
held=$(sp-snap space --json | jq '[.[] | select(.name | startswith("rome:")) | .storedSize] | add')
[ "$held" -gt 0 ] && [ "$held" -lt 4000000 ] || fail "$held bytes came from Rome"

# --- the page, with a plan that begins anew ---
create page --tag vmid=17
awk '/^\.Sh/ { on = /EXAMPLES/ } on && /^\.Ed/ { text = 0 } text; on && /^\.Bd/ { text = 1 }' "$root/man/sp-dr.8" | sed 's/shop/page/g' >replay
sp-vcctl run >/dev/null
other=$dir/there/sp.toml expect 0 bash -euo pipefail -c 'ssh() { shift; SP_CONFIG=$other "$@"; }; . ./replay'
same "$(rows sp-dr list | grep ^page | cut -f3-5 | xargs)" "berlin 3 running" "after the examples"

# --- the plans of examples/dr are sound: each is stored, or is of other sites than these ---
for plan in "$root"/examples/dr/*/*.conf; do
  name=$(basename "$plan" .conf)
  if [ "$name" = policies ]; then expect 0 sp-vcctl config check "$plan" && continue; fi
  sed "s/^\[plan:$name\]/[plan:example]/" "$plan" | sp-dr set example - --dry-run >/dev/null 2>errors || says "has to be this cluster"
done

# --- its hooks, with programs that only keep a state: each step may come twice ---
mkdir mock
cat >mock/any <<'END'
#!/usr/bin/env bash
state=$(cat power)
case "${0##*/} $*" in
  "virsh list --name") [ "$state" = off ] || echo web ;;
  "virsh domstate --domain web") [ "$state" = on ] && echo running || echo "shut off" ;;
  "qm status 17") [ "$state" = on ] && echo "status: running" || echo "status: stopped" ;;
  "virsh start --domain web" | "qm start 17") [ "$state" = off ] && [ -e attached ] && echo on >power ;;
  "virsh shutdown --domain web" | "qm shutdown 17 "*) [ "$state" = on ] && echo off >power ;;
  "sp-attach -- a b") touch attached ;;
  "sp-attach --detach -- a b") [ "$state" = off ] && rm -f attached ;;
  "ipmitool "*" -H bmc1 "*" power off") echo off >power ;;
  "ipmitool "*" -H bmc1 "*" power status") echo "Chassis Power is $state" ;;
  *) exit 1 ;;
esac
END
chmod +x mock/any
for program in virsh qm ipmitool sp-attach; do ln -s any mock/$program; done
cp "$root"/examples/dr/*.sh mock
echo off >power
for hook in libvirt:cvm=web proxmox:pve-vm=17; do
  for step in 0:ready 90:check 0:start 0:start 0:check 0:stop 0:stop 90:check; do
    PATH=$dir/mock:$PATH expect "${step%:*}" "mock/vm-${hook%:*}.sh" "${step#*:}" real "${hook#*:}" a b
  done
  for was in off detached; do
    SP_DR_WAS=$was PATH=$dir/mock:$PATH expect 90 "mock/vm-${hook%:*}.sh" start real "${hook#*:}" a b
  done
  [ ! -e attached ] || fail "$hook leaves volumes attached"
done
echo on >power
printf 'bmc1\r\n' >mock/one.bmc
printf 'bmc2\nbmc1\n' >mock/two.bmc
PATH=$dir/mock:$PATH expect 0 mock/fence-ipmi.sh shop one
same "$(cat power)" off "after the fence"
echo on >power
PATH=$dir/mock:$PATH expect 1 mock/fence-ipmi.sh shop two
says "bmc2 may still be on"
same "$(cat power)" off "beside a host that does not answer"

expect 0 "$root/examples/fail-over.sh" "$dir" $((port + 200))
echo "dr_test: ok"
