#!/bin/bash
# sp-confine: lets a libvirt domain under AppArmor or SELinux use its own sockets. sp-confine(8)
set -euo pipefail
export PATH=$PATH:/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C
umask 022

# The folder of a domain holds these files:
#   wanted    the paths in its XML           granted  the sockets to which they led
#   apparmor  rules that its profile reads   selinux  the label of its images
# sp-block reads "wanted" too: lib/access/vhost/confinement_linux.h.
domains=${SP_CONFINE_DIR:-/run/libvirt/sp-confine}
profiles=${SP_CONFINE_PROFILES:-/etc/apparmor.d/libvirt}

usage() {
  cat <<'END'
Let a running libvirt domain use the sockets of its own disks, under AppArmor or SELinux.
Usage: sp-confine DOMAIN [DISK_XML...]

Name the XML file of a disk before you hot-plug it. Name no file after you have unplugged a disk.

Options:
  -h,--help                   Print this help and exit.
  --version                   Print the version and exit.
END
}

fail() {
  echo "sp-confine: ${*:2}" >&2
  exit "$1"
}

query() { xmllint --nonet --xpath "$2" - <<<"$1" 2>/dev/null; } # XML, XPath

socket_paths() { # XML
  local paths='(/domain/devices/disk | /disk)[@type="vhostuser"]/source/@path' count index
  count=$(query "$1" "count($paths)") || return
  for ((index = 1; index <= count; index++)); do
    printf '%s\n' "$(query "$1" "string(($paths)[$index])")"
  done
}

# Both AppArmor and SELinux look at the socket itself, and not at the link in the XML.
our_sockets() {
  local path
  while IFS= read -r path; do
    [ -S "$path" ] || continue
    path=$(realpath -- "$path")
    [[ $path =~ -sockets/[0-9]+$ ]] || continue
    [[ $path =~ ^[A-Za-z0-9_./:+\ -]+$ ]] ||
      fail 2 "no rule can name $path: use only letters, digits and _.:+- in vhost_dir"
    echo "$path"
  done <"$state/wanted" | sort -u
}

missing_count() {
  local path count=0
  while IFS= read -r path; do
    [ -z "$path" ] || [ -e "$path" ] || count=$((count + 1))
  done <"$state/wanted"
  echo $count
}

# libvirt rewrites PROFILE.files at any time, and leaves the profile itself to the administrator.
load_rules() {
  local profile=$profiles/libvirt-$uuid line="  include if exists \"$state/apparmor\""
  sed 's/.*/"&" rw,/' "$state/next" >"$state/apparmor.new"
  mv "$state/apparmor.new" "$state/apparmor"
  grep -qxF "$line" "$profile" || sed -i "/include.*libvirt-$uuid\.files/a\\$line" "$profile"
  grep -qxF "$line" "$profile" || fail 1 "add this line to the profile in $profile: $line"
  apparmor_parser --replace --skip-cache "$profile" || fail 1 "AppArmor cannot load $profile"
}

set_labels() {
  local label path
  label=$(<"$state/selinux")
  while IFS= read -r path; do
    # Another domain may have got the socket meanwhile.
    [ "$(stat -c %C "$path" 2>/dev/null)" != "$label" ] || chcon --reference="${path%/*}" "$path"
  done < <(comm -23 "$state/granted" "$state/next")
  xargs -r -d '\n' chcon -- "$label" <"$state/next" ||
    fail 1 "cannot label the sockets: load the SELinux module as sp-kvm(7) describes"
}

grant() {
  our_sockets >"$state/next"
  [ ! -e "$state/apparmor" ] || cmp -s "$state/next" "$state/granted" || load_rules
  [ ! -e "$state/selinux" ] || set_labels
  mv "$state/next" "$state/granted"
}

# QEMU waits for a volume that is not attached yet. So does this, until the next call for the
# domain.
grant_late_sockets() { # how many are missing
  local before=$1 now
  exec 9<"$state"
  while [ "$before" -gt 0 ] && sleep 1 && flock 9 && [ "$state/wanted" -ef /dev/fd/8 ]; do
    now=$(missing_count)
    [ "$now" = "$before" ] || grant
    before=$now
    flock -u 9
  done
}

find_state() { # XML of the domain
  command -v xmllint >/dev/null ||
    fail 1 "xmllint is missing: install libxml2-utils, or libxml2 with dnf"
  uuid=$(query "$1" 'string(/domain/uuid)') || true
  [[ $uuid =~ ^[0-9a-f-]{36}$ ]] || fail 2 "the XML of the domain has no UUID"
  state=$domains/$uuid
}

lock_state() {
  mkdir -p "$state"
  exec 9<"$state"
  flock 9
  touch "$state/granted"
}

allow() { # XML of the domain, further paths
  local wanted profile label missing
  wanted=$(socket_paths "$1")$'\n'$2
  profile=$(query "$1" 'string(/domain/seclabel[@model="apparmor"]/label)')
  label=$(query "$1" 'string(/domain/seclabel[@model="selinux"]/imagelabel)')
  [ "$profile" = "libvirt-$uuid" ] || [ -n "$label" ] || return 0
  lock_state
  echo "$wanted" >"$state/wanted.new"
  mv "$state/wanted.new" "$state/wanted"
  if [ -n "$label" ]; then
    echo "$label" >"$state/selinux"
  else
    touch "$state/apparmor"
  fi
  missing=$(missing_count)
  grant
  exec 8<"$state/wanted" 9<&-
  [ "$missing" -gt 0 ] || return 0
  echo "sp-confine: a volume is not attached here;" \
    "the domain gets its socket when you attach it" >&2
  grant_late_sockets "$missing" </dev/null &>/dev/null &
}

release() {
  [ -d "$state" ] || return 0
  lock_state
  : >"$state/next"
  [ ! -e "$state/selinux" ] || set_labels
  rm -r "$state"
}

# libvirt also calls "start" for an incoming migration and a restore. A hook must not call virsh,
# and its output would replace the XML of the domain.
run_as_hook() { # domain, operation
  local xml
  xml=$(cat)
  [[ ${2:-} == start || ${2:-} == release ]] || return 0
  find_state "$xml"
  if [ "$2" = start ]; then
    allow "$xml" ''
  else
    release
  fi
}

run_as_command() { # domain, files
  local xml file paths further=''
  xml=$(virsh --connect qemu:///system dumpxml --domain "$1") ||
    fail 3 "libvirt does not show the domain '$1': see 'virsh list'"
  find_state "$xml"
  [ -n "$(query "$xml" 'string(/domain/@id)')" ] ||
    fail 5 "the domain '$1' does not run: the hook allows its sockets when it starts"
  for file in "${@:2}"; do
    paths=$(socket_paths "$(cat -- "$file")") || true
    [ -n "$paths" ] ||
      fail 2 "$file describes no disk on a socket:" \
        "create it with 'sp-attach VOLUME --libvirt TARGET'"
    further+=$paths$'\n'
  done
  allow "$xml" "$further"
}

if [[ $0 == */hooks/qemu* ]]; then
  run_as_hook "$@"
  exit
fi
case ${1:-} in
  -h | --help) usage ;;
  --version) PATH=$(dirname "$0"):$PATH sp-status --version | sed 's/^sp-status/sp-confine/' ;;
  '') fail 2 $'name a domain\nTry: sp-confine --help' ;;
  -*) fail 2 "unknown option '$1'"$'\nTry: sp-confine --help' ;;
  *) run_as_command "$@" ;;
esac
