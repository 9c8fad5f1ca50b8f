#!/usr/bin/env bash
# guest_stages.sh: what guest_boot.sh does in its machine, one stage a boot. A line with WRONG is a failure, TIME a row of the table.
set -uo pipefail
export PATH=/usr/sbin:/usr/bin:/sbin:/bin
state=/var/lib/stages
mkdir -p "$state"
say() { printf '%s\n' "$*"; }
wrong() {
  say "WRONG: $*"
  journalctl -b --no-pager -o short-monotonic -n 60 | grep -v guest_stages
  systemctl poweroff --force
  sleep infinity
}
now() { cut -d . -f 1 /proc/uptime; }
until_true() { # seconds, what is waited for, command...
  local end=$(($(now) + $1)) what=$2
  shift 2
  until "$@" >/dev/null 2>&1; do
    [ "$(now)" -lt "$end" ] || wrong "waited in vain for $what"
    sleep 0.3
  done
}

# Files that are written one after the other until the load is told to end; each has its sum in a list on the machine's own disk once it is whole.
load() { # folder
  local i=0 folder=$1 list
  list=$state/$(basename "$folder").sums
  trap 'exit 0' TERM
  while :; do
    i=$((i + 1))
    head -c 100000 /dev/urandom >"$folder/$stage.$i"
    (cd "$folder" && sha256sum "$stage.$i") >>"$list"
    sleep 0.05
  done
}
if [ "${1:-}" = load ]; then stage=$2 load "$3"; fi
stage=$(($(cat "$state/stage" 2>/dev/null || echo 0) + 1))
echo "$stage" >"$state/stage"
say "boot $stage"
start_load() { systemd-run -q --unit="load-$(basename "$1")" -p RequiresMountsFor="$1" "$0" load "$stage" "$1"; }
lines() { wc -l <"$state/$1.sums"; }
grows() { [ "$(lines "$1")" -gt "$2" ]; }
compare() { # folder, when
  local all
  all=$(lines "$(basename "$1")")
  [ "$all" = 0 ] || (cd "$1" && sha256sum --quiet -c "$state/$(basename "$1").sums") >"$state/compared" 2>&1 ||
    wrong "$2: of $all files in $1 these differ: $(head -n 3 "$state/compared")"
  say "$all files in $1 are whole $2"
}

logged() { journalctl -b -u "$1" -o cat --no-pager | grep -c "$2" >/dev/null; } # unit, text
is_direct() { until_true 100 "the direct driver" logged sp-serve@1 "driven directly"; }
disks_are_up() { [ "$(sp-disk list --format=tsv --no-header --timeout 5s | cut -f 3 | grep -cx -- -1)" = 2 ]; }
# sp-block takes the next driver if its sandbox denies it the best one.
has_its_way() {
  local way
  way=$(cat /etc/guest-way)
  [[ $(readlink /dev/storpool/web1) == /dev/${way/fuse/loop}* ]] || wrong "the device is $(readlink /dev/storpool/web1), and not of $way"
}
end_stage() {
  local denied
  if denied=$(journalctl -b -u 'sp-*' -o cat --no-pager | grep -E 'refused: the user|Permission denied|not permitted|Read-only file'); then
    wrong "a service was denied something: $denied"
  fi
  say "STAGE DONE"
}

set_up() {
  mkdir -p /etc/sp /srv/disks /srv/state /srv/web1 /srv/byhand
  (umask 077 && head -c 32 /dev/urandom | od -An -tx1 | tr -d ' \n' >/etc/sp/key && echo token-of-the-guest >/etc/sp/token)
  cat >/etc/sp/sp.toml <<'END'
[cluster]
name = "guest"
id = "1122334455667788"
key_file = "/etc/sp/key"
[api]
token_file = "/etc/sp/token"
[node.1]
name = "guest"
address = "127.0.0.1"
mgmt = true
state_dir = "/srv/state"
vhost_group = "disk"
block_threads = 2
[node.1.server.1]
disks = ["/srv/disks/7", "nvme:DIRECT"]
END
  sp-disk-init --id 7 --size 500M --sparse /srv/disks/7 >/dev/null || wrong "no disk"
  until_true 100 "the NVMe drive" test -b /dev/nvme0n1
  sp-disk-init --id 8 nvme:DIRECT >/dev/null || wrong "no direct disk"
  # The first start of the first beacon makes the cluster.
  sp-beacon --bootstrap >"$state/bootstrap" 2>&1 &
  until_true 300 "a new cluster" grep -q ready "$state/bootstrap"
  kill $!
  wait $!
  say "a cluster is made"
  systemctl enable -q sp-beacon sp-serve@1 sp-mgmt sp-block
  systemctl start sp-beacon sp-serve@1 sp-mgmt sp-block || wrong "services do not start"
  say "services have started"
  until_true 300 "the disks" disks_are_up
  is_direct
  sp-placement add all 7 8 || wrong "no placement group"
  sp-template create one --place-all all --copies 1 || wrong "no template"
  for name in web1 byhand; do
    sp-volume create "$name" --size 128M --template one --timeout 300s || wrong "no volume $name"
    sp-attach "$name" --timeout 300s || wrong "no device for $name"
    mkfs.ext4 -q "/dev/storpool/$name" || wrong "no file system"
  done
  say "two volumes are attached"
  has_its_way
  echo '/dev/storpool/web1 /srv/web1 ext4 _netdev,nofail 0 2' >/etc/fstab
  systemctl daemon-reload
  systemctl start srv-web1.mount || wrong "the line in /etc/fstab does not mount"
  mount /dev/storpool/byhand /srv/byhand || wrong "no mount by hand"
}

# The server runs already, and gets root's new secret from sp-grant.
encrypt() {
  local begin
  begin=$(now)
  yes a-marked-block | head -c 8M >/srv/web1/marked
  (cd /srv/web1 && sha256sum marked) >>"$state/web1.sums"
  sync -f /srv/web1
  sp-encrypt new-recovery-key >/root/recovery.key || wrong "no recovery key"
  sp-encrypt set-recovery-key --recovery-key /root/recovery.key --timeout 300s || wrong "the recovery key is not set"
  sp-encrypt new-secret || wrong "no disk secret"
  sp-encrypt start 8 --wait --timeout 300s || wrong "the direct disk is not encrypted"
  say "TIME encryption of the direct disk|$(($(now) - begin))"
}

# Without sp-drive, the server gets the kernel's device from sp-grant.
fall_back() {
  umount /srv/byhand /srv/web1 || wrong "the volumes cannot be unmounted"
  systemctl stop sp-serve@1
  sp-drive release DIRECT || wrong "the drive is not given back"
  sp-encrypt adopt --recovery-key /root/recovery.key nvme:DIRECT || wrong "the recovery key does not open the direct disk"
  ! grep -aq a-marked-block /dev/nvme0n1 || wrong "the drive has data in clear text"
  systemctl mask -q --runtime --now sp-drive
  systemctl start sp-serve@1 || wrong "the server does not start without sp-drive"
  until_true 100 "the kernel's driver" logged sp-serve@1 "driven by the kernel"
  until_true 300 "the disks" disks_are_up
  mount /srv/web1 || wrong "no mount through the kernel's driver"
  compare /srv/web1 "through the kernel's driver"
}

# The beacon does not begin with an empty state while the file system of its state_dir is missing.
mount_state_late() {
  umount /srv/web1 || wrong "the volume cannot be unmounted"
  systemctl stop sp-beacon
  mv /srv/state /srv/late
  echo '/srv/late /srv/state none bind,noauto' >>/etc/fstab
  systemctl start --no-block sp-beacon
  until_true 100 "the beacon to miss its file system" logged sp-beacon "which is not mounted"
  [ ! -e /srv/state ] || wrong "the state directory was created under its mount point"
  mount --mkdir /srv/state || wrong "the state directory cannot be mounted"
  until_true 300 "the disks after the mount" disks_are_up
}

restart() { # the service, under its users
  local before begin guest
  { sp-volume create machine --size 4M --template one --timeout 300s && sp-attach machine --timeout 300s; } || wrong "no volume for a socket"
  sp-bench --vhost /run/storpool/vhost/machine --yes --reads 50 --depth 1 --ramp 0s --time 1h --timeout 300s >/dev/null &
  guest=$!
  until_true 100 "a connection to the socket" logged sp-block "virtual machine connected"
  systemctl restart sp-drive || wrong "sp-drive does not start again"
  until_true 100 "sp-drive to take the drive over" logged sp-drive "taken over"
  until_true 100 "the health of the direct drive" sh -c "sp-drive list --format=tsv | grep -E '^DIRECT.*direct.*ok$'"
  begin=$(now)
  systemctl restart sp-block || wrong "sp-block does not start again"
  before=$(lines web1)
  until_true 200 "writes after a restart of sp-block" grows web1 $((before + 2))
  say "TIME restart of sp-block under a load, until files were written again|$(($(now) - begin))"
  { kill "$guest" && wait "$guest"; } || wrong "the load on the socket has failed"
  compare /srv/web1 "after a restart of sp-block"
}

# What the journal of the boot before this one says.
stopped() { # unit
  journalctl -b -1 -o short-monotonic --no-pager -u "$1" | sed 's/^\[ *//' |
    awk '/Unmounting|Stopping/ { from = $1 } /Unmounted|Stopped|Deactivated/ { if (from) to = $1 } END { if (to) printf "%.1f", to - from; else print "never" }'
}
after_a_boot() {
  local unit
  until_true 400 "the mount of /etc/fstab" mountpoint -q /srv/web1
  say "TIME boot $stage, until the volume in /etc/fstab was mounted|$(now)"
  for unit in srv-web1.mount sp-block.service sp-serve@1.service; do
    say "TIME end of boot $((stage - 1)): $unit stopped in|$(stopped "$unit")"
  done
  is_direct
  has_its_way
  mount /dev/storpool/byhand /srv/byhand || wrong "the volume cannot be mounted again"
  for folder in /srv/web1 /srv/byhand; do compare "$folder" "after boot $stage"; done
}

case $stage in
  1)
    set_up
    encrypt
    say "sp-block: $(journalctl -b -u sp-block -o cat --no-pager | grep -m 1 'way=')"
    for folder in /srv/web1 /srv/byhand; do start_load "$folder"; done
    until_true 200 "a load" grows web1 5
    restart
    until_true 200 "a load" grows byhand 5
    end_stage
    systemctl reboot 2>/dev/null # no D-Bus here: it says so, and does it
    ;;
  2)
    after_a_boot
    for folder in /srv/web1 /srv/byhand; do start_load "$folder"; done
    until_true 200 "a load" grows web1 $(($(lines web1) + 10))
    end_stage
    systemctl poweroff 2>/dev/null
    ;;
  *)
    after_a_boot
    fall_back
    mount_state_late
    end_stage
    systemctl poweroff 2>/dev/null
    ;;
esac
