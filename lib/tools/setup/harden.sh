# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the parts of sp-setup share variables
# Closes the points of sp-security(8), except the encryption of disks: in a new cluster, after an
# upgrade, and by sp-setup --harden.
inner_points=(data wire secrets) # no client depends on them
declare -A step_of=(
  [data]='encrypt-data yes' [wire]='require wire' [secrets]='require secrets' [api]='require api'
)
watch_s=75 # cloud drivers ask for the free space once a minute
look_every_s=5 watches_max=3

is_closed() { # point
  sp-security --format=tsv |
    awk -F'\t' -v point="$1" \
      '$1 == point { print $3; closed = ($2 != "open") } END { exit !closed }'
}

close_point() { # point
  # shellcheck disable=SC2086 # a verb and its argument
  is_closed "$1" >/dev/null || sp-security ${step_of[$1]}
}

# For a step that is refused until all nodes have enrolled their keys.
insist() {
  retry 120 "$@" ||
    fail 6 "the cluster runs, but is not hardened yet: $said." \
      "See 'sp-security', then run this again"
}

close_after_upgrade() {
  local point
  for point in "${inner_points[@]}"; do
    if [ -n "$dry_run" ]; then
      is_closed "$point" >/dev/null || echo "would run: sp-security ${step_of[$point]}"
    elif retry 10 close_point "$point"; then
      [ -z "$said" ] || say "$said"
    else
      say "warning: the point '$point' of sp-security stays open: ${said#sp-security: }"
    fi
  done
}

only_uses_volumes() { # node
  local duties
  duties=$(listed "manage $1" && listed "disk $1") || exit
  cell_is no "$1" 5 sp-node list && [ -z "$duties" ]
}

# The cluster refuses this for a node with a portal or a target service.
confine() { # node
  local code=0
  only_uses_volumes "$1" || return 1
  sp-node roles "$1" client >/dev/null 2>&1 || code=$?
  [[ $code == [05] ]] || fail "$code" "cannot confine ${name[$1]}. Try: sp-node roles $1 client"
  return "$code"
}

has_first_token() { # computer
  local token
  token=$(token_on "$1" "$token_file") || exit
  [ -n "$token" ] && ! is_named_token "$token"
}

# The first token stays valid for the time being, as token.second.
give_own_tokens() { # computer
  if [ "$(role_of "$1")" = host ]; then
    give_host_token "$1" host "$1"
  elif confine "$1"; then
    give_host_token "$1" node "$1"
  else
    # shellcheck disable=SC2094 # two files
    ! has_first_token "$1" || on "$1" cat "$token_file" | put_file "$1" "$token_file.second" 077
    give_admin_tokens "$1"
  fi
  on "$1" systemctl try-restart sp-stat
  say "${name[$1]}: has its own tokens"
}

# Breaks no client that comes from the outside.
begin_hardening() { # computers, this one first
  local point computer
  say "requires node keys, and seals the secrets of hosts"
  for point in "${inner_points[@]}"; do insist close_point "$point"; done
  for computer; do give_own_tokens "$computer"; done
}

# Prints "NAME STEP LAST_USE ADDRESS" for each token that is to be revoked, or to lose plain HTTP.
open_tokens() {
  local present
  present=$(rows sp-node keys | awk -F'\t' '$3 != "revoked"' && rows sp-host list) || exit
  rows sp-token list | awk -F'\t' -v present="$(cut -f1 <<<"$present" | xargs)" '
    { has_left = $10 ~ /^[0-9]+$/ && !index(" " present " ", " " $10 " ") }
    $1 == "first" || has_left { print $1, "revoke", $7, $8; next }
    $9 == "yes" { print $1, "require-tls", $7, $8 }'
}

end_hardening() { # computers
  local tokens token step computer
  say "requires TLS, and ends the shared key and token"
  insist close_point api
  tokens=$(open_tokens)
  while read -r token step _; do
    case $step in
      revoke) sp-token revoke "$token" --yes >&2 ;;
      require-tls) sp-token update "$token" --plain-http no >&2 ;;
    esac
  done <<<"$tokens"
  for computer; do on "$computer" rm -f "$(listed key_file)" "$token_file.second"; done
  [ "${#skipped[@]}" -gt 0 ] || insist is_closed secrets
}

# Prints "ours" or "foreign" for a storpool.conf that names the first token, or does not name the
# proxy.
open_driver_file() { # computer
  has "$1" /etc/storpool.conf || return 0
  ! holds "$1" awk -F= '{ gsub(/["\047 \r]/, "") }
    $1 == "SP_API_HTTP_HOST" && $2 != "127.0.0.1" || $1 == "SP_AUTH_TOKEN" && $2 !~ /^sp_[0-9]+_/ {
      exit 1 }' /etc/storpool.conf || return 0
  if is_our_driver_file "$1"; then
    echo ours
  else
    echo foreign
  fi
}

check_for_hardening() { # computer: extends `with_drivers`
  local file
  on "$1" true || cannot_log_in "$1" "If it is off, give --skip ${name[$1]}"
  is_of_cluster "$1" ||
    fail 5 "${address[$1]} has no /etc/sp/sp.toml of this cluster; nothing was changed." \
      "--skip ${name[$1]} leaves it out"
  ! has_first_token "$1" || ! has "$1" "$token_file.second" ||
    holds "$1" cmp -s "$token_file" "$token_file.second" ||
    fail 5 "${name[$1]} has two first tokens; nothing was changed." \
      "Delete $token_file.second there, when no client sends it any more"
  file=$(open_driver_file "$1")
  [ "$file" != ours ] || with_drivers+=("$1")
  [[ $file != foreign || -n $force ]] ||
    fail 5 "the drivers of ${name[$1]} would be shut out, and sp did not write their" \
      "/etc/storpool.conf; nothing was changed. Move that file away, and run:" \
      "sp-setup --add-host ${address[$1]} --drivers"
}

show_hardening() { # computers
  local computer
  for computer; do
    if [ "$(role_of "$computer")" = node ] && only_uses_volumes "$computer"; then
      cell_is client "$computer" 4 sp-node keys ||
        echo "${name[computer]}: would reach only the volumes that another node attaches to it"
    fi
    ! has_first_token "$computer" || echo "${name[computer]}: would get its own tokens"
  done
  for computer in "${with_drivers[@]}"; do
    echo "${name[computer]}: would get a token for drivers, sp-api-proxy and storpool.conf"
  done
  open_tokens | awk '{ print "token " $1 ": would " ($2 == "revoke" ? "be revoked" : "need TLS") }'
  sp-security check --no-header | awk '$1 != "disks" { print "would close the point " $1 }' || true
}

# A driver that runs keeps its old address and token.
move_drivers() {
  local computer names=()
  for computer in "${with_drivers[@]}"; do
    prepare_drivers "$computer"
    say "${name[computer]}: its cloud driver needs a restart"
    names+=("${name[computer]}")
  done
  [[ ${#names[@]} -eq 0 || -n $force ]] ||
    fail 4 "the old token and address still work. Restart the cloud drivers on ${names[*]}," \
      "and repeat this command"
}

# Prints "NAME LAST_USE CLIENT" for each secret of these tokens. A rotation leaves two secrets.
open_uses() {
  local tokens token use address
  tokens=$(open_tokens) || return
  [ -n "$tokens" ] || return 0
  while read -r token _ use address; do
    echo "$token $use from $address"
    use=$(cell "$token" 15 sp-token list "$token") || return
    [[ $use != [0-9]* ]] || echo "$token $use with its old secret"
  done <<<"$tokens"
}

# Only the active sp-mgmt knows the exact last uses, and its successor has older ones. So the watch
# returns 1 unless one process has answered from its beginning to its end.
watch_open_clients() {
  local witness before after waited_s
  witness=$(sp-setup-plan active) && before=$(open_uses) || return 1
  for ((waited_s = 0; waited_s < watch_s; waited_s += look_every_s)); do
    sleep "$look_every_s"
    [ "$(sp-setup-plan active)" = "$witness" ] || return 1
  done
  after=$(open_uses) && [ "$(sp-setup-plan active)" = "$witness" ] || return 1
  after=$(grep -vxF "$before" <<<"$after" | sed -E 's/^([^ ]+) [^ ]+/  token \1,/') || return 0
  fail 4 "these clients would be shut out:"$'\n'"$after"$'\n'"Give each a token of its own and" \
    "TLS, by HARDENING in sp-security(7), and repeat this command. --force shuts them out"
}

refuse_open_clients() {
  local tokens watches
  tokens=$(open_tokens)
  [[ -n $tokens && -z $force ]] || return 0
  for ((watches = 0; watches < watches_max; ++watches)); do
    say "looks for $watch_s seconds whether a client needs these tokens as they are:" \
      "$(cut -d' ' -f1 <<<"$tokens" | xargs)"
    ! watch_open_clients || return 0
    say "the active sp-mgmt has changed or did not answer, so a client may have been missed"
  done
  fail 4 "cannot tell whether a client would be shut out, so the tokens work as before." \
    "See 'sp-status', and repeat this command"
}

job_harden() {
  local computer computers with_drivers=()
  [ "${#words[@]}" -eq 0 ] ||
    fail 2 "--harden takes no '${words[0]}'. A new cluster is hardened without an option"
  open_session
  list_computers
  need_admin
  check_skipped
  ! only_uses_volumes "$own" ||
    fail 2 "this node only uses volumes, and will lose the right to manage the cluster:" \
      "run it on a management node"
  is_served >/dev/null || was_critical=1
  computers=("$own")
  for computer in "${nodes[@]}" "${hosts[@]}"; do
    [ "$computer" = "$own" ] || is_skipped "$computer" || computers+=("$computer")
  done
  for computer in "${computers[@]}"; do check_for_hardening "$computer"; done
  if [ -n "$dry_run" ]; then
    show_hardening "${computers[@]}"
    return
  fi

  begin_hardening "${computers[@]}"
  move_drivers
  refuse_open_clients
  end_hardening "${computers[@]}"
  [ "${#skipped[@]}" -eq 0 ] ||
    say "warning: repeat this command when these computers are back: ${skipped[*]}"
  print_status
}
