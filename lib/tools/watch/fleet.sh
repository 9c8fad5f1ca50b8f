# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the parts of sp-watch share variables
# The server of a fleet. It needs no cluster of its own.
# Only the gate (vmauth) is reachable from outside. It knows a cluster by its token, lets it do
# nothing but write, and names it to the database.
fleet_units=(sp-fleet@{series,gate,alertmanager,vmalert}.service)

# Points the functions of sp-watch at the files and services of the fleet.
use_fleet() {
  local port=${SP_FLEET_PORT:-9787}
  [[ $port =~ ^[1-9][0-9]{0,4}$ && $port -le 65533 ]] || fail 2 "SP_FLEET_PORT is no port: $port"
  fleet=1 cluster=fleet etc=${etc%/*}/fleet data=$data/fleet
  password_file=$etc.password
  second=127.0.0.1:$port vmalert=127.0.0.1:$((port + 1)) alertmanager=127.0.0.1:$((port + 2))
  read_password
}

need_fleet() {
  [ ! -e "$etc" ] || [ -x "$etc" ] || fail 8 "cannot read $etc: run it as root"
  [[ -e $etc/address && -n $password ]] ||
    fail 3 "this host is no fleet server: run sp-watch enable --fleet --address HOST:PORT"
  address=$(<"$etc/address")
  # The address of the tickets may be that of a router.
  gate_listens=:${address##*:} gate=127.0.0.1:${address##*:}
  [[ ! ${address%:*} =~ ^(localhost|127\.[0-9.]+|\[::1\])$ ]] || gate_listens=$address gate=$address
}

random_hex() { od -An -N"$1" -tx1 /dev/urandom | tr -d ' \n'; } # bytes
fleet_clusters() { find "$etc/clusters" -name '*.token' -printf '%f\n' | sed 's/.token$//' | sort; }

gate_config() {
  local name basic
  basic=$(printf sp:%s "$password" | base64 -w0)
  # vmauth refuses an empty list.
  cat <<END
users:
  - bearer_token: '$(random_hex 24)'
    url_map: [{src_paths: [/], url_prefix: 'http://$second'}]
END
  for name in $(fleet_clusters); do
    cat <<END
  - name: '$name'
    bearer_token: $(<"$etc/clusters/$name.token")
    url_map:
      - src_paths: [/api/v1/write]
        url_prefix: 'http://$second/?extra_label=sp_sender=$name'
        headers: ['Authorization: Basic $basic']
END
  done
}

# A rule for each cluster, so that one is missed even if it has never sent anything.
silence_rules() {
  local name rule
  rule=$(grep -v '^#' "$share/fleet/silent.yml")
  printf 'groups:\n  - name: fleet\n    interval: 5s\n    rules:\n'
  printf '      - {record: "sp:fleet_clusters", expr: "vector(%d)"}\n' "$(fleet_clusters | wc -l)"
  for name in $(fleet_clusters); do echo "${rule//@CLUSTER@/$name}"; done
}

write_fleet() {
  gate_config | store "$etc/gate.yml"
  silence_rules | store "$etc/silent.yml"
}

check_fleet_address() {
  local port=${new_address##*:}
  if [ -z "$new_address" ]; then
    [ -e "$etc/address" ] || [[ -e $etc && ! -x $etc ]] ||
      fail 2 "--fleet needs --address HOST:PORT, at which the clusters reach this server"
    return 0
  fi
  is_fleet_address "$new_address" ||
    fail 2 "'$new_address' is no address: write HOST:PORT, as in fleet.example.org:9786"
  [ "$port" -lt "${second##*:}" ] || [ "$port" -gt "${alertmanager##*:}" ] ||
    fail 2 "the ports ${second##*:} to ${alertmanager##*:} are for the database and the alarms"
}

# The gate would fail to start again and again.
check_port_is_free() {
  local port=${new_address##*:} address gate gate_listens
  [ -n "$new_address" ] || return 0
  grep -qsE "^ *[0-9]+: [0-9A-F]+:$(printf %04X "$port") [0-9A-F:]+ 0A " /proc/net/tcp{,6} ||
    return 0
  if [[ -e $etc/address && $(<"$etc/address") == *:"$port" ]]; then
    need_fleet
    [ "$(ask_gate "$gate" "$etc/server.pem" health)" != 200 ] || return 0
  fi
  fail 5 "port $port is in use, and nothing was changed: choose another port, or stop the program \
that 'ss -ltnp sport = :$port' shows"
}

configure_fleet() {
  local both
  check_fleet_address
  configure
  protect=yes
  configure_password
  install -d -m 755 "$etc/clusters"
  [ -z "$new_address" ] || store "$etc/address" <<<"$new_address"
  if [ ! -e "$etc/server.pem" ]; then
    both=$(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 36500 \
      -subj "/CN=$fleet_tls_name" -addext "subjectAltName=DNS:$fleet_tls_name" \
      -keyout /dev/stdout 2>/dev/null) || fail 1 "openssl cannot create the certificate"
    sed -n '/^-----BEGIN PRIVATE/,/^-----END/p' <<<"$both" | store "$etc/server.key"
    ticket_certificate "$both" | store "$etc/server.pem"
  fi
  lock_fleet
  write_fleet
}

lock_fleet() {
  [ -w "$etc" ] || fail 8 "cannot write to $etc: run it as root"
  exec 9<"$etc"
  flock 9
}

# Returns when the gate says this of the token, or does not run.
reload_fleet() { # token, complaint
  local complaint end=$((SECONDS + 20))
  write_fleet
  get_part "http://$vmalert/-/reload" >/dev/null || true
  ask_gate "$gate" "$etc/server.pem" -/reload --config <(echo "data = \"authKey=$password\"") \
    >/dev/null || true
  while :; do
    complaint=$(gate_complaint "$gate" "$etc/server.pem" "$1")
    [ "$complaint" != 'answers, but its database does not' ] || complaint=''
    [[ $complaint != "$2" && $complaint != 'does not answer' ]] || return 0
    [ "$SECONDS" -lt "$end" ] ||
      fail 6 "the gate has not taken the change: run systemctl restart sp-fleet@gate"
    sleep 0.2
  done
}

check_cluster_name() {
  local LC_ALL=C
  [[ $1 =~ ^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$ ]] ||
    fail 2 "name the cluster with 1 to 64 letters, digits or ._-, as in: sp-watch $verb acme-berlin"
}

admit() { # name
  local token file=$etc/clusters/$1.token
  check_cluster_name "$1"
  need_fleet
  lock_fleet
  # Two clusters with one ticket would mix their figures.
  [ ! -e "$file" ] ||
    fail 5 "cluster $1 has a ticket: choose another name, or first run sp-watch dismiss $1"
  token=sp_fleet_$(random_hex 24)
  printf '# %s\nserver %s\ncluster %s\ntoken %s\n%s\n' \
    'A secret. On a node of the cluster, run: sp-watch enable --send-to THIS-FILE' \
    "$address" "$1" "$token" "$(<"$etc/server.pem")" 2>/dev/null ||
    fail 1 "cannot write the ticket, so $1 is not admitted"
  store "$file" <<<"$token"
  reload_fleet "$token" ''
}

dismiss() { # name
  local token file=$etc/clusters/$1.token
  check_cluster_name "$1"
  need_fleet
  lock_fleet
  [ -e "$file" ] || fail 3 "there is no cluster $1: sp-watch status --fleet lists them"
  token=$(<"$file")
  rm "$file"
  reload_fleet "$token" 'refuses the ticket'
}

run_fleet() { # part, argument...
  local secret option
  need_fleet
  secret=$(random_hex 16)
  case $1 in
    series)
      export SP_VM_deleteAuthKey=$secret SP_VM_snapshotAuthKey=${SP_SNAPSHOT_KEY:-$secret}
      export_password httpAuth
      # Two nodes of a cluster may send the same series. Rules wait for samples that are under way.
      exec victoria-metrics -httpListenAddr="$second" -storageDataPath="$data/series" \
        -retentionPeriod=31d -relabelConfig="$share/fleet/relabel.yml" -dedup.minScrapeInterval=5s \
        -search.latencyOffset=10s -search.maxUniqueTimeseries=3000000 -search.maxSeries=3000000 \
        -storage.minFreeDiskSpaceBytes=1GiB -memory.allowedPercent=40 -loggerLevel=WARN \
        -envflag.enable -envflag.prefix=SP_VM_ "${@:2}"
      ;;
    gate)
      for option in metrics flags pprof; do export "SP_VM_${option}AuthKey=$secret"; done
      export SP_VM_reloadAuthKey=$password
      exec vmauth -httpListenAddr="$gate_listens" -enableTCP6 -auth.config="$etc/gate.yml" -tls \
        -tlsCertFile="$etc/server.pem" -tlsKeyFile="$etc/server.key" -loggerLevel=WARN \
        -envflag.enable -envflag.prefix=SP_VM_ "${@:2}"
      ;;
    vmalert) run_vmalert -rule="\"$etc/silent.yml\"" "${@:2}" ;;
    alertmanager) run_alertmanager "${@:2}" ;;
    *) fail 2 "a fleet server has no part '$1': say series, gate, vmalert or alertmanager" ;;
  esac
}

look_at_fleet() {
  local answer
  if has_less_free "$data/series" 1024; then
    say "the database takes no samples, because $data/series has less than 1 GiB free"
    printf 'series\t%s\tno\n' "$second"
  else
    look_at series "$second" health
  fi
  answer=$(ask_gate "$gate" "$etc/server.pem" health) || true
  printf 'gate\t%s\t%s\n' "$address" "$([ "$answer" = 200 ] && echo yes || echo no)"
  look_at vmalert "$vmalert" health
  look_at alertmanager "$alertmanager" -/ready
}

by_cluster() { # query: prints an object
  get_part "http://$second/api/v1/query" --data-urlencode "query=max by (cluster) ($1)" |
    jq '[.data.result[] | {key: (.metric.cluster // ""), value: (.value[1] | tonumber)}] |
      from_entries' || true
}

# A list of objects. What a service that is down would tell is null.
fleet_rows() {
  fleet_clusters | jq -Rn \
    --slurpfile silent <(by_cluster 'time() - tlast_over_time(up{job="sp"}[1h])') \
    --slurpfile health <(by_cluster 'last_over_time(sp_health[30s])') \
    --slurpfile alarms <(get_part "http://$alertmanager/api/v2/alerts?inhibited=false") '
    [inputs as $name | $silent[0][$name] as $seconds | {
      cluster: $name,
      sending: ($seconds != null and $seconds < 30),
      silent_seconds: (if $seconds then [($seconds | floor), 0] | max else null end),
      health: {"0": "ok", "1": "warning", "2": "critical"}[$health[0][$name] | tostring],
      alarms: ($alarms[0] | if . then map(.labels | select(.cluster == $name).alertname) | unique
        else null end)}]'
}

fleet_status() {
  local seen rows ways
  need_fleet
  seen=$(look_at_fleet)
  rows=$(fleet_rows)
  ways=$(delivery || true)
  if [ -n "$json" ]; then
    parts_json "$ways" <<<"$seen" |
      jq --slurpfile rows <(echo "$rows") 'del(.cluster) | .clusters = $rows[0]'
  else
    print_parts "$ways" <<<"$seen"
    echo
    jq -r '["CLUSTER", "SENDING", "HEALTH", "ALARMS"], (.[] | [.cluster,
      (if .sending then "yes" else "no" end), .health // "-",
      (.alarms // [] | join(",") | gsub("[^A-Za-z0-9_,]"; "?") | sub("^$"; "-"))]) |
      @tsv' <<<"$rows" |
      awk -F'\t' '{ printf "%-24s %-8s %-9s %s\n", $1, $2, $3, $4 }'
  fi
  ! grep -q $'\tno$' <<<"$seen" && jq -e 'all(.sending)' <<<"$rows" >/dev/null || return 7
}

enable_fleet() {
  local end=$((SECONDS + 60))
  check_fleet_address
  need_systemd
  check_port_is_free
  systemd-sysusers sp.conf
  configure_fleet
  need_fleet
  systemctl enable --quiet "${fleet_units[@]}"
  systemctl restart "${fleet_units[@]}"
  while [[ $(look_at_fleet 2>/dev/null) == *$'\tno'* ]]; do
    if [ "$SECONDS" -ge "$end" ]; then
      fleet_status || true
      fail 6 "not all parts answer: see journalctl -u 'sp-fleet@*'"
    fi
    sleep 0.5
  done
  warn_of_debian_units
  fleet_status || true
  [ -z "$smtp$slack_file$pager_file" ] || trial
}

fleet_verb() {
  use_fleet
  case $verb in
    enable | configure)
      need_all
      need vmauth:victoria-metrics openssl:openssl
      "${verb}_fleet"
      ;;
    disable)
      need_systemd
      systemctl disable --quiet --now "${fleet_units[@]}"
      ;;
    *)
      need curl:curl jq:jq
      case $verb in
        status) fleet_status ;;
        trial) trial ;;
        admit | dismiss) "$verb" "$cluster_name" ;;
      esac
      ;;
  esac
}
