# sp-plan with lists of hardware, which needs no cluster.
load helper

figure() { jq -r --arg scheme "$1" ".[] | select(.scheme == \$scheme) | $2" <<<"$output"; }

@test "three drives hold 95 % of what one has after formatting" {
  run sp-plan hardware --nodes 3 --drives 1TB --json
  assert_success
  capacity=$(figure '3 copies' .capacity)
  [ "$capacity" -gt 2900000000000 ]
  [ "$capacity" -lt 2960000000000 ]
  assert_equal "$(figure '3 copies' .usable)" $((capacity / 300 * 95 / 4096 * 4096))
  assert_equal "$(figure '3 copies' '.nodeLoss + " " + .nodeRebuild')" 'read-write no-spare'
  assert_equal "$(figure 2+2 .possible)" false
}

@test "two servers keep two copies, and go on without one of them if they have a witness" {
  run sp-plan hardware --nodes 2 --drives 1TB --json
  assert_equal "$(figure '2 copies' .nodeLoss)" no-quorum
  run sp-plan hardware --nodes 2 --drives 1TB --witness --json
  assert_equal "$(figure '2 copies' .nodeLoss)" read-write
}

@test "the table has the schemes side by side, and says why one is impossible" {
  run sp-plan hardware --nodes 14 --drives 2x3.84TB --racks 7 --data 1PB
  assert_success
  assert_line --regexp '^SCHEME +3 copies +2\+2 +4\+2 +8\+2$'
  assert_line --regexp '^loss of a rack +read-write +read-write +read-write +-$'
  assert_line --regexp '^  rebuild +too-full +too-full +too-full +-$'
  assert_line '8+2: needs disks in 10 fault sets, not 7'
}

@test "the columns for programs stay as they are" {
  run sp-plan hardware --nodes 3 --drives 1TB --format=tsv
  assert_equal "${#lines[@]}" 5
  assert_equal "${lines[0]//$'\t'/ }" "scheme possible nodes disks capacity diskSets usable data \
diskLoss diskRebuild diskRebuildable diskRebuildSeconds nodeLoss nodeRebuild nodeRebuildable nodeRebuildSeconds \
rackLoss rackRebuild rackRebuildable rackRebuildSeconds fatalTriples triples note \
nodeMemoryLeast nodeMemoryMost nodeJournalBytes roomLoss"
}

@test "two rooms keep four copies, and rebuild only within a room" {
  run sp-plan hardware --nodes 4 --drives 2x1TB --two-rooms --witness --json
  assert_success
  assert_equal "$(figure '4 copies' '[.nodes, .roomLoss, .nodeLoss, .nodeRebuild, .fatalTriples] | join(" ")')" '5 read-write read-write no-spare 0'
  assert_equal "$(figure '4 copies' '.usable * 100 / .capacity | round')" 24
  assert_equal "$(figure 2+2 .note)" 'does not work across two rooms'
  run sp-plan hardware --nodes 6 --drives 1TB --two-rooms --data 100GB
  assert_line --regexp '^loss of a room +read-write +- +- +-$'
  refute_output --partial no-spare
  run sp-plan hardware --nodes 5 --drives 1TB --two-rooms --witness --data 100GB --json
  assert_equal "$(figure '4 copies' '.roomLoss + " " + .diskRebuild')" 'read-write no-spare'
  run sp-plan hardware --nodes 3 --drives 2x1TB --two-rooms
  assert_failure 2
  assert_output --partial 'each of two rooms needs at least two servers'
}

@test "a file from a spreadsheet gives the plan that options give" {
  expected=$(sp-plan hardware --nodes 4 --drives 2x3.84TB --format=tsv)
  { printf '\xef\xbb\xbfHost;Drives;Size (TB)\r\n'; printf '%s;2;3,84\r\n' a b c d; } >"$BATS_TEST_TMPDIR/list.csv"
  assert_equal "$(sp-plan hardware --file "$BATS_TEST_TMPDIR/list.csv" --format=tsv)" "$expected"
  printf '%s\t2x3840GB\n' a b c d | iconv -t UTF-16 >"$BATS_TEST_TMPDIR/list.txt"
  assert_equal "$(sp-plan hardware --file "$BATS_TEST_TMPDIR/list.txt" --format=tsv)" "$expected"
}

@test "a file in a code page of Windows is refused with its place and the cure" {
  printf 'node,size\nk\xf6ln,4TB\n' >"$BATS_TEST_TMPDIR/list.csv"
  run sp-plan hardware --file "$BATS_TEST_TMPDIR/list.csv"
  assert_failure 2
  assert_output --regexp 'list.csv: line 2 .* column 2 .*save the file as UTF-8'
}

@test "a doubtful file is refused with its name, line and value" {
  printf 'node,size\na,4TB\nb,4T\n' >"$BATS_TEST_TMPDIR/list.csv"
  run sp-plan hardware --file "$BATS_TEST_TMPDIR/list.csv"
  assert_failure 2
  assert_output --partial "list.csv: line 3: '4T' can mean powers of 1000 or of 1024; write 4TB or 4TiB"
  run sp-plan hardware --file "$BATS_TEST_TMPDIR/none.csv"
  assert_failure 3
}

@test "wrong options and hardware beyond the limits are wrong usage" {
  while IFS='|' read -r options said; do
    # shellcheck disable=SC2086 # several words
    run sp-plan hardware $options
    assert_failure 2
    [[ $output == *"$said"* ]] || fail "$options: $output"
  done <<'END'
|describe the hardware
--nodes 3|give --nodes and --drives together
--nodes 64 --drives 1TB|--nodes
--nodes 63 --drives 66x1TB|at most 4095 disks
--nodes 63 --drives 33x15.36TB|each of these drives becomes 2
--nodes 1 --drives 1TB|at least 2 disks
--nodes 3 --drives 1TB --racks 4|1 to 3 racks
--nodes 3 --drives 1TB --disk-sets 100|not a power of two
--nodes 3 --drives 1TB --network-speed 25G|is not a speed
END
}
