# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the parts of sp-setup share variables
# Tokens, and the hardening of a new cluster. A secret travels only through standard input.
token_file=/etc/sp/token

need_admin() {
  local role
  role=$(rows sp-token whoami | cut -f2)
  [ "$role" = admin ] ||
    fail 8 "the token of this node has the role $role, but the job needs admin:" \
      "run it on a management node"
  token_file=$(setting token_file)
}

# Prints nothing if the file is missing or holds no token. The other computer may have another
# release, so this one parses the file.
token_on() { # computer, file
  (umask 077 && : >"$stage/their-token")
  if has "$1" "$2"; then on "$1" cat "$2" >"$stage/their-token" || exit; fi
  sp-setup-plan token "$stage/their-token" 2>/dev/null || [ $? -eq 2 ]
}

# Whether sp-token has issued it. Any other token can only be the first one, which all nodes share.
is_named_token() { [[ $1 =~ ^sp_[0-9]+_[0-9a-f]{32} ]]; }

give_token() { # computer, file, name, options of sp-token create...
  local token code=0
  token=$(token_on "$1" "$2")
  if is_named_token "$token"; then
    # A computer that was removed still has its revoked token.
    [ "$job" != create ] && [[ $(cell "$3" 5 sp-token list) != valid ]] || return 0
    on "$1" env "SP_TOKEN_FILE=$2" sp-token whoami --timeout 10s >/dev/null 2>&1 || code=$?
    [ "$code" -eq 8 ] || return 0
  fi
  # An earlier run may have stopped before it stored the token.
  token=$(sp-token rotate "$3" --grace 0s 2>/dev/null) || token=$(sp-token create "${@:3}")
  printf '%s\n' "$token" | put_file "$1" "$2" 077
}

give_node_tokens() {
  if is_hypervisor "$1"; then
    give_token "$1" "$token_file" "node-$1" --role host --host "$1"
  else
    give_token "$1" "$token_file" "node-$1" --role admin
    give_token "$1" "$token_file.sp-stat" "metrics-$1" --role viewer
  fi
}

# For a step that is refused until all nodes have enrolled their keys.
insist() {
  retry 120 "$@" ||
    fail 6 "the cluster runs, but is not hardened yet: $said." \
      "See 'sp-security', then run this again"
}

is_closed() { # point of sp-security(8)
  sp-security --format=tsv |
    awk -F'\t' -v point="$1" \
      '$1 == point { print $3; closed = ($2 != "open") } END { exit !closed }'
}

harden() {
  local node
  say "requires node keys, TLS and sealed secrets"
  insist sp-security require wire
  insist sp-security require api
  for node in $(own_first); do
    ! is_hypervisor "$node" || sp-node roles "$node" client >&2
    give_node_tokens "$node"
    on "$node" rm -f /etc/sp/key
    on "$node" systemctl try-restart sp-stat
  done
  is_closed first-token >/dev/null || sp-token revoke first --yes >&2
  insist sp-security require secrets
  insist is_closed secrets
}
