#!/usr/bin/env bash
# encryption_test.sh: a cluster is encrypted under a verifying load, and a marked block is then on no drive. Its keys change and get lost.
# At last a node is destroyed, and the commands of sp-encryption(7) read its drive with the recovery key alone.
# shellcheck disable=SC1091,SC2154,SC2016 # what one_cluster.sh sets; conditions for wait_for
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
cd "$dir"
load=''
leave() { [ -z "$load" ] || kill "$load" 2>/dev/null; }

state_of() { sp-encrypt status --json | jq -r --argjson id "$1" '.[] | select(.id == $id) | .state'; }
finds() { grep -q "$1" <<<"$(sp-status --json || true)"; }
drives_with() { { grep -alF "$1" cluster/disks/* || true; } | wc -l; }
# Runs the example that follows the comment "tested: NAME" in the page.
example() {
  sed -n "/tested: $1\$/,/^\.Ed/p" "$root/man/sp-encryption.7" | grep -v '^\.' | sed "s,/media/safe,$dir/safe,g; s,/dev/sdb,$dir/left/301,g" >example.sh
  bash -eu example.sh
}

cluster up --nodes 3 --disks 1 --size 96M >/dev/null
seq -f 'marked block %g' 200000 >marked
seq -f 'deleted block %g' 100000 >deleted
truncate -s 4M marked deleted
sp-volume import payroll marked --template demo >/dev/null
sp-volume import old deleted --template demo >/dev/null
sp-volume create busy --size 8M --template demo >/dev/null
sp-volume delete old --now --yes >/dev/null
for mark in 'marked block' 'deleted block' payroll; do wait_for '[ "$(drives_with "$mark")" -eq 3 ]'; done

# Nothing is encrypted before the administrator has shown the recovery key.
refused 5 'no recovery key' sp-encrypt start --all
mkdir safe left
sp-encrypt new-recovery-key >safe/first.key 2>/dev/null
[ "$(stat -c %a safe/first.key)" = 600 ] || fail "others can read the recovery key"
cp safe/first.key cluster/first.key
refused 5 'outside the cluster' sp-encrypt set-recovery-key --recovery-key cluster/first.key
refused 2 'line 2 has a typing error' sp-encrypt set-recovery-key --recovery-key <(sed -E '2s/(-[0-9a-f]{8})(-[0-9a-f]{8})/\2\1/' safe/first.key)
refused 2 'holds no recovery key' sp-encrypt set-recovery-key --recovery-key /dev/null
sed 's/$/\r/' safe/first.key | tr '[:lower:]' '[:upper:]' | head -c -2 | iconv -t UTF-16 | sp-encrypt set-recovery-key --recovery-key -
for node in 1 2 3; do sp-encrypt new-secret --node "$node"; done
cp -p cluster/disk-secret.1 first.secret
sp-encrypt new-secret
cmp cluster/disk-secret.1 first.secret || fail "new-secret has replaced a secret"

sp-bench busy --reads 50 --depth 2 --time 10m --ramp 0s --yes >load.log 2>&1 &
load=$!
wait_for 'grep -q busy <<<"$(sp-attach --list)"'
sp-encrypt start --all
wait_for 'grep -q "disk is being encrypted" cluster/log/serve2.log'
cluster kill 2 --only serve
cluster start 2
sp-encrypt start --all --wait
sp-encrypt rotate-secret --wait
sp-encrypt new-recovery-key >safe/recovery.key 2>/dev/null
refused 5 --replace sp-encrypt set-recovery-key --recovery-key safe/recovery.key
sp-encrypt set-recovery-key --recovery-key safe/recovery.key --replace --wait
sp-encrypt check-recovery-key --recovery-key safe/recovery.key
refused 8 'the cluster has the recovery key' sp-encrypt check-recovery-key --recovery-key safe/first.key
kill "$load"
wait "$load" || fail "the load has seen an error"
load=''
for mark in 'marked block' 'deleted block' payroll; do
  [ "$(drives_with "$mark")" -eq 0 ] || fail "'$mark' is still on a drive"
done

# A node loses its secret. That is noticed before the restart, and harms nothing after it.
rm cluster/disk-secret.3
wait_for 'finds "will be locked"'
[[ $(sp-node check-stop 3) == *"may not be stopped"*"will be locked"* ]] || fail "check-stop ignores the lost secret"
refused 5 'will be locked' sp-node maintenance 3 --for 1h
cluster stop 3 --only serve
before=$(cksum <cluster/disks/301)
refused 8 locked sp-disk-check cluster/disks/301
refused 5 encrypted-cluster-disk sp-disk-init --id 301 --force-overwrite cluster-disk cluster/disks/301
refused 5 'still has disk 301' sp-encrypt erase cluster/disks/301 --yes
cluster start 3
wait_for '[ "$(state_of 301)" = locked ]'
finds DISK-LOCKED || fail "sp-status does not name the locked disk"
! finds sp-disk-init || fail "sp-status advises to format a locked disk"
[ "$before" = "$(cksum <cluster/disks/301)" ] || fail "a locked disk was written to"
sp-encrypt new-secret --node 3
refused 8 'The given recovery key' sp-encrypt adopt --node 3 --recovery-key safe/first.key cluster/disks/301
sp-encrypt adopt --node 3 --recovery-key safe/recovery.key cluster/disks/301

# A new disk, with the secret from a program.
printf '#!/bin/sh\ncat "%s/first.secret"\n' "$dir" >key-program
chmod +x key-program
sed "/^\[node.1\]/a disk_secret = \"program:$dir/key-program\"" "$SP_CONFIG" >program.toml
sp-disk-init --config program.toml --encrypt --id 7 --size 32M --sparse new-disk >/dev/null
SP_CONFIG=program.toml sp-disk-check new-disk >/dev/null
SP_NODE=2 sp-disk-check --recovery-key safe/recovery.key new-disk >/dev/null
# Each size at which a device was opened leaves a copy of the sealed key.
for size in 33 34; do
  dd if=new-disk of=new-disk bs=4k count=1 seek=$((size * 256 - 1)) conv=notrunc status=none
done
head -c 4096 new-disk >superblock
sp-encrypt erase new-disk --yes
for size in 32 33 34; do
  ! cmp -s -n 4096 superblock new-disk 0 $((size * 1048576 - 4096)) || fail "a sealed key is left at $size MiB"
done
refused 3 'no superblock' sp-disk-check --recovery-key safe/recovery.key new-disk

sp-status --wait healthy --timeout 60s >/dev/null
cluster kill all
refused 8 locked env SP_CONFIG=program.toml sp-disk-check cluster/disks/101
sp-state rebuild --recovery-key safe/recovery.key --from cluster/disks --plan plan >/dev/null
mv cluster/disks/301 left
find cluster -name 'disk-secret.*' -delete
refused 8 locked sp-disk-read payroll left/301
(unset SP_CONFIG SP_NODE && example rescue)
cmp payroll.img marked || fail "the rescued volume differs"
