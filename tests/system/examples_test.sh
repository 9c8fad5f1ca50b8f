#!/usr/bin/env bash
# examples_test.sh: the scripts of examples/ that work with volumes and snapshots do what they say, and what the pages sp-volume(8) and sp-snap(8) show as examples can be typed.
# shellcheck disable=SC1091,SC2154 # what two_clusters.sh sets
set -euo pipefail
. "$(dirname "$0")/two_clusters.sh"
examples=$root/examples
count() { "$@" --format=tsv --no-header | wc -l; }

# Those of a page, one after the other. Where ssh goes is the other cluster; attaching is the affair of other tests.
replay() { # page
  awk '/^\.Sh/ { on = /COMMON TASKS|EXAMPLES/ } on && /^\.Ed/ { text = 0 } text { gsub(/\\e/, "\\"); print } on && /^\.Bd/ { text = 1 }' "$root/man/$1" >"$dir/replay"
  [ -s "$dir/replay" ] || fail "no examples in $1"
  mkdir -p "$dir/work"
  (cd "$dir/work" && other=$dir/there/sp.toml bash -euo pipefail -c 'sp-attach() { :; }; ssh() { shift; SP_CONFIG=$other "$@"; }; . "$0"' "$dir/replay" >"$dir/replay.log" 2>&1) ||
    fail "$1: $(tail -n 3 "$dir/replay.log")"
}
for template in default flash; do sp-template create "$template" --place-all demo >/dev/null; done
replay sp-volume.8
for volume in web1 db log; do sp-volume create "$volume" --template demo --size 64M >/dev/null; done
replay sp-snap.8
there sp-snap show web1@tue >/dev/null
sp-snap show copy@tue >/dev/null

# A golden image and 100 clones.
truncate -s 32M "$dir/image"
head -c 3M /dev/urandom | dd of="$dir/image" bs=1M seek=5 conv=notrunc status=none
"$examples/golden-image.sh" "$dir/image" vm 100 demo >/dev/null
[ "$(sp-volume list --format=tsv --no-header | grep -c '^vm-')" -eq 100 ] || fail "there are not 100 clones"
sp-volume export vm-100 | cmp - "$dir/image"

# Of another format only when that is meant, and then every byte of it, also through a pipe.
qemu-img convert -f raw -O qcow2 "$dir/image" "$dir/image.qcow2"
expect 2 sp-volume import odd "$dir/image.qcow2" --template demo
grep -q -- "--from, and give --source-format qcow2" "$dir/errors" || fail "it is not said how to convert an image"
sp-volume import odd --raw --template demo < <(cat "$dir/image.qcow2") >/dev/null
expect 2 sp-volume import piped --template demo < <(cat "$dir/image.qcow2")
sp-volume export odd | cmp -n "$(stat -c %s "$dir/image.qcow2")" - "$dir/image.qcow2"

# Three nights, and back to the second one.
sp-volume create data --template demo --size 32M >/dev/null
sp-volume create data.log --template demo --size 8M >/dev/null
mkdir "$dir/no-zstd"
printf '#!/bin/sh\nexit 1\n' >"$dir/no-zstd/zstd"
chmod +x "$dir/no-zstd/zstd"
for night in 1 2 3; do
  io data "write -P $night 0 4M" "write -P $night ${night}0M 64k"
  # Another volume whose name begins alike; a night on which nothing could be written.
  "$examples/nightly-backup.sh" data.log "$dir/backup"
  if [ $night = 2 ]; then
    PATH=$dir/no-zstd:$PATH expect 1 "$examples/nightly-backup.sh" data "$dir/backup"
    sleep 1 # files have the second in their names
  fi
  "$examples/nightly-backup.sh" data "$dir/backup"
  sp-volume export data "$dir/night$night"
  sleep 1
done
[ "$(count sp-snap list data)" -eq 1 ] || fail "more than the last snapshot was kept"
kinds=$(cd "$dir/backup" && ls data.2* | cut -d. -f3 | xargs)
[ "$kinds" = "full changes changes" ] || fail "not one full backup: $kinds"
there "$examples/restore-backup.sh" "$dir/backup" data last >/dev/null
there sp-volume export last | cmp - "$dir/night3"
third=$(cd "$dir/backup" && ls data.2* | tail -n 1 | cut -d. -f2)
there "$examples/restore-backup.sh" "$dir/backup" data second "$third" >/dev/null
there sp-volume export second | cmp - "$dir/night2"

# A night after the volume has moved.
sp-volume move data --template flash >/dev/null
until [ -z "$(sp-volume moving --format=tsv --no-header)" ]; do sleep 0.1; done
"$examples/nightly-backup.sh" data "$dir/backup"
[[ $(cd "$dir/backup" && ls data.2* | tail -n 1) = *.full.zst ]] || fail "what a moved volume holds was compared with its older snapshot"

# To the other cluster, which needs a template of that name.
there sp-template create flash --place-all demo --copies 1 >/dev/null
sp-volume update data --tag owner=ops --tag vm=17 >/dev/null
# shellcheck disable=SC2016 # for the script
printf '#!/bin/sh\n[ "$1 $2" != "sp-volume create" ] || [ -e "%s/again" ] || exit 1\nSP_CONFIG=%s/there/sp.toml exec "$@"\n' "$dir" "$dir" >"$dir/over"
chmod +x "$dir/over"
expect 1 "$examples/move-volume.sh" data "$dir/over" >/dev/null
io data "write -P 4 0 1M"
sp-volume export data "$dir/night4"
touch "$dir/again"
"$examples/move-volume.sh" data "$dir/over" >/dev/null
there sp-volume export data | cmp - "$dir/night4"
[ "$(there sp-volume list --format=tsv --no-header | awk '$1 == "data" { print $NF }')" = owner=ops,vm=17 ] || fail "tags were lost on the way"
[ "$(count sp-snap list data)" -eq 1 ] || fail "snapshots of the move were left"

# Written over with the same is no difference.
sp-snap create data@a >/dev/null
io data "write -P 4 0 1M"
sp-snap create data@b >/dev/null
io data "write -P 9 64k 4k"
sp-snap create data@c >/dev/null
"$examples/compare-snapshots.sh" data@a data@b
expect 1 "$examples/compare-snapshots.sh" data@b data@c
# The filters of the list.
listed() { sp-volume list "$@" --format=tsv --no-header | cut -f1 | sort | xargs; }
sp-tenant create shop >/dev/null
for n in 1 2; do sp-volume update "vm-$n" --tag vmid=41 --tag "disk=$n" >/dev/null; done
sp-volume create vm-flash --template flash --size 4M --tag vmid=42 --tag disk=1 >/dev/null
sp-tenant assign shop vm-flash >/dev/null
same "$(listed --machine vmid=41), $(listed --tenant shop)" "vm-1 vm-2, vm-flash"
same "$(listed --tag disk --no-tenant), $(listed --tag disk=1 --template flash)" "vm-1 vm-2, vm-flash"
expect 2 sp-volume list --tag disk=
expect 2 sp-volume list --tenant shop --no-tenant
expect 0 sp-volume list --tenant shpo
grep -q "has no tenant 'shpo'" "$dir/errors" || fail "a misspelt tenant is not mentioned"

# A masked copy of a customer's database, for another tenant. The customer is at its quota.
if "$examples/local-cluster.sh" check-devices; then
  export DEVICES=$dir/dev-here
  mkdir -p "$dir/files/var"
  sqlite3 "$dir/files/var/shop.db" "PRAGMA secure_delete = OFF; CREATE TABLE people (id, email); CREATE INDEX by_email ON people (email);
    INSERT INTO people SELECT value, 'private-' || value FROM generate_series(1, 2000); DELETE FROM people WHERE id > 1000; ANALYZE" >/dev/null
  chmod 600 "$dir/files/var/shop.db"
  mkfs.ext4 -q -d "$dir/files" "$dir/shop.raw" 16M >/dev/null
  sp-volume import shop "$dir/shop.raw" --template demo >/dev/null
  sp-tenant create acme --max-volumes 1 >/dev/null
  sp-tenant create dev >/dev/null
  sp-tenant assign acme shop >/dev/null
  sp-vcctl take shop >/dev/null
  masked() { "$examples/masked-copy.sh" shop before:2999-01-01 var/shop.db "$dir/mask" masked demo dev; }
  : >"$dir/mask"
  expect 2 masked
  # The shell of sqlite3 stops the script halfway.
  # shellcheck disable=SC2016
  echo '.shell kill $(ps -o ppid= -p $PPID); sleep 0.2' >"$dir/mask"
  expect 130 masked
  echo "UPDATE persons SET email = id;" >"$dir/mask"
  expect 1 masked
  echo "UPDATE people SET email = 'public-' || id;" >"$dir/mask"
  expect 0 masked
  sp-volume export masked "$dir/masked.raw"
  grep -qa private- "$dir/shop.raw" && ! grep -qa private- "$dir/masked.raw" || fail "the masked copy has old values"
  debugfs -R "stat var/shop.db" "$dir/masked.raw" 2>/dev/null | grep 'Mode: *0600' >/dev/null || fail "the masked copy has another mode"
  debugfs -R "dump var/shop.db $dir/masked.db" "$dir/masked.raw" 2>/dev/null
  same "$(sqlite3 "$dir/masked.db" "SELECT count(*) FROM people WHERE email = 'public-' || id")" 1000 "masked rows"
  same "$({ sp-volume list; sp-volume deleted; } | grep -c masking)" 0 "clones that are left"
  expect 0 sp-vcctl clone shop latest
  grep -q "above its quota" "$dir/errors" || fail "a clone beyond the quota is not mentioned"
  expect 0 sp-vcctl clone shop latest --suffix=-dev --tenant dev
  expect 0 sp-vcctl clone shop latest --suffix=-own --no-tenant
  expect 2 sp-vcctl clone shop latest --tenant dev --no-tenant
  expect 3 sp-vcctl clone shop latest --suffix=-x --tenant nobody
  expect 2 sp-vcctl forget shop before:2999-01-01 --yes
  same "$(sp-volume list --json | jq -c 'map(select(.name | test("^(shop|masked)")) | [.name, .tenant // ""]) | sort')" \
    '[["masked","dev"],["shop","acme"],["shop-clone","acme"],["shop-dev","dev"],["shop-own",""]]' "the tenants of the clones"
fi
echo "examples_test: ok"
