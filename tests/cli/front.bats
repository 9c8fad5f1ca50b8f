# sp(8): the list of commands, running them, their pages, and completion.
load helper

# An installation of sp alone, beside a sp-volume and a man that say how they were called.
install_alone() {
  root=$BATS_TEST_TMPDIR/usr
  install -D "$SP_SOURCE/cmd/sp.sh" "$root/sbin/sp"
  printf '#!/bin/sh\nprintf "[%%s]" "$@"; cat; exit 5\n' >"$root/sbin/sp-volume"
  printf '#!/bin/sh\necho "man $*"\n' >"$root/sbin/man"
  chmod +x "$root"/sbin/*
}

@test "sp lists every command once, and nothing else" {
  expected=$(cd "$SP_SOURCE/cmd" && printf '%s\n' sp-*.cc sp-*.sh | sed -E 's/^sp-(.*)\.[a-z]+$/\1/' | sort)
  assert_equal "$(sp --commands | sort)" "$expected"
  run sp
  assert_success
  assert_line "Volumes and snapshots:"
  for command in $expected; do assert_line --regexp "^  $command +[A-Z].*\.$"; done
  assert_equal "$(sp help)" "$output"
}

@test "sp runs a command with its arguments, its input and its exit code" {
  install_alone
  run "$root/sbin/sp" volume 'a b' '' --help <<<input
  assert_failure 5
  assert_output "[a b][][--help]input"
  run sp volume list --config /nonexistent/sp.toml
  assert_failure 3
  assert_output --regexp '^sp-volume: '
  run sp watch --help
  assert_output --partial "Usage: sp-watch"
  assert_equal "$(sp --version)" "sp $(sp-status --version | cut -d' ' -f2)"
}

@test "a mistyped command or topic gets the nearest one, and nothing is run" {
  for pair in volme:volume sttaus:status snapshot:snap repl:replicate hlep:help; do
    run sp "${pair%:*}" list
    assert_failure 2
    assert_line "sp: unknown command '${pair%:*}' (did you mean '${pair#*:}'?)"
  done
  for word in frobnicate '' ../bin/sp '.*'; do
    run sp "$word"
    assert_failure 2
    assert_line "sp: unknown command '$word'"
  done
  run sp help recovry
  assert_failure 2
  assert_output --partial "(did you mean 'recovery'?)"
  run sp --json volume list
  assert_failure 2
  assert_output --partial "the options of a command come after its name"
}

@test "sp help opens the page of a command or a topic" {
  install_alone
  for pair in volume:sp-volume.8 sp-volume:sp-volume.8 recovery:sp-recovery.7 sp.toml:sp.toml.5 overview:sp.7 sp:sp.8; do
    page=${pair#*:}
    run env PATH="$root/sbin:$PATH" "$SP_BIN/sp" help "${pair%:*}"
    assert_output --regexp "^man -l .*/man/$page$"
    install -D /dev/null "$root/share/man/man${page##*.}/$page.gz"
    run env PATH="$root/sbin:$PATH" sp help "${pair%:*}"
    assert_output --regexp "^man -l .*/share/man/man${page##*.}/$page.gz$"
  done
  assert_equal "$(comm -23 <(sp --commands | sort) <(sp --topics | sort))" ""
}

@test "sp names the guide first, and sp help guide shows it" {
  run sp
  assert_line --index 2 --partial "sp help guide"
  sp help guide | cmp - "$SP_SOURCE/docs/guide.md"
  sp --topics | grep -x guide
  install_alone
  run "$root/sbin/sp" help guide
  assert_failure 3
  install -D -t "$root/share/sp" "$SP_SOURCE/docs/guide.md"
  "$root/sbin/sp" help guide | cmp - "$SP_SOURCE/docs/guide.md"
  run env PAGER='sed -n 1s/^/paged:/p' script -qec "'$root/sbin/sp' help guide" /dev/null </dev/null
  assert_output --regexp '^paged:# '
}

@test "sp help CODE shows the section of sp-recovery(7) for that code, and no other" {
  install_alone
  printf '#!/bin/sh\nmandoc -T ascii | sed "s/.\b//g"\n' >"$root/sbin/man"
  mkdir -p "$root/share/man/man7"
  gzip <"$SP_SOURCE/man/sp-recovery.7" >"$root/share/man/man7/sp-recovery.7.gz"
  codes=$(sed -nE 's/^SP_FINDING\(([a-z_]+),.*/\1/p' "$SP_SOURCE/lib/api/finding_codes.def" | tr 'a-z_' 'A-Z-')
  assert_equal "$("$root/sbin/sp" --topics | grep '^[[:upper:]]' | sort)" "$(sort <<<"$codes")"
  for code in DISK-DOWN disk-down NETWORK SAFEGUARD; do
    run env PATH="$root/sbin:$PATH" sp help "$code"
    assert_success
    assert_equal "$(grep -xE ' {0,3}[[:upper:]][[:alpha:] -]+' <<<"$output" | xargs)" "${code^^} SEE ALSO"
    [ "${#lines[@]}" -gt 8 ]
  done
  run sp help DISK-DWON
  assert_failure 2
  assert_output --partial "(did you mean 'DISK-DOWN'?)"
}

@test "without its page a command prints its help" {
  install_alone
  run "$root/sbin/sp" help volume </dev/null
  assert_output "[--help]"
}

@test "the options of sp are in its page and in its completion" {
  for option in $(help_options sp); do
    grep -qE "^\.It Fl (h , )?${option#-}$" "$SP_SOURCE/man/sp.8" || fail "$option is not in sp(8)"
  done
  run bash -c "source '$SP_SOURCE/completions/sp.bash'; COMP_WORDS=(sp -) COMP_CWORD=1; _sp_front sp -; printf '%s\n' \"\${COMPREPLY[@]}\""
  assert_output "$(help_options sp)"
}

@test "completion offers commands and topics, and then what the command offers" {
  run bash -c "for file in sp sp-watch sp-setup; do source '$SP_SOURCE'/completions/\$file.bash; done
    ask() { COMP_LINE=\$* COMP_WORDS=(\"\$@\") COMP_CWORD=\$((\$# - 1)); _sp_front sp \"\${*: -1}\"; echo \"\${COMPREPLY[*]}\"; }
    ask sp vol; ask sp volume cr; ask sp volume create x --templ; ask sp status --format t; ask sp help recov
    ask sp watch en; ask sp setup --dry; ask sp frobnicate ''; echo end"
  assert_output "$(printf 'volume\ncreate\n--template\ntable tsv\nrecovery\nenable\n--dry-run\n\nend')"
}
