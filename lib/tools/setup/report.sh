# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the parts of sp-setup share variables
# sp-setup --report: the output of a fixed list of commands. It copies no file of /etc/sp or of the
# state.
cluster_items=(
  'status sp-status --timeout 5s'
  'status.json sp-status --json --timeout 5s'
  'requests sp-status --requests --timeout 5s'
  'nodes sp-node list --timeout 5s'
  'networks sp-node networks --timeout 5s'
  'jobs sp-node jobs --timeout 5s'
  'hosts sp-host list --timeout 5s'
  'disks sp-disk list --timeout 5s'
  'healing sp-disk healing --timeout 5s'
  'groups sp-placement list --timeout 5s'
  'templates sp-template status --timeout 5s'
  'security sp-security --timeout 5s'
)
packages_query='dpkg-query -W sp "sp-*" || rpm -qa sp "sp-*" || true'
journal_of_a_day='journalctl --no-pager --utc -o short-iso-precise --since -24h'
computer_items=(
  "versions uname -a; sp-status --version; cat /etc/os-release /usr/share/sp/build; $packages_query"
  # Without the comments of the file, which an error could quote.
  'configuration sp-status --show-config 2>/dev/null'
  'units systemctl list-units --all --no-pager "sp-*"'
  'resources nproc; cat /proc/loadavg /proc/meminfo; df -h /var/lib/sp'
  'drives [ -e /var/lib/sp/host ] || sp-drive list'
  'devices lsblk -o NAME,SIZE,TYPE,ROTA,MODEL,MOUNTPOINT'
  'networks ip -s addr; ip route; ip -6 route'
  "journal $journal_of_a_day -u \"sp-*\" | tail -n 200000"
  "kernel $journal_of_a_day _TRANSPORT=kernel | tail -n 20000"
  'upgrade [ ! -e /var/cache/sp-setup/log ] || cat /var/cache/sp-setup/log'
)

# Runs on each computer. The services log no secrets, but hooks and other projects' programs share
# their journal.
run_without_secrets() { # folder of sp.toml, command
  set -o pipefail
  # This decodes nothing, because a file that is no text must not let its secret through.
  lines_of() { # files
    LC_ALL=C sed -sE 's/\x00//g; 1s/^[^[:print:]]+//; s/\r/\n/g; $G' "$@" 2>/dev/null
  }
  # All that could be a secret, also in a file that sp refuses, and with any installed release.
  known_secrets() {
    local -x LC_ALL=C
    lines_of "$1"/{key,token*,disk-secret*,*.password}
    lines_of "$1"/token* | grep -aoiP '(token"?\s*[=:]|Storpool v1:)\K.*'
    lines_of "$1"/{rclone.conf,environment} |
      grep -aiE '^[[:space:]]*\w*(pass|secret|key|token|sas_url)\w*[[:space:]]*=' |
      grep -aviE '^[^=]*_file[[:space:]]*=' | cut -d= -f2-
  }
  timeout -k 5 60 bash --norc -o pipefail -c "$2" 2>&1 | LC_ALL=C awk '
    !is_output {
      gsub(/^["\047`]+|["\047`][,}]*$/, "", $1)
      if (length($1) >= 8) secrets[$1]
      next
    }
    { for (secret in secrets) {
        for (rest = ""; (at = index($0, secret)) > 0; $0 = substr($0, at + length(secret)))
          rest = rest substr($0, 1, at - 1) "[removed]"
        $0 = rest $0
      }
      print }' <(known_secrets "$1") is_output=1 - |
    LC_ALL=C sed -E 's/sp_[A-Za-z0-9_-]*[A-Za-z0-9]{24}[A-Za-z0-9_-]*/[removed]/g
      s/(Storpool v1:|Bearer |DHHC-1:)[^ "]+/\1[removed]/g
      s#://[^/ "]*@#://#g
      s#(https?://[^/ "]+/)[^ "]+#\1[removed]#g'
}

note_missing() {
  say "missing: $1"
  echo "$1" >>"$stage/sp-report/MISSING"
}

collect() { # computer, folder, items...
  local item code
  [ -n "$dry_run" ] || mkdir -p "$stage/sp-report/$2"
  for item in "${@:3}"; do
    if [ -n "$dry_run" ]; then
      echo "$2/${item%% *}: ${item#* }"
      continue
    fi
    code=0
    call "$1" run_without_secrets /etc/sp "${item#* }" >"$stage/sp-report/$2/${item%% *}" || code=$?
    # The exit code of sp-status is the health.
    [[ $code == 0 || ($item == status* && $code == [14]) ]] ||
      note_missing "$2/${item%% *} (exit code $code)"
    [ "$code" -ne 255 ] || {
      note_missing "the rest of $2, which does not answer"
      return
    }
  done
}

# Without a quorum, sp.toml still names the nodes.
reported_computers() {
  sp-setup-plan order --timeout 5s | cut -d' ' -f3,4 && return
  note_missing "the list of hosts"
  listed node | cut -d' ' -f2,3 || note_missing "the list of nodes"
}

job_report() {
  local computer list called at
  [ "${#words[@]}" -eq 0 ] ||
    fail 2 "--report takes one file, as in: sp-setup --report report.tar.gz"
  [[ ! -e $report && ! -L $report ]] || fail 5 "$report exists: remove it, or choose another name"
  [ -d "$(dirname -- "$report")" ] || fail 3 "the directory of $report does not exist"
  open_session
  mkdir "$stage/sp-report"
  own=0 address=(here) name=("$(uname -n)")
  list=$(reported_computers)
  while read -r called at; do
    [ -z "$at" ] || is_local "$at" || nodes+=("${#name[@]}") name+=("$called") address+=("$at")
  done <<<"$list"
  collect 0 cluster "${cluster_items[@]}"
  for computer in 0 "${nodes[@]}"; do
    ! is_skipped "$computer" || continue
    find_host_key "$computer"
    say "reads ${name[computer]}"
    collect "$computer" "computers/${name[computer]//\//_}" "${computer_items[@]}"
  done
  [ -z "$dry_run" ] || return 0
  (umask 077 && tar -C "$stage" -czf "$stage/archive" sp-report)
  mv -- "$stage/archive" "$report"
  say "wrote $report. It has names and addresses of computers and volumes:" \
    "read it before you publish it"
}
