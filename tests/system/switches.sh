# shellcheck shell=bash
# shellcheck disable=SC1091,SC2154 # what one_cluster.sh sets
# switches.sh, to be sourced in place of one_cluster.sh: a cluster whose nodes are network namespaces, with several networks and their faults.
# The script starts again in a namespace of its own, which becomes the last node. Needs root.
if [ -z "${SP_OWN_NETWORK:-}" ]; then
  unshare --net true 2>/dev/null || { echo "skipped: network namespaces need root" && exit 77; }
  SP_OWN_NETWORK=1 exec unshare --net "$0" "$@"
fi
. "$(dirname "${BASH_SOURCE[0]}")/one_cluster.sh"
net=sp-$$-
node_count=0

at() { nsenter --net="/run/netns/$net$1" "${@:2}"; } # node or "switch", command...
cluster() { "$root/examples/local-cluster.sh" "$@" --dir "$dir/cluster" --netns "$net"; }

make_nodes() { # count
  local node
  node_count=$1
  export SP_NODE=$1
  for node in switch $(seq $(($1 - 1))); do ip netns add "$net$node"; done
  ip netns attach "$net$1" $$
  for node in $(seq "$1"); do at "$node" ip link set lo up; done
  at switch sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
}
remove_nodes() {
  local node
  for node in switch $(seq "$node_count"); do ip netns del "$net$node" 2>/dev/null; done
}
leave() { remove_nodes; }

# Node N gets the interface ethK on network K, which leads to the port netK-N of the switch. Its address is 10.99.(K-1).N, or fd00:99::N.
make_network() { # K, "switched" or "routed" or "routed6"
  local node port prefix=10.99.$(($1 - 1))
  [ "$2" != switched ] || at switch ip link add "bridge$1" up type bridge
  for node in $(seq "$node_count"); do
    port=net$1-$node
    at switch ip link add "$port" mtu 9000 up type veth peer name "eth$1" mtu 9000 netns "$net$node"
    # Faults must see packets as a wire carries them.
    at "$node" ip link set "eth$1" gso_max_segs "${segments_per_packet:-1}" up
    case $2 in
      switched)
        at switch ip link set "$port" master "bridge$1"
        at "$node" ip addr add "$prefix.$node/24" dev "eth$1"
        ;;
      routed)
        at switch ip addr add "$prefix.254" peer "$prefix.$node" dev "$port"
        at "$node" ip addr add "$prefix.$node/32" dev "eth$1"
        at "$node" ip route add "$prefix.0/24" via "$prefix.254" dev "eth$1" onlink
        ;;
      routed6)
        at switch ip addr add fe80::1/64 dev "$port" nodad
        at switch ip route add "fd00:99::$node" dev "$port"
        at "$node" ip addr add "fd00:99::$node/128" dev "eth$1" nodad
        at "$node" ip route add fd00:99::/64 via fe80::1 dev "eth$1"
        ;;
    esac
  done
}

# Applies a statement of nft(8) to the packets that pass a port, such as net2-3, or all ports of net2-*.
fault() { # ports, statement
  local family
  for family in bridge inet; do
    echo "table $family fault { chain forward { type filter hook forward priority 0; iifname \"$1\" $2; iifname != \"$1\" oifname \"$1\" $2; }; }"
  done | at switch nft -f -
}
repair() { at switch nft flush ruleset; }

says() { { sp-status --timeout 5s 2>&1 || true; } >"$dir/status.log" && grep -qE "$1" "$dir/status.log"; }
