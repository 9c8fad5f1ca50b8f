#!/usr/bin/env bash
# backup_errors_test.sh: a backup and a restore of 2 GiB each finish in one run, although every twentieth request to S3 fails. backup_s3.sh runs it.
# shellcheck disable=SC1091,SC2154,SC2016 # what one_cluster.sh sets and evaluates
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
. "$root/tests/system/backup_steps.sh"
timeout 1400 python3 "$root/tests/system/failing_proxy.py" 8400 8333 >failures 2>proxy.log &
proxy=$!
leave() { kill $proxy; }
wait_for '(: </dev/tcp/127.0.0.1/8400) 2>/dev/null'
printf '[safe]\ntype = crypt\nremote = %s\npassword = %s\n' "$BUCKET" "$(rclone obscure secret)" |
  cat - "$REMOTES" | sed s/:8333/:8400/ | install -m 600 /dev/stdin rclone.conf
cluster up --nodes 1 --disks 1 --size 6G >/dev/null
cp -p rclone.conf cluster/
head -c 2G /dev/urandom >db
sp-volume import db db --template demo >/dev/null
follow sp-backup.8 'Setting up' 2
extracts vault db db
rm -r out
point=$(rows sp-backup fetch vault db --full | cut -f2)
sp-vcctl clone db "$point" >/dev/null
sp-volume export db-clone | cmp - db
sp-check sites
sort failures | uniq -c
[ "$(wc -l <failures)" -ge 8 ] || fail "too few requests have failed"
