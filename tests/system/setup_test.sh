#!/usr/bin/env bash
# setup_test.sh: the real jobs of sp-setup let one cluster grow from one server to two rooms.
# setup_shapes_test.sh runs the other jobs on each shape, and interrupts them.
# shellcheck disable=SC2016,SC2034,SC2154 # `on` expands its words; what computers.sh uses and sets
set -euo pipefail
# shellcheck source=tests/system/setup_steps.sh
. "$(dirname "$0")/setup_steps.sh"
drive_size=128M
new_computers 1 2 3 4 5 9
for drive in sdb sdc; do add_drive 1 $drive 64M; done

step "one server"
must 1 'sp-setup lab 10.99.0.1,/dev/sdb,/dev/sdc'
has_copies 2 1 || fail "one server keeps other copies"
store_data
same "$(ask 'sp-volume info db' '[.[].disks | sort | join(",")] | unique[]')" 101,102

step "a second server, and a witness"
must 1 'sp-setup --add 10.99.0.2,/dev/sdb --witness 10.99.0.9'
await_places 1,2
voters_are 'alpha beta iota'
managers_are '1 2'
same "$(on 9 "systemctl list-units 'sp-*'" | cut -d' ' -f1 | xargs)" 'sp-beacon.service sp-stat.service'

step "a third server, and three copies"
must 1 'sp-setup --add 10.99.0.3,/dev/sdb'
run_next_line 'sp-template update default --copies 3'
await_places 1,2,4
wait_for 'has_copies 3 2'
check_data

step "a drive is replaced"
add_drive 2 small 32M
refused 5 'too small for the data of beta' 'sp-setup --replace-disk 201 /dev/small'
add_drive 2 sdc
must 1 'sp-setup --replace-disk 201 /dev/sdc'
same "$(ask 'sp-disk list' '.[].id')" '101 102 202 401'

step "the witness leaves"
must 1 'sp-setup --remove iota --yes'
voters_are 'alpha beta gamma'
must 9 '[ -z "$(ls /etc/sp)" ] && ! systemctl -q is-active sp-beacon'

step "two rooms"
rooms='--room east 10.99.0.{1,2} --room west 10.99.0.3 10.99.0.4,/dev/sdb'
refused 2 'need a witness' "sp-setup --add $rooms"
must 1 "sp-setup --add $rooms --witness 10.99.0.9"
run_next_line 'sp-template update default --copies 4'
await_places 1,2,4,5
voters_are 'alpha beta gamma delta iota'
managers_are '1 2 4 5'
refused 3 'The rooms are: east west' 'sp-setup --add-host --room north 10.99.0.5'
must 1 'sp-setup --add-host --room west 10.99.0.5'
same "$(ask 'sp-host list' '.[].room')" west
check_data
step passed
