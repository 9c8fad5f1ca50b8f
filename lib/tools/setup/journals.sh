# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the parts of sp-setup share variables
# The journals of hard disks: a drive on flash is cut into one for each, and each disk takes its own
# once it is up.

# Runs on the server of a drive. For each partition, or for the undivided drive, it prints the disk
# whose journal that is, 0 for a spare, or "-".
journal_holders() { # path, id of the cluster
  local device count=0 part parts=("$1")
  device=$(readlink -f "$1")
  [ ! -b "$1" ] || count=$(cat "/sys/class/block/${device##*/}"/*/partition 2>/dev/null | wc -l)
  [ "$count" -ne 1 ] || return 0 # a drive is never cut into one part
  [[ $device != *[0-9] ]] || device+=p
  [ "$count" -eq 0 ] || mapfile -t parts < <(seq -f "$device%g" "$count")
  for part in "${parts[@]}"; do
    sp-disk-scan --journals --format=tsv --no-header "$part" 2>/dev/null |
      awk -F'\t' -v id="$2" '$3 == id { disk = $2 } END { print disk == "" ? "-" : disk }'
  done | paste -sd' '
}

print_journal_drive() { # server
  local drive holders
  { drive=$(call "$1" describe_drive "${journal_drive[$1]}") &&
    holders=$(call "$1" journal_holders "${journal_drive[$1]}" "$id"); } ||
    fail 7 "${address[$1]} does not answer"
  echo "journal ${drive%,*} $holders"
}

cut_journal_drive() { # node, drive, parts, options of sp-disk-init...
  local parts=()
  [ "$3" -eq 1 ] || parts=(--parts "$3")
  on "$1" sp-disk-init --cluster "$id" --as-journal "${parts[@]}" "${@:4}" "$2" >/dev/null
}

check_journals() { # node
  local drive parts code=0 said
  if read -r drive parts < <(planned "cut $1"); then
    cut_journal_drive "$1" "$drive" "$parts" --dry-run || code=$?
  elif read -r drive parts _ < <(planned "recut $1"); then
    said=$(cut_journal_drive "$1" "$drive" "$parts" --dry-run 2>&1) || code=$?
    # It has judged the size before it refuses to overwrite the journals.
    [ "$code" -ne 5 ] || code=0
    [ "$code" -eq 0 ] || echo "$said" >&2
  fi
  [ "$code" -ne 255 ] || fail 7 "${address[$1]} does not answer"
  [ "$code" -eq 0 ] ||
    fail "$code" "${name[$1]}: $drive cannot hold the journals, and nothing was changed." \
      "It must be empty or hold only journals. Several hard disks need a whole drive," \
      "with 32 MiB for each"
}

# Runs on the server of a drive. It fails while something has a partition open.
remove_partitions() { # path
  wipefs --all --quiet "$1" 2>&1 || return
  partx --delete "$1" 2>/dev/null || true # the kernel may have dropped them already
}

make_journals() { # node
  local drive parts owners disk
  if read -r drive parts < <(planned "cut $1"); then
    say "${name[$1]}: formats $drive for journals"
    cut_journal_drive "$1" "$drive" "$parts"
  elif read -r drive parts owners < <(planned "recut $1"); then
    say "${name[$1]}: cuts $drive into $parts journals. Its disks are slower until they have them"
    for disk in $owners; do sp-disk journal "$disk" none --timeout 5m >&2; done
    retry 30 call "$1" remove_partitions "$drive" || fail 5 "${name[$1]}: $said. Run this again"
    # A journal that had failed is not made a spare.
    cut_journal_drive "$1" "$drive" "$parts" --force-overwrite journal
  fi
}

attach_journals() { # node
  local pair
  for pair in $(planned "journal $1" | cut -d' ' -f2-); do
    sp-disk journal "${pair%%=*}" "${pair#*=}" --timeout 5m >&2
  done
}
