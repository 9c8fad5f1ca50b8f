# shellcheck shell=bash
# feature_rows.sh, sourced by features.sh: prepares each row, has it measured, and clears up.
# A row has the volumes NAME-small and NAME-large.
# shellcheck disable=SC2034,SC2154 # what features.sh sets and uses

begin_cluster() { # name, MiB of a disk, options of local-cluster.sh up...
  use_cluster "$1"
  clusters+=" $1"
  cluster up --disks 1 --size "$2M" --devices "$folder/dev" --port-base $((port += 100)) "${@:3}"
  cluster stop all --only block # a turn starts the front end that it needs
  # The first write to a page of tmpfs costs more than all that a server does with it.
  local file
  for file in "$folder"/disks/*; do fallocate --length "$2M" "$file"; done
  quietly sp-placement add near 101 201 301
  quietly sp-template create near --place-all near
  healthy
}
healthy() { quietly sp-status --wait healthy --timeout 2m; }

write_data() { # name, size, options of sp-bench...
  write_ours "$1-$2" --from "${data_from[$2]}M" --range "${data[$2]}M" "${@:3}"
}
create() { # name, template, options of sp-volume create...
  local size
  for size in small large; do
    quietly sp-volume create "$1-$size" --size "${volume_size[$size]}M" --template "${@:2}"
    write_data "$1" $size --pattern sequential --block 1M --depth 8 --operations "${data[$size]}"
  done
}
# Overwrites one block in 64.
scatter() { # name
  local size
  for size in small large; do write_data "$1" $size --operations $((${data[$size]} * 4)); done
}
delete() { # name...
  local name size
  for name in "$@"; do
    for size in small large; do quietly sp-volume delete "$name-$size" --now --yes; done
  done
  sp-snap list --format=tsv --no-header | cut -f1 | xargs -r sp-snap delete --now --yes >>"$work/log"
}
plain_row() { # title, template, options of sp-volume create...
  create row "${@:2}"
  measure "$1" row
  delete row
}

# Writes scatter a volume. So the reads of all rows are compared with a volume that gets none.
prepare_base() {
  local kind
  for kind in ${KINDS:-read write}; do create "base-$kind" near; done
}

row_plain() { plain_row plain near; }
row_limits() { plain_row "limits that are not reached" near --iops 100000000 --bandwidth 1T; }

row_snapshots() {
  local number
  create row near
  for number in $(seq 10); do
    quietly sp-snap create "row-small@$number" "row-large@$number"
    scatter row
  done
  measure "ten snapshots" row
  delete row
}

row_clone() {
  local size
  create image near
  for size in small large; do
    quietly sp-snap create "image-$size@golden"
    quietly sp-snap clone "image-$size@golden" "row-$size"
  done
  scatter row
  measure clone row
  delete row image
}

row_move() {
  local size
  quietly sp-template create other --place-all near
  healthy
  create row near
  for size in small large; do
    quietly sp-volume move "row-$size" --template other --bandwidth "$((${data[$size]} * 2))K"
  done
  measure "during a move" row
  [ "$(sp-volume moving --format=tsv --no-header | wc -l)" -eq 2 ] ||
    refuse "a move has ended before its turns: give fewer TURNS"
  delete row
}

row_journals() {
  local node
  for node in 1 2 3; do
    quietly sp-disk-init --as-journal --size 65M "$work/journal$node"
    quietly sp-disk journal "${node}01" "$work/journal$node" --timeout 2m
  done
  plain_row journals near
  for node in 1 2 3; do quietly sp-disk journal "${node}01" none --timeout 2m; done
}

row_encrypted() {
  begin_cluster encrypted 384 --nodes 3 --encrypt
  create row near
  measure "encrypted disks" row encrypted
  use_cluster encrypted
  cluster down
  use_cluster sp
}

row_remote() {
  quietly sp-placement add far 201 301 401
  quietly sp-template create far --place-all far
  healthy
  plain_row "no local copy" far
}

# At either end of the data an object may have no neighbour, and stay in copies.
is_coded() { # template
  sp-template status --json | jq -e --arg name "$1" \
    '.[] | select(.name == $name).erasure | .coded > 0 and .plain <= 16 * 1048576 and .raw != null'
}
create_coded() { # template
  quietly sp-template create "$1" --place-all demo --erasure 2+2 --erasure-after 0 --erasure-rate 0
  healthy
  create row "$1"
  quietly sp-template update "$1" --erasure-rate 1G
  await is_coded "$1"
  quietly sp-template update "$1" --erasure-rate 0
}
row_coded() {
  create_coded coded
  measure "coded 2+2" row
  delete row
}

is_serving() { { sp-status --json || true; } | jq -e '.disks.up == 3 and .sets.waiting == 0'; }
# The plain volume must not lose a copy, so the disk is that of node 4.
without_disk() { # title
  cluster kill 4 --only serve
  await is_serving
  measure "$1" row
  delete row
  cluster start 4
  cluster stop 4 --only block
  healthy
}
row_lost() {
  quietly sp-placement add losing 101 201 401
  quietly sp-template create losing --place-all losing
  healthy
  create row losing
  without_disk "a lost disk"
}
row_degraded() {
  create_coded degraded
  without_disk "coded 2+2, a lost disk"
}

timed() { # name, command...
  local began=${EPOCHREALTIME/./}
  quietly "${@:2}"
  echo "$1 $((copied_mib * 1000000 / (${EPOCHREALTIME/./} - began)))"
}
row_copying() {
  local kind copied_mib=$((2 * data[large]))
  printf '[store:vault]\npath = %s\n' "$work/store" | sp-backup store set vault - >>"$work/log"
  printf '%s\n' '[volumecare]' 'mode = primary' 'remote = vault' '[policy:gold]' 'every = 1d' \
    'last = 9' '[template:*]' 'policy = gold' | sp-vcctl config set - >>"$work/log"
  for kind in ${KINDS:-read write}; do delete "base-$kind"; done
  head -c "${copied_mib}M" /dev/urandom >"$work/image"
  for _ in $(seq "$turns"); do
    timed cp cp "$work/image" "$work/copy"
    timed import sp-volume import row "$work/image" --template near --raw
    rm "$work/copy"
    timed export sp-volume export row "$work/copy"
    cmp "$work/image" "$work/copy" >>"$work/log"
    rm "$work/copy"
    quietly sp-vcctl take row
    timed backup sp-backup run vault row
    timed restore sp-backup fetch vault row --full
    quietly sp-backup delete vault row all --yes
    quietly sp-volume delete row --now --yes
    delete
  done >"$work/copies"
  sort -k2n "$work/copies" | awk -v middle=$(((turns + 1) / 2)) -v mib="$copied_mib" '
    ++seen[$1] == middle { rate[$1] = $2 }
    END {
      print "\n| " mib " MiB that do not compress | MiB/s | of cp |\n|---|---|---|"
      count = split("cp import export backup restore", names)
      for (i = 1; i <= count; ++i)
        printf "| %s | %d | %.2f |\n", names[i], rate[names[i]], rate[names[i]] / rate["cp"]
    }' >"$work/copying"
}
