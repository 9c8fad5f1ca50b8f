#!/bin/bash
# sp: lists the commands by task, runs one of them, or opens a manual page. sp(8)
set -euo pipefail
shopt -s nullglob

here=$(dirname "$0")
# In a build tree this is a link to the source, where the pages and the other scripts are.
real=$(dirname "$(readlink -f "$0")")

# A line that begins with two spaces names a command.
commands_by_task() {
  cat <<'END'
First steps:
  demo        Run a temporary cluster on this computer, and survive failures.
  find        Find the command for a task, also by the words of Ceph, ZFS or LVM.

Volumes and snapshots:
  volume      List, create, resize, move, import, export and delete volumes.
  snap        Create, list, roll back, send and receive snapshots.
  template    Define how volumes are stored: copies, erasure coding, limits.
  attach      Attach volumes to a node as block devices, or detach them.
  host        Add and remove hosts that use volumes and are no nodes.
  target      Export volumes over NVMe/TCP or iSCSI.
  share       Share volumes as file systems over NFS.

Health and monitoring:
  status      Show the health of the cluster.
  top         Show the busiest volumes, disks, servers or nodes.
  check       Check the health of the cluster for Icinga or cron.
  watch       Turn metrics and alarms on or off on this node.
  usage       Report the space and the operations of a day or a month.
  bench       Measure the speed of a volume.

Nodes and disks:
  setup       Create, change, upgrade and shut down a cluster.
  node        List, add and remove nodes, and plan their maintenance.
  system      Join several clusters into one system with one management.
  disk        List, drain, eject and forget the disks of the cluster.
  disk-init   Format a device or a file as a disk of the cluster.
  drive       Show the drives of this node and their health.
  placement   Manage placement groups, which are named sets of disks.
  plan        Calculate usable space, survived failures and rebuild times.
  balance     Move data from the fullest disks to the emptiest disks.
  scrub       Verify the data on disks, and repair damage.
  compare     Verify that all copies of the data are equal.
  kv          Read and write the key-value store of the cluster.

Security:
  security    Show what the cluster leaves open, and harden it.
  token       Manage the tokens of the control API.
  tenant      Manage tenants and their quotas.
  audit       Show who has changed what.
  cert        Show the TLS certificates, and export what clients need.
  encrypt     Encrypt the disks, and manage their keys.
  confine     Let a libvirt domain use its sockets under AppArmor or SELinux.

Backup and disaster recovery:
  vcctl       Create recovery points of virtual machines by policy.
  backup      Back up recovery points to S3, SFTP or a directory.
  replicate   Send recovery points and backups to other sites.
  dr          Plan, test and run a failover to another site.

Rescue, when servers are stopped:
  disk-scan   Identify disks, and print the configuration that they had.
  disk-check  Verify one disk.
  disk-read   Read volumes and snapshots directly from disks.
  state       Save, restore or rebuild the state of the cluster.

Services, which systemd starts:
  beacon      Keep the membership and the state of the cluster.
  serve       Store the data on the disks of this node.
  block       Provide the block devices of this node.
  mgmt        Serve the control API and the web page.
  api-proxy   Pass the plain HTTP of drivers on to the control API by TLS.
  nvmf        Serve exported volumes over NVMe/TCP.
  iscsi       Serve exported volumes over iSCSI.
  nfs         Serve shares over NFS.
  csi         Provide volumes to Kubernetes (package sp-csi).
  grant       Give the other services their files and drives.
  stat        Collect the metrics of this node.

For scripts and developers:
  setup-plan  Print the decisions of sp-setup.
  sim         Simulate clusters under faults.
END
}

usage() {
  cat <<END
Usage: sp COMMAND [ARGUMENT...]
       sp help [COMMAND | TOPIC | CODE]

Start with 'sp help guide'. It leads from the installation to a restore.

$(commands_by_task)

Options:
  -h,--help                   Print this help and exit.
  --commands                  Print the names of the commands, one on each line.
  --topics                    Print the names that 'sp help' takes, one on each line.
  --version                   Print the version and exit.

'sp volume list' runs 'sp-volume list'. 'sp help volume' opens its manual page.
For a code that sp-status prints, such as DISK-DOWN, 'sp help DISK-DOWN' says what to do.
END
}

fail() {
  echo "sp: ${*:2}" >&2
  exit "$1"
}

commands() { commands_by_task | sed -nE 's/^  ([a-z-]+) .*/\1/p'; }

# One line for each manual page: its topic, a space, its path.
pages() {
  local path name
  for path in "$real"/../man/{sp,storpool}*.[1578] \
    "$real"/../share/man/man[1578]/{sp[-.],storpool}*; do
    name=${path##*/}
    name=${name%.gz}
    case $name in
      sp.7) name=overview ;;
      sp-*) name=${name#sp-} name=${name%.*} ;;
      *) name=${name%.*} ;;
    esac
    echo "$name $path"
  done
}

page_of() { # topic
  pages | topic=$1 awk '$1 == ENVIRON["topic"] && !found++ { sub(/^[^ ]+ /, ""); print }'
}

recovery_source() {
  local path
  path=$(page_of recovery)
  [ -z "$path" ] || gzip -dcf "$path"
}

# The codes of the findings of sp-status.
codes() { recovery_source | LC_ALL=C sed -nE 's/^\.Ss ([A-Z-]+)$/\1/p'; }

topics() {
  {
    printf '%s\n' guide hardware
    pages | cut -d' ' -f1
  } | sort -u
  codes
}

# did_you_mean WORD: the nearest of the words on standard input, by the rules of
# lib/tools/cli/nearest_word.cc.
did_you_mean() {
  wrong=$1 awk '
    function least(x, y) { return x < y ? x : y }
    function slips(a, b,    i, j, d) {
      for (i = 0; i <= length(a); i++) d[i, 0] = i
      for (j = 0; j <= length(b); j++) d[0, j] = j
      for (i = 1; i <= length(a); i++)
        for (j = 1; j <= length(b); j++) {
          d[i, j] = least(least(d[i - 1, j], d[i, j - 1]) + 1,
            d[i - 1, j - 1] + (substr(a, i, 1) != substr(b, j, 1)))
          if (i > 1 && j > 1 && substr(a, i - 1, 2) == substr(b, j, 1) substr(b, j - 1, 1))
            d[i, j] = least(d[i, j], d[i - 2, j - 2] + 1)
        }
      return d[length(a), length(b)]
    }
    BEGIN { wrong = substr(ENVIRON["wrong"], 1, 64); fewest = 64 }
    {
      count = slips(wrong, $0)
      if (count < fewest && (count <= 1 || count <= length($0) / 3)) {
        nearest = $0
        fewest = count
      }
      if (length(wrong) > 1 &&
          (index($0, wrong) == 1 || (length($0) > 3 && index(wrong, $0) == 1))) {
        alike = $0
        alikes++
      }
    }
    END {
      if (nearest == "" && alikes == 1) nearest = alike
      if (nearest != "") printf " (did you mean \047%s\047?)", nearest
    }'
}

is_command() { [[ $1 =~ ^[a-z-]+$ ]] && grep -qxF -- "$1" <<<"$(commands)"; }

# A slip of the finger comes first, unless the word has a meaning of its own.
refuse_command() { # name, arguments
  local hint tasks
  hint=$({
    commands
    echo help
  } | did_you_mean "$1")
  if tasks=$(run_command find -- "$1" 2>/dev/null) || [ -z "$hint" ]; then
    tasks=$(run_command find -- "$@" 2>/dev/null | sed -n '1,12s/^/  /p') || true
  fi
  if [[ $hint =~ \'(.*)\' && $tasks == "  sp-${BASH_REMATCH[1]} "* ]]; then
    hint+=$'\n'$tasks
  elif [ -n "$tasks" ]; then
    hint=$'. Did you mean:\n'$tasks
  fi
  fail 2 "unknown command '$1'$hint"$'\n'"Try: sp --help"
}

run_command() { # name, arguments
  local name=$1 program
  is_command "$name" || refuse_command "$@"
  shift
  for program in "$here/sp-$name" "$real/sp-$name" "$real/sp-$name.sh" "$(command -v "sp-$name" ||
    true)"; do
    if [ -x "$program" ]; then exec "$program" "$@"; fi
  done
  fail 3 "sp-$name is not installed: it is neither in $here nor in PATH"
}

open_document() { # name
  local path=$real/../docs/$1.md
  [ -e "$path" ] || path=$real/../share/sp/$1.md
  [ -e "$path" ] || fail 3 "$path is missing: install the package sp again"
  if [ -t 1 ] && [ -n "${PAGER:-$(command -v less)}" ]; then
    exec sh -c "${PAGER:-less}" <"$path"
  fi
  exec cat "$path"
}

# The section of sp-recovery(7) for this code, as a page of its own.
section_source() { # code
  recovery_source | awk -v code="$1" '
    /^\.S[hs] / { is_inside = ($0 == ".Ss " code) }
    is_inside { sub(/^\.Ss/, ".Sh") }
    is_inside || /^\.(Dd|Dt|Os)/
    END {
      print ".Sh SEE ALSO\n.Ic sp help recovery"
      print "opens all sections, and lists the actions that can destroy data."
    }'
}

# Returns only if no program can show the page. Without a path, the page is on standard input.
show_page() { # [path]
  if command -v man >/dev/null; then exec man -l "${1:--}"; fi
  if command -v mandoc >/dev/null; then exec mandoc -a "$@"; fi
}

open_page() { # topic
  local topic=${1#sp-} path
  case $topic in guide | hardware) open_document "$topic" ;; esac
  path=$(page_of "$topic")
  if [ -n "$path" ]; then
    show_page "$path"
  elif grep -qxF -- "${topic^^}" <<<"$(codes)"; then
    path=$(page_of recovery)
    show_page < <(section_source "${topic^^}")
  fi
  # Small systems have no manual pages, or no program to show them.
  if is_command "$topic"; then run_command "$topic" --help; fi
  [ -z "$path" ] || fail 1 "cannot show $path: install the package man-db"
  fail 2 "there is no manual page about '$topic'$(topics |
    did_you_mean "$topic")"$'\n'"Try: sp --topics"
}

case ${1---help} in
  -h | --help) usage ;;
  --version)
    build=''
    if [ -t 1 ] && [ -r "$here/../share/sp/build" ]; then
      build=" (build $(<"$here/../share/sp/build"))"
    fi
    run_command status --version | sed "s/^sp-status/sp/; s/\$/$build/"
    ;;
  --commands) commands ;;
  --topics) topics ;;
  -*)
    hint=$(printf '%s\n' --help --version --commands --topics | did_you_mean "$1")
    # Such as the -s of Ceph.
    if [ -z "$hint" ] && tasks=$(run_command find -- ceph "$1" 2>/dev/null | sed 's/^/  /'); then
      fail 2 "unknown option '$1'. Did you mean:"$'\n'"$tasks"$'\n'"Try: sp --help"
    fi
    fail 2 "unknown option '$1'$hint:" \
      "the options of a command come after its name"$'\n'"Try: sp --help"
    ;;
  help) if [ $# -eq 1 ] || [[ $2 == -h || $2 == --help ]]; then
    usage
  else open_page "$2"; fi ;;
  *) run_command "$@" ;;
esac
