#!/usr/bin/env bash
# web_truth_test.sh [PART...]: what the page of sp-mgmt says about failures, full disks and two rooms is true. `make soak` runs it, in a real Chromium.
# The parts are the functions part_* below, each with a cluster of its own; without arguments all of them run. PICTURES=FOLDER keeps pictures.
# shellcheck disable=SC2034,SC2154 # variables that one_cluster.sh and browser.sh set and read
set -euo pipefail
shopt -s inherit_errexit
# shellcheck source=tests/system/one_cluster.sh
. "$(dirname "$0")/one_cluster.sh"
# shellcheck source=tests/system/web_steps.sh
. "$(dirname "$0")/web_steps.sh"

open_cluster() { # options of local-cluster.sh
  cluster up --disks 1 --size 256M --no-devices "$@" >/dev/null
  admin=$(cat "$dir/cluster/token")
  visit "http://127.0.0.1:$((port + 1))/"
  sign_in "$admin"
  shows 'one("#health.ok")'
}
import_volume() { # name, size
  head -c "$2" /dev/urandom >"$dir/data"
  sp-volume import "$1" "$dir/data" --template demo >/dev/null
}
badge_is() { shows 'one(given[0] + " .badge").textContent === given[1]' "$@"; }
is_healthy() { sp-status --wait healthy --timeout 2m >/dev/null; }
fits='document.documentElement.scrollWidth <= document.documentElement.clientWidth'

part_four_nodes() {
  open_cluster --nodes 4
  import_volume db 16M

  cluster kill 4 --only serve
  click '.findings a[href="#/disk/401"]'
  shows 'text("#repair code").startsWith("systemctl start sp-serve@1") && !/replace|remove/.test(text("#repair"))'
  shows 'text("#effect").includes("survives 1 more failure") && text("#disk .findings").includes("SERVICE-DOWN") && text("#repair").includes("begins in 29")'
  picture server-down

  go disk/301
  begin drain
  finish
  shows 'text("#done").includes("the drain waits") && text("#drain").includes("disk 401 is down") && !text("#drain").includes("Time left")'
  picture drain-waits
  begin undrain
  finish
  cluster start 4
  is_healthy

  sp-disk healing --after 1s >/dev/null
  cluster break 401 >/dev/null
  go disk/401
  shows 'text("#repair").includes("has rebuilt") && text("#effect").includes("No volume needs") && text("#drain").includes("Begun byhealing")'
  shows '!one("[data-offer=undrain]") && text("#repair code").includes("--replace-disk 401")'
  picture healed
  refused 5 "disk 401 is down" sp-disk drain 401 --cancel
}

part_three_nodes() {
  open_cluster --nodes 3 --memory
  import_volume db 16M
  sp-template create pair --copies 2 --place-all demo >/dev/null

  go disk/101
  begin drain
  is_refused 'would not be on different fault sets'
  keys "$escape"

  go node/3
  begin maintenance duration=5s
  finish
  wait_for '! sp-status | grep MAINTENANCE >/dev/null'
  drive /refresh '{}' >/dev/null
  shows 'one("[aria-label^=Maintenance]") && text(".heading .badge") === "up" && text("#state") === "Healthy" && !text("#node").includes("MAINTENANCE")'
  go disk/301
  shows 'one("#drain .known")'
  cluster kill 3
  shows 'text("#repair").includes("has nowhere to rebuild") && text("#effect").includes("survives 1 more failure")'
  picture nowhere
  sp-disk healing | grep '^down.*fault sets' >/dev/null || fail "sp-disk healing counts down: $(sp-disk healing)"
  go ''
  badge_is '[data-node="3"]' down
  shows 'one("#health.warning") && text(".findings").includes("stops if one more voting node fails") && !/MAINTENANCE|writes wait/.test(text(".findings"))'
  picture node-down
}

part_full_disks() {
  open_cluster --nodes 3 --memory
  import_volume big 100M
  open_volume big
  begin delete
  shows 'text("#warning").includes("You can restore it")'
  keys "$escape"
  local n=0
  until [[ $(sp-status || true) == *DISK-FULL* ]]; do import_volume "more$((++n))" 6M; done
  open_volume big
  begin delete confirmation=big
  shows 'text("#warning").includes("do not count on the trash")'
  picture full
  finish
  wait_for '[ "$(sp-volume deleted --json | jq length)" = 0 ]'
}

part_small_things() {
  local volume
  open_cluster --nodes 3 --memory --targets
  for volume in one two; do new_volume "$volume"; done
  wait_for 'sp-snap create two >/dev/null'

  open_volume one
  begin limits iops=100 guaranteedIops=500
  is_refused 'contradicts the guarantee'
  fill '#field-iops' 500
  finish
  shows 'text("#volume").includes("at most500")'
  begin limits iops=0
  finish
  shows 'text("#done") === "The limits of one are changed."'
  double_click '#take'
  shows 'all("main .outcome.ok").length === 1 && text("#done").includes("is taken")'
  holds 'length == 1' sp-snap list one

  begin rename name=first
  finish
  shows 'location.hash.endsWith("/first")'
  drive /back '{}' >/dev/null
  drive /refresh '{}' >/dev/null
  shows 'location.hash.endsWith("/one") && text("h1") === "first"'

  sp-target add-group fast --protocol nvmf >/dev/null
  sp-target add-portal fast "127.0.0.1:$((port + 300))" --node 1 --fixed >/dev/null
  sp-target export first two --group fast --all-hosts >/dev/null
  shows 'text("#users").includes("Namespace 1 of")'
  open_volume two
  shows 'text("#users").includes("Namespace 2 of") && text("#connect code").includes("--traddr 127.0.0.1 --trsvcid " + given[0])' $((port + 300))
  picture namespace

  visit "http://127.0.0.$(sp-status --json | jq .cluster.activeMgmt || true):$((port + 1))/"
  sign_in "$admin"
  go 'audit?volume=one&call=Update'
  shows 'one("#audit td.wide").textContent === "one → first{rename:first}"'
  picture audit

  screen 400 800 light
  sign_in "$(sp-token create watcher --role viewer)"
  shows "one('#who').offsetWidth > 0 && one('#withheld') && one('.node') && $fits"
  picture viewer
  screen 1280 800 light
}

part_rooms() {
  local node way
  open_cluster --nodes 4 --witness --memory
  import_volume db 16M
  for node in 1:east 2:east 3:west 4:west; do sed -i "s/^\[node\.${node%:*}\]\$/&\nroom = \"${node#*:}\"/" "$SP_CONFIG"; done
  sp-node reload >/dev/null
  sp-template update demo --copies 4 >/dev/null 2>&1
  is_healthy
  shows 'text(".room h3, .node .about b") === "Room east|node1|node2|Room west|node3|node4|In neither room|node5" && text(".room .badge") === "up|up"'
  shows 'all("figure:first-child .dygraph-axis-label-y").every(y => y.getBoundingClientRect().bottom <= one(".dygraph-axis-label-x").getBoundingClientRect().top) && one("canvas")'
  picture rooms
  for way in command page; do
    wait_for 'sp-node check-stop --room west >/dev/null 2>&1'
    click '[data-room=west] [data-offer]'
    shows 'text("dialog .badge.ok") === "It is safe to stop the room"'
    picture room-dialog
    finish
    badge_is '[data-room=west]' maintenance
    click '[data-room=east] [data-offer]'
    shows 'one("dialog .badge.critical")'
    is_refused 'may not be stopped'
    keys "$escape"
    if [ "$way" = page ]; then
      for node in 3 4; do cluster stop "$node"; done
      badge_is '[data-room=west]' 'down for maintenance'
      shows 'text("#health h1").startsWith("Volumes are available") && !text(".findings").includes("ROOM-DOWN")'
      picture room-maintenance
    fi
    click '[data-room=west] [data-offer]'
    finish
    shows 'text(".room [data-offer]") === "Maintenance|Maintenance"'
  done
  badge_is '[data-room=west]' down
  shows 'text(".findings").includes("ROOM-DOWN")'
  picture room-down
  screen 400 800 dark
  shows "$fits"
  picture room-narrow
  screen 1280 800 light
  click '[data-disk="301"]'
  shows 'text("#repair").includes("copies never leave their room") && text("#effect").includes("survives 1 more failure")'
  picture room-disk
}

[ $# -gt 0 ] || set -- four_nodes three_nodes full_disks small_things rooms
for part; do declare -F "part_$part" >/dev/null || fail "there is no part '$part'"; done
start_browser
screen 1280 800 light
for part; do
  SECONDS=0
  "part_$part"
  console_is_quiet 'Failed to load resource'
  visit about:blank
  cluster down >/dev/null
  echo "$name: $part passed in $SECONDS s"
done
