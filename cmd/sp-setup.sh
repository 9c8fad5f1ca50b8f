#!/bin/bash
# sp-setup: creates, changes, upgrades and shuts down a cluster, over ssh and with the other commands. sp-setup(8)
# This file reads the command line. lib/tools/setup has one file for each job, and the decisions of sp-setup-plan.
# Each job checks all computers before it changes one, and a second run continues where the first one stopped.
# shellcheck disable=SC2034 # the jobs read the options
set -euo pipefail
export PATH=$PATH:/usr/sbin:/sbin
unset SP_CONFIG SP_NODE

usage() {
  cat <<'END'
Create, change, upgrade and shut down a cluster. Run this command as root on one of its servers.
Usage: sp-setup [OPTIONS] CLUSTER ADDRESS[+ADDRESS...][,DISK...][,journal=DRIVE]...
       sp-setup [OPTIONS] --add ADDRESS[+ADDRESS...][,DISK...][,journal=DRIVE]...
       sp-setup [OPTIONS] --add --witness ADDRESS
       sp-setup [OPTIONS] --add-host ADDRESS...
       sp-setup [OPTIONS] --rejoin ADDRESS[,DISK...][,journal=DRIVE]
       sp-setup [OPTIONS] --replace-disk NUMBER... DRIVE...
       sp-setup [OPTIONS] --remove-disk NUMBER... --yes
       sp-setup [OPTIONS] --remove NAME... --yes
       sp-setup [OPTIONS] --servers NODE COUNT
       sp-setup [OPTIONS] --prove [FILE]
       sp-setup [OPTIONS] --shutdown --yes
       sp-setup [OPTIONS] --harden --yes
       sp-setup [OPTIONS] --upgrade PACKAGE... | --restart | --report FILE

Options:
  -h,--help                   Print this help and exit.
  --add                       Add nodes, or drives of a node.
  --add-host                  Add hypervisors that only use volumes.
  --allow-pause               Restart a node even if volumes must wait for it.
  --dead                      With --remove: the computers will never run again.
  --direct                    Access NVMe drives directly, without the kernel driver. See sp-direct(7).
  --drivers                   With --add-host: also prepare the hosts for a cloud driver.
  --dry-run                   Check all computers, print the plan, and change nothing.
  --encrypt                   Encrypt the disks of a new cluster. Needs --recovery-key.
  --fault-set NAME            The rack of the servers that follow. As the last option: of all servers.
  --force                     With --shutdown or --harden: go on although some clients will suffer.
  --group GROUP               The placement group of the new disks. May be repeated.
  --harden                    End the shared key, the shared token and plain HTTP in a running cluster.
  --hardened                  Not needed: each new cluster is hardened.
  --json                      Print the final status of the cluster as JSON.
  --prove                     Test the drives and links, and stop each node under load. FILE gets the report.
  --recovery-key FILE         The recovery key, from 'sp-encrypt new-recovery-key'.
  --rejoin                    Bring back a node or host that was installed again.
  --remove                    Take nodes or hosts out of the cluster permanently.
  --remove-disk               Empty these disks, and take them out of the cluster.
  --replace-disk              Replace disks of one node, failed or not, by new drives.
  --report FILE               Write an archive (tar.gz) for a bug report. It holds no secrets.
  --restart                   Restart services that use replaced files, one computer at a time.
  --room NAME                 The room of the computers that follow, in a cluster with two rooms.
  --servers                   Spread the disks of a node over this number of sp-serve processes.
  --shutdown                  Power off all computers: first the users of volumes, then the servers.
  --skip NAME                 Leave this computer out, for example because it is off. May be repeated.
  --timeout DURATION          How long to wait for a computer (default 1h; with --shutdown and --prove 10m).
  --upgrade                   Install these .deb or .rpm files and restart, one computer at a time.
  --version                   Print the version and exit.
  --witness ADDRESS           A computer that only votes, beside two servers or two rooms.
  --yes                       Confirm a removal, a shutdown or a hardening.
END
}
say() { echo "sp-setup: $*" >&2; }
fail() { say "${*:2}"; exit "$1"; }
guess() { # words: the jobs that they may mean
  local found
  found=$(sp-find --format=tsv -- "$@" 2>/dev/null | cut -f1 | grep '^sp-setup ') || return 0
  printf '. Did you mean:\n%s' "$found"
}

declare -A options_of=(
  [create]='--direct --encrypt --fault-set --hardened --json --recovery-key --room --witness'
  [add]='--allow-pause --direct --fault-set --group --json --room --skip --timeout --witness'
  [add-host]='--drivers --json --room'
  [rejoin]='--allow-pause --direct --group --json --recovery-key --skip --timeout'
  [replace-disk]='--allow-pause --direct --group --json --skip --timeout'
  [remove-disk]='--allow-pause --json --skip --timeout --yes'
  [remove]='--dead --json --skip --timeout --yes'
  [servers]='--allow-pause --json --skip --timeout'
  [shutdown]='--force --skip --timeout --yes'
  [harden]='--force --json --skip --yes'
  [upgrade]='--allow-pause --json --skip --timeout'
  [restart]='--allow-pause --json --skip --timeout'
  [report]='--skip'
  [prove]='--timeout'
)
job=create allow_pause='' direct='' drivers='' dry_run='' encrypt='' hardened='' recovery_key='' report='' format=table timeout=''
dead='' force='' yes='' witness=''
words=() given=() groups=() skipped=() fault_set_from=() room_from=()
while [ $# -gt 0 ]; do
  word=$1 value=''
  shift
  # A list of servers may be pasted from a file, with what its editor has added.
  if [[ $word == *[![:ascii:]]* || $word == *$'\r'* ]]; then
    word=$(sp-setup-plan lines - <<<"$word") || exit
    [ -n "$word" ] || continue
  fi
  case ${word%%=*} in
    --fault-set | --group | --recovery-key | --report | --room | --skip | --timeout | --witness)
      if [[ $word == *=* ]]; then value=${word#*=} word=${word%%=*}; elif [[ ${1:---} != --* ]]; then value=${1%$'\r'}; shift; fi
      [[ -n $value || ($word == --recovery-key && $# -gt 0) ]] || fail 2 "$word needs a value. Try: sp-setup --help"
      ;;
  esac
  case $word in
    -h | --help) usage; exit 0 ;;
    --version) exec sp-status --version ;;
    --add | --add-host | --rejoin | --replace-disk | --remove-disk | --remove | --servers | --shutdown | --harden | --upgrade | --restart | --report | --prove)
      [[ $job == create || --$job == "$word" ]] || fail 2 "--$job and $word are two jobs: run one after the other"
      job=${word#--} report=$value
      continue
      ;;
    --dry-run) dry_run=1; continue ;;
    --allow-pause) allow_pause=1 ;;
    --dead) dead=1 ;;
    --direct) direct=1 ;;
    --drivers) drivers=1 ;;
    --encrypt) encrypt=1 ;;
    --fault-set) fault_set_from[${#words[@]}]=$value ;;
    --force) force=1 ;;
    --group) groups+=("$value") ;;
    --hardened) hardened=1 ;;
    --json) format=json ;;
    --recovery-key) recovery_key=$value ;;
    --room) room_from[${#words[@]}]=$value ;;
    --skip) skipped+=("$value") ;;
    --timeout) timeout=$value ;;
    --witness)
      [ -z "$witness" ] || fail 2 "a cluster has one witness"
      witness=$value
      ;;
    --yes) yes=1 ;;
    -*) fail 2 "there is no option $word$(guess "$word")"$'\n'"Try: sp-setup --help" ;;
    *) words+=("$word"); continue ;;
  esac
  given+=("$word")
done
for word in "${given[@]}"; do
  [[ " ${options_of[$job]} " == *" $word "* ]] || fail 2 "$word is no option of the job '$job', which takes: --dry-run ${options_of[$job]}"
done
[[ -n $yes$dry_run || ${options_of[$job]} != *--yes* ]] || fail 2 "confirm --$job with --yes, or look first with --dry-run"
[[ -n $timeout || ! $job =~ ^(shutdown|prove)$ ]] || timeout=10m
timeout=${timeout:-1h}
declare -A seconds_of=([s]=1 [m]=60 [h]=3600 [d]=86400)
[[ $timeout =~ ^([1-9][0-9]{0,5})([smhd])$ ]] || fail 2 "--timeout needs a time such as 90s, 30m or 2h"
timeout_s=$((BASH_REMATCH[1] * ${seconds_of[${BASH_REMATCH[2]}]}))

top=$(dirname "$(readlink -f "$0")")/..
parts=$top/share/sp/setup
[ -d "$parts" ] || parts=$top/lib/tools/setup
# All parts are read at once, because an upgrade replaces them.
for part in computers servers disks drive_checks journals secrets harden maintenance config create add add_host \
  duties remove_disk rejoin remove server_count shutdown upgrade upgrade_agent report prove; do
  # shellcheck source=/dev/null
  . "$parts/$part.sh"
done
"job_${job/-/_}"
