# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the parts of sp-setup share variables
# The servers of the command line: from its words to the plan of sp-setup-plan.
# Until the plan has numbered them, their index is above that of all nodes and hosts.
servers=() other_addresses=() drives=() journal_drive=() fault_set=() room=()
beacon=() is_witness=() votes=() manages=() planned_nodes=()
first_unnumbered=10000

server_form='^[0-9A-Fa-f:][0-9A-Fa-f:.]*(\+[0-9A-Fa-f:.]*){0,3}(,/[A-Za-z0-9_./:@+=#-]+){0,99}'
server_form+='(,journal=/[A-Za-z0-9_./:@+=#-]+)?$'

# Prints the value of --fault-set or --room for a word of the command line.
value_before() { # option, the array of its values by the index of the next word, index
  local -n from=$2
  local index value=''
  if [ -n "${from[${#words[@]}]:-}" ]; then
    [ "${#from[@]}" -eq 1 ] || fail 2 "with several of them, write each $1 before its servers"
    value=${from[*]}
  fi
  for index in "${!from[@]}"; do [ "$index" -gt "$3" ] || value=${from[index]}; done
  [[ -z $value || $value =~ $plain ]] ||
    fail 2 "'$value' is no name of a $(tr - ' ' <<<"${1#--}"):" \
      "use letters, digits, '_', '-' and '.'"
  echo "$value"
}

# The witness comes last, in no room and no fault set.
parse_servers() { # index of the first one in `words`
  local index server list all=("${words[@]}" ${witness:+"$witness"})
  [[ $witness != *,* ]] || fail 2 "a witness has no drives: write only its address after --witness"
  for index in "${!all[@]}"; do
    [ "$index" -ge "$1" ] || continue
    server=$((first_unnumbered + index))
    fault_set[server]='' room[server]=''
    if [ "$index" -lt "${#words[@]}" ]; then
      fault_set[server]=$(value_before --fault-set fault_set_from "$index")
      room[server]=$(value_before --room room_from "$index")
    else
      is_witness[server]=1
    fi
    [[ ${all[index]} =~ $server_form && ${all[index]%%[+,]*} == *[.:]* ]] ||
      fail 2 "'${all[index]}' is no server: write its IP address and the paths of up to 99" \
        "disks, with commas between, and last any journal=DRIVE. Join the addresses of up to four" \
        "networks with '+'$(guess "${all[0]}")"
    [[ ${all[index]} != *,journal=* ]] || journal_drive[server]=${all[index]##*,journal=}
    IFS=, read -r "address[server]" list <<<"${all[index]%,journal=*}"
    IFS=+ read -r "address[server]" "other_addresses[server]" <<<"${address[server]}"
    servers+=("$server") drives[server]=${list//,/ }
  done
}

meet_servers() {
  local server
  local -A first=()
  for server in "${servers[@]}"; do
    meet "$server"
    [ -z "${first[${name[server]}]:-}" ] ||
      fail 2 "${first[${name[server]}]} and ${address[server]} are both called ${name[server]}:" \
        "name a server once, and give each a host name of its own"
    first[${name[server]}]=${address[server]}
  done
  refuse_unfit_drives
}

# Compares with this host, which has the same subnets unless the networks are routed.
refuse_crossed() { # node, place in its list, subnet there
  local place ours near
  IFS=+ read -ra ours <<<"${address[own]}+${other_addresses[own]}"
  near=$(ip -o addr show to "$3" | awk '{ sub("/.*", "", $4); print $4 }')
  for place in "${!ours[@]}"; do
    [[ $place != "$2" && -n ${ours[place]} ]] || continue
    ! grep -qFx "${ours[place]}" <<<"$near" ||
      fail 2 "${name[$1]} has $3 on network $(($2 + 1)), but this host has that subnet on network" \
        "$((place + 1)). Give the addresses of all servers in the same order"
  done
}

# The beacon would refuse these only after the disks are formatted.
check_networks() { # node
  local ip other interface subnet place all
  [[ ${other_addresses[*]} == *[!\ ]* ]] || return 0 # all servers have one network
  IFS=+ read -ra all <<<"${address[$1]}+${other_addresses[$1]}"
  for place in "${!all[@]}"; do
    ip=${all[place]}
    [ -n "$ip" ] || continue
    read -r _ interface _ subnet _ < <(on "$1" ip -o addr show to "$ip") ||
      fail 3 "${name[$1]} does not have the address $ip, and nothing was changed." \
        "Add the address to an interface first"
    [ "$interface" != lo ] || continue
    for other in "${all[@]}"; do
      [[ -n $other && $other != "$ip" ]] || continue
      ! grep -qFx "$(on "$1" ip -o addr show to "$other" | awk '{ print $4 }')" \
        <<<"$(on "$1" ip -o addr show to "$subnet" | awk '{ print $4 }')" ||
        fail 2 "${name[$1]} has $subnet and $other in one subnet, and nothing was changed." \
          "Give each network its own subnet"
    done
    refuse_crossed "$1" "$place" "$subnet"
  done
}

print_facts() { # server, its number in sp.toml or 0
  local path cores
  check_networks "$1"
  refuse_twins "$1"
  cores=$(on "$1" nproc)
  echo "node ${name[$1]} ${address[$1]}${other_addresses[$1]:++}${other_addresses[$1]}" \
    "$cores ${fault_set[$1]}"
  [ -z "${room[$1]}" ] || echo "room ${room[$1]}"
  [ -z "${is_witness[$1]:-}" ] || echo witness
  for path in ${drives[$1]}; do print_drive "$1" "$2" "$path"; done
  [ -z "${journal_drive[$1]:-}" ] || print_journal_drive "$1"
}

planned() { sed -n "s/^$1 //p" "$stage/plan"; } # the first words of its lines

make_plan() { # verb and arguments of sp-setup-plan
  local node rest
  sp-setup-plan "$@" >"$stage/plan"
  chmod 644 "$stage"/sp.toml*
  while read -r node rest; do
    read -r 'name[node]' 'address[node]' 'beacon[node]' \
      'votes[node]' 'manages[node]' 'fault_set[node]' <<<"$rest"
    planned_nodes+=("$node") room[node]=$(planned "room $node")
    [ "$(planned witness)" != "$node" ] || is_witness[node]=1
    find_host_key "$node"
    rest=$(servers_of "$node" | cut -d' ' -f2 | xargs)
    [[ ${rest:-4711} == 4711 ]] ||
      say "${name[node]}: its firewall must let the other computers reach TCP $rest"
  done < <(planned node)
  while read -r rest; do say "$rest"; done < <(planned remark)
}

servers_of() { # node: prints "SERVER PORT"
  {
    planned "drive $1"
    planned "server $1"
  } | awk '!seen[$1]++ { print $1, $2 }'
}

has_disks() { [ -n "$(servers_of "$1")" ]; }
is_hypervisor() { [[ ${votes[$1]} == no && ${manages[$1]} == no ]] && ! has_disks "$1"; }
server_units() { servers_of "$1" | awk '{ print "sp-serve@" $1 }'; }
start_node() {
  local units=(sp-beacon sp-block sp-stat)
  [ -z "${is_witness[$1]:-}" ] || units=(sp-beacon sp-stat)
  [ "${manages[$1]}" = no ] || units+=(sp-mgmt)
  mapfile -t -O "${#units[@]}" units < <(server_units "$1")
  say "${name[$1]}: starts ${units[*]}"
  on "$1" systemctl enable --quiet --now --no-block "${units[@]}"
}

# A node whose firewall lets nothing in joins all the same, because it dials out.
check_ports() { # node
  local port
  [ "$1" != "$own" ] || return 0
  for port in "${beacon[$1]##*:}" $(servers_of "$1" | cut -d' ' -f2); do
    retry 10 timeout 5 bash -c ': <"/dev/tcp/$0/$1"' "${address[$1]}" "$port" ||
      fail 7 "${name[$1]} cannot be reached on TCP port $port. Open the ports of sp-install(7)" \
        "in its firewall; then run this again"
  done
}

start_recovery_points() {
  [ "${manages[$1]}" = no ] || on "$1" systemctl enable --quiet --now sp-vcctl.timer
}
