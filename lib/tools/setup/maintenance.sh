# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the parts of sp-setup share variables
# A node restarts only inside a maintenance. The cluster grants one at a time, and only after its
# stop check. By its description a repeated command finds the node at which it stopped.
maintenance_text() { echo "sp-setup --${job/restart/upgrade} on $(uname -n)"; }
is_in_own_maintenance() { cell_is "$(maintenance_text)" "$1" 8 sp-node list; }
check_may_stop() { # node
  [ "$(listed disk | cut -d' ' -f1 | sort -u)" != "$1" ] ||
    say "warning: ${name[$1]} is the only server, so all I/O pauses while it restarts"
  [ -n "$allow_pause" ] || retry 10 sp-node check-stop "$1" ||
    fail 4 "$said"$'\n'"${name[$1]} must restart; nothing was changed." \
      "With too few nodes or copies, --allow-pause lets the volumes wait meanwhile"
}

begin_maintenance() { # node
  # --force would also ignore the maintenance of another node.
  sp-setup-plan order --maintenance "$(maintenance_text)" >/dev/null
  retry "$timeout_s" sp-node maintenance "$1" --for 1h \
    --description "$(maintenance_text)" ${allow_pause:+--force} || fail 4 "$said"
  say "${name[$1]}: is in maintenance"
}

end_maintenance() { # node
  is_in_own_maintenance "$1" || return 0
  sp-node maintenance "$1" --end >/dev/null
  say "${name[$1]}: has left its maintenance"
}
