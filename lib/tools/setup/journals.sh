# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the parts of sp-setup share variables
# The journals of hard disks: a drive on flash is cut into one for each, and each disk takes its own
# once it is up.

print_journal_drive() { # server
  local drive
  drive=$(call "$1" describe_drive "${journal_drive[$1]}") ||
    fail 7 "${address[$1]} does not answer"
  echo "journal ${drive%,*}"
}

# Calls FUNCTION NODE DRIVE [--parts N], unless the first disk has taken its journal there.
if_journals_are_new() { # function, node
  local drive first others said parts=()
  read -r drive first others < <(planned "journal $2") || return 0
  ! rows sp-disk list --timeout 5s 2>/dev/null |
    awk -F'\t' -v pair="$first" '$1 "=" $NF == pair { found = 1 } END { exit !found }' || return 0
  said=$(on "$2" sp-disk-init --cluster "$id" --as-journal --dry-run "${first#*=}" 2>&1) || true
  [[ $said != *"the journal of disk ${first%%=*} of cluster $id"* ]] || return 0
  [ -z "$others" ] || parts=(--parts "$(wc -w <<<"$first $others")")
  "$1" "$2" "$drive" "${parts[@]}"
}

check_journal_drive() {
  local code=0
  on "$1" sp-disk-init --cluster "$id" --as-journal --dry-run "${@:2}" >/dev/null || code=$?
  [ "$code" -ne 255 ] || fail 7 "${address[$1]} does not answer"
  [ "$code" -eq 0 ] ||
    fail "$code" "${name[$1]}: $2 cannot hold the journals, and nothing was changed." \
      "It must be empty, and a whole drive if there are several hard disks"
}

format_journal_drive() {
  say "${name[$1]}: formats $2 for journals"
  on "$1" sp-disk-init --as-journal "${@:2}" >/dev/null
}

check_journals() { if_journals_are_new check_journal_drive "$1"; }
make_journals() { if_journals_are_new format_journal_drive "$1"; }

attach_journals() { # node
  local pair
  for pair in $(planned "journal $1" | cut -d' ' -f2-); do
    sp-disk journal "${pair%%=*}" "${pair#*=}" --timeout 5m >&2
  done
}
