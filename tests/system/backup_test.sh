#!/usr/bin/env bash
# backup_test.sh: sp-backup with real rclone. It follows the manual to back up machines, kills uploads and prunes at each step, damages objects, destroys
# the cluster, and restores into images and into a new cluster.
# The store is a directory. With BUCKET and REMOTES (a file with sections of rclone.conf) it is there, and encrypted: see backup_s3.sh.
# WRITER is an access key that may not delete.
# shellcheck disable=SC1091,SC2154,SC2016 # what one_cluster.sh sets and evaluates
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
. "$root/tests/system/backup_steps.sh"
mkdir bin bucket plain
kind='alias'
[ -z "${BUCKET:-}" ] || kind=crypt
printf '[safe]\ntype = %s\nremote = %s\npassword = %s\n' $kind "${BUCKET:-$dir/bucket}" "$(rclone obscure secret)" |
  cat - "${REMOTES:-/dev/null}" | install -m 600 /dev/stdin rclone.conf
store() { "$real" --config "$dir/rclone.conf" -q "$@"; }
objects() { store lsf -R --files-only --format ps safe: | sort; }

# With a number in the file `kill-at`, this rclone kills sp-backup during its change of that number. An upload then leaves half of its object.
cat >bin/rclone <<END
#!/usr/bin/env bash
case " \$* " in *" rcat "* | *" delete "*) ;; *) exec $real "\$@" ;; esac
number=\$(flock $dir/changes sh -c 'echo "\$0" >>$dir/changes; wc -l <$dir/changes' "\$*")
[ "\$number" = "\$(cat $dir/kill-at 2>/dev/null)" ] || exec $real "\$@"
if [[ \$* =~ --size=([0-9]+) ]]; then
  half=\$((BASH_REMATCH[1] / 2))
  head -c \$half | $real "\$@" --size=\$half
fi
kill -9 \$PPID
END
chmod +x bin/rclone
PATH=$dir/bin:$PATH
is_killed_at() { # number, argument of sp-backup...
  local code=0
  : >changes
  echo "$1" >kill-at
  { sp-backup "${@:2}"; } >said.log 2>&1 || code=$?
  rm kill-at
  [ "$code" = 0 ] || [ "$code" = 137 ] || fail "sp-backup ${*:2} has ended with $code"
  [ "$code" = 137 ]
}

upload() { take "$1" && rows sp-backup run vault "$@" | cut -f4; }

echo "setting up, by the manual"
new_cluster
head -c 3M /dev/urandom >root
head -c 2M /dev/urandom >data
head -c 60M /dev/urandom >noise
truncate -s 64M root
truncate -s 1M small
sp-tenant create acme >/dev/null
for volume in root data; do
  sp-volume import $volume --template demo <$volume >/dev/null
  sp-volume update $volume --tag vmid=17 --iops 50000 >/dev/null
done
sp-tenant assign acme root data >/dev/null
sp-volume create small --size 1M --template demo >/dev/null
refused 2 'give an absolute directory' set_store other ':sftp,ssh=id:'
follow sp-backup.8 'Setting up' 2
refused 1 'has that path already' set_store other safe:
set_store vault safe: >/dev/null
sp-check sites
refused 4 'can destroy its points' sp-backup check
same "$(grep '^vault' said.log | xargs) $(objects | grep -c ^check_)" "vault allowed allowed none exposed 0" "the check of the credentials"
mkdir guarding # this rclone keeps what it has once stored
printf '#!/bin/sh\ncase "$*" in *" rcat "* | *" delete "*) mkdir %s/stored 2>/dev/null || { echo AccessDenied >&2; exit 1; } ;; esac\nexec %s "$@"\n' "$dir" "$real" |
  install /dev/stdin guarding/rclone
same "$(PATH=$dir/guarding:$PATH rows sp-backup check safe: --rclone-config rclone.conf | xargs)" "safe: denied denied none safe" "a store that only adds"

echo "an upload is killed at each step"
for ((step = 1; ; ++step)); do
  change small "write -P $step $((step * 8))k 4k"
  take small
  is_killed_at $step run vault small || break
  sp-backup run >/dev/null 2>&1
  ! grep ' delete ' changes || fail "a run has deleted"
done
same $step 4 "the changes for one point, plus one"
extracts vault small small

echo "a large upload continues after its last complete part"
change root 'write -s noise 4M 60M' 'write -z 1M 1M'
take vmid=17
is_killed_at 3 run vault vmid=17 || fail "the upload has too few parts"
sp-backup run --json | jq -e '.[0] | .kind == "resumed" and .bytes < 50e6' >/dev/null
extracts vault vmid=17 root data
billed() { sp-stat print --parts care | awk '/^sp_store_bytes.*tenant="acme"/ { print $NF }'; }
same "$(billed)" "$(rows sp-backup list --exact | awk -F'\t' '$9 == "acme" { sum += $7 } END { print sum }')" "the bytes of the tenant in the store"
refused 2 'does not choose a point to delete' sp-backup delete vault vmid=17 before:2999-01-01 --yes

echo "objects are flushed, also below a remote"
printf '[disk]\ntype = local\n[hidden]\ntype = crypt\nremote = disk:%s\npassword = %s\n' "$dir/crypt" "$(rclone obscure x)" >>cluster/rclone.conf
flushes() { # path of a new store, call, file
  printf '[store:other]\npath = %s\n' "$1" | strace -f -b execve -qq -y -e "trace=$2" -o flushes.log sp-backup store set other - >/dev/null
  grep -qF "<$dir/$3>" flushes.log || fail "no $2 of $3"
}
flushes "$dir/direct" fsync direct/sp-store-1
flushes "disk:$dir/local" fsync local/sp-store-1
flushes hidden:below syncfs crypt
sp-backup store remove other --yes >/dev/null

echo "a read that is denied is no damage"
mkdir denying
printf '#!/bin/sh\ncase "$*" in *" cat "*/data/*) echo AccessDenied >&2; exit 1 ;; esac\nexec %s "$@"\n' "$real" | install /dev/stdin denying/rclone
PATH=$dir/denying:$PATH refused 7 AccessDenied sp-backup verify vault small
sp-backup status >/dev/null

echo "a long verify keeps a prune and a new path out, and raises no alarm"
mkdir waiting
printf '#!/bin/sh\n: >%s/waits\ntimeout 200 sh -c "while [ -e waits ]; do sleep 0.1; done"\nrm "$0"\nexec %s "$@"\n' "$dir" "$real" | install /dev/stdin waiting/rclone
PATH=$dir/waiting:$PATH sp-backup verify vault small >/dev/null &
verifying=$!
wait_for '[ -e waits ]'
(cd waiting && refused 4 'another run is at work' sp-backup prune --timeout 20s) &
refused 4 'another run is at work' set_store vault "$dir/direct" --timeout 20s
wait $!
rm waits
wait $verifying
sp-check sites

echo "the format can be read by hand"
store copy safe: plain
for file in plain/*/points/*vmid-17*; do
  (cd plain/*/ && example sp-backup-format.5 EXAMPLES 1 | file=$dir/$file list=$dir/list bash) >hand.log 2>&1
  sp-snap rename by-hand "hand$((++step))" >/dev/null
done
sp-volume export "hand$step" | cmp - root

echo "a volume shrinks and grows inside a chain"
same "$(upload vmid=17)" full "after the increments have outgrown the full copy"
for size in 1M 3M; do
  sp-volume resize data $size --yes >/dev/null
  truncate -s $size data
  change data 'write -P 7 4k 4k'
  same "$(upload vmid=17)" increment "after a resize"
done

mapfile -t slots < <(rows sp-backup list vault vmid=17 | cut -f4)
same "$(rows sp-backup fetch vault vmid=17 before:2999-01-01 --dry-run | cut -f2 | sed 's/^vault://' | uniq)" "${slots[-1]}" "the last point before a time"
refused 3 'has no point' sp-backup fetch vault vmid=17 "before:${slots[0]}" --dry-run

echo "a missing, cut or changed object"
part=$(cd plain && find -- * -path '*/full_*.zst' -size +2500k -size -4000k)
cp "plain/$part" part
for damage in 'rm "$0"' 'truncate -s 1M "$0"' 'echo other bytes | dd of="$0" bs=1 seek=9999 conv=notrunc status=none'; do
  cp part "plain/$part"
  sh -c "$damage" "plain/$part"
  rm -rf out
  refused 9 "$part" sp-backup extract ./plain vmid=17 latest out
  same "$(ls out)" data.raw "the images of a damaged point"
done
raw=$dir/bucket/$part
[ $kind = alias ] || raw=$BUCKET/$(store backend encode safe: "$part")
store cat "$raw" | tr a b >part
store copyto --ignore-times part "$raw"
refused 9 "$part" sp-backup verify
same "$(grep -c '  damaged  ' said.log)" 2 "damaged points"
refused 2 'is damaged' sp-check sites
refused 9 "$part" sp-backup fetch vault vmid=17 "$(rows sp-backup list vault vmid=17 | awk 'NR == 1 { print $4 }')" --full

echo "a wrong path or password, an empty listing and an unreachable store delete nothing"
sp-vcctl config show | sed '/^remote\.[dm]/d' | sp-vcctl config set - >/dev/null 2>&1
objects >before
sed "s/^password = .*/password = $(rclone obscure other)/; s,/bucket$,/unmounted," rclone.conf | install -m 600 /dev/stdin other.conf
refused 3 'sp-store-1 is missing' sp-backup prune --rclone-config other.conf
RCLONE_EXCLUDE='*.json' refused 5 'nothing is deleted' sp-backup prune
printf '[safe]\ntype = sftp\nhost = 127.0.0.1\nport = %s\npass = %s\n' $((port + 222)) "$(rclone obscure x)" >other.conf
RCLONE_LOW_LEVEL_RETRIES=1 refused 7 'connection refused' sp-backup run --now --rclone-config other.conf
refused 9 'has damaged points' sp-backup status
objects | cmp - before

if [ -n "${WRITER:-}" ]; then
  echo "credentials that may not delete"
  sed "s/^access_key_id = .*/access_key_id = $WRITER/" rclone.conf | install -m 600 /dev/stdin writer.conf
  refused 7 'kept: ' sp-backup prune --rclone-config writer.conf
  objects | cmp - before
  same "$(upload small --rclone-config writer.conf)" increment "the upload without the right to delete"
  exposure() { { rows sp-backup check vault "$@" 2>/dev/null || true; } | cut -f2- | xargs; }
  same "$(exposure --rclone-config writer.conf)" "allowed denied none exposed" "credentials that may overwrite"
fi

echo "a prune keeps the point of an unfinished fetch"
same "$(rows sp-backup prune vault vmid=17 --dry-run | grep -c full)" 0 "full copies to delete"
for volume in $(sp-volume list --json | jq -r '.[].name | select(endswith(".receiving"))'); do sp-volume delete "$volume" "$volume" --now >/dev/null; done

echo "a prune is killed at each step"
# Each attempt makes one change more than those before it have left.
for step in 1 2 3 4; do
  is_killed_at $step prune || fail "there was too little to prune"
  [ "$(rows sp-backup list vault vmid=17 | tail -n 3 | cut -f5,8 | xargs)" = 'full ok increment ok increment ok' ] || fail "the last chain is touched"
done
sp-backup prune >/dev/null
sp-backup run 2>/dev/null
sp-backup verify >verify.log
same "$(grep -c vmid=17 verify.log)" 3 "the points that are left"
sp-check sites
follow sp-backup.8 EXAMPLES 1 >example.log

echo "a deleted machine, by the manual"
for volume in root data; do sp-volume delete $volume --yes >/dev/null; done
follow sp-backup.8 'Restoring a virtual machine' 1 >restore.log
sp-volume export data | cmp - data

echo "the point gets a definition"
. "$root/tests/system/definition_steps.sh"
disk_paths() { sp-volume list --json | jq -r 'sort_by(.name)[] | select(.tags.vmid == "17") | "/dev/storpool-byid/" + .globalId'; }
refused 3 'has no definition' sp-backup definition vault vmid=17 latest
sp-vcctl config show | sed '/^every/a definition = define' | sp-vcctl config set - >/dev/null 2>&1
defined=$(disk_paths)
for text in "$(seq 5000)" "$defined"; do
  add_definition_hook "$dir/cluster" "$text"
  kind_of_upload=$(upload vmid=17)
  same "$(sp-backup definition vault vmid=17 latest)" "$text" "the definition in the store"
done
same "$kind_of_upload $(rows sp-backup list vault vmid=17 | tail -n 1 | cut -f10 | tr , '\n' | sort | xargs)" "increment data root"

echo "the cluster is destroyed: images, and a new cluster, by the manual"
cluster down >/dev/null
follow sp-recovery.7 'Only backups are left' 2 >images.log
for volume in root data; do cmp $volume images/$volume.raw; done
same "$(cd images && echo *)" "data.raw root.raw" "the images"
same "$(sp-backup --rclone-config rclone.conf definition safe: vmid=17 latest)" "$defined" "the definition without a cluster"
new_cluster
follow sp-recovery.7 'Only backups are left' 1
for volume in root data; do
  sp-volume export $volume | cmp - $volume
  same "$(sp-volume show $volume --json | jq -c '.[0] | [.tenant, .tags.vmid, .iops]')" '["acme","17",50000]' "the restored $volume"
done
same "$(sp-vcctl definition vmid=17 vault:latest)" "$(disk_paths)" "the definition with the restored disks"

echo "two clusters in one store, over SFTP"
follow sp-backup.8 'Setting up' 2 >again.log
timeout 300 "$real" --config rclone.conf --cache-dir cache serve sftp safe: --addr "127.0.0.1:$((port + 222))" --user "$(id -un)" --pass x \
  --key "$(ssh-keygen -q -t ed25519 -N '' -f host_key && echo host_key)" --dir-cache-time 0 2>sftp.log &
server=$!
leave() { kill $server; }
wait_for 'grep -qs listening sftp.log'
echo "user = $(id -un)" >>other.conf
change data 'write -P 9 0 4k'
same "$(upload vmid=17 --rclone-config other.conf)" increment "the upload over SFTP"
refused 2 'several clusters' sp-backup extract vault vmid=17 latest two
sp-backup extract vault vmid=17 latest two --rclone-config other.conf --cluster "$(sp-volume list --json | jq -r '.[0].globalId | sub("[.][^.]*$"; "")')" >/dev/null
cmp data two/data.raw

# Last, because SeaweedFS 4.18 then answers for a folder as for an object, and crypt can list nothing.
if [ -n "${WRITER:-}" ]; then
  echo "a bucket with versions"
  store backend versioning "$BUCKET" Enabled >/dev/null
  same "$(exposure --rclone-config writer.conf)" "allowed denied kept safe" "the same with versions"
  same "$(exposure)" "allowed allowed deletable exposed" "credentials that may delete versions"
  refused 7 'answers for a folder as for an object' sp-backup list vault
fi
