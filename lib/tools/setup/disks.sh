# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the parts of sp-setup share variables
# Finds, checks and formats the drives of the plan.
encryption=() # options of sp-disk-init
in_service=() # by the number of a disk

# Runs on the server of a drive. Prints "PATH,PARTS": a path that is the same after a reboot, and
# how many disks the drive becomes.
describe_drive() { # path
  local LC_ALL=C path=$1 parts=1 link sys namespace
  sys=/sys/class/block/$(basename "$(readlink -f "$1")")
  namespace=$(cat "$sys/nsid" "$sys/../nsid" 2>/dev/null | head -n 1 || true)
  if [ -b "$1" ] && [ ! -L "$1" ]; then
    for link in /dev/disk/by-id/*; do
      # A name of LVM's goes with the content of the drive.
      [[ $link -ef $1 && $link =~ ^[A-Za-z0-9_./:@+=#-]+$ && $link != */lvm-pv-uuid-* ]] || continue
      # All namespaces of a drive share this one, and it may lead to any of them.
      [[ -z $namespace || ! -e ${link%-part[0-9]*}_$namespace ]] || continue
      path=$link
      break
    done
  fi
  # Only where the names of partitions can be told beforehand, and the kernel makes some. 8 TiB are
  # 2^34 sectors.
  if [[ -b $1 && (! -L $path || $path == /dev/disk/by-id/* || $path == /dev/disk/by-path/*) &&
    -e $sys/ext_range && $(<"$sys/ext_range") -gt 1 ]]; then
    parts=$((($(<"$sys/size") - 1) / (1 << 34) + 1))
  fi
  echo "$path,$parts"
}

# Runs on the server of a drive. Prints nvme:SERIAL[:NAMESPACE][/PARTITION], or nothing for what has
# no such name.
direct_name() { # path
  local LC_ALL=C sys serial suffix=''
  [ -b "$1" ] || return 0
  sys=$(readlink -f "/sys/class/block/$(basename "$(readlink -f "$1")")")
  [ ! -e "$sys/partition" ] || suffix=/$(<"$sys/partition") sys=${sys%/*}
  [ -e "$sys/nsid" ] && read -r serial <"$sys/device/serial" &&
    [[ $serial =~ ^[A-Za-z0-9_.+=#-]{1,20}$ ]] || return 0
  [ "$(<"$sys/nsid")" = 1 ] || suffix=:$(<"$sys/nsid")$suffix
  echo "nvme:$serial$suffix"
}

# Runs on the server of a drive. Like sp-serve, it judges a file by the device below it.
medium_of() { # path
  local device sys
  if [ -b "$1" ]; then
    device=$(mountpoint -x "$1")
  else
    device=$(findmnt -rno MAJ:MIN -T "$1" | tail -n 1)
  fi
  sys=/sys/dev/block/$device
  [ ! -e "$sys/partition" ] || sys+=/..
  if grep -qsx 1 "$sys/queue/rotational"; then
    echo hdd
  elif [[ -b $1 && -e $sys/nsid ]]; then
    echo nvme
  else
    echo ssd
  fi
}

# Runs on the server of a drive. Prints the same for all its partitions and namespaces.
whole_of() { # path
  local sys
  [ -b "$1" ] || return 0
  sys=/sys/dev/block/$(mountpoint -x "$1")
  [ ! -e "$sys/partition" ] || sys+=/..
  [ ! -e "$sys/device" ] || sys+=/device
  readlink -f "$sys" | tr -d ' #'
}

# Prints nothing for a drive that cannot be formatted, for example because it is a disk already.
print_capacity() { # server, path, parts
  local parts=()
  [ "$3" -eq 1 ] || parts=(--parts "$3")
  rows on "$1" sp-disk-init --cluster "$id" --id 1 --dry-run "${parts[@]}" "$2" 2>/dev/null |
    awk -F'\t' '{ bytes += $5 } END { if (NR) printf "capacity %.0f\n", bytes }' || true
}

print_drive() { # server, its number in sp.toml or 0, path
  local noted drive paths named medium=nvme whole
  noted=$(listed "drive $2" 2>/dev/null | awk -v path="$3" '$1 == path { print $2 }') || true
  noted=${noted##*$'\n'}
  paths=$(listed "disk $2" 2>/dev/null) || true
  # When this runs a second time, a direct drive has no path any more, and after a reboot a path may
  # lead to another drive. So a comment in sp.toml keeps what each one has meant. For --add, an
  # existing path means the drive that it leads to today.
  if [[ -n $noted && (-n $direct || $noted != nvme:*) ]] &&
    { [ "$job" = create ] || ! has "$1" "$3"; }; then
    drive=$noted
  elif grep -qxF -- "$3" <<<"$paths"; then
    drive=$3,1
  else
    drive=$(call "$1" describe_drive "$3") || fail 7 "${address[$1]} does not answer"
    if [ -n "$direct" ]; then
      named=$(call "$1" direct_name "$3") || fail 7 "${address[$1]} does not answer"
      if [ -n "$named" ]; then
        drive=$named,${drive#*,}
      else
        say "${name[$1]}: $3 is no NVMe drive with a plain serial number," \
          "and stays with the kernel"
      fi
    fi
  fi
  if [[ $drive == nvme:* ]]; then
    whole=${drive#nvme:} whole=${whole%%[:/,]*}
  else
    medium=$(call "$1" medium_of "${drive%,*}")
    whole=$(call "$1" whole_of "${drive%,*}")
  fi
  echo "drive $3 ${drive/,/ } $medium $whole"
  [ "$job" != replace-disk ] || print_capacity "$1" "${drive%,*}" "${drive#*,}"
}

disk_numbers() { # node
  planned "drive $1" | awk '{ for (part = 5; part <= NF; part++) print $3 + part - 5 }'
  planned "keep $1" | cut -d' ' -f1
}

# Calls FUNCTION NODE ID PATH for each disk that is not formatted yet, with --parts N for a drive
# that is still to be split.
each_new_disk() { # function, node
  local disk drive path paths
  while read -r _ _ disk drive paths; do
    if [[ $paths == *' '* ]] && ! is_made "$2" "$disk" "${paths%% *}"; then
      "$1" "$2" "$disk" "$drive" --parts "$(wc -w <<<"$paths")"
      continue
    fi
    for path in $paths; do
      is_made "$2" "$disk" "$path" || "$1" "$2" "$disk" "$path"
      disk=$((disk + 1))
    done
  done < <(planned "drive $2")
}

is_made() { # node, id, path
  [ -n "${in_service[$2]:-}" ] ||
    rows on "$1" sp-disk-scan "$3" 2>/dev/null |
    awk -F'\t' -v disk="$2" -v id="$id" '$2 == disk && $3 == id { ours = 1 } END { exit !ours }'
}

list_disk() { echo "$*"; }
make_disk() { # "NODE ID PATH [--parts N]"
  local node disk path parts options=("${encryption[@]}")
  read -r node disk path parts <<<"$1"
  say "${name[node]}: formats $path as disk $disk"
  # Zeros take hours on a large drive. A file needs them, also behind a loop device, and they hide
  # what a drive held before it is encrypted.
  [ -n "$encrypt" ] ||
    on "$node" sh -c 'test -f "$1" || losetup "$1" >/dev/null 2>&1' sh "$path" ||
    options+=(--sparse)
  # shellcheck disable=SC2086 # two words, or none
  on "$node" env SP_PROGRESS=lines sp-disk-init --id "$disk" "${options[@]}" "$path" $parts 2>&1 \
    >/dev/null | sed -u "s/^/  ${name[node]}: /; s/ (--sparse omits this)//" >&2
}

# Two computers that share a drive have both formatted it.
refuse_overwritten() { # node, id, path
  fail 5 "${name[$1]}: $3 is not disk $2 after its formatting. Does another computer use it too?"
}

# All drives at once, or in turns of eight, because sshd allows ten sessions on a connection.
make_all_disks() { # nodes...
  local node turn list
  for node; do
    [ -z "$encrypt" ] || ! has_disks "$node" || on "$node" sp-encrypt new-secret >&2
    each_new_disk list_disk "$node" | awk '{ print int((NR - 1) / 8), $0 }'
  done >"$stage/new-disks"
  for turn in $(cut -d' ' -f1 "$stage/new-disks" | sort -nu | xargs); do
    mapfile -t list < <(sed -n "s/^$turn //p" "$stage/new-disks")
    for_all make_disk "${list[@]}"
  done
  for node; do
    has_disks "$node" || continue
    make_journals "$node"
    on "$node" sh -c 'udevadm settle 2>/dev/null || true' # for the names of new partitions
    each_new_disk refuse_overwritten "$node"
  done
}

disks_up() { rows sp-disk list --timeout 5s | awk -F'\t' '$3 == -1 { print $1 }'; }
has_all_disks() { # node
  local missing
  missing=$(disk_numbers "$1" | { grep -vxFf <(disks_up) || true; } | xargs)
  echo "${name[$1]}: these disks are not up: $missing"
  [ -z "$missing" ]
}

await_disks() { # node, seconds
  retry "$2" has_all_disks "$1" ||
    fail 6 "$said. See journalctl -u 'sp-*' on the servers, and their firewalls;" \
      "then run this again"
}

fill_groups() {
  local group disks present disk new
  while read -r group disks; do
    present=,$(cell "$group" 2 sp-placement list), new=()
    for disk in $disks; do [[ $present == *,$disk,* ]] || new+=("$disk"); done
    [ "${#new[@]}" -eq 0 ] || sp-placement add "$group" "${new[@]}" >&2
  done < <(planned group)
}
