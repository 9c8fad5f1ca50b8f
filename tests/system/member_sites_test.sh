#!/usr/bin/env bash
# member_sites_test.sh: recovery points and their replication follow a virtual machine to another member, and one web page manages both members.
# Clusters 0 and 1 are the system berlin, and cluster 2 is the site rome.
# shellcheck disable=SC1091,SC2016,SC2154 # what members.sh and browser.sh set and evaluate
set -euo pipefail
. "$(dirname "$0")/members.sh"
. "$(dirname "$0")/browser.sh"
leave() { stop_browser; }
id_of() { at "$1" sp-replicate key --json | jq -r .id; }
set_site() { printf '[site:%s]\n%b\n' "$2" "$3" | at "$1" sp-replicate site set "$2" - >/dev/null; }
set_care() { # member, further settings
  printf '[volumecare]\nmode = primary_backup\nremote = rome\npace = 1000\n[policy:gold]\nevery = 15m\nlast = 100\nobjective = 30m\n[template:*]\npolicy = no\n%b' "${2:-}" |
    at "$1" sp-vcctl config set - >/dev/null
}
# A file $dir/N/cut ends what the member says after so many bytes.
know_rome() {
  mkdir "$dir/$1/via"
  cat >"$dir/$1/via/link" <<END
#!/usr/bin/env bash
[ ! -e "$dir/$1/cut" ] || exec < <(stdbuf -o0 head -c "\$(cat "$dir/$1/cut")")
SP_CONFIG="$dir/2/sp.toml" exec "$build/bin/sp-replicate" serve berlin
END
  chmod +x "$dir/$1/via/link"
  set_site "$1" rome "id = $(id_of 2)\nvia = link"
}
take() { wait_for "at $1 sp-vcctl take $2"; }
send() { at "$1" sp-replicate run --json | jq -r '.[] | "\(.how) \(.bytes)"' | xargs; }
write() { dd if=/dev/urandom of="$dir/dev0/root" bs=64K count="$1" oflag=direct status=none; }

make_members 3 --nodes 1 --disks 1 --size 512M
join_member 1
set_site 2 berlin "id = $(id_of 0)\naccept = *"
know_rome 0
set_care 0
at 0 sp-volume create root --size 16M --template demo --tag vmid=7 --tag vc-policy=gold >/dev/null
at 0 sp-attach root >/dev/null
write 32
take 0 vmid=7
same "$(send 0)" "full 2097152"

echo "== the destination needs the policy and the site"
refused 5 "the same settings in both members" at 0 sp-volume move root --to m1
know_rome 1
set_care 1
write 1
take 0 vmid=7
at 0 sp-volume move root --to m1 --wait >/dev/null
same "$(at 0 sp-vcctl status --json | jq length)" 0
same "$(send 0)" ""

echo "== the site takes both members for one sender"
refused 5 "is known there as cluster" at 1 sp-replicate run
set_site 2 berlin "id = $(id_of 1)\naccept = *"
refused 5 "'members'" at 1 sp-replicate run
set_site 2 berlin "id = $(id_of 0)\nmembers = $(id_of 1)\naccept = *"
same "$(send 1)" "difference 65536"
write 2
take 1 vmid=7
same "$(send 1)" "difference 131072"
at 1 sp-replicate verify >/dev/null
same "$(at 2 sp-vcctl status --json | jq length)" 1

echo "== one member leaves the partial transfer of another alone"
write 192
take 1 vmid=7
echo 7000000 >"$dir/1/cut"
refused 7 "" at 1 sp-replicate run
rm "$dir/1/cut"
same "$(send 0)" ""
[[ $(send 1) == "resumed "* ]] || fail "the transfer has begun again"
at 1 sp-replicate verify >/dev/null

echo "== a partial transfer belongs to the member that has continued it"
write 192
take 1 vmid=7
for member in 1 0; do
  echo 7000000 >"$dir/$member/cut"
  refused 7 "" at $member sp-replicate run
  rm "$dir/$member/cut"
  [ $member = 0 ] || at 0 sp-volume move root --to demo --wait >/dev/null
done
[[ $(send 0) == "resumed "* ]] || fail "the transfer of the new member has begun again"
wait_for 'at 0 sp-volume move root --to m1 --wait'
at 1 sp-replicate verify >/dev/null

echo "== one plan is not stored in two members"
plan='[plan:shop]\nsites = berlin rome\ngroup.all = tag:app=shop\n'
printf '%b' "$plan" | at 0 sp-dr set shop - >/dev/null
printf '%b' "$plan" | refused 5 "member 'demo' has a plan shop" at 1 sp-dr set shop -
printf '%b' "$plan" | at 2 sp-dr set shop - >/dev/null

echo "== a member without the plan does not speak for it"
heard() { at 2 sp-kv list dr --json | jq -c '(.pairs // .)["heard.shop"] | fromjson | [.members, .unconfirmed]'; }
for member in 1 2; do printf '%b' "${plan//shop/mail}" | at $member sp-dr set mail - >/dev/null; done
send 0 >/dev/null
same "$(heard)" '[[],null]'
send 1 >/dev/null
same "$(heard)" '[[],true]'
for member in 1 2; do at $member sp-dr remove mail --yes >/dev/null; done

echo "== a switch does not leave half of a machine in another member"
for member in 0 1; do
  at $member sp-volume create half$member --size 4M --template demo --tag vmid=5 --tag app=shop --tag vc-policy=gold >/dev/null
done
refused 5 "half1 of vmid=5 is in member 'm1'" at 0 sp-dr switch shop --to rome --yes
for member in 0 1; do at $member sp-volume delete half$member half$member >/dev/null; done
at 0 sp-dr remove shop --yes >/dev/null

echo "== a volume in another member is not taken for deleted"
for name in kept went; do
  at 0 sp-volume create $name --size 4M --template demo --tag vmid=8 --tag vc-policy=gold >/dev/null
done
take 0 vmid=8
at 0 sp-volume update kept --tag vmid=9 >/dev/null
at 0 sp-volume move went --to m1 --wait >/dev/null
refused 1 "has left vmid=8" at 1 sp-vcctl revert vmid=8 latest --yes
at 1 sp-volume delete went went >/dev/null
refused 5 "still exists" at 1 sp-vcctl forget vmid=8 all --yes
marked_gone() { at 1 sp-vcctl run >/dev/null && at 1 sp-snap list --json | jq 'map(select(.tags["sp-gone"])) | length'; }
same "$(marked_gone)" 0
at 0 sp-volume delete kept kept >/dev/null
same "$(marked_gone)" 1

echo "== the points of an earlier machine keep their policy"
set_care 0 '[policy:archive]\nevery = 1d\nlast = 100\n'
set_care 1 '[policy:archive]\nevery = 1d\nlast = 1\n'
at 0 sp-volume create former --size 4M --template demo --tag vmid=4 --tag vc-policy=archive >/dev/null
take 0 vmid=4
at 0 sp-volume delete former former >/dev/null
at 0 sp-volume create latter --size 4M --template demo --tag vmid=4 --tag vc-policy=gold >/dev/null
refused 5 "the policy 'archive'" at 0 sp-volume move latter --to m1
set_care 1 '[policy:archive]\nevery = 1d\nlast = 100\n'

echo "== a backup that has yet to be sent needs its site"
at 0 sp-snap create latter@pending --tag sp-to.oslo=1 >/dev/null
refused 5 "site 'oslo'" at 0 sp-volume move latter --to m1
at 0 sp-snap delete latter@pending --yes >/dev/null
at 0 sp-volume move latter --to m1 --wait >/dev/null

echo "== a drain moves an image after its clones"
at 0 sp-volume create image --size 4M --template demo --tag vmid=6 >/dev/null
at 0 sp-snap create image@golden >/dev/null
at 0 sp-snap clone image@golden thin >/dev/null
at 0 sp-volume create other --size 4M --template demo --tag vmid=6 >/dev/null
# The snapshot of a deleted volume goes along with its recovery point.
for name in first second; do
  at 0 sp-volume create $name --size 4M --template demo --tag vmid=3 --tag vc-policy=gold >/dev/null
done
take 0 vmid=3
at 0 sp-volume delete second second >/dev/null
plan=$(at 0 sp-system drain demo --dry-run --json 2>/dev/null) || same $? 4
same "$(jq -r '.moves[] | select(.names == ["thin"]) | .to' <<<"$plan")" m1
same "$(jq -r '.dryRun, .complete, .staying[].names[]' <<<"$plan" | xargs)" "true true image other"
refused 4 "the move of image, other waits until clones have left" at 0 sp-system drain demo
wait_for '[ "$(at 0 sp-volume moving --json)" = "[]" ]'
same "$(at 0 sp-volume list --json | jq -r '.[] | select(.member == "demo") | .name' | sort | xargs)" "image other"
at 0 sp-system drain demo >/dev/null
wait_for '[ "$(at 0 sp-volume moving --json)" = "[]" ]'

echo "== a drain moves what is left of a deleted virtual machine, without a second copy of its data"
at 0 sp-volume --in demo create gone --size 4M --template demo --tag vmid=9 --tag vc-policy=gold >/dev/null
at 0 sp-attach gone >/dev/null
dd if=/dev/urandom of="$dir/dev0/gone" bs=1M count=1 oflag=direct status=none
at 0 sp-attach gone --detach >/dev/null
take 0 vmid=9
for name in a b; do at 0 sp-snap create gone@$name >/dev/null; done
at 0 sp-volume delete gone gone --now >/dev/null
same "$(at 0 sp-system drain demo --json | jq -c '[.moves[].names | length]')" "[3]"
at 0 sp-system drain demo >/dev/null
wait_for '[ "$(at 0 sp-volume moving --json)" = "[]" ]'
same "$(at 1 sp-snap space --json | jq '[.[] | select(.name | startswith("gone@")) | .storedSize] | length, add' | xargs)" "3 1048576"
same "$(at 1 sp-vcctl status vmid=9 --json | jq length)" 1

echo "== a received backup stays where its sender looks for it"
at 0 sp-volume --in demo create copy --size 4M --template demo >/dev/null
at 0 sp-snap create copy@received --tag sp-from=rome >/dev/null
at 0 sp-volume delete copy copy >/dev/null
refused 5 "was received from site 'rome'" at 0 sp-system drain demo
at 0 sp-snap delete copy@received --yes >/dev/null

echo "== a drain stops when an answer is lost"
at 0 sp-volume --in demo create stuck --size 4M --template demo >/dev/null
cluster 0 stop 1 --only serve >/dev/null
refused 6 "the move of stuck may have begun" at 0 sp-system drain demo --timeout 1s
cluster 0 start 1 >/dev/null

echo "== the page opens another member"
start_browser
visit "http://127.0.0.1:$((port + 1))/"
shows '(one("#token").focus(), true)'
paste_text "$(cat "$dir/0/token")"
keys "$enter"
click '#system a'
shows 'text("#member b") === "m1" && text("#system").includes("m1 (this one)")'
go volume/root
click '[data-offer=resize]'
shows '(one("#field-size").focus(), one("#field-size").select(), true)'
paste_text 32M
shows 'text("dialog code").startsWith("sp-volume --in=m1 resize") && !text("dialog").includes("Asking")'
line=$(value 'text("dialog code")')
click '#send'
wait_for '[ "$(blockdev --getsize64 "$dir/dev0/root")" -eq $((32 << 20)) ]'
at 0 bash -c "$line" >/dev/null
click '#member a'
shows '!one("#member") && text("#system").includes("demo (this one)")'

echo "== the page refuses a name that another member has"
go volumes
click '[data-offer=create]'
shows '(one("#field-name").focus(), one("#field-template"))'
paste_text root
shows '(one("#field-size").focus(), true)'
paste_text 4M
shows 'text("dialog code").startsWith("sp-volume create") && !text("dialog").includes("Asking")'
click '#send'
shows 'text("#refusal").includes("exists already in")'

echo "== a definition follows its points to another member and to a site"
. "$(dirname "$0")/definition_steps.sh"
for member in 0 1; do set_care $member '[policy:archive]\nevery = 1d\nlast = 100\n[policy:defined]\nevery = 1d\nlast = 100\ndefinition = define\n'; done
add_definition_hook "$dir/0" /dev/storpool/defined
add_definition_hook "$dir/1" ''
at 0 sp-volume --in demo create defined --size 4M --template demo --tag vmid=30 --tag vc-policy=defined >/dev/null
take 0 vmid=30
at 0 sp-volume move defined --to m1 --wait >/dev/null
same "$(at 1 sp-vcctl definition vmid=30 latest)" /dev/storpool/defined
take 1 vmid=30
at 1 sp-replicate run --entity vmid=30 >/dev/null
at 2 sp-vcctl clone vmid=30 latest >/dev/null
same "$(at 2 sp-vcctl definition vmid=30 latest --clone)" /dev/storpool/defined-clone
at 0 sp-vcctl run >/dev/null 2>&1 || true
same "$(at 0 sp-volume list --json | jq 'map(select(.tags["sp-defines"])) | length')" 1 "volumes of definitions in the system"
echo "member_sites_test: passed"
