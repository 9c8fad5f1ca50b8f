#!/usr/bin/env bash
# iscsi_copy_test.sh: EXTENDED COPY between volumes of a cluster, from one that another sp-iscsi owns and from one that the same does; QEMU writes and compares them.
# No packaged client sends that command without a kernel, so this script is the initiator: digests off, all data immediate.
# shellcheck disable=SC1091,SC2034,SC2154 # what one_cluster.sh sets and reads
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
command -v qemu-io >/dev/null || fail "qemu-io is missing: run packaging/deps.sh"
host=iqn.2026-01.test:copier

cluster up --nodes 3 --disks 1 --size 256M --memory --targets >/dev/null
sp-target add-group disks --protocol iscsi >/dev/null
for node in 1 2; do sp-target add-portal disks "127.0.0.$node:$((port + 300))" --node "$node" --fixed >/dev/null; done
for volume in from to; do sp-volume create "$volume" --size 16M --template demo >/dev/null; done
sp-target export from to --group disks --all-hosts >/dev/null
of_export() { sp-target exports --json | jq -r --arg volume "$1" ".[] | select(.volume == \$volume).$2"; }
move() { # VOLUME NODE
  sp-target move "$1" --to "$2" >/dev/null
  wait_for "[ \"\$(of_export $1 node) \$(of_export $1 serving)\" = '$2 true' ]"
}
url_of() { echo "iscsi://127.0.0.$(of_export "$1" node):$((port + 300))/$(of_export "$1" name)/0"; }

hex() { od -An -v -tx1 | tr -d ' \n'; }
zeros() { printf "%0$((2 * $1))d" 0; }
take() { timeout 60 dd bs="$1" count=1 iflag=fullblock status=none <&7 | hex; }
exchange() { # FIRST-4-BYTES LAST-40-BYTES DATA, in hex: sets $header and $data to those of the answer
  local size=$((${#3} / 2)) padding=000000
  printf '%b' "$(printf '%s%08x%s%s%s' "$1" "$size" "$2" "$3" "${padding:0:$((-size & 3)) * 2}" | sed 's/ //g; s/../\\x&/g')" >&7
  header=$(take 48) data=''
  [ -n "$header" ] || fail "the target has closed the connection"
  size=$((16#${header:10:6}))
  [ "$size" -eq 0 ] || data=$(take $(((size + 3) / 4 * 4)))
}
scsi() { # CDB-OF-16-BYTES [DATA-OUT]: sets $data, and $outcome to the status or to the sense
  local out=${2:-} flags=c1 length=255
  [ -z "$out" ] || flags=a1 length=$((${#out} / 2))
  exchange "01${flags}0000" "$(zeros 8) $(printf '%08x %08x %08x' "$sequence" "$length" "$sequence") 00000000 $1" "$out"
  sequence=$((sequence + 1)) outcome=${header:6:2}
  [ "$outcome" != 02 ] || outcome=${data:8:2}/${data:28:2}/${data:30:2}
}
log_in() { # VOLUME: sets $designator
  exec 7<>"/dev/tcp/127.0.0.$(of_export "$1" node)/$((port + 300))"
  sequence=1
  exchange 43870000 "800000000001 0000 00000001 00000000 00000001 00000000 $(zeros 16)" "$(printf '%s\0' "InitiatorName=$host" "TargetName=$(of_export "$1" name)" | hex)"
  [ "${header:72:4}" = 0000 ] || fail "no login at $1: $header"
  scsi "0300000012$(zeros 11)" # takes the unit attention
  scsi "12018300ff$(zeros 11)"
  designator=${data:8:40}
}
copy() { # OUTCOME FROM-BLOCK TO-BLOCK COUNT
  local list
  list=$(printf '0018004000000000%08x00000000' 28; printf 'e4000000%s0000000000000200' "$source" "$destination"; printf '02000018000000010000%04x%016x%016x' "$4" "$2" "$3")
  for _ in 1 2; do # the attachment for an earlier copy may be going back just then
    scsi "83$(zeros 9)$(printf %08x $((${#list} / 2)))0000" "$list"
    [ "$outcome" = 0a/0d/02 ] || break
  done
  [ "$outcome" = "$1" ] || fail "a copy of $4 blocks from $2 to $3 ended with $outcome, not $1"
}
io() { # VOLUME COMMAND...
  local each commands=()
  for each in "${@:2}"; do commands+=(-c "$each"); done
  timeout 120 qemu-io -f raw "${commands[@]}" "$(url_of "$1")" >"$dir/qemu.log" 2>&1 || fail "qemu-io at $1"
}

move from 2
move to 1
io from 'write -P 1 0 3M' 'write -P 2 3M 2M'
log_in from
source=$designator
log_in to
destination=$designator
copy 00 1 3 $((6 * 2048))
io to 'read -P 0 0 1536' "read -P 1 1536 $((3 * 2 ** 20 - 512))" "read -P 2 $((3 * 2 ** 20 + 1024)) 2M" "read -P 0 $((5 * 2 ** 20 + 1024)) 2M"

# The copy has not taken the source from its owner, and the next one sees what was written there since.
io from 'write -P 3 0 8k'
copy 00 0 0 16
io to 'read -P 3 0 8k'

# The source comes to the service that still has it attached for reading.
move from 1
io from 'write -P 4 0 8k'
copy 00 0 0 16
io to 'read -P 4 0 8k'
move from 2
io from 'write -P 5 0 8k'
copy 00 0 0 16
io to 'read -P 5 0 8k'

# A command that is sent to the source's service, which does not serve the destination.
log_in from
io to 'write -P 7 8M 8M'
copy 00 2048 $((8 * 2048 + 1)) $((7 * 2048))
io to 'read -P 7 8M 512' "read -P 1 $((8 * 2 ** 20 + 512)) 2M" "read -P 2 $((10 * 2 ** 20 + 512)) 2M" \
  "read -P 0 $((12 * 2 ** 20 + 512)) 3M" "read -P 7 $((15 * 2 ** 20 + 512)) 512k"
log_in to

# A source that hosts may not use any more.
io from 'write -P 6 0 8k'
sp-target unexport from --all-hosts --force >/dev/null
copy 0a/0d/02 0 0 16
io to 'read -P 5 0 8k'
echo "$name: copies from another owner and from the same one arrive, at either end"
