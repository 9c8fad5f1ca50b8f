#!/usr/bin/env bash
# fail-over.sh [FOLDER [PORT]]: from two empty clusters on this machine to a machine that has failed over from Berlin to Rome, and back.
# It shows each command, and removes everything at the end. The machine is a volume; qemu-io writes to it.
set -euo pipefail
examples=$(cd "$(dirname "$0")" && pwd)
dir=$(mktemp -d "${1:-${TMPDIR:-/tmp}}/sp-fail-over.XXXXXX")
port=${2:-4700}
export SP_NODE=1
declare -A other=([berlin]=rome [rome]=berlin) ports=([berlin]=$port [rome]=$((port + 100)))

cluster() { "$examples/local-cluster.sh" "${@:2}" --dir "$dir/$1" --port-base "${ports[$1]}" --devices "$dir/dev-$1" >/dev/null; }
quietly() { SP_CONFIG=$dir/$1/sp.toml "${@:2}"; }
at() { echo "$1\$ ${*:2}" >&2; quietly "$@"; }
say() { printf '\n# %s\n' "$*"; }
work() { # site, a command of qemu-io for the machine's disk
  local server code=0
  SP_CONFIG=$dir/$1/sp.toml sp-attach shop --socket "$dir/nbd" >/dev/null 2>&1 &
  server=$!
  until qemu-img info "nbd+unix:///shop?socket=$dir/nbd" >/dev/null 2>&1; do kill -0 $server; sleep 0.05; done
  echo "the machine in $1: $2"
  qemu-io -f raw -c "$2" "nbd+unix:///shop?socket=$dir/nbd" >/dev/null || code=$?
  kill $server
  wait $server || true
  return $code
}
trap 'cluster berlin down || true; cluster rome down || true; rm -rf "$dir"' EXIT

say "Two clusters. Real sites call each other by ssh; these do by a script."
for site in berlin rome; do
  cluster $site up --nodes 1 --disks 1 --size 1G
  mkdir "$dir/$site/via" "$dir/$site/dr"
  printf '#!/bin/sh\nSP_CONFIG="%s" exec sp-replicate serve %s\n' "$dir/${other[$site]}/sp.toml" $site >"$dir/$site/via/link"
  # shellcheck disable=SC2016 # for the hook
  printf '#!/bin/sh\n# sp-dr-hook: 2\necho "the hook in %s: $*"\n' $site >"$dir/$site/dr/vm"
  chmod +x "$dir/$site/via/link" "$dir/$site/dr/vm"
done

say "Each site knows the other one, sends its points there, and has the plan."
for site in berlin rome; do
  peer=${other[$site]}
  printf '[site:%s]\nid = %s\nvia = link\naccept = gold\nmin-delete-delay = 7d\n' "$peer" "$(quietly "$peer" sp-replicate key --json | jq -r .id)" |
    at $site sp-replicate site set "$peer" -
  at $site sp-vcctl config set - <<END
[volumecare]
mode = primary_backup
remote = $peer
[policy:gold]
every = 15m
hourly = 24
daily = 7
END
  at $site sp-dr set shop - <<END
[plan:shop]
sites = berlin rome
group.all = vmid=17
vm = vm
END
done

say "A machine in Berlin. Timers would take its points and send them."
at berlin sp-volume create shop --template demo --size 256M --tag vmid=17 --tag vc-policy=gold
work berlin "write -P 1 0 16M"
at berlin sp-vcctl run
at berlin sp-replicate run
at rome sp-dr rpo
at rome sp-dr test shop
at rome sp-dr check shop

say "Berlin loses its power."
cluster berlin kill all
at rome sp-dr failover shop --yes --fenced "the example"
work rome "read -P 1 0 16M"
work rome "write -P 2 0 1M"

say "The power returns. The old machine must not start."
cluster berlin start all
quietly berlin sp-status --wait healthy >/dev/null
if at berlin sp-dr gate shop; then exit 1; fi
at berlin sp-dr rejoin shop --yes

say "Home again. Berlin tries its hook first. Only what was written in Rome travels."
at rome sp-replicate run
at berlin sp-dr check shop
at rome sp-dr switch shop --to berlin --yes
at berlin sp-dr switch shop --to berlin --yes
at berlin sp-dr gate shop
work berlin "read -P 2 0 1M"
work berlin "read -P 1 1M 15M"
say "The machine is back in Berlin, with all that it wrote in Rome."
