# The shell of sp-setup, without a cluster. tests/system/setup_test.sh runs its jobs.
load helper

setup() { cd "$BATS_TEST_TMPDIR" || return; }
parts=$SP_SOURCE/lib/tools/setup

@test "sp-setup says what is wrong with the line of each job" {
  touch there
  while IFS='|' read -r code line text; do
    # shellcheck disable=SC2086
    run "$SP_SOURCE/cmd/sp-setup.sh" $line
    assert_failure "$code"
    assert_output --partial -- "$text"
  done <<'END'
2|--add|name the servers
2|--add --restart|two jobs
2|--add 127.0.0.1 --hardened|no option of the job
2|--add 127.0.0.1 --fault-set a 127.0.0.2 --fault-set b|before its servers
2|--add 127.0.0.1 --fault-set a"b|no name of a fault set
2|--add 127.0.0.1 --room a 127.0.0.2 --room b|each --room before its servers
2|--add --room a/b 127.0.0.1|no name of a room
2|--add --witness 127.0.0.1,/dev/a|a witness has no drives
2|--add --witness 127.0.0.1 --witness 127.0.0.2|one witness
2|--add --witness tower|'tower' is no server
2|--add-host 127.0.0.1 --witness 127.0.0.2|no option of the job
2|--add-host 127.0.0.1,/dev/a|one IP address
2|--upgrade there|must end in .deb or .rpm
3|--upgrade none.deb|missing or empty
2|--harden|confirm --harden with --yes
2|--harden berlin 127.0.0.1,/dev/a --yes|hardened without an option
2|--hardened berlin|name the cluster and its servers
2|--restart alpha|takes no 'alpha'
2|--restart --timeout 5|needs a time
2|--report --dry-run|needs a value
5|--report there|exists
END
}

@test "an upgrade takes only the files that change an installed package" {
  control() { printf 'Package: %s\nVersion: %s\nArchitecture: %s\nMaintainer: x\nDescription: x\n' "$@"; }
  mkdir -p package database
  mkdir -m 755 package/DEBIAN
  for words in 'sp 1 all' 'sp 2 all' 'sp 2 arm64' 'sp-compat 2 all'; do
    # shellcheck disable=SC2086
    control $words >package/DEBIAN/control
    dpkg-deb -Znone --build package "${words// /_}.deb" >/dev/null
  done
  { control sp 1 all; echo 'Status: install ok installed'; } >database/status
  choose() { DPKG_ADMINDIR=database run bash -ec '. "$0"; agent_choose "$@"; echo "${wanted[*]}"' "$parts/upgrade_agent.sh" "$@"; }
  choose ./*_2_*.deb
  assert_output ./sp_2_all.deb
  choose sp_1_all.deb
  assert_output ''
  choose sp_?_all.deb
  assert_failure
  choose sp_2_arm64.deb
  assert_failure
}

@test "a process is stale when its program is replaced" {
  cp "$BASH" program
  ./program -ec '. "$0"; if agent_maps_deleted_code $$; then exit 1; fi; rm program; agent_maps_deleted_code $$' "$parts/upgrade_agent.sh"
}

@test "a report loses the secrets that a program has logged" {
  printf '# a comment\n"first.token*"\r\n' >token
  run bash -c '. "$0"; run_without_secrets . "echo \"$1\"; exit 3"' "$parts/report.sh" \
    'a first.token* first.token* sp_service_up https://u:p@example.org/hook/key comment'
  assert_failure 3
  assert_output 'a [removed] [removed] sp_service_up https://example.org/[removed] comment'
}

token_forms() { # token: writes it into the files form.*
  umask 077
  printf 'SP_AUTH_TOKEN=%s\n' "$1" >form.named
  printf '# of site A\rexport TOKEN = "%s" # of May\r' "$1" >form.quoted
  printf 'Authorization: Storpool v1:%s' "$1" >form.header
  printf '\xef\xbb\xbf%s\r\n' "$1" >form.marked
  iconv -f UTF-8 -t UTF-16LE form.marked >form.little
  iconv -f UTF-8 -t UTF-16BE form.marked >form.big
}

@test "scripts get the lines of a file in each form, also if they are words of the command line" {
  token_forms ' two words '
  for form in form.{marked,little,big}; do assert_equal "$(sp-setup-plan lines "$form")" 'two words'; done
  assert_equal "$(printf '\n a\r\rb' | sp-setup-plan lines -)" $'a\nb'
  run "$SP_SOURCE/cmd/sp-setup.sh" --add $'\r' $'\xef\xbb\xbf--restart\r'
  assert_failure 2
  assert_output --partial 'two jobs'
}

@test "a report loses the first token in each form of its file" {
  printf 'without a line end' >key
  for secret in first-secret "it's-a-secret" '#Passw0rd'; do
    token_forms "$secret"
    for form in form.*; do
      cp "$form" token
      run bash -c '. "$0"; run_without_secrets . "echo \"a $1 b\""' "$parts/report.sh" "$secret"
      assert_output 'a [removed] b'
    done
  done
}

@test "a new node never gets a copy of a named token" {
  admit() { # the own token file
    run bash -euc 'for part in computers secrets add; do . "$0/$part.sh"; done
      say() { :; }; cell() { echo up; }; invite_node() { :; }
      give_node_tokens() { echo own tokens; }; put_file() { cat; }
      stage=. own=0 address=(here) name=(a b) votes=(yes no) fault_set=("" "") hardened=1
      token_file=$1; admit_node 1' "$parts" "$1"
    assert_success
  }
  named=sp_7_$(printf %040d 0)
  token_forms "$named"
  printf '{"token":"%s"}' "$named" >form.json
  for form in form.* missing; do
    admit "$form"
    assert_output 'own tokens'
  done
  printf 'first-secret\n# %s\n' "$named" >both
  admit both
  assert_output first-secret
}

# Runs a script after these parts. The files `tokens` and `open` stand for the cluster.
with_parts() { # parts, script
  run bash -euo pipefail -c 'for part in computers $1; do . "$0/$part.sh"; done
    say() { echo "$*"; }; fail() { say "${*:2}"; exit "$1"; }; feed() { "${@:2}"; }
    rows() { case $1 in sp-token) tr " " "\t" <tokens ;; sp-node) printf "1\ta\tenrolled\n2\tb\tenrolled\n" ;; esac; }
    has_level() { :; }
    stage=. own=1 nodes=(1 2) name=([1]=a [2]=b) skipped=() force= dry_run=
    eval "$2"' "$parts" "$@"
}
token_row() { echo "$1 admin - - valid - ${4:-then} 127.0.0.9 ${3:-no} $2"; } # name, computer, plain HTTP, last use

@test "sp-setup never takes a token of another owner for its own" {
  { token_row drivers-2 -; token_row node-2 2; token_row metrics-2.2 2; } >tokens
  with_parts secrets 'for kind in drivers node metrics host; do token_name $kind 2; done | xargs'
  assert_output 'drivers-2.2 node-2 metrics-2.2 host-2'
  with_parts remove 'sp-token() { echo "$2"; }; revoke_tokens 2 2>&1 | xargs'
  assert_output 'node-2 metrics-2.2'
}

@test "an upgrade closes only the points on which no client depends, and survives a refusal" {
  with_parts harden 'retry() { said=$("${@:2}" 2>&1); }; is_closed() { [ "$1" = data ]; }
    sp-security() { echo "$*"; [ "$2" != wire ]; }; close_after_upgrade'
  assert_success
  assert_output "warning: the point 'wire' of sp-security stays open: require wire"$'\nrequire secrets'
}

@test "the hardening stops for a client of a token that it would end, and for no other" {
  all_rows() { # the one that was used
    local row
    for row in 'first - yes' 'plain - yes' 'left 7 no' 'node-2 2 no'; do
      # shellcheck disable=SC2086
      token_row $row "$([ "${row%% *}" != "$1" ] || echo later)"
    done
  }
  watch() { # token that is used, statements before the watch
    all_rows none >tokens
    all_rows "$1" >later
    echo '1 100' >active
    with_parts harden 'sleep() { cp later tokens; }; sp-setup-plan() { cat active; }; look_every_s=40
      '"${2:-}"$'\n'refuse_open_clients
  }
  for token in first plain left; do
    watch "$token"
    assert_failure 4
    assert_line "  token $token, from 127.0.0.9"
  done
  watch node-2
  assert_success
  watch first force=1
  assert_success
  watch none 'sleep() { sed -i "/^plain/s/\$/ - - - 9 9/" tokens; }'
  assert_failure 4
  assert_line '  token plain, with its old secret'

  # The next sp-mgmt knows nothing of a use, or only of an older one from elsewhere.
  for record in : 'sed -i "s/then 127.0.0.9/older 127.0.0.1/" tokens'; do
    fail_over='sleep() { if grep -q 100 active; then echo 1 200 >active; '"$record"'; else sed -i "/^first/s/- [a-z]* 127.0.0../- later 127.0.0.9/" tokens; fi; }'
    watch first "$fail_over"
    assert_failure 4
    assert_line '  token first, from 127.0.0.9'
    refute_output --partial 127.0.0.1
  done
  watch none 'sleep() { echo 2 100 >active; }'
  assert_success
  watch none 'sleep() { echo again >>active; }'
  assert_failure 4
  assert_output --partial 'cannot tell'
}

shut_down() { # statements before the job
  with_parts shutdown 'words=() timeout=5m timeout_s=300 id=x unreachable= stuck= clients=
    open_session() { stage=$(mktemp -dp .); }; list_for_shutdown() { :; }; is_begun() { false; }
    sp-setup-plan() { :; }; systemctl() { echo "a: $1"; }
    on() { case $2 in grep) [ "$1" != "$unreachable" ] ;; systemctl) [ "$1 $3" != "$stuck poweroff" ] ;; esac; }
    call() { case $2 in print_addresses) echo "127.0.0.$1" ;; share_users) printf "$clients" ;; *) echo "$1 holds ${3##*/} $4" ;; esac; }
    '"$1; job_shutdown"
}

@test "a shutdown that leaves a computer out does not succeed" {
  shut_down :
  assert_success
  assert_line 'b: powers off'
  shut_down unreachable=2
  assert_failure 7
  refute_line 'a: poweroff'
  shut_down 'unreachable=2 skipped=(b)'
  assert_success
  shut_down 'unreachable=2 force=1 dry_run=1'
  assert_failure 7
  for reason in 'unreachable=2 force=1' stuck=2 'list_for_shutdown() { hosts_unknown=1; }'; do
    shut_down "$reason"
    assert_failure 7
    assert_line 'a: poweroff'
  done
}

@test "a shutdown holds the shares for their clients, and refuses for a client that stays on" {
  shut_down "clients='127.0.0.2\n'"
  assert_success
  assert_line '1 holds sp-setup-shutdown 300'
  assert_line '1 holds sp-setup-shutdown-shares 255'
  shut_down "clients='127.0.0.2\n127.0.0.9\n'"
  assert_failure 4
  assert_line '127.0.0.9 has a share mounted, and is not powered off'

  printf '0 0 %s \n' '127.0.0.1:2049 127.0.0.2:801' '[::ffff:127.0.0.1]:2049 [::ffff:127.0.0.3]:802' '[::1]:2049 [::1]:803' >connections
  wait_until() { echo "$1" >deadline; with_parts shutdown 'ss() { cat connections; }; sleep() { echo waits; : >connections; }; await_users deadline share_users left:'; }
  LC_ALL=C wait_until 0
  assert_output $'left:\n127.0.0.2\n127.0.0.3\n::1'
  wait_until 9999999999
  assert_output waits
}

@test "sp-setup-plan reads facts as editors save them, and names the wrong line of sp.toml" {
  plan() { run sp-setup-plan --config sp.toml new test 00000000000000aa facts planned.toml; }
  printf 'node a 127.0.0.1 2\ndrive /a /a 1 ssd\n' >facts
  plan
  assert_success
  layout=$output
  printf '# rack 1\r\nnode  a\t127.0.0.1 2 \r\n\r\n  drive /a /a 1 ssd # new\r\n' >facts
  plan
  assert_output "$layout"
  printf '[cluster]\nname = "test\n' >sp.toml
  plan
  assert_failure 5
  assert_output --partial sp.toml:2:
}

@test "a report loses the credentials of backups" {
  printf '[s3]\r\nendpoint = store.example.org\r\nsecret_access_key = one/secret+\r\npassword2=second-secret\r\n' >rclone.conf
  printf 'AWS_SECRET_ACCESS_KEY="third=secret"\nSP_TOKEN_FILE=/etc/sp/token.old\n' >environment
  run bash -c '. "$0"; run_without_secrets . "echo $1"' "$parts/report.sh" \
    'store.example.org one/secret+ second-secret third=secret /etc/sp/token.old'
  assert_success
  assert_output 'store.example.org [removed] [removed] [removed] /etc/sp/token.old'
}

@test "a new management node is told of the timers for stores and sites that it lacks" {
  mkdir -p 1 4
  touch 1/sp-{vcctl,backup@vault,backup-prune@vault,replicate@paris}.timer 4/sp-backup-prune@vault.timer
  warn() { # whether node 4 manages
    run bash -euc '. "$0"; on() { (cd "$1" && "${@:2}"); }; say() { echo "$*"; }
      nodes=(1 4) name=([4]=delta) manages=([4]=$1) timer_folder=.; warn_of_missing_timers 4' "$parts/duties.sh" "$1"
    assert_success
  }
  warn no
  assert_output ''
  warn yes
  assert_output --regexp '^warning: delta .* systemctl enable --now sp-backup@vault.timer sp-replicate@paris.timer$'
  cp 1/* 4
  warn yes
  assert_output ''
}

@test "--version shows the build on a terminal, and scripts get the released line" {
  run sp-status --version
  assert_output --regexp '^sp-status [0-9.]+$'
  run script -qec 'sp-status --version; sp --version' /dev/null
  assert_line --regexp '^sp-status [0-9.]+ \(build [0-9a-z-]+\)'
  assert_line --regexp '^sp [0-9.]+ \(build [0-9a-z-]+\)'
}
