#!/usr/bin/env bash
# sp-install(7), replayed out of the installed page on three fresh Debian 12 systems, each booted with systemd in namespaces of its own: to a
# mounted volume, over an upgrade under that mount, to a removal that keeps the data. lintian judges the packages first.
#   install_test.sh [FOLDER of the packages]     without it they are made of $BUILD
# Needs root, and apt's sources. SP_TEST_DEBIAN=FOLDER keeps the fresh system for the next run.
# install_users.sh has the steps about service users, encryption and sites.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
"$root/packaging/deps.sh" mmdebstrap systemd-container lintian
# shellcheck source=tests/system/booted_systems.sh
. "$root/tests/system/booted_systems.sh"
: "${dir:?}" "${hosts[1]:?}"

refuses_a_file_system() { # the command
  on 3 'mkfs.ext4 -q /dev/nvme1n1'
  on 1 "$1; [ \$? -eq 5 ] && [ ! -e /etc/sp ] && ! blkid -p /dev/nvme1n1" 2>"$dir/said" || fail "a drive with a file system: $(cat "$dir/said")"
  on 3 'e2fsck -n /dev/nvme1n1 && wipefs --all /dev/nvme1n1' >/dev/null
}
replay() { # section
  local line node
  [ -n "$(lines_of "$1")" ] || fail "the page has no commands in $1"
  while read -r line; do
    echo "$line"
    [[ $line != *sp-setup*berlin* ]] || refuses_a_file_system "${line#*#}"
    for node in 1 2 3; do
      [ "${line%%#*}" != "${hosts[node]}" ] || on "$node" "${line#*#}" >"$dir/said" 2>&1 || fail "$(cat "$dir/said")"
    done
  done < <(lines_of "$1")
}
# shellcheck source=tests/system/install_users.sh
. "$root/tests/system/install_users.sh"

step "packages"
mkdir "$dir/packages"
if [ $# -gt 0 ]; then cp "$1"/sp*.deb "$dir/packages"; else OUT=$dir/packages COMPRESS=gzip "$root/packaging/deb.sh"; fi
lintian --allow-root --fail-on error "$dir"/packages/*.deb

step "three fresh systems"
make_debian
ssh-keygen -q -t ed25519 -N '' -f "$dir/id"
fresh_systems 1 2 3
cp "$dir"/packages/sp_*.deb "$dir/root1/root/"

step "installation"
[ "$(lines_of INSTALLATION | wc -l)" -le 10 ] || fail "the page needs more than ten commands"
replay INSTALLATION
[ "$(on 1 'sp-security check --format=tsv --no-header | cut -f1')" = disks ] || fail "$(on 1 sp-security)"
on 1 'head -c 8M /dev/urandom >file && cp file /srv/web1/ && sync -f /srv/web1 && findmnt /srv/web1 && sp-status'
data_are_there
on 2 'sp-volume show web1 --json' | jq -e '[.] | flatten | .[0].replication == 3' >/dev/null
have_their_users 1

step "the volume has shared memory, local reads and direct writes"
takes_the_short_paths

step "sp-setup again changes nothing, and another cluster is refused"
on 1 'sp-setup berlin 10.0.0.{1,2,3},/dev/nvme1n1 --json 2>/dev/null' | jq -e . >/dev/null
on 1 'sp-setup rome 10.0.0.{1,2,3},/dev/nvme1n1; [ $? -eq 5 ]'
data_are_there

step "a second network comes and goes under the mounted volume"
for node in 1 2 3; do
  on "$node" "ip addr add 10.0.1.$node/24 dev port"
  on "$node" 'sed -i -E "s/^address = .10.0.0.([0-9]).$/&\nother_addresses = [\"10.0.1.\1\"]/" /etc/sp/sp.toml'
done
on 1 'sp-node reload'
wait_for "on 1 'sp-node drain-network 1' 2>/dev/null"
data_are_there
on 1 'sp-node drain-network 1 --end'
on 1 'sp-setup berlin {10.0.0.1+10.0.1.1,10.0.0.2+10.0.1.2,10.0.0.3+10.0.1.3},/dev/nvme1n1 --json' | jq -e '.networks.all == 2' >/dev/null
on 1 'ssh-keyscan 10.0.1.2 >>.ssh/known_hosts 2>/dev/null'
on 1 'sp-setup berlin {10.0.0.1+10.0.1.1,10.0.1.2+10.0.0.2},/dev/nvme1n1 --dry-run 2>&1' >"$dir/said" && fail "crossed networks are accepted"
grep -q 'same order' "$dir/said" || fail "crossed networks: $(cat "$dir/said")"
on 1 'sp-setup berlin {10.0.0.1+10.0.1.1,10.0.1.2},/dev/nvme1n1 --dry-run 2>&1' >"$dir/said" && fail "an only address on network 2 is accepted"
grep -q 'same order' "$dir/said" || fail "an only address on network 2: $(cat "$dir/said")"
for node in 1 2 3; do on "$node" 'sed -i /^other_addresses/d /etc/sp/sp.toml'; done
on 1 'sp-node reload'

step "the programs for clouds"
cp "$dir"/packages/sp-compat_*.deb "$dir/root2/root/"
on 2 'apt-get install -y ./sp-compat_*.deb >/dev/null && useradd -G storpool cloud'
on 1 'sp-setup --add-host 10.0.0.2 --drivers'
on 2 'su cloud -c "storpool volume list" | grep web1 && ! su -s /bin/sh nobody -c "storpool volume list"'
on 2 '[ "$(/usr/lib/storpool/confget -f /etc/storpool.conf -s gamma SP_OURID)" = 3 ]'
on 2 'systemctl stop storpool_block && ! systemctl -q is-active sp-block && systemctl start storpool_block'
wait_for "on 2 'systemctl -q is-active sp-block'"
before=$(services_of 2)

step "the user that other sites log in as"
on 2 'cp /usr/share/sp/sshd-sp-repl.conf /etc/ssh/sshd_config.d/ && systemctl reload ssh'
on 2 "printf '[site:rome]\nid = 5a.b\nkey = $(cut -d' ' -f1,2 "$dir/id.pub")\n' | sp-replicate site set rome -"
wait_for "on 1 'ssh -v -o BatchMode=yes sp-repl@10.0.0.2 touch /tmp/shell; true' 2>&1 | grep '^Authenticated' >/dev/null"
on 2 '[ ! -e /tmp/shell ]'

step "an upgrade restarts nothing by itself"
dpkg-deb -R "$dir"/packages/sp_*.deb "$dir/newer"
sed -i 's/^Version: .*/&.1/' "$dir/newer/DEBIAN/control"
on 2 'apt-get purge -y sp-compat >/dev/null && systemctl disable --now sp-api-proxy && [ ! -e /etc/storpool.conf ] && rm sp*.deb'
dpkg-deb -Znone --build "$dir/newer" "$dir/root2/root/sp_newer.deb" >/dev/null
on 2 'apt-get install -y ./sp_newer.deb' | grep 'until you restart them'
[ "$(services_of 2)" = "$before" ] || fail "services were restarted unasked"
rm "$dir"/root1/root/sp_*.deb
cp "$dir/root2/root/sp_newer.deb" "$dir/root1/root/"
replay PROCEDURE
[ "$(services_of 2)" != "$before" ] || fail "the page restarts nothing"
data_are_there

step "a removal waits until it is asked for, and keeps the data"
before=$(services_of 3)
if on 3 'apt-get remove -y sp' >/dev/null 2>&1; then fail "the package went while its services ran"; fi
[ "$(services_of 3)" = "$before" ] || fail "services were stopped unasked"
replay REMOVAL
on 3 '[ ! -e /usr/sbin/sp-serve ] && [ -s /var/lib/sp/keys/node.key ] && [ -s /var/lib/sp/beacon.log ]'
data_are_there

step "sp-setup goes on where something is missing, and formats no disk twice"
on 3 'apt-get install -y ./sp_*.deb >/dev/null'
uuid() { on 3 'sp-disk-scan --format=tsv --no-header /dev/nvme1n1 2>/dev/null; true' | cut -f4; }
before=$(uuid)
on 1 "$(guide 'berlin [0-9]')"
on 3 'systemctl stop sp-serve@1'
if [ -z "$before" ] || [ "$(uuid)" != "$before" ]; then fail "the disk is another one"; fi
data_are_there

test_encrypted
test_other_paths_and_sites

step "a new cluster with two networks"
fresh_systems 1 2 3
for node in 1 2 3; do
  cp "$dir"/packages/sp_*.deb "$dir/root$node/root/"
  on "$node" "ip addr add 10.0.1.$node/24 dev port && apt-get install -y ./sp_*.deb >/dev/null"
done
on 1 'sp-setup berlin {10.0.0.1+10.0.1.1,10.0.0.2+10.0.1.2,10.0.0.3+10.0.1.3},/dev/nvme1n1 --json' | jq -e '.networks.all == 2' >/dev/null
wait_for "on 1 'sp-node drain-network 1' 2>/dev/null"
echo "install_test: passed in $SECONDS s"
