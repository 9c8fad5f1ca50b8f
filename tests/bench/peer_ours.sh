# shellcheck shell=bash
# peer_ours.sh, sourced by peers.sh: our clusters, and the ways to reach their volumes.
# The cluster "sp" has the default settings. "clear" does not encrypt, "openssl" has other libraries,
# and "old" has other programs.
# shellcheck disable=SC2034,SC2154 # what peers.sh sets and uses

system_path=$PATH spin=(${SPIN_US:+--spin "${SPIN_US}us"})

# Selects the programs and the configuration for the commands that follow.
use_cluster() { # cluster, node (the default) or host
  folder=$disks/$1 PATH=$build/bin:$system_path
  [ "$1" != old ] || PATH=$OLD:$system_path
  use_libraries_of "$1"
  export SP_CONFIG=$folder/sp.toml SP_NODE=1
  [ "${2:-}" != host ] || SP_NODE=$((servers + 1))
}
use_libraries_of() { # system
  [ -n "${OPENSSL:-}" ] || return 0
  local others=${LD_LIBRARY_PATH:-}
  export LD_LIBRARY_PATH=${others//"$OPENSSL:"/}
  [ "$1" != openssl ] || LD_LIBRARY_PATH=$OPENSSL:${LD_LIBRARY_PATH:-/nonexistent}
}
openssl_of() ( # cluster
  use_libraries_of "$1"
  grep -aoE -m1 'OpenSSL [0-9]+\.[0-9]+\.[0-9]+ ' "$(ldd "$build/bin/sp-bench" | awk '/libcrypto/ { print $3 }')" |
    awk -F'[ .]' 'NR == 1 { print $2 "." $3 }'
)
cluster() { "$root/examples/local-cluster.sh" "$@" --dir "$folder" >>"$work/log"; }

write_ours() { quietly sp-bench --yes --reads 0 --ramp 0s --time 10m "$@"; }
fill_ours() { write_ours "$1" --pattern sequential --block 1M --depth 8 --operations "$2"; }
overwrite_ours() { write_ours bench --operations "$1"; } # blocks
snapshot_ours() { quietly sp-snap create "bench@s$1"; }  # number

start_ours() { # cluster
  local options=(--port-base $((our_port += 30)))
  [ "$1" != clear ] || options+=(--clear-data)
  use_cluster "$1"
  cluster up --nodes "$servers" --disks 1 --size "${our_disk_mib}M" --devices "$folder/dev" \
    --others 1 ${SPIN_US:+--spin "$SPIN_US"} "${options[@]}"
  cluster stop all --only block # a turn starts the front end that it needs
  quietly sp-volume create bench --size "${size}M" --template demo
  # The disks are sparse files, in which the first write to a place costs more.
  fill_ours bench $((our_disk_mib * servers / 3))
  [[ $1 == old || -z ${SETTING:-} ]] || sed -i -E "/^\[node\.[0-9]+\]/a $SETTING" "$SP_CONFIG"
}

stop_ours() {
  local name
  for name in $clusters; do
    use_cluster "$name"
    cluster down 2>/dev/null || true
  done
}

# Each object of 4 MiB gets a hole. It is small, because a read of a hole needs no disk.
discard_ours() { # number of the layer
  local at commands=()
  for ((at = ($1 * 101 + 50) % 1024; at < size * 256; at += 1024)); do
    commands+=(-c "discard $((at * 4))k 4k" -c "read -P 0 $((at * 4))k 4k")
  done
  export_ours bench --socket
  quietly qemu-io -f raw "${commands[@]}" "nbd+unix:///bench?socket=$work/socket"
  stop_front_end
}

# Does at once what the servers would do by themselves within a minute, during the first turns.
pack_ours() {
  local node
  for node in $(seq "$servers"); do quietly sp-disk pack "${node}01"; done
  for node in $(seq "$servers"); do await grep -q 'packing ended' "$folder/log/serve$node.log"; done
}

# All primaries of the volume "home" are on the client's node.
create_home() {
  quietly sp-placement add node1 101
  quietly sp-template create home --place-all demo --place-tail node1
  quietly sp-volume create home --size "${size}M" --template home
  fill_ours home "$size"
}

export_ours() { # volume, option of sp-attach
  rm -f "$work/socket"
  start_front_end sp-attach "$1" "$2" "$work/socket" "${spin[@]}"
  await test -S "$work/socket"
}

# Sets `generator`, and its options in `engine`.
attach_ours() { # way, volume
  case $1 in
    library) generator=by_sp_bench engine=("$2") ;;
    vhost)
      export_ours "$2" --vhost
      generator=by_sp_bench engine=(--vhost "$work/socket")
      ;;
    socket)
      export_ours "$2" --socket
      generator=by_fio engine=(--ioengine=nbd --uri="nbd+unix:///$2?socket=$work/socket")
      ;;
    ublk | nbd | fuse)
      start_front_end sp-block --way "$1" "${spin[@]}"
      remove_device=(remove_our_device "$2")
      await sp-attach "$2"
      use_device "$folder"/dev*/"$2"
      ;;
  esac
}
remove_our_device() { # volume
  quietly sp-attach --detach "$1" --timeout 10s || true
  end_process "$front_end"
  quietly sp-block --release
}
