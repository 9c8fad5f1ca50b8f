#!/usr/bin/env bash
# masked-copy.sh VOLUME POINT FILE MASK NEW TEMPLATE [TENANT]: creates the volume NEW with a copy of
# the SQLite database FILE, as it was in VOLUME at a recovery point, and with private values
# replaced. MASK is a file of SQL, such as: UPDATE customers SET email = id || '@example.org';
# Run it as root on a node. DEVICES is the folder of the block devices.
#
# A masked clone would still have the old values: in free pages, in the log, in free blocks of the
# file system, and in the snapshot below it. So the masked rows are copied to an empty volume, and
# the clone is deleted. With PostgreSQL or MySQL, a dump and its restore replace VACUUM INTO.
set -euo pipefail
if [ $# -lt 6 ]; then
  echo "usage: masked-copy.sh VOLUME POINT FILE MASK NEW TEMPLATE [TENANT]" >&2
  exit 2
fi
volume=$1 point=$2 file=$3 mask=$4 new=$5 template=$6 tenant=${7:-}
devices=${DEVICES:-/dev/storpool}
if ! grep -qs '[[:alpha:]]' "$mask"; then
  echo "masked-copy.sh: $mask is missing or empty: write the SQL that replaces the values" >&2
  exit 2
fi
work=$(mktemp -d)
suffix=-masking-$$
doomed=()

unmount_all() {
  local folder
  for folder in "$work/old" "$work/new"; do
    if mountpoint -q "$folder"; then umount "$folder"; fi
  done
}

clean_up() {
  unmount_all
  if [ ${#doomed[@]} -gt 0 ]; then
    sp-attach --detach "${doomed[@]}" >/dev/null
    sp-volume delete "${doomed[@]}" --now --yes >/dev/null
  fi
  rmdir "$work/old" "$work/new" "$work"
}

mkdir "$work/old" "$work/new"
trap clean_up EXIT
# With this trap, bash waits for the running command, which keeps a file system busy.
trap 'exit 130' HUP INT TERM

# Without a tenant, the clones are in no bill and no quota, and no customer sees them.
clones=$(sp-vcctl clone "$volume" "$point" --suffix="$suffix" --no-tenant --json)
mapfile -t doomed < <(jq -r '.names[]' <<<"$clones")
size=$(sp-volume show "$volume$suffix" --json | jq '.[0].size')
sp-volume create "$new" --template "$template" --size "$size" >/dev/null
doomed+=("$new")

sp-attach "$volume$suffix" "$new" >/dev/null
mkfs.ext4 -q "$devices/$new"
mount -o nodev,noexec,nosuid,nosymfollow "$devices/$volume$suffix" "$work/old"
mount "$devices/$new" "$work/new"
if [ ! -f "$work/old/$file" ]; then
  echo "masked-copy.sh: $volume has no file $file" >&2
  exit 1
fi
sqlite3 -bail "$work/old/$file" <"$mask"
# The table sqlite_stat4 has samples of indexed values.
sqlite3 -bail "$work/old/$file" 'DROP TABLE IF EXISTS sqlite_stat4' "VACUUM INTO '$work/new/.sp'"
mkdir -p "$(dirname "$work/new/$file")"
chown --reference="$work/old/$file" "$work/new/.sp"
chmod --reference="$work/old/$file" "$work/new/.sp"
mv "$work/new/.sp" "$work/new/$file"

unmount_all
sp-attach --detach "$new" >/dev/null
[ -z "$tenant" ] || sp-tenant assign "$tenant" "$new" >/dev/null
unset 'doomed[-1]'
echo "volume $new has the masked copy of $file"
