# A mistyped verb, option or choice is wrong usage, and the message names the nearest right one.
load helper

says() { # the line, its first message
  # shellcheck disable=SC2086
  run $1
  assert_failure 2
  assert_line --index 0 "${1%% *}: $2"
  refute_output --partial "not expected"
}

@test "a mistyped verb gets the nearest one, and the rest of the line is not blamed" {
  says "sp-volume creat x --size 1G" "unknown verb 'creat' (did you mean 'create'?)"
  assert_equal "${#lines[@]}" 2
  says "sp-volume --json lsit" "unknown verb 'lsit' (did you mean 'list'?)"
  says "sp-volume spars x" "unknown verb 'spars' (did you mean 'sparsify'?)"
  says "sp-scrub frobnicate" "unknown verb 'frobnicate' (there are: start, pause, continue, status)"
}

@test "a mistyped option gets the nearest one of the verb or the command" {
  says "sp-volume create x --sise 1G" "unknown option '--sise' (did you mean '--size'?)"
  assert_line --index 1 "Try: sp-volume create --help"
  says "sp-volume create x --templ=a" "unknown option '--templ' (did you mean '--template'?)"
  says "sp-volume create x -size 1G" "unknown option '-size' (did you mean '--size'?)"
  says "sp-volume list --jsno" "unknown option '--jsno' (did you mean '--json'?)"
  says "sp-status --wiat healthy" "unknown option '--wiat' (did you mean '--wait'?)"
  says "sp-status --frobnicate" "unknown option '--frobnicate'"
}

@test "a mistyped option is named when an argument is missing too" {
  says "sp-volume create --sise" "unknown option '--sise' (did you mean '--size'?)"
  assert_line --index 1 "sp-volume: NAME is required"
}

@test "an option in the wrong place is told where it belongs" {
  says "sp-volume list --size 1G" "'list' has no option --size (it is an option of: create, import)"
  says "sp-volume --size 1G create x" "write --size after the verb 'create'"
  says "sp-volume --size 1G" "--size needs one of these verbs: create, import"
}

@test "arguments that are too many are named in their order" {
  says "sp-volume moving a b" "unexpected arguments 'a', 'b'"
  says "sp-status a" "unexpected argument 'a'"
}

@test "a mistyped choice gets the nearest one" {
  says "sp-volume list --format jsno" "--format: 'jsno' is not one of table, tsv, json (did you mean 'json'?)"
  says "sp-volume list --format xml" "--format: 'xml' is not one of table, tsv, json"
  says "sp-vcctl config edti" "'edti' is not one of show, edit, check, set (did you mean 'edit'?)"
  says "sp-replicate site lsit" "give list, show SITE, set SITE FILE, or remove SITE (did you mean 'list'?)"
}

@test "a guess leads to the command, also in the words of Ceph, ZFS and LVM" {
  while IFS='|' read -r guess command; do
    # shellcheck disable=SC2086
    run sp $guess
    assert_failure 2
    assert_line --index 1 --partial "$command"
  done <<'END'
upgrade|sp-setup --upgrade
health|sp-status
shutdown|sp-setup --shutdown
volume attach v|sp-attach NAME
volume clone|sp-snap clone
volume snapshot|sp-snap create
disk add|sp-setup --add
disk replace 201|sp-setup --replace-disk
node drain|sp-setup --remove NAME
ceph osd out 3|sp-disk drain
zpool replace tank a b|sp-setup --replace-disk
lvcreate -s -n a|sp-snap create
cancel drain|drain DISK --cancel
import ova|--source-format
qm importdisk 100 a|--source-format
-s|sp-status
pg stat|sp-status
DISK-DOWN|sp help DISK-DOWN
END
}

@test "sp-find answers only with a task that has every word, and destroys nothing unasked" {
  for words in 'undo delete' 'pod stuck on dead node' 'fail over to the other site' remove 'dead node' 'disk down' 'device frobnicate' the; do
    # shellcheck disable=SC2086
    run sp-find $words
    assert_failure 3
  done
  while IFS='|' read -r words command; do
    # shellcheck disable=SC2086
    run sp-find $words
    assert_line --index 0 "$command"
  done <<'END'
remove the dead node|sp-setup --remove NAME --dead
replace a drive|sp-setup --replace-disk DISK DRIVE
delete volumes|sp-volume delete NAME
osd out 3|sp-disk drain DISK
tenant|sp-tenant create NAME
zfs diff tank/a@monday|sp-snap diff SNAPSHOT
vgcfgbackup|sp-state save FILE
rbd lock rm a|sp-attach NAME --force
rbd lock ls a|sp-attach --list
DISK-DOWN|sp help DISK-DOWN
node-down|sp help NODE-DOWN
NETWORK|sp help NETWORK
network|sp-node reload
END
  run sp-find
  refute_output --partial -- --yes
}

@test "each task of sp-find has a command that exists, with its verb and its options" {
  while read -r program first rest; do
    help=("$program")
    [ "$program" != sp-setup ] && [ "$program" != sp-watch ] || help=("$SP_SOURCE/cmd/$program.sh")
    [[ ! $first =~ ^[a-z] ]] || help+=("$first")
    run "${help[@]}" --help
    assert_success
    for word in $first $rest; do [[ ! $word =~ ^(--|[a-z]+$) || $word =~ ^(latest|yes)$ ]] || assert_output --partial -- "$word"; done
  done < <(sp-find --format=tsv --no-header | cut -f1)
}

@test "verbs with one meaning all work" {
  for pair in 'sp-scrub resume:continue' 'sp-encrypt continue:resume' 'sp-snap revert:rollback' 'sp-vcctl rollback:revert' \
    'sp-volume --timeout 1s list v:show' 'sp-node show:list' 'sp-node delete:remove' 'sp-placement delete:delete'; do
    # shellcheck disable=SC2086
    run ${pair%:*} --help
    assert_output --partial "Usage: ${pair%% *} ${pair#*:} "
  done
}

@test "--wait is refused where no work is started" {
  says "sp-volume move v --cancel --wait" "--cancel excludes --wait"
  says "sp-disk drain 1 --pause --wait" "--wait excludes --pause and --cancel"
  says "sp-disk drain --wait" "name the DISK"
}
