#!/usr/bin/env bash
# dr_models_test.sh [many-to-one|mesh]: the plans, policies and hooks of examples/dr among three clusters of real processes. Sites are killed, fail over, rejoin and get
# their machines back. virsh, qm and ipmitool only keep a state. Needs root and a FUSE device.
# shellcheck disable=SC1091,SC2154 # what members.sh sets
set -euo pipefail
if [ $# = 0 ]; then
  "$0" many-to-one
  exec "$0" mesh
fi
. "$(dirname "$0")/members.sh"
model=$1 examples=$root/examples/dr/$1
case $model in
  many-to-one) sites=(berlin oslo vault) ;;
  mesh) sites=(berlin oslo rome) ;;
  *) fail "there is no model $model" ;;
esac
declare -A number=([berlin]=0 [oslo]=1 [${sites[2]}]=2)
export PATH=$dir/clients:$PATH STATES=$dir/states

on() { SITE=$1 PVE_DIR=$dir/no-pve at "${number[$1]}" "${@:2}"; }
quietly() {
  local out=$dir/out.$BASHPID
  on "$@" >"$out" 2>&1 || fail "$*: $(cat "$out")"
}
running() { find "$STATES/$1" -type f -printf '%f\n' | sort | xargs; }
volumes() { on "$1" sp-volume list --format=tsv --no-header | cut -f1 | sort | xargs; }
device() { echo "$dir/dev${number[$1]}/$2"; }
put() { echo "$3" | dd of="$(device "$1" "$2")" bs=4096 iflag=fullblock oflag=direct conv=sync,notrunc,nocreat status=none; }
content() { on "$1" sp-volume export "$2" | tr -d '\0'; }
# The sites from which this one has points of a volume.
senders() { on "$1" sp-snap list --json | jq -r --arg name "$2" '[.[].tags | select(."vc-name" == $name)."sp-from" // empty] | unique | join(" ")'; }
together() { # commands
  local one pids=()
  for one in "$@"; do
    eval "$one" &
    pids+=($!)
  done
  for one in "${pids[@]}"; do wait "$one" || fail "one of these has failed: $*"; done
}

connect() { # site, other site
  local folder=$dir/${number[$1]}
  mkdir -p "$folder/via"
  printf '#!/bin/sh\n[ ! -e "%s" ] || exit 255\nSP_CONFIG="%s" exec "%s" serve %s\n' "$dir/$2.lost" "$dir/${number[$2]}/sp.toml" "$build/bin/sp-replicate" "$1" >"$folder/via/$2"
  chmod +x "$folder/via/$2"
  printf '%s\n' "[site:$2]" "id = $(on "$2" sp-replicate key --json | jq -r .id)" "via = $2" 'accept = *' | quietly "$1" sp-replicate site set "$2" -
  echo "$2" >"$folder/dr/$2.bmc"
}
create() { # site, volume, name of its machine, tags...
  quietly "$1" sp-volume create "$2" --template demo --size 4M "${@:4}"
  quietly "$1" sp-attach "$2"
  touch "$STATES/$1/$3"
  put "$1" "$2" "$1-$2"
}
protect() { # site, the sites to which it sends
  local entity other
  for entity in $(volumes "$1"); do quietly "$1" sp-vcctl take "$entity"; done
  quietly "$1" sp-vcctl run
  for other in "${@:2}"; do quietly "$1" sp-replicate run "$other"; done
}
lose() {
  touch "$dir/$1.lost"
  cluster "${number[$1]}" kill all >/dev/null
}
# It is not healthy yet, because the volumes of its plans wait for the other site.
bring_back() {
  local until=$((SECONDS + 60))
  cluster "${number[$1]}" start all >/dev/null
  until [ "$(on "$1" sp-status --json 2>/dev/null | jq -r '[.warnings[] | select(.severity != "note").code] - ["REQUESTS-WAIT"] | unique | join(" ")')" = PLAN-HELD ]; do
    [ $SECONDS -lt $until ] || fail "$1 does not come back: $(on "$1" sp-status)"
    sleep 0.2
  done
  rm "$dir/$1.lost"
}
switch() { # plan, from, to
  refused 4 "give the same command there first" on "$3" sp-dr switch "$1" --to "$3" --yes
  together "quietly $3 sp-dr switch $1 --to $3 --yes --wait 2m" "quietly $2 sp-dr switch $1 --to $3 --yes"
}
is_ready() { # plan, site that runs it, site that stands by
  quietly "$3" sp-dr test "$1"
  quietly "$3" sp-dr check "$1"
  quietly "$2" sp-dr check "$1"
  quietly "$2" sp-dr gate "$1"
  refused 5 "must not run here" on "$3" sp-dr gate "$1"
}
has_no_alarm() {
  local site
  for site in "${sites[@]}"; do
    quietly "$site" sp-check care
    quietly "$site" sp-check sites
  done
}

many_to_one() {
  local site words
  for site in berlin oslo; do
    connect $site vault
    connect vault $site
  done
  quietly vault sp-vcctl config set "$examples/policies.conf"
  for site in berlin oslo; do
    printf '%s\n' '[volumecare]' 'mode = primary_backup' 'remote = vault' "[policy:$site]" 'every = 5m' 'hourly = 24' 'daily = 7' '[template:*]' "policy = $site" |
      quietly $site sp-vcctl config set -
    quietly $site sp-dr set $site "$examples/$site.conf"
    quietly vault sp-dr set $site "$examples/$site.conf"
    create $site db "$site-db" --tag plan=$site --tag "cvm=$site-db"
    create $site log "$site-db" --tag "cvm=$site-db"
    create $site web web --tag plan=$site
    quietly $site sp-volume create idle --template demo --size 4M --tag plan=$site
    protect $site vault
  done
  together "is_ready berlin berlin vault" "is_ready oslo oslo vault"
  has_no_alarm

  echo "== the vault says beforehand which plans would meet there"
  clashes() { { on vault sp-dr check berlin --json || true; } | jq -r '.[] | select(.check == "plans").text'; }
  same "$(clashes)" ""
  sed 's/^prefix.*/prefix = berlin-/; s/^group.all.*/& tag:vc-policy=berlin/' "$examples/oslo.conf" | quietly vault sp-dr set oslo -
  for words in "plan oslo needs the name berlin-db too" "plan oslo would select cvm=berlin-db here too"; do refused 0 "$words" clashes; done
  quietly vault sp-dr set oslo "$examples/oslo.conf"

  echo "== both sites are lost, and their volumes of equal names come up side by side"
  lose berlin
  lose oslo
  together "quietly vault sp-dr failover berlin --yes" "quietly vault sp-dr failover oslo --yes"
  same "$(running berlin), $(running oslo), $(running vault)" ", , berlin-db berlin-web oslo-db oslo-web"
  for site in berlin oslo; do
    same "$(content vault $site-db) $(content vault $site-log) $(content vault $site-web)" "$site-db $site-log $site-web"
    put vault $site-db "away-$site"
    create vault "$site-new" "$site-new" --tag plan=$site --tag vc-policy=$site
  done

  echo "== Berlin returns while Oslo is still lost"
  bring_back berlin
  refused 5 "is vault's since term 2" on berlin sp-dr gate berlin
  quietly berlin sp-dr rejoin berlin --yes
  protect vault berlin
  # With a policy for both sites, Berlin's plan would take a machine of Oslo along.
  on vault sp-vcctl config show | sed 's/^remote = oslo/remote = oslo berlin/' | quietly vault sp-vcctl config set -
  for site in berlin vault; do sed 's/^group.all.*/& cvm=oslo-db/' "$examples/berlin.conf" | quietly $site sp-dr set berlin -; done
  refused 5 "cvm=oslo-db is in plan oslo as well" on vault sp-dr switch berlin --yes --force
  for site in berlin vault; do quietly $site sp-dr set berlin "$examples/berlin.conf"; done
  quietly vault sp-vcctl config set "$examples/policies.conf"
  protect vault berlin
  is_ready berlin vault berlin
  switch berlin vault berlin
  same "$(running berlin), $(running vault)" "berlin-db new web, oslo-db oslo-new oslo-web"
  same "$(volumes berlin), $(content berlin db) $(content berlin new)" "db idle log new web, away-berlin vault-berlin-new"

  echo "== Oslo returns, while Berlin moves to the vault again"
  bring_back oslo
  quietly oslo sp-dr rejoin oslo --yes
  protect vault oslo
  protect berlin vault
  put berlin web again
  together "switch oslo vault oslo" "switch berlin berlin vault"
  same "$(running berlin), $(running oslo), $(running vault)" ", new oslo-db web, berlin-db berlin-new berlin-web"
  same "$(volumes vault), $(content vault berlin-web) $(content oslo db)" "berlin-db berlin-idle berlin-log berlin-new berlin-web, again away-oslo"
  switch berlin vault berlin
  same "$(volumes vault), $(content berlin web)" ", again"
  same "$(senders berlin oslo-db), $(senders oslo berlin-db), $(senders oslo oslo-db)" ", , vault"
  for site in berlin oslo; do
    protect $site vault
    is_ready $site $site vault
  done
  protect vault berlin oslo
  has_no_alarm
}

mesh() {
  local site other plan
  declare -A home=([shop]=berlin [mail]=rome [build]=oslo) standby=([shop]=rome [mail]=oslo [build]=berlin) id=([shop]=101 [mail]=102 [build]=103)
  declare -A others=([berlin]='rome oslo' [rome]='berlin oslo' [oslo]='berlin rome')
  for site in "${sites[@]}"; do
    for other in ${others[$site]}; do connect "$site" "$other"; done
    sed "s/^remote = .*/remote = ${others[$site]}/" "$examples/policies.conf" | quietly "$site" sp-vcctl config set -
  done
  # shellcheck disable=SC2086 # two sites
  protect_all() { for site in "${sites[@]}"; do protect "$site" ${others[$site]}; done; }
  all_are_ready() { for plan in shop mail build; do is_ready $plan "${home[$plan]}" "${standby[$plan]}"; done; }
  for plan in shop mail build; do
    for site in "${home[$plan]}" "${standby[$plan]}"; do quietly "$site" sp-dr set $plan "$examples/$plan.conf"; done
    create "${home[$plan]}" $plan "${id[$plan]}" --tag plan=$plan --tag "pve-vm=${id[$plan]}"
  done
  protect_all
  all_are_ready
  has_no_alarm

  echo "== Berlin is lost: Rome takes the shop, and Oslo gets its points from there"
  lose berlin
  quietly rome sp-dr failover shop --yes
  same "$(running berlin), $(running rome), $(content rome shop)" ", 101 102, berlin-shop"
  put rome shop away
  protect rome
  refused 7 berlin on rome sp-replicate run
  same "$(senders oslo shop)" "berlin rome"
  is_ready mail rome oslo

  echo "== Berlin returns. Its stale points reach Oslo, and do not win anywhere"
  bring_back berlin
  refused 5 "is rome's since term 2" on berlin sp-dr gate shop
  protect berlin oslo
  quietly berlin sp-dr rejoin shop --yes
  protect_all
  quietly oslo sp-vcctl clone pve-vm=101 latest --suffix=-copy
  same "$(content oslo shop-copy)" away
  quietly oslo sp-volume delete shop-copy --yes --now

  echo "== Rome is lost with two plans, which come up at two sites"
  lose rome
  together "quietly berlin sp-dr failover shop --yes" "quietly oslo sp-dr failover mail --yes"
  same "$(running berlin), $(running oslo), $(running rome)" "101, 102 103, "
  same "$(content berlin shop) $(content oslo mail)" "away rome-mail"
  put oslo mail away
  bring_back rome
  for plan in shop mail; do quietly rome sp-dr rejoin $plan --yes; done
  same "$(volumes rome)" ""
  protect_all
  switch mail oslo rome
  same "$(content rome mail)" away

  echo "== all plans move round the ring at once, and back"
  protect_all
  for plan in shop mail build; do put "${home[$plan]}" $plan "last-$plan"; done
  together "switch shop berlin rome" "switch mail rome oslo" "switch build oslo berlin"
  same "$(running berlin), $(running oslo), $(running rome)" "103, 102, 101"
  together "switch shop rome berlin" "switch mail oslo rome" "switch build berlin oslo"
  for plan in shop mail build; do
    site=${home[$plan]}
    same "$(running "$site") $(volumes "$site") $(content "$site" $plan)" "${id[$plan]} $plan last-$plan"
  done
  protect_all
  all_are_ready
  has_no_alarm
}

mkdir "$dir/clients"
cat >"$dir/clients/any" <<'END'
#!/usr/bin/env bash
here=$STATES/$SITE
case "${0##*/} $*" in
  "virsh list --name") ls "$here" ;;
  "virsh domstate --domain "*) if [ -e "$here/$3" ]; then echo running; else echo "shut off"; fi ;;
  "qm status "*) if [ -e "$here/$2" ]; then echo "status: running"; else echo "status: stopped"; fi ;;
  "virsh start --domain "*) touch "$here/$3" ;;
  "qm start "*) touch "$here/$2" ;;
  "virsh shutdown --domain "* | "virsh destroy --domain "*) rm "$here/$3" ;;
  "qm shutdown "* | "qm stop "*) rm "$here/$2" ;;
  "ipmitool "*" power off") rm -f "$STATES/$4"/* ;;
  "ipmitool "*" power status") echo "Chassis Power is off" ;;
  *) exit 2 ;;
esac
END
chmod +x "$dir/clients/any"
for client in virsh qm ipmitool; do ln -s any "$dir/clients/$client"; done
make_members 3 --nodes 1 --disks 1 --size 1G
for site in "${sites[@]}"; do
  mkdir -p "$STATES/$site" "$dir/${number[$site]}/dr"
  cp "$root"/examples/dr/*.sh "$dir/${number[$site]}/dr"
done
"${model//-/_}"
echo "dr_models_test: $model passed"
