# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the parts of sp-setup share variables
# The tokens of nodes and hosts. A secret travels only through standard input.
token_file=/etc/sp/token

need_admin() {
  local role
  role=$(rows sp-token whoami | cut -f2)
  [ "$role" = admin ] ||
    fail 8 "the token of this node has the role $role, but the job needs admin:" \
      "run it on a management node"
  token_file=$(listed token_file)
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

# Prints KIND-NUMBER. If an administrator has given that name to another token, it gets a suffix.
token_name() { # kind, number of the node or host
  if ! has_level 12; then
    echo "$1-$2"
    return
  fi
  rows sp-token list | awk -F'\t' -v usual="$1-$2" -v computer="$2" '
    $10 == computer && $1 ~ "^" usual "(\\.[0-9]+)?$" { ours = $1 }
    { taken[$1] }
    END {
      for (free = usual; free in taken;) free = usual "." (++count + 1)
      print ours ? ours : free
    }'
}

give_token() { # computer, file, kind, number of the node or host, options of sp-token create...
  local token called code=0 options=("${@:5}")
  token=$(token_on "$1" "$2")
  called=$(token_name "$3" "$4")
  if is_named_token "$token"; then
    # A computer that was removed still has its revoked token.
    [ "$job" != create ] && [[ $(cell "$called" 5 sp-token list) != valid ]] || return 0
    on "$1" env "SP_TOKEN_FILE=$2" sp-token whoami --timeout 10s >/dev/null 2>&1 || code=$?
    [ "$code" -eq 8 ] || return 0
  fi
  ! has_level 12 || options+=(--computer "$4")
  # An earlier run may have stopped before it stored the token.
  token=$(sp-token rotate "$called" --grace 0s 2>/dev/null) ||
    token=$(sp-token create "$called" "${options[@]}")
  printf '%s\n' "$token" | put_file "$1" "$2" 077
}

give_host_token() { # computer, kind, its number
  give_token "$1" "$token_file" "$2" "$3" --role host --host "$3"
}

# The timers of a node delete recovery points, which needs the role admin.
give_admin_tokens() { # node
  give_token "$1" "$token_file" node "$1" --role admin
  give_token "$1" "$token_file.sp-stat" metrics "$1" --role viewer
}

give_node_tokens() { # node of the plan
  if is_hypervisor "$1"; then
    give_host_token "$1" node "$1"
  else
    give_admin_tokens "$1"
  fi
}
