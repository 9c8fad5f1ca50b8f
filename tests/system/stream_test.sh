#!/usr/bin/env bash
# stream_test.sh: snapshots go from one cluster to another through pipes and files: whole, as differences, after broken pipes; what is damaged, of another
# base or not whole is refused, and leaves nothing of the snapshot's name. Raw images go out and in again.
# shellcheck disable=SC1091,SC2154 # what two_clusters.sh sets
set -euo pipefail
umask 022 # the modes below are to come from the programs
. "$(dirname "$0")/two_clusters.sh"

same() { # snapshot here, snapshot there
  sp-volume export "$1" "$dir/one.raw" --overwrite
  there sp-volume export "$2" "$dir/two.raw" --overwrite
  qemu-img compare -f raw -F raw "$dir/one.raw" "$dir/two.raw" >/dev/null || fail "$1 and $2 differ"
}

sp-volume create v --size 96M --template demo >/dev/null
io v "write -P 1 0 20M" "write -P 2 50M 4M" "write -P 3 98300k 4k"
sp-snap create v@one >/dev/null
sp-snap send v@one >"$dir/one.stream" 2>"$dir/errors"
sp-snap verify "$dir/one.stream" --json | jq -e '.[0].name == "v@one" and .[0].content == 25169920' >/dev/null || fail "verify does not say what the stream holds"
there sp-snap receive copy@one <"$dir/one.stream" >/dev/null
same v@one copy@one

# Another volume gets the name of the one that is being filled. No snapshot is made of it.
code=0
{
  head -c 10M "$dir/one.stream"
  until there sp-volume rename late.receiving aside >/dev/null 2>&1; do sleep 0.05; done
  there sp-volume create late.receiving --size 4M --template demo >/dev/null
  tail -c +$(((10 << 20) + 1)) "$dir/one.stream"
} | there sp-snap receive late >/dev/null 2>&1 || code=$?
[ "$code" -eq 3 ] || fail "a receiver whose volume was renamed ends with $code"
expect 5 there sp-volume rename aside other.receiving
token=$(there sp-volume show aside --json | jq -r 'first(.. | objects | .["sp-receive"] // empty)')
expect 5 there sp-volume update late.receiving --tag "sp-receive=$token"
SP_CONFIG=$dir/there/sp.toml io aside "write 0 4k"
for volume in aside late.receiving; do there sp-volume delete $volume $volume --now >/dev/null; done

# What was written, discarded, and grown.
io v "write -P 4 1M 64k" "discard 2M 3M" "write -z 50M 1M"
sp-volume resize v +8M >/dev/null
sp-snap create v@two --tag clone-template=demo >/dev/null
[ "$(sp-snap diff v@one v@two --format=tsv --no-header | head -n 2)" = "$(printf '1048576\t65536\tdata\n2097152\t3145728\tzero')" ] || fail "diff: $(sp-snap diff v@one v@two)"
sp-snap send v@two --from v@one | zstd -q >"$dir/two.zst"
[ "$(stat -c %s "$dir/two.zst")" -lt 100000 ] || fail "a small difference is large"
zstd -dc "$dir/two.zst" >"$dir/two.stream"
there sp-snap receive copy@two <"$dir/two.stream" >/dev/null
same v@two copy@two
there sp-snap show copy@two --json | jq -e '.[0].tags["clone-template"] == null' >/dev/null || fail "the copy names a template of the sender"
[ "$(there sp-snap diff copy@one copy@two --total --format=tsv --no-header | cut -f2)" = 65536 ] || fail "more than what has changed was written"

# Receivers that ended between two of their calls: the clone of the base had not got its size yet; the snapshot was taken, and its volume still there.
head -c 20000 "$dir/two.stream" >"$dir/begun"
expect 4 there sp-snap receive sized@two <"$dir/begun"
token=$(there sp-snap receive sized@two --token)
there sp-volume delete sized.two.receiving sized.two.receiving >/dev/null
for _ in size volume; do
  there sp-volume create sized.two.receiving --snapshot copy@one --tag "sp-receive=$token" >/dev/null
  there sp-snap receive sized@two <"$dir/two.stream" >/dev/null
  expect 3 there sp-volume show sized.two.receiving
done
[ "$(there sp-snap show sized@two --json | jq '.[0].size')" -eq $((104 << 20)) ] || fail "what was received has the size of its base"
same v@two sized@two
expect 1 there sp-snap receive sized@two <"$dir/two.stream"

# What was received is a base as well: here, and on its way back.
there sp-snap clone copy@two back >/dev/null
there sp-snap create back@three >/dev/null
there sp-snap send back@three --from copy@two | sp-snap receive v@three >/dev/null
same v@three back@three

# A pipe that breaks: the receiver says where to go on, and has nothing of that name yet.
expect 4 bash -c "set -o pipefail; sp-snap send v@two | head -c 9000000 | SP_CONFIG=$dir/there/sp.toml sp-snap receive late@two"
token=$(grep -o -- '--resume [^ ]*' "$dir/errors" | cut -d' ' -f2)
[ "$(there sp-snap receive late@two --token)" = "$token" ] || fail "the token is not what was said"
expect 3 there sp-snap show late@two
# Nobody else changes what has arrived.
for size in 4M 1G; do expect 5 there sp-volume resize late.two.receiving $size --yes; done
expect 5 there sp-volume freeze late.two.receiving
there sp-snap create late.two.receiving@look >/dev/null
expect 5 there sp-snap rollback late.two.receiving late.two.receiving@look --yes
there sp-snap delete late.two.receiving@look --yes >/dev/null
if there sp-bench late.two.receiving --reads 0 --ramp 0s --time 100ms --yes >"$dir/errors" 2>&1; then fail "an unfinished volume takes a write"; fi
grep -q "only its transfer" "$dir/errors" || fail "$(cat "$dir/errors")"
sp-snap send v@one >"$dir/other"
expect 5 there sp-snap receive late@two <"$dir/other"
sp-snap send --resume "$token" >"$dir/rest"
[ "$(stat -c %s "$dir/rest")" -lt 18000000 ] || fail "all of it was sent again"
there sp-snap receive late@two <"$dir/rest" >/dev/null
same v@two late@two
expect 5 there sp-snap receive later@two <"$dir/rest"

# A receiver that is killed in the middle: whatever it had noted is where the next one goes on.
mkfifo "$dir/pipe"
SP_CONFIG=$dir/there/sp.toml sp-snap receive killed@two <"$dir/pipe" 2>/dev/null &
receiver=$!
exec 9>"$dir/pipe"
head -c 9000000 "$dir/one.stream" >&9
until there sp-attach --list | grep -q killed.two.receiving; do kill -0 "$receiver"; sleep 0.05; done
kill -9 "$receiver"
exec 9>&-
wait "$receiver" 2>/dev/null || true
expect 5 there sp-snap receive killed@two <"$dir/two.stream"
sp-snap send --resume "$(there sp-snap receive killed@two --token)" | there sp-snap receive killed@two >/dev/null
same v@one killed@two

# One that is told to end twice at the same time, by a terminal that closes, was interrupted as well.
SP_CONFIG=$dir/there/sp.toml sp-snap receive twice@one <"$dir/pipe" 2>/dev/null &
receiver=$!
exec 9>"$dir/pipe"
head -c 9000000 "$dir/one.stream" >&9
kill -STOP "$receiver"
for signal in TERM HUP CONT; do kill -"$signal" "$receiver"; done
expect 130 wait "$receiver"
exec 9>&-
expect 3 there sp-snap show twice@one

# The wrong base, damage, a file that was cut.
there sp-snap delete copy@one copy@two killed@two --yes >/dev/null
expect 5 there sp-snap receive copy@two <"$dir/two.stream"
grep -q "v@one" "$dir/errors" || fail "the base is not named: $(cat "$dir/errors")"
cp "$dir/one.stream" "$dir/damaged"
printf '\x55' | dd of="$dir/damaged" bs=1 seek=5000000 conv=notrunc status=none
expect 9 sp-snap verify "$dir/damaged"
expect 9 there sp-snap receive bad@one <"$dir/damaged"
expect 3 there sp-snap show bad@one
head -c 5000000 "$dir/one.stream" >"$dir/cut"
expect 9 sp-snap verify "$dir/cut"
expect 2 sp-snap verify "$dir/two.zst"
sp-snap verify - <"$dir/pipe" >"$dir/verify.log" 2>&1 &
verifier=$!
exec 9>"$dir/pipe"
head -c 5000000 "$dir/one.stream" >&9
kill "$verifier"
expect 130 wait "$verifier"
exec 9>&-
expect 5 script -qec "sp-snap send v@one" /dev/null

# Raw images: as large as they are, but with holes; through pipes of unknown length. What an export left that was killed long ago goes with the next one; what
# somebody on another host may still write to stays.
touch -d '2 hours ago' "$dir"/v.raw.{sp-part,part}.2000000000
touch "$dir/v.raw.sp-part.2000000001"
sp-volume export v@two "$dir/v.raw"
[ "$(cd "$dir" && echo v.raw.sp-part.*)" = v.raw.sp-part.2000000001 ] || fail "the wrong remains of exports are left"
rm "$dir/v.raw.part.2000000000" || fail "a piece that the user has split off is gone"
for file in "$dir"/{v,one}.raw "$dir"/here/state[123]/state.db*; do
  [ "$(stat -c %a "$file")" = 600 ] || fail "others may read $file: mode $(stat -c %a "$file")"
done
chgrp 4242 "$dir/v.raw"
chmod 640 "$dir/v.raw"
sp-volume export v@two "$dir/v.raw" --overwrite
[ "$(stat -c '%g %a' "$dir/v.raw")" = "4242 640" ] || fail "the readers of a replaced image have lost it"
setfacl -m u:4243:rw "$dir/v.raw"
acl=$(getfacl -p "$dir/v.raw")
sp-volume export v@two "$dir/v.raw" --overwrite
[ "$(getfacl -p "$dir/v.raw")" = "$acl" ] || fail "a replaced image has lost its ACL"
mkdir -m 755 "$dir/backup"
setfacl -m d:u:4243:r "$dir/backup"
sp-volume export v@two "$dir/backup/v.raw"
grep -qx user:4243:r-- <(getfacl -pn "$dir/backup/v.raw") || fail "an image ignores the default ACL of its folder"
grep -qx other::--- <(getfacl -pn "$dir/backup/v.raw") || fail "everybody may read an image"
# A user who may not read the node key gets no warning, because the cluster key is enough.
chmod 0 "$dir/here/state1/keys/node.key"
setpriv --bounding-set=-all --inh-caps=-all sh -c 'sp-volume export v@two && sp-compare' >/dev/null 2>"$dir/errors"
chmod 640 "$dir/here/state1/keys/node.key"
! grep keys "$dir/errors" || fail "commands warn of node keys that they do not need"
[ "$(stat -c %s "$dir/v.raw")" -eq $((104 << 20)) ] || fail "the image has not the size of the volume"
[ "$(du -m "$dir/v.raw" | cut -f1)" -lt 25 ] || fail "the image has no holes"
expect 1 sp-volume export v@two "$dir/v.raw"
expect 1 sp-volume export v@two /dev/full --overwrite
expect 1 bash -c 'sp-snap diff v@two >/dev/full'
sp-volume export v@two | cmp - "$dir/v.raw"
printf x >"$dir/appended" # what is added to a file has no holes
sp-volume export v@two >>"$dir/appended"
cmp -i 1:0 "$dir/appended" "$dir/v.raw"
sp-volume import i1 "$dir/v.raw" --template demo >/dev/null
cat "$dir/v.raw" | sp-volume import i2 --template demo >/dev/null
for volume in i1 i2; do
  [ "$(sp-volume show "$volume" --json | jq '.[0].size // .size')" -eq $((104 << 20)) ] || fail "$volume has another size"
  sp-volume export "$volume" | cmp - "$dir/v.raw"
  [ "$(sp-snap diff v@two "$volume" 2>&1 | grep -c 'nothing in common')" -eq 1 ] || fail "what has no origin in common was compared"
done
# Longer than the volume that is made for a pipe at first.
truncate -s 1100M "$dir/big"
printf x >>"$dir/big"
cat "$dir/big" | sp-volume import big --raw --template demo >/dev/null
[ "$(sp-volume show big --json | jq '.[0].size // .size')" -eq $(((1100 << 20) + 4096)) ] || fail "big has another size"
truncate -s %4096 "$dir/big"
sp-volume export big | cmp - "$dir/big"
# Another volume gets the name of the one that is being filled.
{
  head -c 8M "$dir/v.raw"
  until sp-volume rename slow.importing aside >/dev/null 2>&1; do sleep 0.05; done
  sp-volume create slow.importing --size 4M --template demo >/dev/null
  tail -c +$(((8 << 20) + 1)) "$dir/v.raw"
} | sp-volume import slow --template demo >/dev/null
sp-volume export slow | cmp - "$dir/v.raw"
for volume in slow slow.importing; do sp-volume delete $volume $volume >/dev/null; done
expect 1 sp-volume import i1 "$dir/v.raw" --template demo
expect 2 sp-volume import empty --template demo </dev/null
[ -z "$(sp-volume list --format=tsv --no-header | grep importing)" ] || fail "an import left something behind"
# Single blocks of zeros within a write are stored; what they take is given back, and nothing else.
sp-volume create mixed --size 16M --template demo >/dev/null
for _ in $(seq 64); do head -c 4096 /dev/zero; head -c 12288 /dev/urandom; done >"$dir/mixed"
io mixed "write -s $dir/mixed 4M 1M"
sp-snap create mixed@before >/dev/null
sp-volume sparsify mixed | grep -q '256 KiB of zeros' || fail "not all zeros were found"
sp-snap create mixed@after >/dev/null
[ "$(sp-snap diff mixed@before mixed@after --format=tsv --no-header | awk -F'\t' '$2 == 4096 && $3 == "zero"' | wc -l)" -eq 64 ] ||
  fail "other blocks were given back: $(sp-snap diff mixed@before mixed@after)"
sp-volume export mixed "$dir/mixed.raw"
cmp -i 4194304:0 -n 1048576 "$dir/mixed.raw" "$dir/mixed"
echo "stream_test: ok"
