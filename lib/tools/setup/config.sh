# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the parts of sp-setup share variables
# The copies of sp.toml. The stage has before.toml, the planned sp.toml, and for a removal
# sp.toml.final.
absent=() # by computer: it gets no copy, because it leaves

takes_part() { [ -z "${absent[$1]:-}" ] && { [ "$1" = "$own" ] || ! is_skipped "$1"; }; }

# A copy may also be a planned one, from a run that was interrupted.
check_copy() { # node
  local file
  takes_part "$1" || return 0
  on "$1" true || cannot_log_in "$1" "If it is off, give --skip ${name[$1]}"
  has "$1" /etc/sp/sp.toml || return 0
  on "$1" cat /etc/sp/sp.toml >"$stage/copy"
  for file in "$stage"/sp.toml*; do ! cmp -s "$stage/copy" "$file" || return 0; done
  diff -u --label "${name[own]}" --label "${name[$1]}" "$stage/before.toml" "$stage/copy" >&2 ||
    fail 5 "/etc/sp/sp.toml differs between ${name[own]} and ${name[$1]}. Make the files equal," \
      "or repeat an interrupted sp-setup first"
}

check_copies() {
  local node
  check_skipped
  for node in "${nodes[@]}"; do check_copy "$node"; done
}

show_new_config() {
  local file=$stage/sp.toml
  [ ! -e "$file.final" ] || file+=.final
  diff -u --label sp.toml --label 'new sp.toml' "$stage/before.toml" "$file" || true
}

# A host may have settings of its own, so its copy is replaced only if no such line gets lost.
refresh_host_copy() { # host, the new file
  local lost
  if ! on "$1" cat /etc/sp/sp.toml >"$stage/copy"; then
    say "warning: ${name[$1]} keeps its sp.toml. When it answers, run:" \
      "sp-setup --add-host ${address[$1]}"
  elif lost=$(own_lines "$stage/copy" "$2"); then
    say "warning: ${name[$1]} keeps its sp.toml, which has lines of its own." \
      "Change its nodes there by hand:"$'\n'"$lost"
  elif ! cmp -s "$stage/copy" "$2"; then
    put_file "$1" /etc/sp/sp.toml 022 <"$2"
  fi
}

# The sections of nodes, which may have left since, mean nothing to a host but their addresses.
own_lines() { # the copy of a host, the new file
  local known=("$2")
  [ ! -e "$stage/before.toml" ] || known+=("$stage/before.toml")
  awk '/^[[:space:]]*\[/ { of_node = /^[[:space:]]*\[node\./ }
    !/^# sp-setup: / && (!of_node || /^[[:space:]]*#/)' "$1" | grep -vxFf <(cat "${known[@]}")
}

# This node comes last: until then, a repeated command computes the same file.
spread_config() { # [the file]
  local node file=${1:-$stage/sp.toml}
  for node in "${hosts[@]}"; do ! takes_part "$node" || refresh_host_copy "$node" "$file"; done
  for node in $(printf '%s\n' "${nodes[@]}" "${planned_nodes[@]}" | sort -nu |
    grep -vx "$own") "$own"; do
    takes_part "$node" || continue
    ! feed "$node" cmp -s - /etc/sp/sp.toml <"$file" || continue
    check_copy "$node"
    put_file "$node" /etc/sp/sp.toml 022 <"$file"
    say "${name[node]}: has the new sp.toml"
  done
}

end_job() { # what was done
  local line
  [ "${#skipped[@]}" -eq 0 ] ||
    say "warning: copy /etc/sp/sp.toml to these computers when they are back: ${skipped[*]}"
  say "$1"
  print_status
  planned advice | while read -r line; do say "$line"; done
}
