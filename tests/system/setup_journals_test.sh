#!/usr/bin/env bash
# sp-setup gives hard disks their journals, on systems with systemd: at the creation of a cluster,
# and later to a disk in service. The units' own user opens them, also after a restart.
#   setup_journals_test.sh     Needs root, and apt's sources.
# shellcheck disable=SC2016,SC2034,SC2154 # `on` expands its words; what booted_systems.sh has
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
"$root/packaging/deps.sh" mmdebstrap systemd-container
# shellcheck source=tests/system/booted_systems.sh
. "$root/tests/system/booted_systems.sh"
drive_size=512M

journals_are() { # how many
  must 1 'sp-status --wait healthy --timeout 2m && ! sp-status | grep JOURNAL'
  must 1 "sp-disk list --json | grep -o '\"journal\": *\"/' | wc -l | grep -x $1"
}

add_flash() { # node
  echo 1 >"/sys/block/${drives[$1]#/dev/}/queue/rotational"
  flash_drive $(($1 + 10)) 300M
  must "$1" "mknod /dev/nvme2n1 b $(stat -c '%Hr %Lr' "${drives[$1 + 10]}")"
}

step "three systems"
mkdir "$dir/packages"
OUT=$dir/packages COMPRESS=none "$root/packaging/deb.sh"
make_debian
ssh-keygen -q -t ed25519 -N '' -f "$dir/id"
fresh_systems 1 2 3
for node in 1 2 3; do
  add_flash $node
  cp "$dir"/packages/sp_*.deb "$dir/root$node/root/"
  must $node 'apt-get install -y --no-install-recommends ./sp_*.deb'
done

step "a cluster with journals on two nodes"
both=/dev/nvme1n1,journal=/dev/nvme2n1
create="sp-setup berlin 10.0.0.1,$both 10.0.0.2,$both 10.0.0.3,/dev/nvme1n1"
must 2 'mkfs.ext4 -q /dev/nvme2n1'
must 1 "$create; [ \$? -eq 5 ] && [ ! -e /etc/sp ]"
must 2 'e2fsck -n /dev/nvme2n1 && wipefs --all /dev/nvme2n1'
must 1 "$create && $create"
journals_are 2
must 1 'head -c 32M /dev/urandom >image && sp-volume import db image --template default'

step "a journal for a disk in service"
must 1 "sp-setup --add 10.0.0.3,$both && sp-setup --add 10.0.0.3,$both"
journals_are 3

step "a kill, and an orderly restart"
must 2 'systemctl kill --signal KILL sp-serve@1 && systemctl restart sp-serve@1'
must 3 'systemctl restart sp-serve@1'
journals_are 3
must 1 'sp-volume export db - | cmp - image'
step passed
