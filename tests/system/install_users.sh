# shellcheck shell=bash
# The steps of install_test.sh that show sp-users(7) and the options of sp-setup(8) under systemd. To be sourced.
# shellcheck disable=SC2016,SC2154 # `on` expands its words; what install_test.sh sets

install_on() { # package, node...
  local node
  for node in "${@:2}"; do
    cp "$1" "$dir/root$node/root/sp_test.deb"
    on "$node" 'apt-get install -y --no-install-recommends ./sp_test.deb curl jq' >"$dir/said" 2>&1 || fail "$(cat "$dir/said")"
  done
}
user_of() { on "$1" "awk '/^Uid:/ { print \$2 }' /proc/\$(systemctl show --value -p MainPID $2)/status | xargs id -nu"; } # node, unit
is_healthy() { on "$1" 'sp-status --wait healthy --timeout 2m' >"$dir/said" 2>&1 || fail "$(cat "$dir/said")"; }
mount_a_volume() {
  on 1 'set -e
    sp-volume create web1 --size 256M --template default
    sp-attach web1
    mkfs.ext4 -q -b 4096 /dev/storpool/web1
    mount --mkdir -o _netdev /dev/storpool/web1 /srv/web1
    yes a-marked-block | head -c 4M >file
    cp file /srv/web1/
    sync -f /srv/web1'
}
have_their_users() { # node
  local unit
  for unit in sp-beacon sp-serve@1 sp-mgmt sp-stat; do
    [ "$(user_of "$1" "$unit")" = "${unit%@*}" ] || fail "$unit does not run as its user"
  done
  [ "$(on "$1" 'stat -c %U:%a /etc/sp/token')" = root:600 ] || fail "the token has changed hands"
  wait_for "on $1 'sp-stat print --parts local' | grep -c '^sp_service_up.* 1\$' | grep -qx 4"
  nothing_was_denied "$1"
}
metric() { on 1 'sp-stat print --parts local' | awk -v name="$1{" 'index($0, name) == 1 { sum += $NF } END { printf "%.0f", sum }'; }
rises() { # metric, the command on node 1 that must raise it
  wait_for "on 1 '$2' && [ \$(metric $1) -gt $(metric "$1") ]"
}
takes_the_short_paths() {
  local read='dd if=/srv/web1/file of=/dev/null iflag=direct bs=1M status=none'
  rises sp_client_local_reads_total "$read"
  rises sp_shared_memory_received_bytes_total "$read"
  on 1 'grep -q memfd:sp-pool /proc/$(systemctl show --value -p MainPID sp-block)/maps' || fail "sp-block borrows no buffers"
  rises sp_client_direct_writes_total 'dd if=file of=/srv/web1/file oflag=direct conv=notrunc bs=4k count=200 status=none'
  wait_for '[ "$(metric sp_shared_memory_fallbacks)" = 0 ]'
  ! on 1 'su -s /bin/sh nobody -c "cd /run/sp/servers"' 2>/dev/null || fail "any user can reach the sockets of the servers"
}
nothing_was_denied() { # node
  # A container may lack CAP_SYS_RESOURCE, which oom_score_adj and the mark as I/O flusher need.
  ! on "$1" 'journalctl -u "sp-*" | grep -vE "oom_score_adj|mark as I/O flusher" |
    grep -iE "refused: the user|permission denied|not permitted|read-only file"' || fail "a service was denied something"
}

ask_monitoring() { on 2 "curl -fsS -u sp:\$(cat /etc/sp/series.password) 127.0.0.1:$1"; } # port, path and options of curl
has_series_of_all_nodes() { # port
  ask_monitoring "$1/api/v1/export -d 'match[]=sp_service_up'" |
    jq -es 'map(.metric.node) | unique == ["1", "2", "3"]' >/dev/null
}
test_monitoring() {
  step "its monitoring runs in the sandboxes, with a password"
  local unit port
  on 2 "apt-get install -y --no-install-recommends ${monitoring_packages[*]}" >"$dir/said" 2>&1 || fail "$(cat "$dir/said")"
  on 2 'grep -qsw localhost /etc/hosts || echo 127.0.0.1 localhost >>/etc/hosts'
  on 2 'systemd-run python3 -m aiosmtpd --nosetuid --listen 127.0.0.1:25 --class aiosmtpd.handlers.Mailbox /run/mail'
  wait_for "on 2 '[ -d /run/mail/new ]'"
  on 2 "$(guide enable) && sp-watch status >/dev/null && grep -rq ops@example.org /run/mail/new"
  for port in 9782 9783 9784 9785; do
    [ "$(on 2 "curl -s -o /dev/null -w '%{http_code}' 127.0.0.1:$port/")" = 401 ] || fail "port $port needs no password"
  done
  wait_for 'has_series_of_all_nodes 9782'
  wait_for 'has_series_of_all_nodes 9783'
  wait_for 'ask_monitoring 9785/api/v2/alerts | grep Watchdog >/dev/null'
  on 2 'systemctl start sp-series-targets sp-series-merge sp-check'
  # The unit also succeeds if the check finds a fault.
  [ "$(on 2 'systemctl show --value -p ExecMainStatus sp-check')" = 0 ] || fail "sp-check: $(on 2 'sp-watch run check')"
  for unit in sp-series@{second,minute} sp-vmalert sp-alertmanager; do
    [ "$(user_of 2 "$unit")" = sp-watch ] || fail "$unit does not run as its user"
    [ "$(on 2 "systemctl show --value -p NRestarts $unit")" = 0 ] || fail "$unit has restarted"
  done
  nothing_was_denied 2
  on 2 'sp-security check'
}

test_encrypted() {
  step "a cluster with encrypted disks"
  fresh_systems 1 2 3 4
  install_on "$dir"/packages/sp_*.deb 1 2 3 4
  replay ENCRYPTION
  mount_a_volume
  ! grep -aq a-marked-block "${drives[1]}" || fail "the drive has the data in clear text"
  on 1 "$(lines_of ENCRYPTION | grep -o 'sp-setup.*')"
  on 2 '[ ! -e /etc/sp/key ] && systemctl restart sp-beacon sp-serve@1 sp-mgmt sp-block sp-stat'
  on 2 'sp-node rotate-key --all && sp-audit --volume web1 | grep node-1 && sp-audit verify'
  is_healthy 2
  have_their_users 2
  takes_the_short_paths
  data_are_there
  on 2 'systemctl start sp-api-proxy sp-series-targets'
  on 2 'sed "s/^/Authorization: Storpool v1:/" /etc/sp/token | curl -fsS -H @- http://127.0.0.1:81/ctrl/1.0/VolumesList | grep -q web1'
  test_monitoring

  step "a hypervisor joins it with a ticket"
  for node in 1 2 3; do on "$node" 'printf "[node.4]\nname = \"delta\"\naddress = \"10.0.0.4\"\nvoting = false\n" >>/etc/sp/sp.toml'; done
  on 1 'set -eo pipefail
    ssh 10.0.0.4 "mkdir /etc/sp; cat >/etc/sp/sp.toml" </etc/sp/sp.toml
    sp-node add 4 delta 10.0.0.4:4700 --no-vote
    sp-node invite 4 --roles client | ssh 10.0.0.4 sp-node join -
    sp-token create node-4 --role host --host 4 | ssh 10.0.0.4 "umask 077; cat >/etc/sp/token"'
  on 4 'systemctl start sp-beacon sp-block sp-stat'
  wait_for "on 1 'sp-node keys' | grep 'delta *enrolled *client'"

  step "sp-setup confines a hypervisor"
  fresh_systems 1 2 3 4
  install_on "$dir"/packages/sp_*.deb 1 2 3 4
  on 1 'sp-setup berlin 10.0.0.{1,2,3},/dev/nvme1n1 10.0.0.4'
  [ "$(on 1 'sp-security check --format=tsv --no-header | cut -f1')" = disks ] || fail "$(on 1 sp-security)"
  on 4 'sp-volume create mine --size 1G --template default; [ $? -eq 8 ]'
}

has_disks_up() { [ "$(on 1 'sp-disk list --format=tsv --no-header' | awk -F'\t' '$3 == -1' | wc -l)" = "$1" ]; }
# Runs on a node of berlin. A short line needs no second connection, so this opens one itself: sp-site-protocol(7).
open_a_lane() {
  local call=(timeout 60 ssh -i /etc/sp/replicate.key sp-repl@10.0.0.2) hello size welcome
  printf -v hello '{"verb":"hello","protocol":1,"lanes":true,"from":"%s","to":"%s"}' \
    "$(sp-replicate key | sed -n 's/^id = //p')" "$(sp-replicate site show rome | sed -n 's/^id = //p')"
  coproc session { "${call[@]}" false; }
  printf 'call 00000001 %08x\n%s' "${#hello}" "$hello" >&"${session[1]}"
  read -r _ _ size <&"${session[0]}"
  read -r -N $((16#$size)) welcome <&"${session[0]}"
  [[ $welcome =~ \"ticket\":\"([0-9a-f]+) ]] || return 1
  mkfifo silence
  read -r welcome < <("${call[@]}" lane "${BASH_REMATCH[1]}" <>silence)
  [ "$welcome" = 'lane 00000000 00000000' ]
}
test_other_paths_and_sites() {
  step "a disk that is a file, and all other files, in a directory that only root can enter"
  fresh_systems 1 2
  install_on "$dir"/packages/sp_*.deb 1 2
  on 1 'set -e
    umask 077
    mkdir /srv/closed
    truncate -s 1G /srv/closed/disk
    sp-setup berlin 10.0.0.1,/srv/closed/disk
    systemctl stop sp-stat sp-block sp-mgmt sp-serve@1 sp-beacon
    cp -r /var/lib/sp /srv/closed/state
    rm -r /var/lib/sp
    mv /etc/sp/token* /srv/closed/
    sed -i "s,/etc/sp/,/srv/closed/,; s,^mgmt = true,&\nstate_dir = \"/srv/closed/state\"," /etc/sp/sp.toml
    chmod 600 /etc/sp/sp.toml
    systemctl start sp-beacon sp-serve@1 sp-mgmt sp-block sp-stat'
  wait_for 'has_disks_up 1'

  step "a drive appears, and root writes a token, while sp-grant runs"
  on 1 'sp-disk-init --id 102 /dev/nvme1n1 >/dev/null && chmod 600 /dev/nvme1n1 && mv /dev/nvme1n1 /dev/later'
  on 1 'sed -i "s|^disks = .|&\"/dev/later\", |" /etc/sp/sp.toml && systemctl restart sp-serve@1'
  wait_for 'has_disks_up 2'
  local before
  before=$(services_of 1)
  # The first token has ended, so the answer differs only in its reason.
  on 1 'umask 077; echo a-second-token >/srv/closed/token.second'
  wait_for "on 1 'SP_TOKEN_FILE=/srv/closed/token.second sp-volume list 2>&1 | grep -q revoked'"
  [ "$(services_of 1)" = "$before" ] || fail "a service has restarted"

  step "the units take a point, and send it to a site whose sp-repl has no secret"
  mount_a_volume
  on 2 'sp-setup rome 10.0.0.2,/dev/nvme1n1 && cp /usr/share/sp/sshd-sp-repl.conf /etc/ssh/sshd_config.d/ && systemctl reload ssh'
  on 1 'set -e
    { sp-replicate key; echo "accept = *"; } | ssh 10.0.0.2 sp-replicate site set berlin -
    { ssh 10.0.0.2 sp-replicate key; echo "address = 10.0.0.2"; } | sp-replicate site set rome -
    policy="[volumecare]\nmode = primary_backup\nremote = %s\n[policy:gold]\nevery = 15m\nlast = 9\n[template:*]\npolicy = gold\n"
    printf "$policy" rome | sp-vcctl config set -
    printf "$policy" berlin | ssh 10.0.0.2 sp-vcctl config set -'
  wait_for "on 1 'systemctl start sp-vcctl && sp-snap list' | grep web1"
  on 1 'systemctl start sp-replicate@rome && systemctl start sp-replicate-verify@rome'
  on 2 'sp-snap list | grep vc-name=web1'
  on 1 "$(declare -f open_a_lane); open_a_lane" || fail "a further connection does not reach its session"
  on 2 'su sp-repl -c "[ ! -r /etc/sp/token ] && [ ! -r /var/lib/sp/keys/node.key ] && [ ! -w /run/sp/grant ]"'

  step "the units of sp-backup use an encrypted directory that root has written to"
  on 1 'set -e
    apt-get install -y --no-install-recommends rclone acl >/dev/null
    install -d -m 700 /srv/backup
    setfacl -m u:sp-backup:rwx,d:u:sp-backup:rwx /srv/backup
    printf "[safe]\ntype = crypt\nremote = /srv/backup\npassword = %s\n" "$(rclone obscure secret)" | install -m 600 /dev/stdin /etc/sp/rclone.conf
    printf "[store:vault]\npath = safe:\nevery = 0\n" | sp-backup store set vault -
    sp-vcctl config show | sed "s/= rome/& vault/" | sp-vcctl config set -
    sp-backup run
    sp-vcctl take web1
    for unit in sp-backup sp-backup-prune sp-backup-verify; do systemctl enable --now $unit@vault.timer; systemctl start $unit@vault; done
    sp-backup list vault | grep increment
    sp-backup store list --json | jq -e ".[0] | .pruned != \"\" and .verified != \"\""'
  ! on 1 'journalctl -u sp-grant | grep refused' || fail "a service was denied a file"
}
