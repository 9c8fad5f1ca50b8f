# Help, man pages, completion and units agree with each other.
load helper

@test "the table of completions lists exactly the options and verbs in --help" {
  for command in $(commands); do
    verbs=$(help_options --verbs "$command" | sort)
    assert_equal "$(awk -F'\t' -v c="$command" '$1 == c && $2 != "-" { print $2 }' "$SP_SOURCE/completions/commands.tsv" | sort)" "$verbs"
    for verb in - $verbs; do
      listed=$(awk -F'\t' -v c="$command" -v v="$verb" '$1 == c && $2 == v { print $3 }' "$SP_SOURCE/completions/commands.tsv" | tr ' ' '\n')
      # shellcheck disable=SC2086
      given=$(help_options "$command" ${verb#-})
      [ "$listed" = "$given" ] || fail "$command $verb: completions/commands.tsv has: $listed; --help has: $given"
    done
  done
}

@test "the completion script is the one that the table makes" {
  cp -r "$SP_SOURCE/completions" "$BATS_TEST_TMPDIR/made"
  "$BATS_TEST_TMPDIR/made/generate.sh"
  diff -u "$SP_SOURCE/completions/sp.bash" "$BATS_TEST_TMPDIR/made/sp.bash"
}

@test "completion offers verbs, options and words" {
  run bash -c "source '$SP_SOURCE/completions/sp.bash'
    ask() { COMP_WORDS=(\"\$@\"); COMP_CWORD=\$((\$# - 1)); _sp_complete; echo \"\${COMPREPLY[*]}\"; }
    ask sp-volume cr; ask sp-volume create x --templ; ask sp-status --format t; ask sp-block --way ''"
  assert_output "$(printf 'create\n--template\ntable tsv\nublk nbd fuse')"
}

@test "completion offers snapshots where they are wanted, volumes where those are" {
  run bash -c "source '$SP_SOURCE/completions/sp.bash'
    sp-volume() { printf 'v1\t1\nv2\t1\n'; }
    sp-snap() { [[ \$2 != --prefix=v* ]] || printf 'v1@a\tv1\n'; }
    ask() { COMP_WORDS=(\"\$@\"); COMP_CWORD=\$((\$# - 1)); _sp_complete; echo \"\${COMPREPLY[*]}\"; }
    sp-template() { printf 'fast\t3\n'; }
    ask sp-snap show v; ask sp-snap create v; ask sp-snap rollback v; ask sp-snap rollback v1; ask sp-attach v1@; ask sp-volume show v
    ask sp-volume create x --template f; ask sp-volume create x --snapshot v"
  assert_output "$(printf 'v1@a\nv1 v2\nv1 v2\nv1@a v1\nv1@a\nv1 v2\nfast\nv1@a')"
}

@test "completion leaves the shell as it is, and completes names that readline parts" {
  run bash -c "COMP_WORDBREAKS='@:='; source '$SP_SOURCE/completions/sp.bash'; echo \"\$COMP_WORDBREAKS\"
    sp-snap() { printf 'web1@mon\tweb1\nweb1@tue:1\tweb1\nweb2@mon\tweb2\n'; }
    sp-volume() { :; }
    ask() { COMP_LINE=\$2; part=\$1; shift 2; COMP_WORDS=(\"\$@\"); COMP_CWORD=\$((\$# - 1)); _sp_complete sp-snap \"\$part\"; echo \"\${COMPREPLY[*]}\"; }
    ask @ 'sp-snap show web1@' sp-snap show web1 @
    ask @t 'sp-snap  show web1@t' sp-snap show web1 @ t
    ask '' 'sp-snap show web1@tue:' sp-snap show web1 @ tue :
    ask web 'sp-snap show web' sp-snap show web
    ask '' 'sp-snap show ' sp-snap show ''
    ask @m 'sp-snap send web1@tue:1 --from web1@m' sp-snap send web1 @ tue : 1 --from web1 @ m
    ask @ 'sp-snap send x --from=web2@' sp-snap send x --from = web2 @
    ask t 'sp-status --format=t' sp-status --format = t"
  assert_output "$(printf '@:=\n@mon @tue:1\n@tue:1\n1\nweb1@mon web1@tue:1 web2@mon\nweb1@mon web1@tue:1 web2@mon\n@mon\n@mon\ntable tsv')"
}

# The options that the entries of a page describe. The page is on standard input.
options_with_entries() { grep '^\.It' | grep -oE 'Fl \\?-[a-z-]+' | sed -E 's/Fl \\?/-/' | sort -u; }

# The options that a page names between "takes the common options" and its reference to sp(7).
common_options() {
  awk '/^\.(Xr sp 7|Pp|Sh|Ss)/ { on = 0 } on && /^\.Fl \\?-/ { sub(/^\\/, "", $2); print "-" $2 } /takes the common options?$/ { on = 1 }' "$1" | sort -u
}

@test "every option in --help is in the man page, and every option there is in --help" {
  sed -n '/^\.Sh COMMON OPTIONS/,/^\.Sh/p' "$SP_SOURCE/man/sp.7" | options_with_entries >"$BATS_TEST_TMPDIR/described"
  for command in $(commands); do
    page=$(ls "$SP_SOURCE"/man/"$command".[18] 2>/dev/null) || fail "$command has no man page"
    { help_options "$command"; for verb in $(help_options --verbs "$command"); do help_options "$command" "$verb"; done; } | sed 's/=.*//' | sort -u |
      grep -vxE -- '--help|--version' >"$BATS_TEST_TMPDIR/help" || true
    { common_options "$page"; options_with_entries <"$page"; } | sort -u | grep -vxE -- '--help|--version' >"$BATS_TEST_TMPDIR/page" || true
    diff "$BATS_TEST_TMPDIR/help" "$BATS_TEST_TMPDIR/page" || fail "$command: --help (<) and $(basename "$page") (>) differ"
    missing=$(common_options "$page" | comm -23 - "$BATS_TEST_TMPDIR/described")
    [ -z "$missing" ] || fail "$(basename "$page") calls options common that have no entry in sp(7): $missing"
  done
}

@test "man pages are sound and have the sections that every page has" {
  for page in "$SP_SOURCE"/man/*.[178] "$SP_SOURCE"/man/*.5; do mandoc -T lint -W error "$page"; done
  for command in $(commands); do
    page=$(ls "$SP_SOURCE"/man/"$command".[18])
    for section in NAME SYNOPSIS DESCRIPTION OPTIONS 'EXIT STATUS' EXAMPLES 'SEE ALSO'; do
      grep -q "^\.Sh $section" "$page" || fail "$page: no section $section"
    done
  done
}

@test "units are accepted by systemd" {
  needs_systemd_analyze
  # systemd before 254 warns of FileDescriptorStorePreserve, and does without it.
  for unit in "$SP_SOURCE"/packaging/systemd/*.{service,socket}; do
    sed "s#/usr/sbin/sp-watch#$SP_SOURCE/cmd/sp-watch.sh#; s#/usr/sbin/#$(cd "$SP_BIN" && pwd)/#; /^FileDescriptorStorePreserve=/d" "$unit" >"$BATS_TEST_TMPDIR/$(basename "$unit")"
  done
  mv "$BATS_TEST_TMPDIR/sp-serve@.service" "$BATS_TEST_TMPDIR/sp-serve@1.service"
  run systemd-analyze verify --man=no "$BATS_TEST_TMPDIR"/*.service
  assert_success
  refute_output --partial "$BATS_TEST_TMPDIR"
}

@test "sp-protocol(7) describes exactly the messages of messages.def, with their numbers" {
  rows=$(sed -nE 's/^SP_MESSAGE\(([a-z_]*[a-z])_?, ([0-9]+),.*/\1 \2/p' "$SP_SOURCE/lib/cluster/wire/messages.def" | sort)
  entries=$(sed -nE '/^\.Sh MESSAGES/,/^\.Sh /s/^\.It Sy ([a-z_]+) Pq ([0-9]+)$/\1 \2/p' "$SP_SOURCE/man/sp-protocol.7" | sort)
  [ -n "$rows" ]
  assert_equal "$entries" "$rows"
}

# cron has PATH=/usr/bin:/bin, and ends a command at a per cent sign.
@test "lines for cron in all pages name a user, and programs that cron finds" {
  cd "$SP_SOURCE"
  found=$(grep -rhoP '(^|^\.Dl |^ +|^# +|`)\K(([-*/,0-9]+ +){4}[*0-7][-*/,0-7]*|@(reboot|hourly|daily|weekly)) +[a-z/][^`]*' man docs examples README.md | grep '[*@]')
  [ "$(wc -l <<<"$found")" -ge 5 ] || fail "the pattern finds only: $found"
  run grep -vP '^[^a-z]*(@\w+ +)?root ' <<<"$found"
  assert_output ''
  run grep -P '(root|&&|[;|(]) *(sp|sp-[a-z-]+|storpool\w*)( |$)|(?<!\\e)(?<!\\)%' <<<"$found"
  assert_output ''
  for program in $(grep -oP '/usr/sbin/\K[\w-]+' <<<"$found"); do compgen -G "cmd/$program.*" >/dev/null || fail "there is no $program"; done
  # An example that the text before it gives to cron.
  run awk 'FNR == 1 || /^\.(Pp|It|Ss|Sh)|^#|PATH=/ { near = 0 } /cron/ { near = 8 }
    /^\.Bd|^```sh/ { shown = 1; next } /^\.Ed|^```$/ { shown = near = 0 }
    near-- > 0 && (shown || /^\.Dl/) && /(^|^\.Dl (# )?|&& )sp-[a-z]+/ { print FILENAME ": " $0 }' man/* docs/*.md README.md
  assert_output ''
}
