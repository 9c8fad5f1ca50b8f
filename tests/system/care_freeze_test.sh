#!/usr/bin/env bash
# care_freeze_test.sh: the freeze hooks of policies, with real processes: hooks that fail and hang, and runs that are killed while a machine is frozen.
# Also the policies of sp-kubernetes(7), and definitions.
# shellcheck disable=SC1091,SC2154,SC2016 # what one_cluster.sh sets; conditions for wait_for
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
. "$(dirname "$0")/care_steps.sh"
cluster up --nodes 3 --disks 1 --size 512M >/dev/null
cd "$dir"
# The file ENTITY.ACTION says what the hook does for that machine. ENTITY.frozen exists between freeze and thaw.
mkdir cluster/freeze
cat >cluster/freeze/agent <<END
#!/bin/sh
cd '$dir'
echo "\$SP_VC_ENTITY \$* \$(sp-snap list "\$2" --format=tsv --no-header | wc -l)" >>calls
if [ "\$1" = freeze ]; then echo \$PPID >"\$SP_VC_ENTITY.frozen"; fi
if [ -e "\$SP_VC_ENTITY.\$1" ]; then . "./\$SP_VC_ENTITY.\$1"; fi
if [ "\$1" = thaw ]; then rm -f "\$SP_VC_ENTITY.frozen"; fi
END
chmod +x cluster/freeze/agent
policies() { printf '[policy:p]\nevery = 1h\nlast = 50\nfreeze = %s\nfreeze-timeout = %s\n[template:*]\npolicy = p\n' "$1" "$2" | sp-vcctl config set -; }
points() { for vm in 1 2; do rows sp-vcctl status vmid=$vm | wc -l; done | xargs; }
none_frozen() { ! compgen -G '*.frozen' >/dev/null; }
is_gone() { [[ $(ps -o stat= -p "$1" || true) != [RSD]* ]]; }
leave() { touch "$dir/go"; }
waits='until [ -e go ] || [ ! -e calls ]; do sleep 0.05; done'
for disk in a:1 b:1 c:2; do sp-volume create "${disk%:*}" --template demo --size 4M --tag "vmid=${disk#*:}" >/dev/null; done

expect 2 policies /bin/sh 60s
says "give its name alone"
expect 0 policies agent 60s
expect 0 at 0 run --dry-run
[ ! -e calls ] || fail "a dry run has run the hook"
expect 0 at 0 run
same "$(grep vmid=1 calls | xargs)" "vmid=1 freeze a b 0 vmid=1 thaw a b 1" "the calls around a point"
expect 0 at 0 take c
same "$(tail -n 2 calls | xargs)" "vmid=2 freeze c 1 vmid=2 thaw c 2" "the calls around a point of 'take'"

# --- a hook that fails, or is missing, costs no point ---
echo 'exit 3' >vmid=1.freeze
expect 4 at 1 run
says "vmid=1: its newest point is only crash-consistent: hook 'agent freeze' failed with 3"
none_frozen || fail "a failed freeze was not thawed"
care_warns crash-consistent || fail "sp-check does not warn"
unfrozen=$(rows sp-vcctl status vmid=1 | head -n 1 | cut -f2)
rm vmid=1.freeze
expect 0 policies absent 60s
says "each management node needs it"
expect 4 at 2 run
says "freeze/absent is no executable file"
printf '#!/bin/sh\r\n' | install /dev/stdin cluster/freeze/absent
expect 4 sp-vcctl take c
says "hook 'absent freeze' cannot be run"
! care_warns "may still be frozen" || fail "a hook that cannot start has frozen something"
sp-vcctl forget c latest --yes >/dev/null
expect 0 policies agent 60s
expect 0 at 3 run
same "$(points)" "4 5" "points after failed hooks"
same "$(rows sp-vcctl status vmid=1 | cut -f11 | xargs)" "- failed failed -" "the freezes of the points"
expect 0 sp-vcctl revert vmid=1 "$unfrozen" --dry-run
says "this point is only crash-consistent: hook 'agent freeze' failed with 3"

# --- a hook that hangs: the others go on, and it is killed with its children ---
echo "$waits" >vmid=1.freeze
at 4 run >run.log &
wait_for '[ "$(points)" = "4 6" ] && [ ! -e vmid=2.frozen ]'
touch go
wait $!
rm go
echo 'sleep 600 & echo $! >child; wait' >vmid=1.freeze
expect 0 policies agent 3s
expect 4 at 5 run
says "took longer than 3s, and was killed"
none_frozen || fail "a hanging freeze was not thawed"
wait_for 'is_gone "$(cat child)"'
same "$(points)" "6 7" "points after hanging hooks"

# --- a run that is killed or stopped while the machine is frozen ---
start_run() { # hour
  echo "$waits" >vmid=1.freeze
  rm -f go
  clock_at "$1"
  setsid "${clock[@]}" sp-vcctl run >run.log 2>&1 &
  run=$!
  wait_for '[ -s vmid=1.frozen ]'
}
expect 0 policies agent 60s
start_run 6
kill -KILL -- -$run
{ wait $run; } 2>/dev/null || true
kill -TERM "$(cat vmid=1.frozen)" # as systemd does with what is left of a unit
touch go
wait_for none_frozen
expect 0 at 6 run

# The thaw of a killed command must not end the freeze of the next one.
rm -f go calls
echo "$waits" >vmid=1.freeze
"${clock[@]}" sp-vcctl take vmid=1 >run.log 2>&1 &
wait_for '[ -s vmid=1.frozen ]'
kill -KILL "$(ps -o ppid= -p "$(cat vmid=1.frozen)" | xargs)"
{ wait $!; } 2>/dev/null || true
setsid "${clock[@]}" sp-vcctl take vmid=1 >run.log 2>&1 &
run=$!
wait_for 'pgrep -P "$(pgrep -d, -s $run)" -x sp-vcctl | xargs -r ps -o sid= -p | grep -qvw $run'
touch go
wait $run || fail "$(cat run.log)"
same "$(cut -d' ' -f2 calls | xargs)" "freeze thaw freeze thaw" "the calls of a killed command, and of the next"

expect 0 policies agent 5s
start_run 7
kill -STOP $run
touch go
wait_for '[ ! -e vmid=1.frozen ]'
kill -CONT $run
wait $run || true
care_warns "vmid=1: its newest point is only crash-consistent" || fail "a point after the thaw passes for a frozen one"

# --- the node dies: a run on another one thaws, also when no point is due ---
expect 0 policies agent 60s
start_run 8
kill -KILL $run "$(cat vmid=1.frozen)"
{ wait $run; } 2>/dev/null || true
touch go
[ -e vmid=1.frozen ] || fail "something has thawed"
echo '[policy:p]
mode = no' | sp-vcctl config set - >/dev/null 2>&1
expect 0 at 8 run --node 2
wait_for none_frozen

# --- a thaw that fails is repeated, and warned of until it succeeds ---
expect 0 policies agent 60s
echo 'exit 1' >vmid=2.thaw
expect 4 at 9 run
says "vmid=2: it may still be frozen"
says "sp-volume update c --tag sp-frozen="
care_warns "may still be frozen" || fail "sp-check does not warn"
rm vmid=2.thaw
expect 4 at 9 run
none_frozen || fail "the next run has not thawed"
! care_warns "may still be frozen" || fail "sp-check warns after the thaw"

# --- a guest tells by an error of the first thaw that it has ended the freeze by itself ---
echo 'rm vmid=2.thaw; exit 1' >vmid=2.thaw
expect 4 sp-vcctl take c
says "only crash-consistent: hook 'agent thaw' failed with 1"
expect 0 sp-vcctl take c

echo 'exit 3' >vmid=2.freeze
expect 4 sp-vcctl take c
says "only crash-consistent"
rm vmid=2.freeze

# --- sp-kubernetes(7): the points of deleted claims expire, and a namespace can be one machine ---
example() { awk -v wanted="$1" '/^\.Sh/ { on = /RECOVERY POINTS/ } on && /^\.Ed/ { text = 0 } text && n == wanted; on && /^\.Bd/ { text = 1; n++ }' "$root/man/sp-kubernetes.7"; }
for disk in a b c; do sp-volume update $disk --tag vc-policy=no >/dev/null; done
for claim in x y; do sp-volume create $claim --template demo --size 4M --tag csi-namespace=shop --tag vc-policy=daily >/dev/null; done
example 1 | bash >/dev/null 2>&1
sp-vcctl run >/dev/null 2>&1 || true
sp-volume create z --template demo --size 4M --tag vc-policy=daily >/dev/null
sp-vcctl take z >/dev/null
sp-volume delete z --yes >/dev/null
sp-vcctl run >/dev/null 2>&1 || true
same "$(rows sp-vcctl plan z --days 20 | cut -f6) $(rows sp-vcctl plan z --days 40 | cut -f6)" "1 0" "snapshots of a deleted claim after 20 and 40 days"
{ example 2 && sp-vcctl config show; } | sp-vcctl config set - >/dev/null 2>&1
same "$(sp-vcctl take csi-namespace=shop --json | jq '.names | length')" 2 "snapshots in a point of a namespace"

# --- definitions: of a tenant at its quota, with a freeze hook, on a lower tier and under a lock ---
. "$root/tests/system/definition_steps.sh"
defining() { printf '[policy:d]\nevery = 1h\nlast = 50\ndefinition = define\n%b\n' "$1" | sp-vcctl config set - >/dev/null 2>&1; }
id_of() { sp-volume show "$1" --json | jq -r '.[0].globalId'; }
text_for() { printf '<disk dev="/dev/storpool-byid/%s"/> /dev/storpool/%s $(touch executed) passwd=Geheimnis\n' "$(id_of "$1")" "$2"; }
defines() { same "$(sp-vcctl definition vmid=9 "${@:3}" 2>errors)" "$(text_for "$1" "$2")" "the definition of ${*:3}"; }
taken() { sp-vcctl take vmid=9 --json | jq -r .slot; }
definition_volumes() { sp-volume list --json | jq 'map(select(.tags["sp-defines"])) | length'; }
for claim in x y; do sp-volume update $claim --tag vc-policy=no >/dev/null; done
sp-template create cold --place-all demo >/dev/null
sp-tenant create acme --max-volumes 2 >/dev/null
for disk in sys log; do sp-volume create $disk --template demo --size 4M --tag vmid=9 --tag vc-policy=d >/dev/null; done
sp-tenant assign acme sys log >/dev/null
add_definition_hook "$dir/cluster" "$(text_for sys log)"
defining 'freeze = agent'
expect 0 sp-vcctl run
defines sys log latest
first=$(rows sp-vcctl status vmid=9 | cut -f2)
same "$(rows sp-vcctl status vmid=9 | cut -f4,13 | xargs) $(grep -c '^vmid=9 freeze [a-z]* [a-z]* 0$' calls)" "2/2 yes 1" "the point"
! grep -rqa Geheimnis cluster/log cluster/state* || fail "the definition is in a log or in the agreed state"

for trouble in '!exit 3:failed with 3' '!yes:has printed more than' $'\e[2J:without control characters'; do
  echo "${trouble%:*}" >cluster/freeze/definition
  expect 4 sp-vcctl take vmid=9
  says "${trouble#*:}"
done
care_warns "lacks the present definition" || fail "sp-check does not warn"
defines sys log latest
echo >cluster/freeze/definition
expect 0 sp-vcctl take vmid=9
defines sys log latest
! care_warns "lacks the present definition" || fail "the warning stays"

expect 3 sp-vcctl definition vmid=9 latest --clone
expect 0 sp-vcctl clone vmid=9 latest --no-tenant
defines sys-clone log-clone latest --clone
defining 'tier = cold\ntier-after = 0'
expect 0 sp-vcctl tier
same "$(sp-snap list --json | jq -r --arg slot "$first" 'map(select(.tags["vc-slot"] == $slot and .tags.vmid == "9").templateName) | join(" ")')" "cold cold cold"
defines sys log "$first"

# The machine is deleted, and is off after its restore.
original=$(text_for sys log)
for disk in sys log; do sp-volume delete $disk --yes --now >/dev/null; done
expect 0 sp-vcctl run
same "$(definition_volumes)" 0 "volumes of definitions without a machine"
expect 3 sp-vcctl definition vmid=9 latest
same "$(sp-vcctl definition vmid=9 latest --original)" "$original"
expect 0 sp-vcctl revert vmid=9 latest --yes
says "sp-vcctl definition vmid=9"
# No run has given the restored machine its definition yet.
defines sys log "$(sp-vcctl revert vmid=9 "$first" --yes --json | jq -r .before)"
defining 'locked = 2h'
defines sys log "$(taken)"
locked=$(sp-snap list --json | jq -r 'map(select(.tags["vc-volume"] // "" | endswith(".definition"))) | max_by(.visibleVolumeId).name')
! sp-snap delete "$locked" --yes 2>errors || fail "the definition of a locked point is deleted"
says "is locked"
[ ! -e executed ] || fail "a definition was executed"
echo "care_freeze_test: ok"
