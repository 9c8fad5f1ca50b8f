# sp-watch without daemons: what it refuses, what it writes for Alertmanager, and what it asks of systemd.
load helper

setup() {
  make_config
  cd "$BATS_TEST_TMPDIR" || return
  export SP_WATCH_DIR=$PWD/series
  # Nothing here is to reach the systemd of this machine.
  mkdir bin
  for program in systemctl systemd-sysusers; do printf '#!/bin/sh\necho "%s $*" >>%s/asked\n' "$program" "$PWD" >"bin/$program"; done
  chmod +x bin/*
  PATH=$PWD/bin:$PATH
}
watch() { "$SP_SOURCE/cmd/sp-watch.sh" "$@"; }

@test "help, page and completion of sp-watch have the same options" {
  options=$(help_options "$SP_SOURCE/cmd/sp-watch.sh" | sed 's/=.*//' | xargs)
  assert_equal "$(sed -nE "s/.*local words='(.*)'/\1/p" "$SP_SOURCE/completions/sp-watch.bash")" "$options"
  assert_equal "$(grep '^\.It Fl' "$SP_SOURCE/man/sp-watch.8" | grep -oE ' -[a-z-]+' | sed 's/ /-/' | sort | xargs)" "$options"
}

@test "what is no address is refused, and nothing is written" {
  for address in ops 'ops@' 'a@b, c@d' 'Ops <a@b>' '{{.X}}@b' 'a@b"' $'a@b\nc: d' '$(id)@b' 'ä@b'; do
    run watch configure --mail "$address" --smtp localhost:25
    assert_failure 2
    assert_output --partial "is no mail address"
  done
  for line in '' 'configure --mail a@b' 'configure --smtp h:25' 'configure --mail a@b --smtp h' 'configure --mail a@b --smtp h:65536' \
    'configure --mail' 'configure --watchdog-url ftp://h' 'status --mail a@b --smtp h:25' 'enable --stat-only --no-delivery' \
    'configure --no-delivery --mail a@b --smtp h:25' 'enable disable' 'run' 'run hour' -x \
    'configure --password --no-password' 'configure --no-password --password' 'configure --watchdog-url http://h:0' \
    'configure --watchdog-url http://:80/a' 'configure --watchdog-url http://h:x'; do
    # shellcheck disable=SC2086
    run watch $line
    assert_failure 2
  done
  [ ! -e watch ]
  [ ! -e asked ]
}

@test "addresses stay text, and TLS is demanded beyond loopback" {
  watch configure --mail "o'neil&co#1@example.org" --mail=x@SMTP --from '*!@example.org' --smtp mail.example.org:587
  amtool check-config watch/alertmanager.yml
  run cat watch/alertmanager.yml
  assert_line --partial "to: 'o''neil&co#1@example.org, x@SMTP'"
  assert_line --partial "from: '*!@example.org'"
  assert_line --partial "require_tls: true"
  assert_line --partial "hello: '$(uname -n | cut -d. -f1)"
  refute_output --partial slack_configs
  watch configure --mail a@b --smtp 127.0.0.1.example.org:25
  grep -q 'require_tls: true' watch/alertmanager.yml
  watch configure --mail a@b --smtp '[::1]:25'
  grep -q 'require_tls: false' watch/alertmanager.yml
}

@test "the URL of a hook is read as people save it, and kept from other users" {
  printf '\xef\xbb\xbfhttp://127.0.0.1:1/hook/T0 \r\n\r\n' >url
  watch configure --slack-url-file url
  assert_equal "$(cat watch/slack-url)" http://127.0.0.1:1/hook/T0
  assert_equal "$(stat -c %a watch)" 750
  echo http://127.0.0.1:1/other | iconv -t UTF-16 >wide
  watch configure --slack-url-file wide
  assert_equal "$(cat watch/slack-url)" http://127.0.0.1:1/other
  watch configure --slack-url-file url
  printf 'http://127.0.0.1:1/k\xf6ln\n' >latin
  run watch configure --slack-url-file latin
  assert_failure 2
  assert_output --regexp 'latin: line 1 .*save the file as UTF-8'
  printf 'http://127.0.0.1:1/%05000d\n' 0 >long
  run watch configure --slack-url-file long
  assert_failure 2
  assert_output --partial 'more than 4096 characters'
  printf 'http://127.0.0.1:1/a\nhttp://127.0.0.1:1/b\n' >two
  run watch configure --slack-url-file two
  assert_failure 2
  run watch configure --slack-url-file none
  assert_failure 3
  echo 'http://me:1@[::1]:65536/a:1' >port
  for option in --slack-url-file --pager-url-file; do
    run watch configure $option port
    assert_failure 2
    assert_output --partial 'a port is from 1 to 65535'
  done
  assert_equal "$(cat watch/slack-url)" http://127.0.0.1:1/hook/T0
  echo 'http://me:99999@[::1]:65535/a:99999' >port
  watch configure --pager-url-file port --password --password
}

@test "a trial alarm begins at once" {
  echo http://127.0.0.1:1/hook >url
  watch configure --slack-url-file url
  cat >bin/curl <<'END'
#!/bin/sh
case $* in
  */alerts) cat >alerts ;;
  *) [ ! -e alerts ] || echo 'alertmanager_notification_requests_total{integration="slack"} 1' ;;
esac
END
  chmod +x bin/curl
  watch trial
  jq -e '.[0].startsAt | fromdate <= now' alerts
}

@test "a run without places keeps the configuration, and --no-delivery forgets them" {
  echo http://127.0.0.1:1/hook >url
  watch configure --slack-url-file url --mail a@b --smtp localhost:1
  echo '# mine' >>watch/alertmanager.yml
  watch configure
  grep -q '^# mine' watch/alertmanager.yml
  watch configure --no-delivery
  run grep -c _configs watch/alertmanager.yml
  assert_output 0
  [ ! -e watch/slack-url ]
}

@test "Alertmanager is found under the name that it has outside Debian" {
  mkdir few
  for program in dirname readlink realpath curl jq; do ln -s "$(command -v "$program")" few/; done
  ln -s /bin/true few/alertmanager
  run env PATH="$PWD/few:$PWD/bin" "$SP_SOURCE/cmd/sp-watch.sh" enable
  assert_failure 3
  assert_output --regexp 'victoria-metrics$'
}

@test "a missing package is named before anything is changed" {
  mkdir few
  for program in dirname readlink realpath curl jq; do ln -s "$(command -v "$program")" few/; done
  run env PATH="$PWD/few:$PWD/bin" "$SP_SOURCE/cmd/sp-watch.sh" enable
  assert_failure 3
  assert_output --partial "apt-get install --no-install-recommends victoria-metrics prometheus-alertmanager"
  [ ! -e watch ]
  [ ! -e asked ]
}

@test "vmalert reads the state of its alarms back from the series that it writes it to" {
  printf '[monitoring]\nsecond_series = "127.0.0.1:2"\nminute_series = "127.0.0.1:3"\n' >>"$SP_CONFIG"
  printf '#!/bin/sh\nprintf "%%s\\n" "$@"\n' >bin/vmalert
  chmod +x bin/vmalert
  run watch run vmalert
  assert_success
  assert_line -- -remoteWrite.url=http://127.0.0.1:2
  assert_line -- -remoteRead.url=http://127.0.0.1:2
}

@test "disable names only units that are shipped" {
  [ "$(id -u)" -eq 0 ] || skip "needs root"
  watch disable
  run grep -oE 'sp-[a-z@-]+\.(service|timer)' asked
  assert_line sp-series@minute.service
  for unit in "${lines[@]}"; do [ -f "$SP_SOURCE/packaging/systemd/${unit/@*./@.}" ] || fail "there is no $unit"; done
}

@test "a pager's route gets its interval, also in a file that is kept" {
  echo http://127.0.0.1:1/hook >url
  watch configure --pager-url-file url
  cp watch/alertmanager.yml written
  sed -i '/repeat_interval.* # pager$/d' watch/alertmanager.yml
  watch configure
  diff written watch/alertmanager.yml
  sed -i 's/repeat_interval.* # pager$/repeat_interval: 5m/' watch/alertmanager.yml
  cp watch/alertmanager.yml edited
  watch configure
  diff edited watch/alertmanager.yml
}

@test "PagerDuty and Opsgenie get a key, which stays out of the configuration" {
  echo 0123456789abcdef0123456789abcdef >pager.key
  for service in pagerduty=https://events.pagerduty.com/v2/enqueue opsgenie=https://api.opsgenie.com/v2/alerts; do
    echo "${service#*=}" >url
    run watch configure --pager-url-file url
    assert_failure 2
    assert_output --partial "--${service%=*}-key-file"
    watch configure "--${service%=*}-key-file" pager.key
    run cat watch/alertmanager.yml
    assert_output --partial "${service%=*}.com/"
    refute_output --partial 0123456789abcdef
    assert_equal "$(<watch/pager-key)" "$(<pager.key)"
  done
}

@test "the agent for a fleet gets one size of its buffer" {
  mkdir -p watch/send/s series/targets
  echo 127.0.0.1:1 | tee watch/send/s/{address,server.pem} series/targets/send.yml
  printf '#!/bin/sh\nprintf "%%s\\n" "$@" | grep maxDiskUsage\n' >bin/vmagent
  chmod +x bin/vmagent
  assert_equal "$(watch run send s)" -remoteWrite.maxDiskUsagePerURL=2GiB
  assert_equal "$(watch run send s -remoteWrite.maxDiskUsagePerURL=20GiB)" -remoteWrite.maxDiskUsagePerURL=20GiB
}
