# shellcheck shell=bash
# computers.sh, to be sourced first: empty computers for the real sp-setup. It needs root.
# Computer N has the address 10.99.0.N on the interface `port`, a host name, and its own /etc, /var,
# /run and /dev. Its drives are files in memory. Only ssh and systemd have stand-ins.
# The test runs in its own namespaces, so it needs no ports, and all ends with it.
root=$(cd "$(dirname "$0")/../.." && pwd)
build=$(cd "$root" && cd "${BUILD:-build}" && pwd)
if [ -z "${SP_TEST_COMPUTERS:-}" ]; then
  unshare --net --mount --uts --pid --fork true || exit 77
  SP_TEST_COMPUTERS=$(mktemp -d /tmp/sp-computers.XXXXXX)
  export SP_TEST_COMPUTERS
  trap 'rmdir "$SP_TEST_COMPUTERS"' EXIT
  "$root/tests/system/own_mounts.sh" unshare --net --pid --kill-child --mount-proc "$0" "$@"
  exit
fi
# shellcheck source=tests/system/helpers.sh
. "$root/tests/system/helpers.sh"
dir=$SP_TEST_COMPUTERS
host_names=([1]=alpha beta gamma delta epsilon zeta eta theta iota)
mount -t tmpfs tmpfs "$dir"
mkdir "$dir/bin"
ln -s "$root/cmd/sp-setup.sh" "$dir/bin/sp-setup"
ln -s "$root/tests/system/stand_in_ssh.sh" "$dir/bin/ssh"
ln -s "$root/tests/system/stand_in_systemd.py" "$dir/bin/systemctl"
ln -s systemctl "$dir/bin/systemd-run"
echo "$dir/bin:$build/bin:/usr/sbin:/usr/bin:/sbin:/bin" >"$dir/path"
ip link add name bridge type bridge
ip link set bridge up

show_logs() { [ "$1" -eq 0 ] || tail -n 12 "$dir"/*/var/log/*.log >&2; }
trap 'show_logs $?' EXIT
wait_for() { wait_seconds "$1" 120 0.1; }
on() { "$dir/bin/ssh" "10.99.0.$1" "${*:2}"; } # computer, words for its shell
must() { on "$@" >"$dir/said" 2>&1 </dev/null || fail "${*:2}: exit code $?: $(cat "$dir/said")"; }
said() { grep -qF -- "$1" "$dir/said" || fail "line ${BASH_LINENO[0]}: no '$1' in: $(cat "$dir/said")"; }
add_drive() { truncate -s "${3:-${drive_size:-96M}}" "$dir/$1/dev/$2"; } # computer, name in /dev, [size]

# Runs in the namespaces of the computer.
furnish() { # its folder, its name
  local device
  hostname "$2"
  for device in null zero full random urandom fuse loop-control; do cp -a "/dev/$device" "$1/dev/"; done
  ln -s /proc/self/fd "$1/dev/fd"
  ln -s fd/0 "$1/dev/stdin"
  ln -s fd/1 "$1/dev/stdout"
  ln -s fd/2 "$1/dev/stderr"
  mount -t overlay overlay -o "lowerdir=/etc,upperdir=$1/etc,workdir=$1/work" /etc
  rm -rf /etc/sp /etc/storpool.conf* /etc/systemd/system
  mkdir -p /etc/systemd/system/{multi-user,timers}.target.wants
  echo "$2" >/etc/hostname
  echo 'hosts: files' >/etc/nsswitch.conf
  for device in var/lib var/cache var/log run dev; do mount -n --bind "$1/$device" "/$device"; done
  ip link set lo up
  echo $$ >"$1/pid"
  exec sleep infinity
}

# Each has the drive /dev/sdb.
new_computers() { # numbers...
  local n
  for n; do
    mkdir -p "$dir/$n"/{etc,work,var/{lib/sp,cache,log},run,dev/shm}
    unshare --net --mount --uts bash -ec "$(declare -f furnish); furnish $dir/$n ${host_names[n]}" &
    disown
    wait_for "[ -s $dir/$n/pid ]"
    ip link add name "node$n" type veth peer name port netns "$(<"$dir/$n/pid")"
    ip link set "node$n" master bridge up
    must "$n" "ip addr add 10.99.0.$n/24 dev port && ip link set port up"
    add_drive "$n" sdb
  done
}

# As a loss of power. The drives and the files stay.
switch_off() { # computer
  must "$1" systemctl poweroff
  touch "$dir/$1/off"
}

switch_on() { # computer
  rm "$dir/$1/off"
  must "$1" systemctl default
}

discard_computers() { # numbers...
  local n
  for n; do
    [ -e "$dir/$n/off" ] || switch_off "$n"
    ip link del "node$n"
    kill "$(<"$dir/$n/pid")"
    rm -r "${dir:?}/$n"
  done
}
