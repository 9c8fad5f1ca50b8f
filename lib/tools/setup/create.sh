# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the parts of sp-setup share variables
# sp-setup CLUSTER SERVER...: a new cluster.

random_hex() { od -An -N"$1" -tx1 /dev/urandom | tr -d ' \n'; }
# This node comes first: a second run takes id, key and token from it.
own_first() {
  echo "$own"
  seq "${#servers[@]}" | grep -vx "$own" || true
}

check_new_cluster() {
  local server
  [ "${#words[@]}" -ge 2 ] ||
    fail 2 "name the cluster and its servers, as in:" \
      "sp-setup berlin 10.0.0.1,/dev/sdb 10.0.0.2,/dev/sdb 10.0.0.3,/dev/sdb$(
        guess "${words[0]:-}"
      )"
  [ -z "$encrypt" ] || [ -n "$recovery_key" ] ||
    fail 2 "--encrypt needs --recovery-key FILE. Run '(umask 077;" \
      "sp-encrypt new-recovery-key >>FILE)', and keep a copy of FILE outside the cluster"
  [ -z "$recovery_key" ] || [ -n "$encrypt" ] || fail 2 "--recovery-key needs --encrypt"
  cluster=${words[0]}
  [[ $cluster =~ $plain && ! $cluster =~ ^[0-9.]+$ ]] ||
    fail 2 "'$cluster' is no name of a cluster: that comes first, in letters, digits, '_'," \
      "'-' and '.'"
  parse_servers 1
  [ "${#servers[@]}" -le 40 ] ||
    fail 2 "at most 40 servers: add the others with 'sp-setup --add' afterwards"
  [[ ${drives[*]} == */* ]] ||
    fail 2 "no server has a disk: write ADDRESS,DISK; sp-disk-init --list shows them"
  for server in "${servers[@]}"; do ! is_local "${address[server]}" || own=$server; done
  [ -n "$own" ] || fail 2 "this host has none of the addresses: run it on one of the servers"
}

plan_new_cluster() {
  local server
  meet_servers
  id=$(listed id 2>/dev/null) || id=$(random_hex 8)
  for server in "${servers[@]}"; do
    print_facts "$server" $((server - first_unnumbered))
  done >"$stage/facts"
  make_plan new "$cluster" "$id" "$stage/facts" "$stage/sp.toml"
  own=$((own - first_unnumbered))
  ! is_hypervisor "$own" ||
    fail 2 "this host only uses volumes, so it may not manage the cluster: run it on ${address[1]}"
  [ -z "${is_witness[own]:-}" ] || fail 2 "this host is the witness: run it on ${address[1]}"
  (umask 077 && random_hex 32 >"$stage/key" && random_hex 16 >"$stage/token")
  [ ! -e /etc/sp/key ] || cp /etc/sp/key "$stage/key"
  [ ! -e /etc/sp/token ] || sp-setup-plan token /etc/sp/token >"$stage/token"
  # The shared key and token serve only until the nodes have their own.
  secrets=(key token)
  ! is_named_token "$(<"$stage/token")" || secrets=()
}

has_planned_content() { # node, file in /etc/sp
  if [ "$2" = token ]; then
    token_on "$1" /etc/sp/token | cmp -s - "$stage/token"
  else
    feed "$1" cmp -s - "/etc/sp/$2" <"$stage/$2"
  fi
}

check_first_node() { # node; sets `begun`
  local file disk
  for file in sp.toml "${secrets[@]}"; do
    ! has "$1" "/etc/sp/$file" || has_planned_content "$1" "$file" ||
      fail 5 "${name[$1]} has an /etc/sp/$file of another cluster, or of other servers;" \
        "nothing was changed. 'sp-setup --add' extends a cluster. If this computer was installed" \
        "again, run 'sp-setup --rejoin ${address[own]}' on a node that still runs"
  done
  if has "$1" /var/lib/sp/beacon.log; then
    begun=1
    has "$1" /etc/sp/sp.toml ||
      fail 5 "${name[$1]} has the state of a cluster in /var/lib/sp; nothing was changed." \
        "See sp-recovery(7)"
    if has "$1" /etc/systemd/system/multi-user.target.wants/sp-serve@1.service; then
      for disk in $(disk_numbers "$1"); do in_service[disk]=1; done
    fi
  elif [ "${#secrets[@]}" -eq 0 ]; then
    fail 5 "${name[$1]} has not joined this cluster; nothing was changed." \
      "See MORE NODES in sp-install(7)"
  fi
}

# The first voter makes the cluster, once: the option is gone before the unit can start again.
bootstrap() {
  say "${name[1]}: makes the cluster"
  on 1 bash -ec 'once=/run/systemd/system/sp-beacon.service.d/bootstrap.conf
    # A start that is still queued would run without the option, and leave a log of no cluster.
    trap "[ -n \"\$started\" ] || systemctl stop sp-beacon || true
      rm -f $once
      systemctl daemon-reload" EXIT
    mkdir -p "${once%/*}"
    printf "[Service]\nExecStart=\nExecStart=/usr/sbin/sp-beacon --bootstrap\nRestart=no\n" >"$once"
    systemctl daemon-reload
    systemctl restart sp-beacon
    started=yes'
}

# The template "default" comes last, so a later run leaves the administrator's changes alone.
create_defaults() {
  local node template group copies
  ! sp-template show default >/dev/null 2>&1 || return 0
  for node in "${planned_nodes[@]}"; do start_recovery_points "$node"; done
  fill_groups
  while read -r template group copies; do
    sp-template create "$template" --place-all "$group" --copies "$copies" \
      --min-copies "$(planned min-copies)" --exist-ok >&2
  done < <(planned template)
}

# A cluster with templates may have clients, which a repeated command must not shut out.
harden_new_cluster() {
  local templates computers
  templates=$(rows sp-template list)
  [[ -z $templates || -n $hardened ]] || return 0
  mapfile -t computers < <(own_first)
  begin_hardening "${computers[@]}"
  end_hardening "${computers[@]}"
}

job_create() {
  local node begun=''
  check_new_cluster
  open_session
  if [ -n "$encrypt" ]; then
    public_key=$(sp-encrypt public-key --recovery-key "$recovery_key")
    encryption=(--encrypt --recovery-public-key "$public_key")
  fi
  plan_new_cluster
  for node in "${planned_nodes[@]}"; do check_first_node "$node"; done
  for node in "${planned_nodes[@]}"; do
    each_new_disk check_disk "$node"
    check_journals "$node"
  done
  if [ -n "$dry_run" ]; then
    cat "$stage/sp.toml"
    return
  fi

  for node in $(own_first); do
    say "${name[node]}: configuration"
    on "$node" install -d -m 755 /etc/sp
    tar -C "$stage" -c "${secrets[@]}" sp.toml | feed "$node" tar -C /etc/sp -xm --skip-old-files
    on "$node" sync /etc/sp /etc/sp/sp.toml "${secrets[@]/#//etc/sp/}"
  done
  make_all_disks "${planned_nodes[@]}"
  [ -n "$begun" ] || bootstrap
  for node in "${planned_nodes[@]}"; do start_node "$node"; done
  for node in "${planned_nodes[@]}"; do await_disks "$node" 180; done
  for node in "${planned_nodes[@]}"; do check_ports "$node"; done
  for node in "${planned_nodes[@]}"; do attach_journals "$node"; done
  harden_new_cluster
  create_defaults
  if [ -n "$encrypt" ]; then
    sp-encrypt set-recovery-key --public-key "$public_key" >&2
    sp-encrypt start --all >&2
    say "keep $recovery_key outside the cluster, and delete it from this host"
  fi
  # Drives or servers of unequal size cause a warning that no waiting ends.
  if [[ $(sp-status --json) == *'"code":"PLACEMENT"'* ]]; then
    print_status
  else
    sp-status --wait healthy --timeout 2m --format "$format"
  fi
}
