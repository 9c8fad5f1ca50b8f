#!/usr/bin/env bash
# health_test.sh: the health of drives on its way from smartctl to sp-drive, sp-disk, sp-status, sp-stat and the page, in a real cluster.
# sysfs and smartctl are made up, so no drive of this machine is asked. Node 3 runs no sp-drive.
# shellcheck disable=SC1091,SC2154,SC2016,SC2034 # what one_cluster.sh sets; conditions are evaluated later
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
. "$(dirname "$0")/browser.sh"
export SP_DRIVES_DIR=$dir/run
services=() looks=1200
leave() {
  stop_browser
  for pid in ${services[@]+"${services[@]}"}; do { kill "$pid"; wait "$pid"; } 2>/dev/null; done
}
is() { wanted=$2; wait_for "[ \"\$($1)\" = \"\$wanted\" ]"; }

# smartctl prints the file of its device, and hangs while there is none.
cat >"$dir/smartctl" <<END
#!/bin/sh
for device; do :; done
case "\$*" in '--json -n standby '*) ;; *) exit 1 ;; esac
echo \$\$ >>"$dir/asked-\${device#/dev/}"
cat "$dir/said-\${device#/dev/}" || exec sleep 100
END
chmod +x "$dir/smartctl"
says() { # device, serial, wear, temperature, media errors
  jq -n --arg serial "$2" --arg model "$nasty" --argjson wear "$3" --argjson celsius "$4" --argjson errors "$5" '{
    smartctl: {version: [7, 3]}, device: {protocol: "SCSI"}, serial_number: $serial, scsi_model_name: ($model + "\t\n"), smart_status: {passed: true},
    scsi_percentage_used_endurance_indicator: $wear, temperature: {current: $celsius, drive_trip: 65},
    scsi_error_counter_log: {read: {total_uncorrected_errors: $errors}}}' >"$dir/said.new"
  mv "$dir/said.new" "$dir/said-$1"
}
plug() { # node, device, serial
  mkdir -p "$dir/sys$1/block/$2/device" "$dir/sys$1/dev/block"
  printf '\0\200\0\040%s' "$3" >"$dir/page"
  mv "$dir/page" "$dir/sys$1/block/$2/device/vpd_pg80"
}
drive_of() { sp-drive --node "$1" --sysfs "$dir/sys$1" --smartctl "$dir/smartctl" "${@:2}"; }
serve() { # node, how long a drive may take
  sp-drive --node "$1" --sysfs "$dir/sys$1" --smartctl "$dir/smartctl" --timeout "$2" serve --interval 200ms --smartctl-interval 200ms 2>>"$dir/drive$1.log" &
  services[$1]=$!
}
columns() { sp-disk list --format=tsv | awk -F'\t' -v disk="$1" '$1 == disk { print $15, $16, $17 }'; }
line() { sp-status | sed -n 's/^drives *//p' || true; }
findings() { sp-status --json | jq -r '.warnings[] | select(.code | startswith("DRIVE")) | "\(.code) \(.text)"' || true; }
metric() { sp-stat print --node "$1" --parts local --json | jq -r --arg name "$2" --arg serial "$3" '.[] | select(.name == $name and .labels.serial == $serial).value'; }

nasty='<img src=x onerror=alert(1)>"\ $(id)'
cluster up --nodes 3 --disks 2 --size 64M >/dev/null
plug 1 sdxa ONE
plug 1 sdxb HANGS
plug 2 sdxc "$nasty"
ln -s "$dir/sys1/block/sdxa" "$dir/sys1/dev/block/$(stat -c %Hd:%Ld "$dir/cluster/disks/101")"
ln -s "$dir/sys2/block/sdxc" "$dir/sys2/dev/block/$(stat -c %Hd:%Ld "$dir/cluster/disks/201")"
says sdxa ONE 12 35 4
says sdxc "$nasty" 30 41 0

# --- without the service nothing is known, but the command asks by itself ------------------------------
is line 'health unknown for 6 disks'
is 'columns 101' 'kernel unknown unknown'
is 'drive_of 2 list --format=tsv --no-header | cut -f8-' $'2\t1\t-\t30\t41\tok'

# --- a drive that hangs stops no other; two disks of one drive count once -----------------------------
serve 1 1h
serve 2 1m
is line '2, 0 direct, highest wear 30 %; health unknown for 2 disks'
is 'columns 102' 'kernel 12 35'
is 'columns 301' 'kernel unknown unknown'
says sdxa ONE 13 36 4
is 'columns 101' 'kernel 13 36'
is 'drive_of 1 show HANGS --json | jq -r .health' unknown
is 'wc -l <"$dir/asked-sdxb"' 1
is findings ''
sp-status --wait healthy --quiet

# --- findings; what happens while the service is away is noticed ---------------------------------------
kill "${services[1]}"
wait "${services[1]}"
hung=$(cat "$dir/asked-sdxb")
wait_for "! grep -q '^State:.[^Z]' /proc/$hung/status 2>/dev/null"
says sdxa ONE 13 70 5
serve 1 2s
failing='DRIVE-FAILING drive ONE on node 1, with disks 101, 102, is failing: 1 new media error within a day'
is findings "$failing"$'\nDRIVE-HOT drive ONE on node 1, with disks 101, 102, is hot: 70 C, and its limit is 65 C'
status=0 && sp-status --quiet || status=$?
[ "$status" -eq 4 ] || fail "sp-status ends with $status beside a failing drive"
is 'metric 1 sp_drive_media_errors_total ONE' 5
is 'drive_of 1 show /dev/sdxb --json | jq -r .whyUnknown' 'it has not answered within 2.0 s'
wait_for '[ "$(wc -l <"$dir/asked-sdxb")" -gt 2 ]' # so the one before it was killed

# --- another drive in its place starts anew ------------------------------------------------------------
says sdxa TWO 1 30 9
plug 1 sdxa TWO
is 'columns 101' 'kernel 1 30'
is findings ''

# --- what a drive calls itself stays text --------------------------------------------------------------
says sdxc "$nasty" 91 41 0
worn="DRIVE-WORN drive $nasty on node 2, with disks 201, 202, is worn: 91 % of its life is used"
is findings "$worn"
is 'drive_of 2 list --format=tsv --no-header | cut -f1,2,13' "${nasty//\\/\\\\}"$'\t'"${nasty//\\/\\\\}"$'\tworn'
is 'metric 2 sp_drive_wear_ratio "$nasty"' 0.91
sp-stat print --node 2 --parts local | promtool check metrics || fail "promtool finds fault with the metrics"
start_browser
screen 1280 800 light
visit "http://127.0.0.1:$((port + 1))/"
shows 'document.activeElement.id === "token"'
paste_text "$(cat "$dir/cluster/token")"
keys "$enter"
shows 'text(".findings").includes(given[0]) && text("[data-disk=\"201\"] .badge") === "worn" && !one("main img")' "$nasty"
picture drives
script sync 'location.hash = "#/disk/201"' >/dev/null
shows '[given[0], "91 %", "41 °C"].every(fact => text("#disk").includes(fact)) && !one("main img")' "$nasty"
picture drive

# --- a service that has died leaves no figure, and cures no drive --------------------------------------
{ kill -9 "${services[2]}"; wait "${services[2]}"; } 2>/dev/null || true
unset 'services[2]'
is 'columns 201' 'kernel unknown unknown'
is line '2, 0 direct, highest wear 1 %; health unknown for 4 disks'
is findings "$worn"
is 'metric 2 sp_drive_known "$nasty"' 0
is 'metric 2 sp_drive_wear_ratio "$nasty"' ''
shows '!text("#disk").includes("41 °C")'
echo "$name: passed in $SECONDS s"
