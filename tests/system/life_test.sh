#!/usr/bin/env bash
# The life of a cluster with sp-setup, on five systems with systemd and ssh, under a verifying load. The previous release creates the cluster.
# The commands of sp-upgrade(7) and sp-install(7) upgrade, harden and extend it. Each is killed after every step, and repeated.
#   OLD=BUILD_FOLDER life_test.sh     OLD lies in the source tree of that release. Needs root, and apt's sources.
# shellcheck disable=SC2016,SC2154 # `on` expands its words; what booted_systems.sh sets
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
old=$(cd "${OLD:?name the build folder of the previous release}" && pwd)
"$root/packaging/deps.sh" mmdebstrap systemd-container
# shellcheck source=tests/system/booted_systems.sh
. "$root/tests/system/booted_systems.sh"
# shellcheck disable=SC2034 # of flash_drive
network_nodes+=(5) drive_size=384M

# shellcheck source=tests/system/life_steps.sh
. "$root/tests/system/life_steps.sh"
command_of() { lines_of "$1" | sed -n "$2s/^[a-z]*# *//p"; } # section, line
version_on() { on "$1" 'dpkg-query -W -f "\${Version}\n" sp sp-compat 2>/dev/null' | xargs; }

make_packages() {
  VERSION=0.4.0+1 BUILD=$old OUT=$dir/old COMPRESS=none "$old/../packaging/deb.sh"
  VERSION=9+2 OUT=$dir/packages COMPRESS=none "$root/packaging/deb.sh"
  make_debian
}

create_old_cluster() {
  step "an encrypted cluster of the previous release, with a cloud driver"
  ssh-keygen -q -t ed25519 -N '' -f "$dir/id"
  fresh_systems 1 2 3 4 5
  for node in 1 2 3; do cp -r "$dir/old" "$dir/root$node/root/"; done
  for node in 1 4 5; do cp "$dir"/packages/*.deb "$dir/root$node/root/"; done
  for node in 1 3; do must "$node" 'apt-get install -y --no-install-recommends ./old/sp_*.deb'; done
  must 2 'apt-get install -y --no-install-recommends ./old/*.deb'
  must 1 "$(command_of ENCRYPTION 1) && $(command_of ENCRYPTION 2)"
  must 2 storpool_mkconf
  # The systems of all tests share the kernel's loop devices, which the earlier release finds by a path with the id of the volume. Other tests use the first ids.
  must 1 'for n in 1 2 3 4 5 6 7; do sp-volume create idle$n --size 4M --template default || exit; done'
  start_load 1 web1 1
}

test_refused_upgrades() {
  step "a refused upgrade and a dry run change nothing"
  before=$(services_of 1; services_of 2; services_of 3)
  must 1 "$(command_of PROCEDURE 1)"
  refused 5 'beta does not accept' 'sp-setup --upgrade ./sp_*.deb'
  refused 5 'alpha does not accept' 'sp-setup --upgrade old/*.deb'
  must 1 'sp-node maintenance 3 --for 1h --description fans'
  refused 4 fans 'sp-setup --upgrade ./sp*.deb'
  must 1 'sp-node maintenance 3 --end && sp-setup --upgrade ./sp*.deb --dry-run'
  first=$(sed -n 's/: would .*//p' "$dir/said" | head -n 1)
  [ "$(services_of 1; services_of 2; services_of 3)" = "$before" ] || fail "services have restarted"
}

test_lost_node() {
  step "a node that does not return stops the upgrade"
  local lost others=() drop_in=/etc/systemd/system/sp-serve@1.service.d
  for node in 1 2 3; do if [ "${hosts[node]}" = "$first" ]; then lost=$node; else others+=("$node"); fi; done
  state_of_others() { for node in "${others[@]}"; do services_of "$node"; version_on "$node" || true; done; }
  before=$(state_of_others)
  # First its server fails. Then the unit starts, but no server joins.
  must "$lost" "mkdir $drop_in && printf '[Service]\nExecStart=\nExecStart=false\nRestart=no\n' >$drop_in/lost.conf"
  refused 1 allow-downgrades 'sp-setup --upgrade ./sp*.deb'
  must "$lost" "printf '[Service]\nType=simple\nExecStart=\nExecStart=sleep 1h\nWatchdogSec=0\n' >$drop_in/lost.conf"
  refused 6 "server $lost is down" 'sp-setup --upgrade ./sp*.deb --timeout 25s'
  [ "$(state_of_others)" = "$before" ] || fail "the upgrade went on"
  loads_continue
  must "$lost" "rm -r $drop_in && systemctl daemon-reload && systemctl restart sp-serve@1"
}

test_upgrade() {
  step "the upgrade"
  with_kills "$(guide --upgrade)"
  [ "$(version_on 2), $(version_on 3)" = '9+2 9+2, 9+2' ] || fail "the packages are $(version_on 2), $(version_on 3)"
  for node in 1 2 3; do must "$node" "! grep 'libsp.*(deleted)' $(services_of "$node" | sed -E 's,[0-9]+,/proc/&/maps,g')"; done
  refused 0 'nothing to do' "$(command_of PROCEDURE 2)"
  must 1 "$(grep -o 'sp-node raise-level.*' "$dir/said" || echo false)"
  must 1 "$(command_of ENCRYPTION 2)"
}

# The earlier release must be one that creates an open cluster.
test_hardening() {
  step "the hardening waits for the clients of the first token"
  wait_for "on 1 'sp-security check --format=tsv --no-header | cut -f1 | xargs' | grep -x 'api first-token'"
  must 1 'sp-status | grep NOT-HARDENED'
  must 3 'cp -p /etc/sp/token first && systemd-run --unit script -E SP_TOKEN_FILE=/root/first sh -c "while sleep 5; do sp-volume list; done"'
  refused 0 'beta: would get a token for drivers' 'sp-setup --harden --dry-run'
  refused 4 'Restart the cloud drivers on beta' 'sp-setup --harden --yes'
  refused 4 'token first, from 10.0.0.3' 'sp-setup --harden --yes'
  must 3 'systemctl stop script && SP_TOKEN_FILE=first sp-volume list'
  with_kills "$(guide --harden)"
  must 1 'sp-security check && ! sp-status | grep NOT-HARDENED'
  must 2 'storpool volume list | grep web1 && [ ! -e /etc/sp/key ] && [ ! -e /etc/sp/token.second ]'
  must 3 'SP_TOKEN_FILE=first sp-volume list; [ $? -eq 8 ]'
}

test_new_node() {
  step "a node"
  must 4 'apt-get install -y --no-install-recommends ./sp_*.deb'
  must 2 'echo "# our comment" >>/etc/sp/sp.toml'
  refused 5 '+# our comment' "$(command_of MORE 1)"
  for node in 1 3; do must "$node" 'echo "# our comment" >>/etc/sp/sp.toml'; done
  refused 3 'has no drive' "$(command_of MORE 1),/dev/none"
  refused 0 '+[node.4]' "$(command_of MORE 1) --dry-run"
  must 4 '[ ! -e /etc/sp/sp.toml ]'
  with_kills "$(command_of MORE 1)"
}

test_new_host() {
  step "a hypervisor"
  must 5 'apt-get install -y --no-install-recommends ./sp*.deb'
  refused 2 'name of node 2' 'sp-setup --add-host 10.0.0.2'
  must 1 "$(command_of HYPERVISORS 1) --dry-run && sp-setup --add-host 10.0.0.2 --drivers"
  with_kills "$(command_of CLOUDS 1)"
  must 2 'storpool_confget -s epsilon | grep SP_OURID=3007'
  must 5 'storpool volume list | grep web1 && sp-token whoami | grep host-3007'
  start_load 5 guest 3007
}

test_new_drive() {
  step "a drive"
  flash_drive 6
  must 2 "mknod /dev/nvme2n1 b $(stat -c '%Hr %Lr' "${drives[6]}")"
  with_kills "$(command_of MORE 2)"
  must 1 'sp-status --wait healthy --timeout 5m && sp-security check && ! sp-status | grep MAINTENANCE'
  must 1 'sp-placement list --format=tsv | grep 101,201,202,301,401 && grep "our comment" /etc/sp/sp.toml'
  for node in 2 3 4 5; do cmp "$dir"/root{1,"$node"}/etc/sp/sp.toml; done
}

test_restart() {
  step "a replaced library restarts only its computers"
  before=$(services_of 2)
  for node in 4 5; do must "$node" 'for file in /usr/lib/sp/libsp-*.so; do cp "$file" new && mv new "$file"; done'; done
  refused 0 'epsilon: would restart' 'sp-setup --restart --dry-run'
  with_kills 'sp-setup --restart'
  refused 0 'nothing to do' 'sp-setup --restart'
  [ "$(services_of 2)" = "$before" ] || fail "beta has restarted"
}

check_report() { # name, a computer in it
  must 1 "sp-setup --report $1 && tar -xf $1 --one-top-level=$1.d && grep sp-block $1.d/sp-report/computers/$2/journal"
  ! grep -rlFf "$dir/secrets" "$dir/root1/root/$1.d" || fail "the report holds a secret"
}
test_reports() {
  step "reports, with and without a quorum"
  grep -ahv '^#' "$dir"/root?/etc/sp/{token,disk-secret}* "$dir"/root?/var/lib/sp/keys/*key* "$dir/root1/root/recovery.key" |
    grep -aoE '[A-Za-z0-9+/-]{24,}' >"$dir/secrets"
  [ "$(wc -l <"$dir/secrets")" -ge 20 ] || fail "the test knows too few secrets"
  must 2 'systemd-run --wait --unit sp-careless sh -c "cat /etc/sp/token* /etc/sp/disk-secret*; sleep 1"'
  check_report whole epsilon
  must 1 '! cat whole.d/sp-report/MISSING && grep -F "[removed]" whole.d/sp-report/computers/beta/journal'
  loads_continue
  for node in "${loaded[@]}"; do must "$node" 'systemctl stop load'; done
  must 1 'sp-attach web1 --detach && sp-attach guest --detach --client 3007'
  must 2 'systemctl stop sp-beacon'
  must 3 'systemctl stop sp-beacon ssh'
  wait_for "on 1 'sp-status -q --timeout 2s; [ \$? -eq 7 ]'"
  check_report partial beta
  must 1 'grep gamma partial.d/sp-report/MISSING'
}

make_packages
create_old_cluster
test_refused_upgrades
test_lost_node
test_upgrade
test_hardening
test_new_node
test_new_host
test_new_drive
test_restart
test_reports
echo "life_test: passed in $SECONDS s, with $(cat "$dir"/root?/root/verified | wc -l) verified writes"
