#!/bin/bash
# sp-watch: turns metrics, series and alarms of a server on and off. sp-watch(8)
# Units and examples/local-cluster.sh start Debian's daemons by `run`, so their options stand here alone.
set -euo pipefail
export PATH=$PATH:/usr/sbin:/sbin
# No proxy of the environment is to get what is meant for this cluster.
export no_proxy='*' NO_PROXY='*'

usage() {
  cat <<'END'
Turn the metrics, time series and alarms of this node on and off.
Usage: sp-watch enable|configure [OPTIONS] | disable | status [--json] | trial | admit NAME | dismiss NAME | run PART [ARGUMENT...]

Verbs:
  enable                      Configure the alarms, and start all services now and at each boot.
  configure                   Write the configuration of the alarms, but start nothing.
  disable                     Stop and disable all services. The time series stay on disk.
  status                      Show which services and nodes respond.
  trial                       Send a test alarm, and wait until it is delivered.
  admit                       On a fleet server, add a cluster under this name, and print its ticket.
  dismiss                     On a fleet server, remove the cluster with this name.
  run                         Run one part in the foreground: second, minute, vmalert, alertmanager, check, targets, merge, send, fleet.

Options:
  -h,--help                   Print this help and exit.
  --mail ADDRESS              Send alarms to this address. May be repeated.
  --smtp HOST:PORT            Send the mail through this server.
  --from ADDRESS              Sender of the mail (default: sp@ and the name of this host).
  --slack-url-file FILE       Send alarms to the Slack or Mattermost webhook whose URL is in this file.
  --pager-url-file FILE       Send alarms of the highest severity to the webhook whose URL is in this file.
  --pagerduty-key-file FILE   Send them to PagerDuty instead, with the integration key in this file.
  --opsgenie-key-file FILE    Send them to Opsgenie instead, with the API key in this file.
  --pager-api-url URL         Address of PagerDuty or Opsgenie, for an account in another region.
  --watchdog-url URL          Call this URL every minute while alarms work.
  --no-delivery               Remove all destinations for alarms.
  --password                  Protect the time series and the alarm services with a password.
  --no-password               Remove that password.
  --stat-only                 Start only sp-stat. Use this where another node stores the time series.
  --send-to FILE              Send the metrics to the fleet server whose ticket is in this file. May be repeated.
  --no-send                   Send the metrics to no fleet server.
  --send-only                 Start only what sends the metrics, and no database or alarms on this node.
  --fleet                     Apply the verb to the fleet server on this host.
  --address HOST:PORT         The address at which clusters reach this fleet server.
  --json                      Print the status as JSON.
  --version                   Print the version and exit.
END
}
say() { echo "sp-watch: $*" >&2; }
fail() { say "$2"; exit "$1"; }

here=$(dirname "$(readlink -f "$0")")
share=${here%/*}/packaging/monitoring
[ -d "$share" ] || share=${here%/*}/share/sp
parts=${here%/*}/lib/tools/watch
[ -d "$parts" ] || parts=$share/watch
export SP_CONFIG=${SP_CONFIG:-/etc/sp/sp.toml}
etc=$(dirname "$(realpath -m "$SP_CONFIG")")/watch
data=$(realpath -m "${SP_WATCH_DIR:-/var/lib/sp-watch}")
password_file=${etc%/*}/series.password
keepers=(sp-series@second.service sp-series@minute.service sp-series-targets.timer sp-series-merge.timer
  sp-alertmanager.service sp-vmalert.service sp-check.timer)

# shellcheck disable=SC1090 # each part is checked by itself
load() { . "$parts/$1.sh"; }
is_sending() { compgen -G "${etc//[][*?\\]/?}/send/*/address" >/dev/null; }

# Sets cluster, password, and the addresses second, minute, vmalert and alertmanager.
read_config() {
  local shown
  shown=$(sp-status --show-config) || exit
  cluster=$(sed -nE '/^name = /{s/^name = "(.*)"$/\1/p;q}' <<<"$shown")
  second=$(sed -nE 's/^second_series = "(.*)"$/\1/p' <<<"$shown")
  minute=$(sed -nE 's/^minute_series = "(.*)"$/\1/p' <<<"$shown")
  vmalert=127.0.0.1:$((${minute##*:} + 1)) alertmanager=127.0.0.1:$((${minute##*:} + 2))
  [ "$protect" = no ] || read_password
}

need() { # program:package...
  local pair missing=()
  for pair in "$@"; do command -v "${pair%:*}" >/dev/null || missing+=("${pair#*:}"); done
  [ "${#missing[@]}" -gt 0 ] || return 0
  [ -e /etc/debian_version ] ||
    fail 3 "programs are missing, and nothing was changed. Install their packages, or put them into /usr/local/bin: ${missing[*]}"
  fail 3 "packages are missing, and nothing was changed. Run: apt-get install --no-install-recommends ${missing[*]}"
}
# Debian gives Alertmanager a longer name than its makers do.
alertmanager_program() { if command -v prometheus-alertmanager >/dev/null; then echo prometheus-alertmanager; else echo alertmanager; fi; }
need_all() {
  need victoria-metrics:victoria-metrics "$(alertmanager_program):prometheus-alertmanager" curl:curl jq:jq
  [ -e /etc/debian_version ] || need vmalert:vmalert amtool:amtool
}
need_systemd() {
  [ "$(id -u)" -eq 0 ] || fail 8 "run it as root"
  systemctl show --property=Version >/dev/null 2>&1 ||
    fail 1 "systemd does not run here. For a cluster of local-cluster.sh use: local-cluster.sh watch"
}
get() { curl --globoff --fail --silent --max-time 5 "$@"; }

# Sets password. It is empty if the series and the alarm services have none.
read_password() {
  password=''
  [ ! -d "${password_file%/*}" ] || [ -x "${password_file%/*}" ] ||
    fail 8 "cannot look for $password_file: let all users enter its directory, with chmod 755"
  [ -e "$password_file" ] || return 0
  [ -r "$password_file" ] || fail 8 "cannot read $password_file: run it as root"
  password=$(sp-setup-plan lines "$password_file") || exit
  [[ $password =~ ^[A-Za-z0-9._+/=-]{8,64}$ ]] ||
    fail 2 "$password_file must hold one line of 8 to 64 letters, digits or ._+/=-"
}
# Asks the series or an alarm service. The password stays out of the command line.
get_part() { get --config <([ -z "$password" ] || echo "user = \"sp:$password\"") "$@"; }

# Asks the sp-stat of a node in the way that the series do.
get_stat() { # node, address
  local tls=$data/targets/tls path='metrics?parts=cluster'
  if [ -e "$tls/node-$1.pem" ] && [ -r "$tls/client.pem" ]; then
    get --cacert "$tls/node-$1.pem" --cert "$tls/client.pem" --connect-to "::$2" "https://node.sp.invalid/$path"
  else
    get "http://$2/$path"
  fi
}

# Puts standard input in place of a file, whole or not at all.
store() { # path
  local new
  new=$(mktemp "$1.XXXXXX")
  cat >"$new"
  chmod 644 "$new"
  if cmp -s "$new" "$1"; then rm "$new"; else sync "$new" && mv "$new" "$1"; fi
}

# --- run ---------------------------------------------------------------------------------------------
# Gives the password to options of VictoriaMetrics through the environment, which only root can read.
export_password() { # prefix of the options...
  local option
  [ -n "$password" ] || return 0
  for option in "$@"; do export "SP_VM_${option}_username=sp" "SP_VM_${option}_password=$password"; done
}

# Alertmanager takes only a hash of bcrypt, which crypt(3) computes.
write_alertmanager_users() { # path
  local hash salt
  salt=$(od -An -N11 -tx1 /dev/urandom | tr -d ' \n')
  hash=$(printf %s "$password" | perl -e 'print crypt(<STDIN>, q($2b$10$) . shift)' "$salt")
  [ "${#hash}" -eq 60 ] || fail 1 "crypt(3) of this host cannot compute bcrypt"
  mkdir -p "${1%/*}"
  (umask 077 && echo "basic_auth_users: {sp: '$hash'}" >"$1")
}

run_series() { # name, address, retention, argument...
  local secret
  # Nobody knows this key, so that no call deletes what bills are made of.
  secret=$(od -An -N16 -tx1 /dev/urandom | tr -d ' \n')
  export SP_TARGETS=${data//\'/\'\'}/targets SP_VM_deleteAuthKey=$secret SP_VM_snapshotAuthKey=${SP_SNAPSHOT_KEY:-$secret}
  export_password httpAuth
  # The file system may hold the state of the beacon too: the series stop before it is full.
  exec victoria-metrics -httpListenAddr="$2" -enableTCP6 -storageDataPath="$data/$1" -retentionPeriod="$3" \
    -promscrape.config="$share/series/$1.yml" -promscrape.fileSDCheckInterval=5s -promscrape.maxScrapeSize=512MiB \
    -promscrape.suppressScrapeErrorsDelay=10m -search.latencyOffset=2s -search.maxUniqueTimeseries=3000000 \
    -search.maxSeries=3000000 -storage.minFreeDiskSpaceBytes=1GiB -memory.allowedBytes=1GiB -loggerLevel=WARN \
    -envflag.enable -envflag.prefix=SP_VM_ "${@:4}"
}

# The agents that send to fleet servers scrape what the series of seconds does, but less often.
for_agents() { sed 's/scrape_interval: 1s$/scrape_interval: 5s/; s#/second-\*#/send-*#'; }

# The certificates, and the jobs that use them. The series read the authorities again only if the
# name of their file changes.
write_tls_jobs() {
  local tls=$data/targets/tls complaint authorities name part
  # Exit code 2: this host is no node.
  complaint=$(umask 022 && sp-cert scraper "$tls" 2>&1) || [ $? -eq 2 ] || say "$complaint"
  authorities=$(cat "$tls"/node-*.pem 2>/dev/null) || return 0
  name=authorities-$(sha256sum <<<"$authorities" | cut -c1-16).pem
  store "$tls/$name" <<<"$authorities"
  if [ "$(id -u)" -eq 0 ] && [ -z "${SP_WATCH_DIR:-}" ]; then chown -hR sp-watch: "$tls"; fi
  for part in second minute; do
    sed "s/@AUTHORITIES@/$name/" "$share/series/$part-tls.yml" | store "$data/targets/$part-tls.yml"
    get_part "http://${!part}/-/reload" >/dev/null || true
  done
  sed "s/@AUTHORITIES@/$name/" "$share/series/second-tls.yml" | for_agents | store "$data/targets/send-tls.yml"
  find "$tls" -name 'authorities-*' ! -name "$name" -delete
}

# The hosts that are no nodes. One that has proved its key once stays on the list, so that its
# silence shows. Without a quorum the hosts are not known, and the old list stays.
write_host_jobs() {
  local folder=$data/targets hosts authorities name part
  local -A interval=([second]=1s [minute]=60s)
  [ -e "$folder/tls/client.pem" ] && hosts=$(sp-stat hosts 2>/dev/null) || return 0
  hosts=$(jq --slurpfile old <(jq '.[].labels' "$folder/hosts.json" 2>/dev/null) '
    def key: "\(.node) \(.__meta_sp_name)";
    INDEX($old[]; key) as $known |
    map(.labels |= if .__meta_sp_authority == "" then $known[key] // . else . end)' <<<"$hosts")
  store "$folder/hosts.json" <<<"$hosts"
  authorities=$(jq -j '.[].labels.__meta_sp_authority' <<<"$hosts")
  [ -n "$authorities" ] || return 0
  name=hosts-$(sha256sum <<<"$authorities" | cut -c1-16).pem
  store "$folder/tls/$name" <<<"$authorities"
  for part in second minute; do
    sed "s/@AUTHORITIES@/$name/; s/@INTERVAL@/${interval[$part]}/" "$share/series/hosts.yml" | store "$folder/$part-hosts.yml"
    get_part "http://${!part}/-/reload" >/dev/null || true
  done
  sed "s/@AUTHORITIES@/$name/; s/@INTERVAL@/5s/" "$share/series/hosts.yml" | store "$folder/send-hosts.yml"
  find "$folder/tls" -name 'hosts-*' ! -name "$name" -delete
}

# The lists of what is scraped. After a failure the old ones stay. A node exporter that has answered
# once stays on its list, so that its silence shows.
write_targets() {
  local folder=$data/targets all exporters known address found
  need curl:curl jq:jq
  (umask 022 && mkdir -p "$folder")
  all=$(sp-stat targets) || exit
  jq -e 'length > 0' <<<"$all" >/dev/null || fail 1 "sp-stat targets names no node"
  for_agents <"$share/series/second.yml" | store "$folder/send.yml"
  write_tls_jobs
  jq --arg files "$(ls "$folder/tls" 2>/dev/null)" \
    'map(.labels.__meta_sp_tls = if "node-\(.labels.node).pem" | inside($files) then "yes" else "no" end)' <<<"$all" |
    store "$folder/sp.json"
  exporters=$(jq --arg port "${SP_NODE_EXPORTER_PORT:-9100}" 'map(.targets |= map(sub("[0-9]+$"; $port)))' <<<"$all")
  known=$(jq -r '.[].targets[]' "$folder/node.json" 2>/dev/null || true)
  found=$(
    while read -r address; do
      { grep -qxF "$address" <<<"$known" || [[ $(get "http://$address/") == *'Node Exporter'* ]]; } && echo "$address" &
    done < <(jq -r '.[].targets[]' <<<"$exporters")
    wait
  )
  jq --arg found "$found" 'map(.targets |= map(select(IN($found | split("\n")[]))) | select(.targets != []))' <<<"$exporters" |
    store "$folder/node.json"
  write_host_jobs
}

run_vmalert() { # argument...
  export_password httpAuth {datasource,remoteWrite,remoteRead,notifier}_basicAuth
  exec vmalert -httpListenAddr="$vmalert" -enableTCP6 -rule="$share/rules/sp.yml" -datasource.url="http://$second" \
    -remoteWrite.url="http://$second" -remoteRead.url="http://$second" -notifier.url="http://$alertmanager" \
    -rule.resendDelay=1m -datasource.queryStep=10s -loggerLevel=WARN -envflag.enable -envflag.prefix=SP_VM_ "$@"
}

run_alertmanager() { # argument...
  [[ $* == *--cluster.listen-address* ]] || set -- "$@" --cluster.listen-address=
  if [ -n "$password" ]; then
    write_alertmanager_users "$data/alertmanager/web.yml"
    set -- "$@" --web.config.file="$data/alertmanager/web.yml"
  fi
  # It forgets its alarms when it stops, but not what it has sent. If an alarm has ended meanwhile,
  # it would take the next one for a repetition, and send nothing for hours.
  rm -f "$data/alertmanager/nflog"
  exec "$(alertmanager_program)" --web.listen-address="$alertmanager" --config.file="$etc/alertmanager.yml" \
    --storage.path="$data/alertmanager" "$@"
}

run() { # part, argument...
  # These need no sp.toml, and do not return.
  case $1 in
    send) load send; run_agent "${@:2}" ;;
    fleet) load send; load fleet; use_fleet; run_fleet "${2:-}" "${@:3}" ;;
  esac
  read_config
  case $1 in
    second) run_series second "$second" 7d "${@:2}" ;;
    minute) run_series minute "$minute" 2y "${@:2}" ;;
    vmalert) run_vmalert "${@:2}" ;;
    alertmanager) run_alertmanager "${@:2}" ;;
    # A node that keeps no series watches the cluster alone.
    check)
      [ ! -e "$etc/alertmanager.yml" ] || set -- "$@" --vmalert "$vmalert" --alertmanager "$alertmanager"
      exec sp-check monitor "${@:2}"
      ;;
    targets) write_targets ;;
    # What is older than the retention is hidden at once, and leaves the disk at a merge.
    merge) get_part "http://$second/internal/force_merge" || fail 7 "the series at $second do not answer: see sp-watch status" ;;
    *) fail 2 "there is no part '$1'. Try: sp-watch --help" ;;
  esac
}

# --- configure ---------------------------------------------------------------------------------------
is_url() { # text
  local LC_ALL=C letters='^https?://[][A-Za-z0-9._~:/?#@!$&()*+,;=%-]+$'
  local parts='^https?://([^/?#]*@)?([^]/?#@:[]+|\[[^]/?#]+\])(:([1-9][0-9]{0,4}))?([/?#]|$)'
  [[ $1 =~ $letters && $1 =~ $parts && ${BASH_REMATCH[4]:-1} -le 65535 ]]
}

# Alertmanager takes addresses for templates, so they have none of the letters that mean something there.
check_delivery() {
  local address letters="[A-Za-z0-9._%+=/~!#&*?^'-]" host='([A-Za-z0-9]([A-Za-z0-9.-]*[A-Za-z0-9])?|\[[0-9A-Fa-f:.]+\])'
  local LC_ALL=C url='a URL begins with https:// or http:// and a host, and a port is from 1 to 65535'
  for address in "${mail[@]}" ${from:+"$from"}; do
    [[ $address =~ ^$letters+@$host$ ]] || fail 2 "'$address' is no mail address: write one like ops@example.org, and --mail again for another"
  done
  [ "${#mail[@]}" -eq 0 ] || [ -n "$smtp" ] || fail 2 "--mail needs --smtp HOST:PORT, the server that takes the mail"
  [ "${#mail[@]}" -gt 0 ] || [ -z "$smtp$from" ] || fail 2 "--smtp and --from need --mail ADDRESS"
  [ -z "$smtp" ] || [[ $smtp =~ ^$host:[1-9][0-9]{0,4}$ && ${smtp##*:} -le 65535 ]] ||
    fail 2 "'$smtp' is no mail server: write HOST:PORT, as in localhost:25"
  [ -z "$watchdog" ] || is_url "$watchdog" || fail 2 "'$watchdog' is no URL: $url"
  [ -z "$forget" ] || [ -z "$smtp$slack_file$pager_file$watchdog" ] || fail 2 "--no-delivery goes with no place for alarms"
  if [ -n "$slack_file" ]; then
    read_secret_file "$slack_file" 4096
    slack_url=$secret_text
    is_url "$slack_url" || fail 2 "$slack_file is to hold the URL of the hook and nothing else: $url"
  fi
  [ -z "$pager_api" ] || [ "$pager_kind" != webhook ] || fail 2 "--pager-api-url needs --pagerduty-key-file or --opsgenie-key-file"
  [ -z "$pager_api" ] || is_url "$pager_api" || fail 2 "'$pager_api' is no URL: $url"
  [ -n "$pager_file" ] || return 0
  read_secret_file "$pager_file" 4096
  if [ "$pager_kind" != webhook ]; then
    local -A usual=([pagerduty]=https://events.pagerduty.com/v2/enqueue [opsgenie]=https://api.opsgenie.com/)
    [[ $secret_text =~ ^[A-Za-z0-9_+-]{16,128}$ ]] || fail 2 "$pager_file is to hold the key of the integration and nothing else"
    pager_key=$secret_text pager_url=${pager_api:-${usual[$pager_kind]}}
    return 0
  fi
  [[ ! $secret_text =~ ^https://(events(\.eu)?\.pagerduty\.com/v2|api(\.eu)?\.opsgenie\.com/v2)/ ]] ||
    fail 2 "that address takes no webhook: give the key with --pagerduty-key-file or --opsgenie-key-file"
  is_url "$secret_text" || fail 2 "$pager_file is to hold the URL of the hook and nothing else: $url"
  # Alertmanager logs the URL when a call fails. sp-setup --report removes what follows the first slash.
  pager_url=$(sed -E 's#^(https?://[^/?]*)\?#\1/?#' <<<"$secret_text")
}

# Sets secret_text, without what editors add.
read_secret_file() { # file, most characters
  [ -f "$1" ] && [ -r "$1" ] || fail 3 "cannot read the file $1"
  secret_text=$(sp-setup-plan lines -- "$1") || exit
  [ "${#secret_text}" -le "$2" ] ||
    fail 2 "$1 has more than $2 characters: check that it is the right file"
}

# The shipped file with each @WORD@ replaced. What is put in is not looked at again.
alertmanager_config() {
  local line word to host
  # Mail servers refuse who greets them as localhost, or by a name without a domain.
  host=$(hostname --fqdn 2>/dev/null || true)
  [[ $host == *.* && $host != localhost* ]] || host=$(uname -n)
  to=$(printf '%s, ' "${mail[@]}")
  local -A text=([MAIL_TO]=${to%, } [MAIL_FROM]=${from:-sp@$host} [HELLO]=$host [SMTP]=$smtp [SLACK_URL_FILE]=$etc/slack-url [WATCHDOG_URL]=$watchdog [PAGER_URL]=$pager_url [PAGER_KEY_FILE]=$etc/pager-key)
  local -A bare=([SHARE]=$share [SMTP_TLS]=true [PAGER_KIND]=$pager_kind)
  [[ ! ${smtp%:*} =~ ^(localhost|127\.[0-9.]+|\[::1\])$ ]] || bare[SMTP_TLS]=false
  echo "# Made by sp-watch(8), which replaces it when it is given a place for alarms."
  while IFS= read -r line; do
    case $line in
      *'# mail') [ -n "$smtp" ] || continue ;;
      *'# slack') [ -n "$slack_file" ] || continue ;;
      *'# pager') [ -n "$pager_file" ] || continue ;;
      *'# webhook' | *'# pagerduty' | *'# opsgenie') [[ -n $pager_file && $line == *"# $pager_kind" ]] || continue ;;
      *'# fleet') [ -n "$fleet" ] || continue ;;
      *'# fleet-pager') [[ -n $fleet && -n $pager_file ]] || continue ;;
      *'# watchdog') [ -n "$watchdog" ] || continue ;;
    esac
    [[ ! $line =~ ^\ *# ]] || continue
    while [[ $line =~ @([A-Z_]+)@ ]]; do
      word=${BASH_REMATCH[1]}
      printf %s "${line%%"@$word@"*}"
      if [ -n "${bare[$word]:-}" ]; then printf %s "${bare[$word]}"; else printf "'%s'" "${text[$word]//\'/\'\'}"; fi
      line=${line#*"@$word@"}
    done
    printf '%s\n' "$line"
  done <"$share/alertmanager.yml"
}

# Also after root has copied them from another node.
give_folder() {
  if [ -d "$etc" ] && [ "$(id -u)" -eq 0 ] && getent group sp-watch >/dev/null; then chgrp -R sp-watch "$etc/"; fi
}
give_password() {
  if [ -e "$password_file" ] && [ "$(id -u)" -eq 0 ] && getent passwd sp-watch sp-mgmt >/dev/null; then chown sp-watch:sp-mgmt "$password_file"; fi
}

# The folder keeps the secrets: only its group gets in.
create_folder() {
  install -d -m 750 "$etc" 2>/dev/null || fail 8 "cannot write to $etc: run it as root"
  give_folder
}

# A file from before 0.5.0 repeats a page only after 4 hours. An interval of the administrator stays.
repeat_pages() {
  local new file=$etc/alertmanager.yml
  [ -w "$file" ] && grep -q '^ *continue: true # pager$' "$file" && ! grep -q 'repeat_interval.* # pager$' "$file" || return 0
  new=$(sed -E 's/^( *)continue: true (# (fleet-)?pager)$/\1repeat_interval: 50s \2\n&/' "$file")
  ! amtool check-config <<<"$new" &>/dev/null || store "$file" <<<"$new"
}

# Without a place for alarms, what was configured stays.
configure() {
  local new complaint
  give_folder
  repeat_pages
  [ -n "$smtp$slack_file$pager_file$watchdog$forget" ] || [ ! -e "$etc/alertmanager.yml" ] || return 0
  create_folder
  new=$(alertmanager_config)
  complaint=$(amtool check-config <<<"$new" 2>&1) || fail 2 "Alertmanager refuses this, and nothing was changed: ${complaint//"${pager_url:-$'\1'}"/the URL of the pager}"
  if [ -n "$slack_file" ]; then printf %s "$slack_url" | store "$etc/slack-url"; else rm -f "$etc/slack-url"; fi
  if [ -n "$pager_key" ]; then printf %s "$pager_key" | store "$etc/pager-key"; else rm -f "$etc/pager-key"; fi
  store "$etc/alertmanager.yml" <<<"$new"
  [ -n "$fleet" ] || store "$etc/check.env" <<<"SP_CHECK_MAIL=\"${mail[0]:-root}\""
}

# A password that exists stays. sp-mgmt reads it for the graphs of the page.
configure_password() {
  give_password
  [ -n "$protect" ] || return 0
  [ -w "${password_file%/*}" ] || fail 8 "cannot write to $password_file: run it as root"
  if [ "$protect" = no ]; then
    rm -f "$password_file"
  else
    [ -e "$password_file" ] || (umask 077 && od -An -N16 -tx1 /dev/urandom | tr -d ' ' >"$password_file")
    give_password
    chmod 440 "$password_file"
  fi
  read_password
}

# --- status, enable, disable ---------------------------------------------------------------------------
look_at() { # part, address, path
  printf '%s\t%s\t%s\n' "$1" "$2" "$(get_part "http://$2/$3" >/dev/null && echo yes || echo no)"
}
# Lines of part, address, and yes or no.
look() {
  local part address node
  if [ -e "$etc/alertmanager.yml" ] || ! is_sending; then
    for part in second:health minute:health vmalert:health alertmanager:-/ready; do
      node=${part%:*}
      look_at "$node" "${!node}" "${part#*:}"
    done
  fi
  {
    while read -r node address; do
      printf 'stat-%s\t%s\t%s\n' "$node" "$address" "$(get_stat "$node" "$address" >/dev/null && echo yes || echo no)" &
    done < <(jq -r '.[] | "\(.labels.node) \(.targets[0])"' "$data/targets/sp.json" 2>/dev/null)
    wait
  } | sort -V
}
delivery() {
  sed -nE 's/^ *(- )?(email|slack)_configs:.*/\2/p; s/^ *[a-z]+_configs: # (pager)$/\1/p' "$etc/alertmanager.yml" 2>/dev/null |
    sed 's/email/mail/' | sort -u | xargs
}

# Both read the lines of look().
parts_json() { # ways
  jq -Rn --arg cluster "$cluster" --arg ways "$1" \
    '{$cluster, delivery: ($ways | split(" ")), parts: [inputs | split("\t") | {part: .[0], address: .[1], answers: (.[2] == "yes")}]}'
}
print_parts() { # ways
  awk -F'\t' '{ printf "%-14s %-24s %s\n", $1, $2, $3 }' <(printf 'PART\tADDRESS\tANSWERS\n') -
  echo "alarms go by: ${1:-nothing; name a place with sp-watch enable ${fleet:+--fleet }--mail or --slack-url-file}"
}

# Fails when something does not answer.
status() {
  local seen ways unseen
  seen=$(look; ! is_sending || look_at_sending) ways=$(delivery || true)
  [ ! -e "$etc" ] || [ -x "$etc" ] || ways=unknown
  [ -n "$json" ] || [ -e "$etc/alertmanager.yml" ] || ! is_sending || ways='the fleet servers'
  if [ -n "$json" ]; then parts_json "$ways" <<<"$seen"; else print_parts "$ways" <<<"$seen"; fi
  ! grep -q $'^stat-.*\tno$' <<<"$seen" || say "on each node whose sp-stat does not answer, run: sp-watch enable --stat-only"
  unseen=$(jq -r '[.[].labels | select(.__meta_sp_authority == "").__meta_sp_name] | join(" ")' "$data/targets/hosts.json" 2>/dev/null || true)
  [ -z "$unseen" ] || say "these hosts are not monitored: $unseen. On each, run: sp-watch enable --stat-only"
  ! grep -q $'\tno$' <<<"$seen" || return 7
}

# Alertmanager's attempts by this way so far: those that were delivered, and those that failed.
attempts() { # email|slack|webhook|pagerduty|opsgenie
  get_part "http://$alertmanager/metrics" | awk -v way="{integration=\"$1\"" '
    index($0, "alertmanager_notification_requests_total" way) == 1 { all += $NF }
    index($0, "alertmanager_notification_requests_failed_total" way) == 1 { failed += $NF }
    END { printf "%d %d\n", all - failed, failed }'
}

raise_trial() { # name, id, seconds until its end
  jq -n --arg alertname "$1" --arg cluster "$cluster" --arg trial "$2" --argjson seconds "$3" '[{labels: {$alertname, severity: "info", $cluster, $trial},
    annotations: {summary: "a trial of sp-watch: alarms reach you", fix: "nothing"}, startsAt: (now | todate), endsAt: (now + $seconds | todate)}]' |
    get_part -H 'Content-Type: application/json' --data-binary @- "http://$alertmanager/api/v2/alerts" >/dev/null || fail 7 "$silent"
}
await_delivery() { # way, messages
  local now delivered failed unit=${fleet:+sp-fleet@alertmanager}
  while :; do
    now=$(attempts "${integration[$1]}") || fail 7 "$silent"
    delivered=$((${now% *} - ${before[$1]% *})) failed=$((${now#* } - ${before[$1]#* }))
    [ "$delivered" -lt "$2" ] || return 0
    # One failure may be chance. A hook that refuses is not tried again.
    [ "$failed" -lt 2 ] && [ "$SECONDS" -lt "$end" ] ||
      fail 7 "the trial alarm was not delivered by $1 ($failed attempts have failed): journalctl -u ${unit:-sp-alertmanager} says why"
    sleep 0.2
  done
}

# Alertmanager only logs and counts what it cannot deliver.
trial() {
  local way ways id=$$-$RANDOM end=$((SECONDS + 45)) silent="Alertmanager does not answer at $alertmanager: see sp-watch status${fleet:+ --fleet}"
  local -A before integration=([mail]=email [slack]=slack)
  [ ! -e "$etc" ] || [ -x "$etc" ] || fail 8 "run it as root"
  ways=$(delivery || true)
  [ -n "$ways" ] || fail 3 "alarms go nowhere: name a place with sp-watch enable ${fleet:+--fleet }--mail or --slack-url-file"
  integration[pager]=$(sed -nE 's/^ *([a-z]+)_configs: # pager$/\1/p' "$etc/alertmanager.yml")
  for way in $ways; do before[$way]=$(attempts "${integration[$way]}") || fail 7 "$silent"; done
  raise_trial Trial "$id" 60
  for way in $ways; do
    [ "$way" != pager ] || raise_trial PagerTrial "$id" 60
    await_delivery "$way" 1
    # The counter includes the calls of the watchdog, of which at most one falls into a trial.
    if [ "$way" = pager ]; then
      raise_trial PagerTrial "$id" 0 # Alertmanager shortens an alarm only to a time that has passed
      await_delivery pager 2
    fi
    say "the trial alarm was delivered by $way"
  done
}

warn_of_debian_units() {
  local unit
  for unit in victoria-metrics prometheus-alertmanager; do
    ! systemctl --quiet is-active "$unit.service" ||
      say "Debian's $unit.service runs too, on all addresses. sp has no use for it: systemctl disable --now $unit"
  done
}

# Before anything is changed.
check_needs() {
  if [ -n "$send_only" ]; then need curl:curl jq:jq; else need_all; fi
  [ "${#ticket_files[@]}" -gt 0 ] || [ -n "$no_send" ] || is_sending || [ -d "$data/send" ] || return 0
  uses_tickets=1
  load send
  [ "${#ticket_files[@]}" -eq 0 ] || need vmagent:victoria-metrics openssl:openssl
  read_tickets
}

configure_all() {
  if [ -z "$send_only" ]; then configure; configure_password; fi
  [ -z "$uses_tickets" ] || configure_send
}

enable() {
  [ -n "$stat_only" ] || check_needs
  need_systemd
  read_config
  if [ -n "$stat_only" ]; then exec systemctl enable --quiet --now sp-stat.service; fi
  systemd-sysusers sp.conf
  configure_all
  systemctl enable --quiet --now sp-stat.service
  # Not as root: the directory of the lists belongs to the user sp-watch.
  systemctl start sp-series-targets.service || fail 1 "cannot list the nodes: see journalctl -u sp-series-targets"
  [ -z "$uses_tickets" ] || start_agents
  if [ -n "$send_only" ]; then
    systemctl enable --quiet --now sp-series-targets.timer
  else
    systemctl enable --quiet --now "${keepers[@]}"
    [ -z "$protect" ] || systemctl restart sp-series@{second,minute}.service
    # After an upgrade, sp-vmalert has to read the new rules.
    systemctl restart sp-alertmanager.service sp-vmalert.service
  fi
  local end=$((SECONDS + 60))
  while [[ $([ -n "$send_only" ] || look | grep -v ^stat-; ! is_sending || look_at_sending 2>/dev/null | grep ^agent) == *$'\tno'* ]]; do
    [ "$SECONDS" -lt "$end" ] || { status || true; fail 6 "not all parts answer: see journalctl -u 'sp-series*' -u 'sp-send@*' -u sp-vmalert -u sp-alertmanager"; }
    sleep 0.5
  done
  warn_of_debian_units
  status || true
  [ -z "$smtp$slack_file$pager_file" ] || trial
  [ "${#ticket_files[@]}" -eq 0 ] || [[ $(look_at_sending 2>/dev/null) != *$'\tno'* ]] ||
    fail 7 "not all fleet servers take the metrics. The agents run, and keep trying"
}

disable() {
  need_systemd
  if is_sending || [ -d "$data/send" ]; then load send; stop_agents; fi
  systemctl disable --quiet --now "${keepers[@]}" sp-stat.service
}

verb='' mail=() smtp='' from='' slack_file='' slack_url='' watchdog='' forget='' stat_only='' json='' protect=''
pager_file='' pager_url='' ticket_files=() uses_tickets='' no_send='' send_only='' fleet='' new_address='' cluster_name=''
pager_kind=webhook pager_key='' pager_api=''
if [ "${1:-}" = run ]; then
  [ $# -ge 2 ] || fail 2 "name the part. Try: sp-watch --help"
  run "${@:2}"
  exit
fi
set -- "${@%$'\r'}" # of a file with the line ends of Windows
while [ $# -gt 0 ]; do
  [[ $1 != --*=* ]] || set -- "${1%%=*}" "${1#*=}" "${@:2}"
  case $1 in
    -h | --help) usage; exit 0 ;;
    --version) exec sp-status --version ;;
    --mail | --smtp | --from | --slack-url-file | --pager-url-file | --pagerduty-key-file | --opsgenie-key-file | --pager-api-url | --watchdog-url | --send-to | --address)
      [ -n "${2:-}" ] || fail 2 "$1 needs a value. Try: sp-watch --help"
      case $1 in
        --mail) mail+=("$2") ;;
        --smtp) smtp=$2 ;;
        --from) from=$2 ;;
        --slack-url-file) slack_file=$2 ;;
        --pager-url-file | --pagerduty-key-file | --opsgenie-key-file)
          [ -z "$pager_file" ] || fail 2 "there is one pager: give one of --pager-url-file, --pagerduty-key-file and --opsgenie-key-file"
          pager_file=$2
          [[ ! $1 =~ ^--(.*)-key-file$ ]] || pager_kind=${BASH_REMATCH[1]}
          ;;
        --pager-api-url) pager_api=$2 ;;
        --watchdog-url) watchdog=$2 ;;
        --send-to) ticket_files+=("$2") ;;
        --address) new_address=$2 ;;
      esac
      shift
      ;;
    --no-delivery) forget=1 ;;
    --password) [ "$protect" != no ] || fail 2 "--password contradicts --no-password"; protect=yes ;;
    --no-password) [ "$protect" != yes ] || fail 2 "--no-password contradicts --password"; protect=no ;;
    --stat-only) stat_only=1 ;;
    --no-send) no_send=1 ;;
    --send-only) send_only=1 ;;
    --fleet) fleet=1 ;;
    --json) json=1 ;;
    -*) fail 2 "there is no option $1. Try: sp-watch --help" ;;
    *)
      if [[ $verb =~ ^(admit|dismiss)$ && -z $cluster_name ]]; then
        cluster_name=$1
      else
        [ -z "$verb" ] || fail 2 "one verb is enough, and '$1' is a second word. Try: sp-watch --help"
        verb=$1
      fi
      ;;
  esac
  shift
done
check_delivery
[ -z "$stat_only" ] || [ "$verb" = enable ] || fail 2 "--stat-only belongs to enable"
[ -z "$smtp$slack_file$pager_file$watchdog$forget" ] || [[ -z $stat_only && $verb =~ ^(enable|configure)$ ]] ||
  fail 2 "places for alarms belong to enable and configure, without --stat-only"
[ -z "$protect" ] || [[ -z $stat_only && $verb =~ ^(enable|configure)$ ]] ||
  fail 2 "--password and --no-password belong to enable and configure, without --stat-only"
[ -z "${ticket_files[*]}$no_send$send_only" ] || [[ -z $stat_only$fleet && $verb =~ ^(enable|configure)$ ]] ||
  fail 2 "--send-to, --no-send and --send-only belong to enable and configure, without --stat-only and --fleet"
[ -z "$no_send" ] || [ "${#ticket_files[@]}" -eq 0 ] || fail 2 "--no-send contradicts --send-to"
[ -z "$send_only" ] || [ -z "$smtp$slack_file$pager_file$watchdog$forget$protect" ] ||
  fail 2 "--send-only starts no alarms and no database here: give these options to the fleet server"
[ -z "$send_only" ] || [ -n "${ticket_files[*]}$no_send" ] || is_sending || fail 2 "--send-only needs --send-to FILE"
[ -z "$new_address" ] || [[ -n $fleet && $verb =~ ^(enable|configure)$ ]] || fail 2 "--address belongs to enable --fleet and configure --fleet"
[ -z "$fleet" ] || [ -z "$stat_only$protect" ] || fail 2 "--fleet goes without --stat-only, --password and --no-password: a fleet server always has a password"
if [[ $verb =~ ^(admit|dismiss)$ || (-n $fleet && $verb =~ ^(enable|configure|disable|status|trial)$) ]]; then
  load send
  load fleet
  fleet_verb
  exit
fi
case $verb in
  enable) enable ;;
  configure) check_needs; read_config; configure_all ;;
  disable) disable ;;
  status) need curl:curl jq:jq; read_config; ! is_sending || load send; status ;;
  trial) need curl:curl jq:jq; read_config; trial ;;
  *) fail 2 "say enable, configure, disable, status, trial, admit, dismiss or run. Try: sp-watch --help" ;;
esac
