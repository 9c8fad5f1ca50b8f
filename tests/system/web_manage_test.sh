#!/usr/bin/env bash
# web_manage_test.sh [PART...]: the changes that the page of sp-mgmt makes, in a real Chromium. The parts are the functions part_* below;
# without arguments all of them run. PICTURES=FOLDER keeps pictures.
# shellcheck disable=SC2034,SC2154 # variables that one_cluster.sh and browser.sh set and read
set -euo pipefail
shopt -s inherit_errexit
# shellcheck source=tests/system/one_cluster.sh
. "$(dirname "$0")/one_cluster.sh"
# shellcheck source=tests/system/web_steps.sh
. "$(dirname "$0")/web_steps.sh"
nasty='-<img src=x onerror=alert(1)> "it'\''s" $(id)'
host_a=iqn.2026-01.org.example:a host_b=iqn.2026-01.org.example:b
listed='all("main tbody td:first-child a").map(a => a.textContent).join()'

write_volume() { # name, file; the volume stays attached
  local device
  sp-attach -- "$1" >/dev/null
  device=$(sp-attach --list --format=tsv | awk -F'\t' -v name="$1" '$1 == name { print $5 }')
  dd if="$2" of="$device" bs=1M iflag=fullblock conv=nocreat,notrunc,fsync status=none
}
add_group() {
  sp-target add-group disks --protocol iscsi >/dev/null
  sp-target add-portal disks "127.0.0.1:$((port + 300))" --node 1 --fixed >/dev/null
}

change_a_volume() { # name
  local volume=$1 snapshot=${1#\#}@monday
  go volumes
  begin create "name=$volume" 'size=7.5 MiB' 'tags=vmid=17, os=debian'
  finish
  volume_has "$volume" '.size == 7864320 and .templateName == "demo" and .tags.vmid == "17" and .tags.os == "debian"'
  wait_for "sp-snap create -- '$volume@monday' >/dev/null"
  open_volume "$volume"
  begin resize size=+8.5M
  finish
  volume_has "$volume" '.size == 16777216'
  shows 'text("#volume").includes("16 MiB")'
  begin limits iops=500 bw=1.5M guaranteedIops=20 writeBw=1M burstBw=2M burstSeconds=1m
  finish
  volume_has "$volume" '.iops == 500 and .bw == 1572864 and .guaranteedIops == 20 and .writeBw == 1048576 and .burstSeconds == 60'
  shows 'text("#volume").includes("1.5 MiB/s")'
  begin limits iops=0
  click 'option[value=perGiB]'
  finish
  volume_has "$volume" '.iops == "-" and .bw == 1572864 and .limitType == "perGiB" and .guaranteedIops == 20'
  begin resize size=12M "confirmation=$volume"
  finish
  volume_has "$volume" '.size == 12582912'
  begin clone-snapshot "name=$volume-old"
  click 'option[value=demo]'
  finish
  volume_has "$volume-old" ".size == 7864320 and .parentName == \"$snapshot\""
  open_volume "$volume"
  shows 'text("#volume").includes("12 MiB")'
  begin revert "confirmation=$volume"
  finish
  volume_has "$volume" '.size == 7864320'
  begin delete-snapshot
  finish
  holds "any(.name == \"$snapshot\")" sp-snap deleted
  go "trash?match=$snapshot"
  begin restore
  finish
  sp-snap show -- "$snapshot" >/dev/null
  open_volume "$volume"
  begin clone "name=$volume-copy"
  finish
  volume_has "$volume-copy" '.size == 7864320 and .parentName != ""'
  open_volume "$volume-copy"
  begin delete "confirmation=$volume-copy"
  finish
  holds "any(.name == \"$volume-copy\")" sp-volume deleted
  go 'trash?match=-copy'
  begin restore "name=-back-by-$way"
  finish
  volume_has "-back-by-$way" '.size == 7864320'
}

export_a_volume() { # name
  open_volume "$1"
  begin export
  click "[id='hosts-$host_a']"
  click "[id='hosts-$host_b']"
  shows 'text("#warning").includes("Several hosts")'
  picture export
  click '#field-readOnly'
  finish
  holds ".[0] | .volume == \"$1\" and .readOnly and .hosts == [\"$host_a\", \"$host_b\"]" sp-target exports
  shows 'text("#users").includes(given[0])' "$host_b"
  picture volume
  begin unexport
  click "option[value='$host_a']"
  finish
  holds ".[0].hosts == [\"$host_b\"]" sp-target exports
  begin unexport
  finish
  holds 'length == 0' sp-target exports
}

maintain_and_drain() {
  wait_for 'sp-node check-stop 1 >/dev/null 2>&1'
  go ''
  begin maintenance duration=2h "description=$nasty"
  shows 'one("dialog .badge.ok")'
  finish
  shows 'text("[data-node=\"1\"]").includes(given[0]) && !one("main img")' "$nasty"
  click '[data-node="2"] [data-offer]'
  shows 'one("dialog .badge.critical")'
  is_refused 'may not be stopped'
  click '#field-force'
  is_refused 'To confirm'
  picture maintenance
  keys "$escape"
  begin maintenance
  finish
  shows 'text(".node .about .badge") === "up|up|up"'
  go disk/101
  begin drain
  finish
  holds '.[0] | .id == 101 and .softEject == "on"' sp-disk drain
  begin undrain
  picture disk
  finish
  holds 'length == 0' sp-disk drain
}

# Each change, made with the buttons.
part_buttons() {
  change_a_volume db
  export_a_volume db
  maintain_and_drain
  no_errors 'MaintenanceSet'
}

# The commands that the dialogs show have the same effects, also with names that need quotes.
part_commands() {
  local way='command'
  change_a_volume '#odd'
  export_a_volume -back-by-command
  maintain_and_drain
  no_errors 'MaintenanceSet'
}

# The drain needs data and a low speed to last long enough.
part_pause() {
  local way
  head -c 128M /dev/urandom >"$dir/data"
  sp-volume import bulk "$dir/data" --template demo >/dev/null
  sp-disk healing --move-rate 1M >/dev/null
  go disk/201
  for way in page command; do
    begin drain
    finish
    begin pause
    finish
    holds '.[0] | .id == 201 and .softEject == "paused"' sp-disk drain
    shows 'text("#drain .badge") === "paused"'
  done
  sp-volume delete bulk --now --yes >/dev/null
  sp-disk drain 201 --cancel --force >/dev/null
  no_errors
}

part_keyboard() {
  local size
  go volumes
  shows 'one("[data-offer=create]")'
  tab_to '[data-offer=create]'
  keys "$enter$escape"
  shows '!one("dialog[open]") && document.activeElement.dataset.offer === "create"'
  keys "${enter}typed$enter"
  shows 'document.activeElement.id === "field-size" && one("#field-template")'
  for size in 10 1,5G 1Gb 0G -1G 99999P; do
    fill '#field-size' "$size"
    keys "$enter"
    shows 'text("#refusal") && !one("dialog code")'
  done
  fill '#field-size' 4M
  picture create
  keys "$enter"
  shows 'text("h1") === "typed" && one("[data-offer=delete]")'
  tab_to '[data-offer=delete]'
  keys "$enter${enter}type$enter"
  shows 'text("#refusal").includes("To confirm")'
  volume_has typed '.size == 4194304'
  keys "d$enter"
  shows 'text("#done").includes("typed is deleted") && text("h1") === "Volumes"'
  holds 'any(.name == "typed")' sp-volume deleted
  no_errors
}

# Somebody else changes the volume while the page asks.
part_meanwhile() {
  local line
  new_volume logs
  open_volume logs
  begin resize size=8M
  sp-volume resize logs 16M >/dev/null
  is_refused 'resized to 16 MiB meanwhile'
  keys "$escape"
  shows 'text("#volume").includes("16 MiB")'
  begin delete confirmation=logs
  sp-volume rename logs keep >/dev/null
  new_volume logs
  is_refused 'renamed to keep meanwhile'
  picture delete
  keys "$escape"
  shows 'text("h1") === "keep"'
  volume_has keep '.size == 16777216'
  volume_has logs '.size == 4194304'

  open_volume logs
  begin delete confirmation=logs
  line=$(value 'text("dialog code")')
  sp-volume delete logs --yes >/dev/null
  new_volume logs
  is_refused 'deleted meanwhile'
  if bash -c "$line" 2>/dev/null; then fail "this command has deleted another volume: $line"; fi
  keys "$escape"
  shows 'text("#volume").includes("was deleted") && !one("[data-offer]")'
  volume_has logs '.size == 4194304'
  go 'trash?match=logs'
  begin restore
  is_refused "'logs'"
  keys "$escape"
  no_errors 'SpVolumeUndelete|/Volume/~'
}

# The two disks of a Proxmox machine, which have no names. One of them is deleted before the restore.
part_restore() {
  local disk ids=() slot before
  for disk in 0 1; do
    ids[disk]=\~$(curl -sSf -H "Authorization: Storpool v1:$admin" -H 'Sp-Rules: driver' "$page/ctrl/1.0/VolumeCreate" -d '{"template":"demo","size":4194304,
      "tags":{"virt":"pve","pve-loc":"lab","pve-vm":"100","pve-disk":"'$disk'"}}' | jq -r .data.globalId)
  done
  head -c 1M /dev/urandom >"$dir/old"
  head -c 2M /dev/urandom >"$dir/new"
  write_volume "${ids[0]}" "$dir/old"
  wait_for "sp-vcctl take pve-vm=100 --json >'$dir/point'"
  slot=$(jq -r .slot "$dir/point")
  write_volume "${ids[0]}" "$dir/new"
  sp-volume delete "${ids[1]}" --yes >/dev/null
  go 'trash?match=proxmox'
  shows 'text("#trash td").startsWith("Proxmox VM 100, disk 1 (lab)")'
  picture proxmox-trash
  go 'volumes?match=pve'
  shows "$listed === 'Proxmox VM 100, disk 0 (lab)' && text('#volumes td').includes('|4 MiB|2 MiB|1 MiB|') && !one('.tag')"
  picture proxmox-volumes
  go 'entity/pve-vm%3D100'
  begin restore-point confirmation=pve-vm=100
  shows 'text("#obstacle").includes("is attached")'
  is_refused 'Nothing was done'
  sp-attach "${ids[0]}" --detach >/dev/null
  click '#check-again'
  shows 'text("dialog").includes("created again: " + given[0]) && !text("#refusal")' "${ids[1]}"
  picture restore
  finish
  shows 'text("#done").includes(given[0] + " is now") && all("[data-offer=restore-point]").length === 2' "${ids[1]}"
  picture restored
  cmp -n 1M <(sp-volume export "${ids[0]}" - 2>/dev/null) "$dir/old" || fail "the point $slot is not restored"
  holds 'map(select(.tags."pve-vm" == "100" and .tags."vc-reverting" == null)) | length == 2' sp-volume list
  before=$(value 'text("#done").match(/the point (\S+) undoes/)[1]')
  wait_for "sp-vcctl revert --dry-run pve-vm=100 '$before' >/dev/null 2>&1"
  begin restore-point
  shows 'text("dialog code").endsWith(given[0]) && text("dialog").includes("is not in that point")' "$before"
  way='command' finish
  cmp -n 2M <(sp-volume export "${ids[0]}" - 2>/dev/null) "$dir/new" || fail "the restore is not undone"
  no_errors SpPointRevertCheck
}

# Without any target group, the dialog of an export leads through all that the export needs.
part_hosts() {
  local host=iqn.2026-01.org.example:new portal=127.0.0.2:$((port + 301))
  sp-target delete-group disks >/dev/null
  sp-host add hv1 >/dev/null
  new_volume lun
  open_volume lun
  begin export
  begin add-group name=san
  click 'option[value=iscsi]'
  click '#send'
  fill '#field-address' "$nasty"
  is_refused '<img'
  fill '#field-address' "$portal"
  click 'option[value="2"]'
  click '#field-fixed'
  picture portal
  click '#send'
  begin add-host user=new secret=twelve-letters networks=127.0.0.0/8 name=nqn.2026-01.org.example:new
  is_refused 'The target group uses iSCSI'
  fill '#field-name' "InitiatorName=$host"
  shows '!text("dialog code").includes("twelve")'
  click '#send'
  shows 'document.getElementById("hosts-" + given[0]).checked' "$host"
  picture first-export
  finish
  wait_for "qemu-img info --image-opts driver=iscsi,transport=tcp,portal=$portal,initiator-name=$host,user=new,password-secret=chap,target=$(
    sp-target exports --json | jq -r '.[0].name') --object secret,id=chap,data=twelve-letters >/dev/null"
  shows 'text("#connect code").includes("sendtargets --portal " + given[0])' "$portal"
  go hosts
  shows 'text("#hosts td").startsWith("hv1|new") && text("#initiators td").includes("one-way|1") && text("#groups td").startsWith("san|iSCSI|served")'
  shows 'text("#portals td").startsWith(given[0])' "$portal"
  picture hosts
  begin delete-portal
  shows 'text("#warning").includes("nobody serves lun") && one("#field-confirmation")'
  keys "$escape"
  sp-target unexport lun --force >/dev/null
  # Another view makes the page ask again at once.
  go trash
  shows 'one("#trash")'
  go hosts
  click "[aria-label='Delete $host']"
  finish
  begin delete-portal
  finish
  begin delete-group
  finish
  holds 'length == 0' sp-target groups
  add_group
  no_errors SpTargetPortalAdd
}

part_placing() {
  local way
  sp-template create pair --copies 2 --place-all demo >/dev/null
  for way in page command; do
    new_volume "draft-$way"
    open_volume "draft-$way"
    begin rename "name=-$way"
    finish
    shows 'text("h1") === given[0]' "-$way"
    begin move
    shows 'text("#warning").includes("from 3 to 2")'
    finish
    shows 'text("#volume dd").includes("|pair|2|") && one("[data-offer=move]")'
    begin attach
    finish
    shows 'text("#users td").includes("read and write|node1") && text("#users .badge") === "ready"'
    begin attach
    is_refused 'attached'
    keys "$escape"
    begin detach
    finish
    shows 'one("#users .empty")'
    write_volume "-$way" <(head -c 4M /dev/urandom)
    sp-volume move --template demo --bandwidth 4k -- "-$way" >/dev/null
    begin cancel-move
    finish
    holds 'length == 0' sp-volume moving
    sp-attach --detach -- "-$way" >/dev/null
  done
  go audit
  shows 'one("#audit td") && !text("#audit").includes("AttachmentGone")'
  picture audit-plain
  click '#internal'
  shows 'text("#audit").includes("AttachmentGone")'
  no_errors VolumesReassignWait
}

# This cluster has neither a database nor an sp-stat.
part_load() {
  local view
  new_volume busy
  shows 'one(".tile:first-child.usable") && /free$/.test(text(".usable .figure"))'
  for view in =cluster slow=volumes volume/busy=volume; do
    go "${view%=*}"
    shows 'one(given[0])' "[data-curve^='${view#*=}.']"
    wait_for "write_volume busy <(head -c 1M /dev/urandom) && sleep 0.5 &&
      [ \$(value '/[1-9]/.test(text(given[0]))' '[data-curve^=${view#*=}] .legend > :last-child b') = true ]"
    shows 'one("#load canvas") && !/refused|missing|objects/.test(text("main"))'
    picture "live-${view#*=}"
  done
  begin resize size=20T
  shows 'text("#remark").startsWith("20 TiB is more than")'
  picture oversize
  fill '#field-size' 8M
  shows '!one("#remark")'
  keys "$escape"
  no_errors
}

part_roles() {
  local view
  new_volume seen
  wait_for 'sp-snap create seen >/dev/null'
  new_volume binned
  sp-volume delete binned --yes >/dev/null
  sign_in "$(sp-token create watcher --role viewer)"
  shows 'text("#who") === "watcher (viewer)" && !text("nav").includes("Audit")'
  for view in '=.node' 'volumes=#volumes td' 'volume/seen=#snapshots td' 'snapshots=#all-snapshots td' 'trash=#trash td' 'hosts=#portals td' 'disk/101=#drain .known'; do
    go "${view%=*}"
    shows 'one(given[0]) && !one("[data-offer], #take") && text("#withheld").includes("has the role viewer")' "${view#*=}"
  done
  go audit
  shows 'text("main").includes("may not see")'
  sign_in "$(sp-token create cloud --role volumes --rules driver)"
  shows 'one(".node") && !one("[data-offer]")'
  open_volume seen
  shows 'one("[data-offer=delete]") && one("[data-offer=revert]") && one("[data-offer=export]")'
  sign_in "$(sp-token create night --role operator)"
  shows 'one("[data-offer=maintenance]") && !text("nav").includes("Audit") && !one("#withheld")'
  sign_in "$(sp-token create hypervisor --role host --host 1)"
  shows 'text("#who") === "hypervisor (host)" && !text("main").includes("Asking") && !one("[data-offer]")'
  no_errors
}

part_tenant() {
  local id
  new_volume foreign
  new_volume foreign-deleted
  sp-volume delete foreign-deleted --yes >/dev/null
  wait_for 'sp-snap create foreign@private >/dev/null'
  new_volume debian
  wait_for 'sp-volume freeze debian >/dev/null'
  sp-tenant create acme --images debian --max-size 20M --max-volumes 5 --prefix acme- --hosts "$host_a" --set-limits no >/dev/null
  sp-token create alice --role volumes --tenant acme --output "$dir/alice" >/dev/null
  sign_in "$(cat "$dir/alice")"
  shows 'text("nav a") === "Volumes|Snapshots|Trash" && text("#volumes").includes("no volume yet") && !one("#state")'
  begin create name=acme-shop size=16M
  finish
  volume_has acme-shop '.tenant == "acme"'
  id=$(sp-volume show acme-shop --json | jq -r '.[0].globalId')
  shows 'one("[data-offer=resize]") && !one("[data-offer=limits], #places")'
  begin export
  shows 'text(".checks label") === given[0]' "$host_a"
  keys "$escape"
  no_errors
  begin resize size=24M
  is_refused quota
  fill '#field-size' 18M
  way='command' SP_TOKEN_FILE=$dir/alice finish
  go volumes
  shows "$listed === 'acme-shop' && text('#quota-bytes .figure') === '18 MiB of 20 MiB' && text('#quota-volumes').includes('4 left')"
  picture tenant
  go volume/foreign
  shows 'text("#volume").includes("does not exist") && !one("[data-offer]")'
  open_volume acme-shop
  fill '#snapshot-name' last
  keys "$enter"
  shows 'one("[data-offer=revert]")'
  picture tenant-volume
  begin delete confirmation=acme-shop
  finish
  go snapshots
  shows 'text("td:first-child") === "acme-shop@last|debian" && text("td button") === "Clone|Delete|Clone"'
  picture snapshots
  begin delete-snapshot confirmation=acme-shop@last
  finish
  go trash
  shows 'all("#trash tbody tr").length === 2 && !text("main").includes("foreign")'
  picture trash
  fill '#search' "$id"
  shows 'all("#trash tbody tr").length === 1'
  begin restore
  finish
  sign_in "$admin"
  shows 'text("#tenants td").startsWith("acme|18 MiB of 20 MiB|1 of 5")'
  no_errors 'VolumeUpdate|/foreign'
}

part_audit() {
  local n
  new_volume traced
  sign_in "$(sp-token create auditor --role admin)"
  open_volume traced
  begin resize size=8M
  finish
  begin clone "name=$nasty"
  is_refused name
  go audit
  fill '#filter-token' auditor
  shows 'all("#audit tbody tr").some(row => /auditor.*VolumeUpdatetraced.*ok$/.test(row.textContent)) && !text("#audit td").includes("first")'
  bash -c "$(value 'text("#audit code")')" | grep VolumeUpdate >/dev/null || fail "the command does not show the change"
  fill '#filter-day' 2020-02-03
  shows 'text("#audit").includes("No record matches")'
  bash -c "$(value 'text("#audit code")') --json" | jq -e 'length == 0' >/dev/null || fail "the command shows other days"

  # A refusal is in the log of the service that has refused.
  visit "http://127.0.0.$active:$((port + 1))/"
  sign_in "$admin"
  go audit
  shows 'one("#audit td")'
  picture audit
  click '#filter-refused'
  shows 'text("#audit td").includes("<img src=x") && !one("main img, #audit .badge.ok")'
  for n in $(seq 100); do sp-volume update traced --tag "round=$n" >/dev/null; done
  go 'audit?call=VolumeUpdate&token=auditor'
  shows 'text("#audit td a") === "traced"'
  click '#audit td a'
  shows 'all("#audit tbody tr").length === 100 && !text("#audit td").includes("auditor")'
  click '#older'
  shows 'text("#audit td").includes("auditor") && one("#older[aria-disabled=true]")'
  no_errors VolumeCreate
}

# The token ends while a dialog is open.
part_expiry() {
  local token
  token=$(sp-token create brief --role volumes)
  sign_in "$token"
  go volumes
  begin create name=late size=4M
  sp-token update brief --expires 1s >/dev/null
  shows 'text("#complaint").includes("expired") && !one("dialog[open], dialog *") && !sessionStorage.token && document.activeElement.id === "token"'
  sign_in "$token"
  shows '/does not accept.*expired/.test(text("#complaint"))'
  picture expired
  no_errors 'status of 401'
}

part_narrow() {
  local view long
  long=$(printf 'w%.0s' $(seq 199))
  new_volume "$long"
  local fits='document.documentElement.scrollWidth <= innerWidth && one("dialog").scrollWidth <= one("dialog").clientWidth'
  screen 400 800 dark
  open_volume "$long"
  begin clone name=short
  way='command' finish
  begin delete "confirmation=$long"
  shows "$fits"
  picture narrow-delete
  finish
  for view in trash audit; do
    go "$view"
    shows "text('#$view td').includes(given[0]) && $fits" "$long"
    picture "narrow-$view"
  done
  screen 1280 800 light
  no_errors
}

# The last part: it closes plain HTTP, and ends a management service.
part_https() {
  local token
  token=$(sp-token create secure --role admin)
  devtools Security.setIgnoreCertificateErrors '{"ignore":true}' >/dev/null # the nodes have self-signed certificates
  click '#leave'
  wait_for 'sp-security require api >/dev/null'
  wait_for "curl -s $page/tls | jq -e .required >/dev/null"
  # The page turns to HTTPS, and does not send the token in clear text.
  sign_in "$token"
  wait_for "[[ \$(curl -s $driver/session$session/url) == *https:* ]]"
  sign_in "$token"
  go volumes
  begin create name=encrypted size=4M
  finish
  volume_has encrypted '.size == 4194304'
  shows 'location.protocol === "https:" && one("#places .disk")'
  no_errors
  cluster kill "$home" --only mgmt
  shows 'all("#silence a").length === 2 && all("#silence a").every(a => a.protocol === "https:")'
}

[ $# -gt 0 ] || set -- buttons commands pause keyboard meanwhile restore hosts load roles tenant audit expiry narrow placing https
for part; do declare -F "part_$part" >/dev/null || fail "there is no part '$part'"; done
cluster up --size 256M --memory --targets >/dev/null
start_browser
add_group
for host in "$host_a" "$host_b"; do sp-target add-host "$host" >/dev/null; done
# The page comes from a service that is not the active one, so its requests are forwarded.
active=$(sp-status --json | jq .cluster.activeMgmt || true)
home=$((active % 3 + 1))
page=http://127.0.0.$home:$((port + 1)) admin=$(cat "$dir/cluster/token")
screen 1280 800 light
for part; do
  SECONDS=0
  visit "$page/"
  sign_in "$admin"
  shows 'one("#who")'
  "part_$part"
  echo "$name: $part passed in $SECONDS s"
done
