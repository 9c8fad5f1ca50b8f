# shellcheck shell=bash disable=SC2154 # upgrade.sh sets `cache`
# What an upgrade does on each computer. upgrade.sh sends these functions there, so they work with
# any installed release. The folder `cache` has the packages and the log. Its file `unfinished`
# exists from the start of the work to its success.

agent_kind() { # of the installed package: deb or rpm
  if [ -n "$(dpkg-query -W -f '${Version}' sp 2>/dev/null)" ]; then
    echo deb
  elif rpm -q sp >/dev/null 2>&1; then
    echo rpm
  fi
}

agent_version() {
  if [ "$(agent_kind)" = deb ]; then
    dpkg-query -W -f '${Version}' sp
  else
    rpm -q --qf '%{VERSION}' sp
  fi
}

# Both print "NAME ARCHITECTURE VERSION STATE" of the file, and then of the installed package.
agent_compare_deb() {
  # shellcheck disable=SC2016
  local form='${Package} ${Architecture} ${Version}'
  dpkg-deb -W --showformat "$form installed\n" "$1" || return
  dpkg-query -W -f "$form \${db:Status-Status}\n" "$(dpkg-deb -f "$1" Package)" 2>/dev/null |
    grep -vE ' (not-installed|config-files)$' || true
}

agent_compare_rpm() {
  local form='%{NAME} %{ARCH} %{EVR} installed\n'
  rpm -qp --qf "$form" "$1" || return
  rpm -q --qf "$form" "$(rpm -qp --qf '%{NAME}' "$1")" | grep -v 'is not installed' || true
}

# Sets `wanted` to the files that change a package of this computer. It gets no package that it does
# not have.
agent_choose() { # files...
  local file both offered installed
  local -A seen=()
  wanted=()
  for file; do
    both=$("agent_compare_${file##*.}" "$file") || return
    {
      read -ra offered
      read -ra installed || true
    } <<<"$both"
    [ "${offered[*]:0:2}" = "${installed[*]:0:2}" ] || continue
    [ -z "${seen[${offered[0]}]:-}" ] || {
      echo "two files have the package ${offered[0]}: name only the new one" >&2
      return 1
    }
    seen[${offered[0]}]=1
    [ "${offered[*]}" = "${installed[*]}" ] || wanted+=("$file")
  done
  [[ $# -eq 0 || ${#seen[@]} -gt 0 ]] || {
    echo "no file is for a package and the architecture of this computer" >&2
    return 1
  }
}

# Neither removes a package, or goes back to an older version.
agent_install() { # "try" or "do"
  local options=()
  case ${wanted[0]:-} in
    *.deb)
      [ "$1" = 'do' ] || options=(--simulate)
      DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 \
        apt-get install -y --no-remove --no-install-recommends "${options[@]}" \
        -o DPkg::Lock::Timeout=600 \
        -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold "${wanted[@]}"
      ;;
    *.rpm)
      [ "$1" = 'do' ] || options=(--setopt=tsflags=test)
      rpm --upgrade --test --nodeps "${wanted[@]}" &&
        dnf install -y --best --setopt=install_weak_deps=False "${options[@]}" "${wanted[@]}"
      ;;
  esac
}

# The services that run permanently. The others take the new programs at their next start.
agent_units() {
  local unit
  for unit in $(systemctl list-units --plain --no-legend --state=active,activating 'sp-*.service' |
    cut -d' ' -f1); do
    [[ $unit == sp-receive@* || $unit == sp-setup-* ||
      $(systemctl show --value -p Type "$unit") == oneshot ]] || echo "$unit"
  done
}

agent_maps_deleted_code() {
  grep -sE '^\S+ r-x.* /.* \(deleted\)$' "/proc/$1/maps" |
    grep -vE ' /(memfd:|dev/|SYSV)' >/dev/null
}

agent_is_stale() {
  local unit main process
  for unit in $(agent_units); do
    main=$(systemctl show --value -p MainPID "$unit")
    for process in "$main" $(cat "/proc/$main"/task/*/children 2>/dev/null); do
      ! agent_maps_deleted_code "$process" || return 0
    done
  done
  return 1
}

agent_check() { # files...: prints "install", "restart" or nothing
  local said
  agent_choose "$@"
  said=$(agent_install try 2>&1) || {
    echo "$said" >&2
    return 1
  }
  if [ "${#wanted[@]}" -gt 0 ]; then
    echo install
  elif [ -e "$cache/unfinished" ] || agent_is_stale; then
    echo restart
  fi
}

agent_work() { # files...
  agent_choose "$@"
  agent_install 'do'
  systemctl daemon-reload
  xargs -r systemctl reset-failed <"$cache/units" || true
  xargs -r systemctl restart <"$cache/units"
  ! agent_is_stale || {
    echo "a service still uses a replaced program or library"
    return 1
  }
  rm -rf "$cache/unfinished" "$cache/packages"
}

# systemd runs the work, so a lost connection cannot interrupt it.
agent_start() { # files...
  mkdir -p "$cache"
  # A service that failed at the last attempt stays in the list.
  [ -e "$cache/unfinished" ] || rm -f "$cache/units"
  touch "$cache/unfinished"
  agent_units >>"$cache/units"
  sort -u -o "$cache/units" "$cache/units"
  {
    agent_script
    printf 'exec >%q 2>&1\n' "$cache/log"
    printf '%q ' agent_work "$@"
  } >"$cache/work"
  systemd-run --quiet --collect --unit sp-setup-upgrade bash "$cache/work"
}

agent_script() {
  echo 'set -euo pipefail; export LC_ALL=C'
  declare -p cache
  # shellcheck disable=SC2046 # one word each
  declare -f $(compgen -A function agent_)
}
