#!/bin/bash
# sp-setup: makes a cluster of bare servers, over ssh and with the other commands. sp-setup(8)
# It looks at all servers before it changes one, and a second run goes on where the first one stopped.
set -euo pipefail
export PATH=$PATH:/usr/sbin:/sbin
unset SP_CONFIG SP_NODE

usage() {
  cat <<'END'
Create a cluster from freshly installed servers. Run this command as root on one of them.
Usage: sp-setup [OPTIONS] CLUSTER ADDRESS[+ADDRESS...][,DISK...]...

Options:
  -h,--help                   Print this help and exit.
  --direct                    Access NVMe drives directly, without the kernel driver. See sp-direct(7).
  --dry-run                   Check all servers, print sp.toml, and change nothing.
  --encrypt                   Encrypt the disks. Needs --recovery-key.
  --hardened                  Require node keys and TLS, and leave no shared key or token.
  --json                      Print the final status of the cluster as JSON.
  --recovery-key FILE         The recovery key, from 'sp-encrypt new-recovery-key'.
  --version                   Print the version and exit.
END
}
say() { echo "sp-setup: $*" >&2; }
fail() { say "$2"; exit "$1"; }

direct='' dry_run='' encrypt='' hardened='' recovery_key='' format=table words=()
while [ $# -gt 0 ]; do
  word=$1
  shift
  # A list of servers may come from a file of Windows, with its byte order mark and line ends.
  [ "$word" != $'\r' ] || continue
  word=${word//$'\r'/} word=${word#$'\xef\xbb\xbf'}
  case $word in
    -h | --help) usage; exit 0 ;;
    --version) exec sp-status --version ;;
    --direct) direct=1 ;;
    --dry-run) dry_run=1 ;;
    --encrypt) encrypt=1 ;;
    --hardened) hardened=1 ;;
    --recovery-key=*) recovery_key=${word#*=} ;;
    --recovery-key)
      [ $# -gt 0 ] || fail 2 "--recovery-key needs a file. Try: sp-setup --help"
      recovery_key=${1%$'\r'}
      shift
      ;;
    --json) format=json ;;
    -*) fail 2 "there is no option $word. Try: sp-setup --help" ;;
    *) words+=("$word") ;;
  esac
done
[ "${#words[@]}" -ge 2 ] || fail 2 "name the cluster and its servers, as in: sp-setup berlin 10.0.0.1,/dev/sdb 10.0.0.2,/dev/sdb 10.0.0.3,/dev/sdb"
[ -z "$encrypt" ] || [ -n "$recovery_key" ] ||
  fail 2 "--encrypt needs --recovery-key FILE. Run '(umask 077; sp-encrypt new-recovery-key >>FILE)', and keep a copy of FILE outside the cluster"
[ -z "$recovery_key" ] || [ -n "$encrypt" ] || fail 2 "--recovery-key needs --encrypt"
cluster=${words[0]} nodes=$((${#words[@]} - 1))
plain='^[A-Za-z0-9][A-Za-z0-9_.-]*$'
[[ $cluster =~ $plain && ! $cluster =~ ^[0-9.]+$ ]] || fail 2 "'$cluster' is no name of a cluster: that comes first, in letters, digits, '_', '-' and '.'"
# The disks of node N are N01 to N99, and the last id is 4095.
[ "$nodes" -le 40 ] || fail 2 "at most 40 servers: add the others to sp.toml(5) afterwards"

address=() other_addresses=() notes=() drives=() disks=() name=() ids=() holders=0 own=''
for ((node = 1; node <= nodes; node++)); do
  [[ ${words[node]} =~ ^[0-9A-Fa-f:][0-9A-Fa-f:.]*(\+[0-9A-Fa-f:.]*){0,3}(,/[A-Za-z0-9_./:@+=#-]+){0,99}$ && ${words[node]%%[+,]*} == *[.:]* ]] ||
    fail 2 "'${words[node]}' is no server: write its IP address and the paths of up to 99 disks, with commas between. Join the addresses of up to four networks with '+'"
  IFS=, read -r "address[node]" list <<<"${words[node]}"
  IFS=+ read -r "address[node]" "other_addresses[node]" <<<"${address[node]}"
  drives[node]=${list//,/ }
  [ -z "$list" ] || holders=$((holders + 1))
  [ -z "$(ip -o addr show to "${address[node]}" 2>/dev/null)" ] || own=$node
done
[ "$holders" -gt 0 ] || fail 2 "no server has a disk: write ADDRESS,DISK; sp-disk-init --list shows them"
[ -n "$own" ] || fail 2 "this host has none of the addresses: run it on one of the servers"
# An odd number of nodes votes, five at the most; the first three run management.
voters=$((nodes < 5 ? nodes - (nodes + 1) % 2 : 5))
is_hypervisor() { [ "$1" -gt 3 ] && [ "$1" -gt "$voters" ] && [ -z "${drives[$1]}" ]; }
[ -z "$hardened" ] || ! is_hypervisor "$own" ||
  fail 2 "this host only uses volumes, so it may not manage a hardened cluster: run it on ${address[1]}"
[ "$(id -u)" -eq 0 ] || fail 8 "run it as root"
encryption=()
if [ -n "$encrypt" ]; then
  public_key=$(sp-encrypt public-key --recovery-key "$recovery_key")
  encryption=(--encrypt --recovery-public-key "$public_key")
fi

stage=$(mktemp -d)
ssh=(ssh -l root -o ConnectTimeout=10 -o ControlMaster=auto -o ControlPersist=30 -o "ControlPath=$stage/%C")
cleanup() {
  local socket
  for socket in "$stage"/*; do [ ! -S "$socket" ] || ssh -S "$socket" -O exit server 2>/dev/null || true; done
  rm -rf "$stage"
}
trap cleanup EXIT

on() { # node, command...
  if [ "$1" = "$own" ]; then "${@:2}"; else "${ssh[@]}" "${address[$1]}" "$(printf '%q ' "${@:2}")"; fi
}
has() { on "$1" sh -c 'if [ -e "$1" ]; then echo yes; fi' sh "$2" </dev/null || fail 7 "${address[$1]} does not answer"; }
random_hex() { od -An -N"$1" -tx1 /dev/urandom | tr -d ' \n'; }

write_config() {
  local node
  printf '[cluster]\nname = "%s"\nid = "%s"\nkey_file = "/etc/sp/key"\n\n[api]\ntoken_file = "/etc/sp/token"\n' "$cluster" "$id"
  for ((node = 1; node <= nodes; node++)); do
    printf '\n[node.%d]\nname = "%s"\naddress = "%s"\n' "$node" "${name[node]}" "${address[node]}"
    [ -z "${other_addresses[node]}" ] || printf 'other_addresses = ["%s"]\n' "${other_addresses[node]//+/\", \"}"
    [ "$node" -le "$voters" ] || echo 'voting = false'
    [ "$node" -gt 3 ] || echo 'mgmt = true'
    [ -z "${disks[node]}" ] || printf '[node.%d.server.1]\ndisks = ["%s"]\n' "$node" "${disks[node]// /\", \"}"
    printf '%s' "${notes[node]:-}"
  done
}

# Runs on the server of a drive. Prints "PATH,PARTS": a path that is the same after a reboot, and how many disks the drive becomes.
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
  # Only where the names of partitions can be told beforehand, and the kernel makes some. 8 TiB are 2^34 sectors.
  if [[ -b $1 && (! -L $path || $path == /dev/disk/by-id/* || $path == /dev/disk/by-path/*) && -e $sys/ext_range && $(<"$sys/ext_range") -gt 1 ]]; then
    parts=$((($(<"$sys/size") - 1) / (1 << 34) + 1))
  fi
  echo "$path,$parts"
}
# Runs on the server of a drive. Prints nvme:SERIAL[:NAMESPACE][/PARTITION], or nothing for what has no such name.
direct_name() { # path
  local LC_ALL=C sys serial suffix=''
  [ -b "$1" ] || return 0
  sys=$(readlink -f "/sys/class/block/$(basename "$(readlink -f "$1")")")
  [ ! -e "$sys/partition" ] || suffix=/$(<"$sys/partition") sys=${sys%/*}
  [ -e "$sys/nsid" ] && read -r serial <"$sys/device/serial" && [[ $serial =~ ^[A-Za-z0-9_.+=#-]{1,20}$ ]] || return 0
  [ "$(<"$sys/nsid")" = 1 ] || suffix=:$(<"$sys/nsid")$suffix
  echo "nvme:$serial$suffix"
}
disk_paths() { # path, parts
  local part
  for ((part = 1; part <= $2; part++)); do
    case $2,$1 in
      1,*) echo "$1" ;;
      *,nvme:*) echo "$1/$part" ;;
      *,/dev/disk/*) echo "$1-part$part" ;;
      *[0-9]) echo "${1}p$part" ;;
      *) echo "$1$part" ;;
    esac
  done
}
# Two paths of one drive would pass all checks, and fail only when the first one is formatted.
refuse_twins() { # node
  local path real
  local -A first=()
  for path in ${drives[$1]}; do
    real=$(on "$1" realpath -m "$path" </dev/null) || fail 7 "${address[$1]} does not answer"
    [ -z "${first[$real]:-}" ] || fail 2 "${name[$1]}: ${first[$real]} and $path are the same drive: name it once"
    first[$real]=$path
  done
}
# Compares with this host, which has the same subnets unless the networks are routed.
refuse_crossed() { # node, place in its list, subnet there
  local place ours near
  IFS=+ read -ra ours <<<"${address[own]}+${other_addresses[own]}"
  near=$(ip -o addr show to "$3" | awk '{ sub("/.*", "", $4); print $4 }')
  for place in "${!ours[@]}"; do
    [[ $place != "$2" && -n ${ours[place]} ]] || continue
    ! grep -qFx "${ours[place]}" <<<"$near" ||
      fail 2 "${name[$1]} has $3 on network $(($2 + 1)), but this host has that subnet on network $((place + 1)). Give the addresses of all servers in the same order"
  done
}
# The beacon would refuse these only after the disks are formatted.
check_networks() { # node
  local ip other interface subnet place all
  [[ ${other_addresses[*]} == *[!\ ]* ]] || return 0 # all servers have one network
  IFS=+ read -ra all <<<"${address[$1]}+${other_addresses[$1]}"
  for place in "${!all[@]}"; do
    ip=${all[place]}
    [ -n "$ip" ] || continue
    read -r _ interface _ subnet _ < <(on "$1" ip -o addr show to "$ip" </dev/null) ||
      fail 3 "${name[$1]} does not have the address $ip, and nothing was changed. Add the address to an interface first"
    [ "$interface" != lo ] || continue
    for other in "${all[@]}"; do
      [[ -n $other && $other != "$ip" ]] || continue
      ! grep -qFx "$(on "$1" ip -o addr show to "$other" </dev/null | awk '{ print $4 }')" \
        <<<"$(on "$1" ip -o addr show to "$subnet" </dev/null | awk '{ print $4 }')" ||
        fail 2 "${name[$1]} has $subnet and $other in one subnet, and nothing was changed. Give each network its own subnet"
    done
    refuse_crossed "$1" "$place" "$subnet"
  done
}
# Makes drives[node] a list of "PATH,PARTS", and disks[node] the paths for sp.toml. A path that sp.toml has already stays as it is.
plan_disks() { # node
  local path drive note named planned=() paths=() disk
  for path in ${drives[$1]}; do
    # When this runs a second time, a direct drive has no path any more, and after a reboot a path may lead to another drive.
    # So a comment in sp.toml keeps what each one has meant.
    note="# sp-setup: $path of node $1 is "
    if drive=$(grep -sF -m1 "$note" /etc/sp/sp.toml) && [[ -n $direct || $drive != "$note"nvme:* ]]; then
      drive=${drive#"$note"}
    elif grep -sFx -A1 "[node.$1.server.1]" /etc/sp/sp.toml | grep -F "\"$path\"" >/dev/null; then
      drive=$path,1
    else
      drive=$(on "$1" bash -c "$(declare -f describe_drive); describe_drive \"\$1\"" bash "$path" </dev/null) || fail 7 "${address[$1]} does not answer"
      if [ -n "$direct" ]; then
        named=$(on "$1" bash -c "$(declare -f direct_name); direct_name \"\$1\"" bash "$path" </dev/null) || fail 7 "${address[$1]} does not answer"
        if [ -n "$named" ]; then drive=$named,${drive#*,}; else say "${name[$1]}: $path is no NVMe drive with a plain serial number, and stays with the kernel"; fi
      fi
    fi
    [[ ${drive%,*} == "$path" ]] || notes[$1]+=$note$drive$'\n'
    planned+=("$drive")
    mapfile -t -O "${#paths[@]}" paths < <(disk_paths "${drive%,*}" "${drive#*,}")
  done
  [ "${#paths[@]}" -le 99 ] || fail 2 "${name[$1]}: its drives make ${#paths[@]} disks of up to 8 TiB, and 99 are the most: add the others to sp.toml(5) afterwards"
  drives[$1]=${planned[*]} disks[$1]=${paths[*]}
  for ((disk = 1; disk <= ${#paths[@]}; disk++)); do ids+=($(($1 * 100 + disk))); done
}

# Calls FUNCTION NODE ID PATH for each disk of a node, or FUNCTION NODE ID PATH --parts N for a drive that is still to be split.
each_disk() { # function, node
  local disk=$(($2 * 100 + 1)) drive path paths
  for drive in ${drives[$2]}; do
    mapfile -t paths < <(disk_paths "${drive%,*}" "${drive#*,}")
    if [ "${#paths[@]}" -gt 1 ] && ! is_made "$2" "$disk" "${paths[0]}"; then
      "$1" "$2" "$disk" "${drive%,*}" --parts "${#paths[@]}"
      disk=$((disk + ${#paths[@]}))
    else
      for path in "${paths[@]}"; do "$1" "$2" $((disk++)) "$path"; done
    fi
  done
}
is_made() { on "$1" sp-disk-scan --format=tsv --no-header "$3" 2>/dev/null </dev/null | awk -F'\t' -v disk="$2" -v id="$id" '$2 == disk && $3 == id { ours = 1 } END { exit !ours }'; }
check_disk() {
  local code=0
  [ -n "${serves[$1]}" ] || is_made "$@" || on "$1" sp-disk-init --cluster "$id" --id "$2" --dry-run "${@:3}" >/dev/null </dev/null || code=$?
  case $code in
    0) ;;
    3) fail 3 "${name[$1]} has no drive $3, and nothing was changed. 'sp-disk-init --list' there shows its drives" ;;
    5) fail 5 "${name[$1]}: $3 is left as it is, and nothing was changed. First make sure with 'sp-disk-init --list' there that it is the drive you mean. Only if nothing uses it and all on it may be lost, empty it with wipefs(8). A disk of an earlier cluster needs 'blkdiscard --zeroout'" ;;
    255) fail 7 "${address[$1]} does not answer" ;;
    *) fail "$code" "${name[$1]}: $3 cannot become a disk, and nothing was changed" ;;
  esac
}
make_disk() {
  local options=("${encryption[@]}")
  if [ -n "${serves[$1]}" ] || is_made "$@"; then return; fi
  # Zeros take hours on a large drive. A file needs them, also behind a loop device, and they hide what a drive held before it is encrypted.
  [ -n "$encrypt" ] || on "$1" sh -c 'test -f "$1" || losetup "$1" >/dev/null 2>&1' sh "$3" </dev/null || options+=(--sparse)
  on "$1" sp-disk-init --id "$2" "${options[@]}" "${@:3}" >/dev/null </dev/null
}

# This node comes first: a second run takes id, key and token from it.
own_first() { echo "$own"; seq "$nodes" | grep -vx "$own" || true; }
has_named_token() { on "$1" grep -qs '^sp_' "$2" </dev/null; } # node, file
give_token() { # node, file, name, options of sp-token create...
  local token
  ! has_named_token "$1" "$2" || return 0
  # An earlier run may have stopped before it stored the token.
  token=$(sp-token rotate "$3" --grace 0s 2>/dev/null) || token=$(sp-token create "${@:3}")
  printf '%s\n' "$token" | on "$1" sh -ec 'umask 077; cat >"$1.new"; test -s "$1.new"; sync "$1.new"; mv "$1.new" "$1"; sync /etc/sp' sh "$2"
}
# For a step that is refused until all nodes have enrolled their keys.
insist() { # command...
  local said end=$((SECONDS + 120))
  until said=$("$@" 2>&1); do
    [ "$SECONDS" -lt "$end" ] || fail 6 "the cluster runs, but is not hardened yet: $said. See 'sp-security', then run this again"
    sleep 0.5
  done
}
is_closed() { # point of sp-security(8)
  sp-security --format=tsv | awk -F'\t' -v point="$1" '$1 == point { print $3; closed = ($2 != "open") } END { exit !closed }'
}
harden() {
  local node
  say "requires node keys, TLS and sealed secrets"
  insist sp-security require wire
  insist sp-security require api
  for node in $(own_first); do
    if is_hypervisor "$node"; then
      sp-node roles "$node" client >&2
      give_token "$node" /etc/sp/token "node-$node" --role host --host "$node"
    else
      give_token "$node" /etc/sp/token "node-$node" --role admin
    fi
    is_hypervisor "$node" || give_token "$node" /etc/sp/token.sp-stat "metrics-$node" --role viewer
    on "$node" rm -f /etc/sp/key </dev/null
    on "$node" systemctl try-restart sp-stat </dev/null
  done
  is_closed first-token >/dev/null || sp-token revoke first --yes >&2
  insist sp-security require secrets
  insist is_closed secrets
}

for ((node = 1; node <= nodes; node++)); do
  name[node]=$(on "$node" uname -n </dev/null) || fail 7 "cannot log in to ${address[node]} as root with ssh"
  [[ ${name[node]} =~ $plain ]] || fail 2 "${address[node]} has a host name that no node can have: set one with hostnamectl"
  on "$node" sp-beacon --version >/dev/null </dev/null || fail 3 "${name[node]}: install the package sp there first"
  for ((other = 1; other < node; other++)); do
    [ "${name[other]}" != "${name[node]}" ] ||
      fail 2 "${address[other]} and ${address[node]} are both called ${name[node]}: name a server once, and give each a host name of its own"
  done
  check_networks "$node"
  refuse_twins "$node"
  plan_disks "$node"
done

id=$(sed -nE 's/^id = "([0-9a-f]{16})"$/\1/p' /etc/sp/sp.toml 2>/dev/null || true)
id=${id:-$(random_hex 8)}
write_config >"$stage/sp.toml"
chmod 644 "$stage/sp.toml"
sp-status --config "$stage/sp.toml" --show-config >/dev/null
(umask 077 && random_hex 32 >"$stage/key" && random_hex 16 >"$stage/token")
for file in key token; do [ ! -e "/etc/sp/$file" ] || cp "/etc/sp/$file" "$stage/$file"; done

# In a hardened cluster the nodes share only sp.toml.
secrets=(key token)
! has_named_token "$own" /etc/sp/token || secrets=()

serves=() begun=''
for ((node = 1; node <= nodes; node++)); do
  for file in sp.toml "${secrets[@]}"; do
    there=$(has "$node" "/etc/sp/$file")
    [ -z "$there" ] || on "$node" cmp -s - "/etc/sp/$file" <"$stage/$file" ||
      fail 5 "${name[node]} has an /etc/sp/$file of another cluster, or of other servers; nothing was changed. sp-install(7) says how a cluster grows"
  done
  agrees=$(has "$node" /var/lib/sp/beacon.log) configured=$(has "$node" /etc/sp/sp.toml)
  [ -z "$agrees" ] || [ -n "$configured" ] || fail 5 "${name[node]} has the state of a cluster in /var/lib/sp; nothing was changed. See sp-recovery(7)"
  [ -n "$agrees" ] || [ "${#secrets[@]}" -gt 0 ] ||
    fail 5 "${name[node]} has not joined this hardened cluster; nothing was changed. See MORE NODES in sp-install(7)"
  begun+=$agrees
  serves[node]=$([ -z "$agrees" ] || has "$node" /etc/systemd/system/multi-user.target.wants/sp-serve@1.service)
  each_disk check_disk "$node"
done
if [ -n "$dry_run" ]; then
  cat "$stage/sp.toml"
  exit 0
fi

for node in $(own_first); do
  say "${name[node]}: configuration${disks[node]:+, }${disks[node]}"
  on "$node" install -d -m 755 /etc/sp </dev/null
  tar -C "$stage" -c "${secrets[@]}" sp.toml | on "$node" tar -C /etc/sp -xm --skip-old-files
  on "$node" sync /etc/sp /etc/sp/sp.toml "${secrets[@]/#//etc/sp/}" </dev/null
  [ -z "$encrypt" ] || [ -z "${disks[node]}" ] || on "$node" sp-encrypt new-secret >&2 </dev/null
  each_disk make_disk "$node"
  on "$node" sh -c 'udevadm settle 2>/dev/null || true' </dev/null # for the names of new partitions
done

# The first voter makes the cluster, once: the option is gone before the unit can start again.
if [ -z "$begun" ]; then
  say "${name[1]}: makes the cluster"
  on 1 bash -ec 'once=/run/systemd/system/sp-beacon.service.d/bootstrap.conf
    # A start that is still queued would run without the option, and leave a log of no cluster.
    trap "[ -n \"\$started\" ] || systemctl stop sp-beacon || true; rm -f $once; systemctl daemon-reload" EXIT
    mkdir -p "${once%/*}"
    printf "[Service]\nExecStart=\nExecStart=/usr/sbin/sp-beacon --bootstrap\nRestart=no\n" >"$once"
    systemctl daemon-reload
    systemctl restart sp-beacon
    started=yes' </dev/null
fi
for ((node = 1; node <= nodes; node++)); do
  units=(sp-beacon sp-block sp-stat)
  [ "$node" -gt 3 ] || units+=(sp-mgmt)
  [ -z "${disks[node]}" ] || units+=(sp-serve@1)
  say "${name[node]}: starts ${units[*]}"
  on "$node" systemctl enable --quiet --now --no-block "${units[@]}" </dev/null
done

for ((end = SECONDS + 180; ; )); do
  up=$(sp-disk list --format=tsv --no-header --timeout 5s 2>/dev/null | awk -F'\t' '$3 == -1' | wc -l) || true
  [ "$up" -lt "${#ids[@]}" ] || break
  [ "$SECONDS" -lt "$end" ] || fail 6 "$up of ${#ids[@]} disks are up: see journalctl -u 'sp-*' on the servers, and their firewalls; then run this again"
  sleep 0.5
done
if ! sp-template show default >/dev/null 2>&1; then
  sp-placement add all "${ids[@]}" >&2
  sp-template create default --place-all all --copies $((holders < 3 ? holders : 3)) >&2
fi
if [ -n "$encrypt" ]; then
  sp-encrypt set-recovery-key --public-key "$public_key" >&2
  sp-encrypt start --all >&2
  say "keep $recovery_key outside the cluster, and delete it from this host"
fi
[ -z "$hardened" ] || harden
sp-status --wait healthy --timeout 2m --format "$format"
