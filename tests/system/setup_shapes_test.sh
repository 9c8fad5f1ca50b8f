#!/usr/bin/env bash
# setup_shapes_test.sh [SHAPE...]: on each shape, each job of sp-setup works or says why it cannot.
# The jobs that change the shape are killed after every step, and repeated.
# shellcheck disable=SC2016,SC2154 # `on` expands its words; what computers.sh sets
set -euo pipefail
# shellcheck source=tests/system/setup_steps.sh
. "$(dirname "$0")/setup_steps.sh"

# The stand-in for systemd has no shutdown: renewal_test.sh runs that.
run_common_jobs() { # the last computer
  must 1 'sp-setup --harden --yes && sp-setup --report report.tar.gz && tar -tf report.tar.gz'
  said "computers/${host_names[$1]}/configuration"
  must 1 'sp-setup --shutdown --dry-run'
  said "${host_names[$1]}: would power off"
  check_data
}

restart_all() { # computers...
  replace_library "$@"
  must 1 "sp-setup --restart ${pause:-}"
  said "computer $# of $#"
}

reinstall() { # computer
  mv "$dir/$1/dev/sdb" "$dir/drive"
  discard_computers "$1"
  new_computers "$1"
  mv "$dir/drive" "$dir/$1/dev/sdb"
  must 1 "sp-setup --rejoin 10.99.0.$1"
  is_healthy
}

test_one() {
  new_computers 1
  give_library 1
  must 1 'sp-setup lab 10.99.0.1,/dev/sdb'
  said 'a single drive keeps a single copy'
  has_copies 1 1 || fail "a single drive keeps other copies"
  store_data
  add_drive 1 sdc
  must 1 'sp-setup --add 10.99.0.1,/dev/sdc'
  said 'all I/O pauses'
  run_next_line 'sp-template update default --copies 2'
  await_places 1,1
  restart_all 1
  said 'all I/O pauses'

  "$dir/bin/ssh" 10.99.0.1 'exec sp-attach db --socket /run/db.sock' >/dev/null 2>&1 </dev/null &
  wait_for "[ -S $dir/1/run/db.sock ]"
  add_drive 1 sdd
  refused 4 --allow-pause 'sp-setup --replace-disk 101 /dev/sdd'
  with_kills 'sp-setup --replace-disk 101 /dev/sdd --allow-pause'
  kill $!
  wait $! || true
  refused 5 'different fault sets' 'sp-setup --remove-disk 102 --yes'
  refused 5 'no other node could vote' 'sp-setup --remove alpha --yes'
  run_common_jobs 1
  discard_computers 1
  new_computers 1
  refused 3 STATE-LOST 'sp-setup --rejoin 10.99.0.1'
  discard_computers 1
}

test_two() {
  new_computers 1 2 3 8 9
  give_library 1 2 9
  must 1 'sp-setup lab 10.99.0.{1,2},/dev/sdb'
  said 'without a witness, all I/O depends on alpha'
  has_copies 2 1 || fail "two servers keep other copies"
  store_data
  replace_library 1 2
  refused 4 --allow-pause 'sp-setup --restart'
  pause=--allow-pause restart_all 1 2

  with_kills "$(guide '--add --witness' | for_these_computers)"
  voters_are 'alpha beta iota'
  is_healthy
  restart_all 1 2 9
  run_common_jobs 9
  refused 5 'different fault sets' 'sp-setup --remove beta --yes'
  reinstall 2
  reinstall 9
  must 9 '! systemctl -q is-active sp-block sp-mgmt'

  refused 2 'second witness' 'sp-setup --add --witness 10.99.0.8'
  switch_off 9
  wait_for "[ \"\$(ask 'sp-node list' '.[\"3\"].status')\" = down ]"
  must 1 'sp-setup --remove iota --dead --yes'
  voters_are alpha
  with_kills 'sp-setup --add 10.99.0.3,/dev/sdb'
  voters_are 'alpha beta gamma'
  check_data
  discard_computers 1 2 3 8 9
}

test_rooms() {
  new_computers 1 2 3 4 5 9
  give_library 1 2 3 4 9
  with_kills "$(guide 'berlin --room' | for_these_computers)"
  has_copies 4 2 || fail "two rooms keep other copies"
  voters_are 'alpha beta gamma delta iota'
  managers_are '1 2 3 4'
  store_data
  await_places 1,2,3,4
  restart_all 1 2 3 4 9
  run_common_jobs 9
  add_drive 3 sdc
  must 1 'sp-setup --replace-disk 301 /dev/sdc'
  reinstall 4

  refused 5 'cannot leave' 'sp-setup --remove delta --yes'
  refused 2 'Write --room east or --room west' 'sp-setup --add 10.99.0.5,/dev/sdb'
  with_kills 'sp-setup --add --room west 10.99.0.5,/dev/sdb'
  with_kills 'sp-setup --remove delta --yes'
  voters_are 'alpha beta gamma iota epsilon'
  managers_are '1 2 3 6'
  await_places 1,2,3,6
  check_data
  discard_computers 1 2 3 4 5 9
}

test_conversion() {
  new_computers 1 2 3 4 5 9
  must 1 'sp-setup lab 10.99.0.{1,2,3,4,5},/dev/sdb'
  store_data
  with_kills 'sp-setup --add --room east 10.99.0.{1,2,3} --room west 10.99.0.{4,5} --witness 10.99.0.9'
  voters_are 'alpha beta delta epsilon iota'
  must 1 'sp-template update default --copies 4'
  wait_for '[[ $(places) =~ ^([123],[123],4,5\ ?)+$ ]]'
  is_healthy
  check_data
  discard_computers 1 2 3 4 5 9
}

[ $# -gt 0 ] || set -- one two rooms conversion
for shape; do
  step "$shape"
  "test_$shape"
done
step passed
