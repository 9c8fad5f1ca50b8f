# shellcheck shell=bash
# peer_ours.sh, sourced by peers.sh: our clusters, and the ways to reach their volume.
# The way "clear" has a cluster of its own. All other ways share the cluster "default".
# shellcheck disable=SC2034,SC2154 # what peers.sh sets and uses

declare -A way_title=(
  [default]="default settings" [clear]="clear text" [vhost]="vhost-user" [device]="block device"
  [nbd]="NBD" [direct]="direct writes" [ordinary]="no direct writes"
)
exporter=''

cluster_of() { if [ "$1" = clear ]; then echo clear; else echo default; fi; } # way
use_cluster() { export SP_CONFIG=$disks/$1/sp.toml; }
cluster() { "$root/examples/local-cluster.sh" "$@" --dir "${SP_CONFIG%/*}"; }
our_services() { cat "${SP_CONFIG%/*}"/run/*.pid && echo "$exporter"; }

write_ours() { quietly sp-bench bench --yes --reads 0 --ramp 0s --time 10m "$@"; }
overwrite_ours() { write_ours --operations "$1"; } # blocks
snapshot_ours() { quietly sp-snap create "bench@s$1"; } # number

start_ours() { # cluster
  local options=(--port-base "$our_port") disk_mib
  [ "$1" != clear ] || options=(--port-base $((our_port + 50)) --clear-data)
  disk_mib=$(share_of_server "$our_copy_mib")
  use_cluster "$1"
  cluster up --nodes "$servers" --disks 1 --size "$((disk_mib < 256 ? 256 : disk_mib))M" \
    --devices "$disks/$1-dev" --spin "${SPIN_US:-0}" "${options[@]}" >>"$work/log"
  if [ -n "${DIRECT_WRITES:-}" ]; then
    sed -i -e '/^direct_writes /d' -e "/^\[node\.1\]/a direct_writes = $(
      [ "$DIRECT_WRITES" = on ] && echo true || echo false)" "$SP_CONFIG"
    cluster stop 1 --only block
    cluster start 1
  fi
  quietly sp-volume create bench --size "${size}M" --template demo
  # The disks are sparse files, in which the first write to a place costs more.
  write_ours --pattern sequential --block 1M --depth 8 --operations $((disk_mib * servers / 3))
}

stop_ours() {
  local name
  stop_exporter
  for name in $clusters; do
    use_cluster "$name"
    cluster down >/dev/null 2>&1 || true
  done
}

start_exporter() { # option of sp-attach
  rm -f "$work/socket"
  setsid sp-attach bench "$1" "$work/socket" --spin "${SPIN_US:-0}us" >>"$work/log" 2>&1 </dev/null &
  exporter=$!
  await test -S "$work/socket"
}
stop_exporter() {
  [ -z "$exporter" ] || { kill "$exporter" && wait "$exporter"; } 2>/dev/null || true
  exporter=''
}

# Sets `generator`, and its options in `engine`.
attach() { # way
  use_cluster "$(cluster_of "$1")"
  generator=by_sp_bench engine=(bench)
  case $1 in
    direct) engine+=(--direct-writes on) ;;
    ordinary) engine+=(--direct-writes off) ;;
    vhost)
      start_exporter --vhost
      engine=(--vhost "$work/socket")
      ;;
    nbd)
      start_exporter --socket
      generator=by_fio engine=(--ioengine=nbd --uri="nbd+unix:///bench?socket=$work/socket")
      ;;
    device)
      quietly sp-attach bench
      device_driver=$(basename "$(realpath -e "$disks/default-dev/bench")" | tr -d 0-9)
      generator=by_fio engine=(--ioengine=io_uring --direct=1 --filename="$disks/default-dev/bench")
      ;;
  esac
}
detach() { # way
  stop_exporter
  [ "$1" != device ] || quietly sp-attach --detach bench
}
