#!/usr/bin/env bash
# hardening_test.sh: the steps of sp-security(7), under a verifying load. After each step, the calls of a cloud driver must work in plain HTTP.
# Before the steps, a marked block, a token and a CHAP secret are found in a packet capture, and the block and the secret in files. Afterwards they are not.
#   OLD=FOLDER       the programs of the previous release create the cluster, which is upgraded first (as for rolling_upgrade.sh)
#   DRIVERS=PROGRAM  also runs this after each step, with SP_API_HTTP_HOST, SP_API_HTTP_PORT and SP_AUTH_TOKEN: for the code of real drivers
# Needs root and tcpdump.
# shellcheck disable=SC1091,SC2016,SC2034,SC2154 # what one_cluster.sh and upgrades.sh set and use
set -euo pipefail
old_programs=${OLD:+$(realpath "$OLD")}
[ -z "$old_programs" ] || [ ! -d "$old_programs/bin" ] || old_programs=$old_programs/bin
. "$(dirname "$0")/one_cluster.sh"
. "$(dirname "$0")/upgrades.sh"
umask 077
host=iqn.2026-01.org.example:db
capture_pid='' proxy_pid='' round=0
leave() { kill -9 ${load_pid:+"$load_pid"} ${attach_pid:+"$attach_pid"} ${capture_pid:+"$capture_pid"} ${proxy_pid:+"$proxy_pid"} 2>/dev/null; }

send() { curl -sS --noproxy '*' -H "Authorization: Storpool v1:$SP_AUTH_TOKEN" -d "$2" "http://$SP_API_HTTP_HOST:$SP_API_HTTP_PORT/ctrl/1.0/MultiCluster/$1"; }
drive() { send "$@" | tee "$dir/driver.log" | jq -e .data.ok >/dev/null || fail "$1 has failed"; }
still_works() { # after which step
  local volume=cloud$((++round))
  drive VolumeCreate "{\"name\":\"$volume\",\"template\":\"demo\",\"size\":1048576}"
  drive "VolumeSnapshot/$volume" "{\"name\":\"$volume-snapshot\"}"
  drive "VolumeDelete/$volume" '{}'
  drive "SnapshotDelete/$volume-snapshot" '{}'
  [ -z "${DRIVERS:-}" ] || "$DRIVERS" || fail "$1: the drivers have failed"
  load_goes_on
  echo "$1: works, after $(written) writes"
}

# Sends the three secrets through the cluster, and captures all its ports. The proxy's port is on the driver's own host.
capture() {
  local volume=marked$round
  tcpdump -i lo -B 131072 -Z root -U -w "$dir/capture" "tcp portrange $port-$((port + 29))" 2>"$dir/tcpdump.log" &
  capture_pid=$!
  wait_for 'grep -q listening "$dir/tcpdump.log"'
  sp-volume import "$volume" "$dir/marked" --template demo >/dev/null
  sp-volume export "$volume" - | cmp - "$dir/marked"
  echo "MARKED-chap-$round" >"$dir/secret"
  sp-target update-host "$host" --secret-file "$dir/secret" >/dev/null
  drive "VolumeDelete/$volume" '{}'
  curl -s --noproxy '*' -o /dev/null "http://127.0.0.1:$((port + 1))/end-of-$volume"
  wait_for "grep -qa end-of-$volume '$dir/capture'"
  kill "$capture_pid"
  wait "$capture_pid"
  capture_pid=''
  grep -q '^0 packets dropped by kernel' "$dir/tcpdump.log" || fail "the capture is incomplete"
}
found_in() { # file or directory...
  { tar -cS "$@" 2>/dev/null || true; } | { grep -aoF -e MARKED-block -e MARKED-chap -e "$SP_AUTH_TOKEN" -e "$(cat "$kept/token")" || true; } |
    sed 's/^MARKED-//; t; s/.*/token/' | sort -u | paste -sd' '
}
expect_found() { # in the capture, in files
  local found
  found=$(found_in "$dir/capture")
  [ "$found" = "$1" ] || fail "the capture has '$found', not '$1'"
  found=$(found_in "$kept"/{disks,log,state*})
  [ "$found" = "$2" ] || fail "disks, logs and state directories have '$found', not '$2'"
}

# Cinder counts capacity in units of 512 MiB.
size=${DRIVERS:+1G}
PATH=${old_programs:+$old_programs:}$PATH cluster up --nodes 3 --others 1 --disks 1 --size "${size:-128M}" --clear-data >/dev/null
SP_AUTH_TOKEN=$(cat "$kept/token")
export SP_API_HTTP_HOST=127.0.0.1 SP_API_HTTP_PORT=$((port + 1)) SP_AUTH_TOKEN
create_load
start_load
seq -f 'MARKED-block %4082g' 64 >"$dir/marked"
echo MARKED-chap-first >"$dir/secret"
sp-target add-host "$host" --user db --secret-file "$dir/secret" >/dev/null
capture
# Between two services, only the data and the drivers' requests are in clear text.
expect_found "block token" "block chap"
still_works "at the start"

if [ -n "$old_programs" ]; then
  for node in 1 2 3 4; do
    looks=2400 wait_for "sp-node check-stop $node >/dev/null 2>&1"
    cluster stop "$node"
    cluster start "$node"
    healthy
    still_works "node $node is upgraded"
  done
  wait_for 'sp-node raise-level "$newest_level" >"$dir/raise.log" 2>&1'
  still_works "the level is raised"
fi

sp-security encrypt-data yes >/dev/null
wait_for 'sp-security require wire >"$dir/require.log" 2>&1'
healthy
rm "$kept/key"
sp-node roles 4 client >/dev/null
still_works "node keys are required"

cp -p "$kept/token" "$kept/token.second"
sp-token create nodes --role admin --output "$kept/token" --overwrite >/dev/null
sp-token create hypervisor --role host --host 4 --output "$dir/host.token" >/dev/null
still_works "there are tokens beside the first"
SP_AUTH_TOKEN=$(sp-token create drivers --role volumes)
sp-token revoke first --yes >/dev/null
rm "$kept/token.second"
still_works "the first token is revoked"

sp-api-proxy --listen "127.0.0.1:$((port + 30))" >"$dir/proxy.log" 2>&1 &
proxy_pid=$!
SP_API_HTTP_PORT=$((port + 30))
wait_for 'send VolumeDelete/none "{}" 2>&1 | grep -q objectDoesNotExist'
sp-security require api >/dev/null
still_works "the API requires TLS"

mkdir "$dir/safe"
sp-encrypt new-recovery-key >"$dir/safe/recovery.key" 2>"$dir/encrypt.log"
sp-encrypt set-recovery-key --recovery-key "$dir/safe/recovery.key" >/dev/null
for node in 1 2 3; do sp-encrypt new-secret --node "$node" >/dev/null; done
sp-encrypt start --all --wait >>"$dir/encrypt.log" 2>&1
sp-security require secrets >/dev/null
looks=2400 wait_for 'sp-security check >"$dir/open.log"'
still_works "disks and secrets are encrypted"

sp-node rotate-key --all >/dev/null
SP_AUTH_TOKEN=$(sp-token rotate drivers)
sp-token revoke drivers --old --yes >/dev/null
still_works "keys and a token have rotated"
capture
expect_found "" ""

# The hypervisor gets a volume from the management service, and takes none by itself.
sp-block --node 4 >"$kept/log/block4.log" 2>&1 &
echo $! >"$kept/run/block4.pid"
sp-volume import guest "$dir/marked" --template demo >/dev/null
wait_for '[ "$(sp-status --json | jq .clients.up)" -ge 4 ]'
! SP_TOKEN_FILE=$dir/host.token sp-attach guest --node 4 2>"$dir/take.log" || fail "the hypervisor has taken a volume"
sp-attach guest --client 4 >/dev/null
cmp "$dir/dev-node4/guest" "$dir/marked"
SP_TOKEN_FILE=$dir/host.token sp-attach guest --detach --node 4 >/dev/null

sp-audit --token drivers --call VolumeDelete --json | jq -e 'length > 0' >/dev/null || fail "the audit log lacks the drivers' deletions"
sp-audit verify >/dev/null
[[ $(sp-audit --call SpSecuritySet) == *nodeKeysRequired:true* ]] || fail "the audit log takes a setting for a secret"
stop_load
check_load
check_and_stop --recovery-key "$dir/safe/recovery.key"
