# shellcheck shell=bash disable=SC1091,SC2016,SC2034,SC2154 # what one_cluster.sh sets
# To be sourced: a cluster that requires TLS, the tenant of sp-kubernetes(7), and the services of sp-csi. A service is "controller", or the number of a worker.
. "$(dirname "${BASH_SOURCE[0]}")/one_cluster.sh"
PATH=$build/tests/system:$PATH
declare -A pid_of=()

end_service() { # name
  [ -z "${pid_of[$1]:-}" ] || { kill -9 "${pid_of[$1]}"; wait "${pid_of[$1]}"; } 2>/dev/null || true
  pid_of[$1]=''
}
start_service() { # name, words before the command...
  local options=(--controller) token=()
  [ "$1" = controller ] || options=(--node "$1") token=("SP_TOKEN_FILE=$dir/no-token")
  end_service "$1"
  : >"$dir/csi-$1.log"
  env "${token[@]}" "${@:2}" sp-csi "${options[@]}" --socket "$dir/$1.sock" 2>>"$dir/csi-$1.log" &
  pid_of[$1]=$!
  wait_for "grep -q listening '$dir/csi-$1.log'"
}
leave() {
  # A service that hangs on a device ends only with the cluster.
  disown -a
  kill -9 "${pid_of[@]}" 2>/dev/null
  findmnt -rno TARGET | grep "^$dir/mounts/" | sort -r | xargs -r timeout 20 umount -lc
}

begin_csi_cluster() { # options of local-cluster.sh
  cluster up --nodes 3 --disks 1 "$@" >/dev/null
  wait_for 'sp-security require wire >"$dir/require.log" 2>&1'
  sp-token create nodes --role admin --output "$dir/cluster/token" --overwrite >/dev/null
  sp-token revoke first --yes >/dev/null
  sp-security require api >/dev/null
  sp-tenant create k8s --prefix k8s- --nodes all --set-limits yes >/dev/null
  sp-token create k8s --role volumes --tenant k8s --output "$dir/cluster/token.sp-csi" >/dev/null
  mkdir "$dir/mounts"
  start_service controller
}
