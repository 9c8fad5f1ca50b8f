#!/usr/bin/env bash
# From a disk that dies to a mail and a message for Slack, and to RESOLVED: a real cluster, sp-stat, and Debian's daemons with the shipped files.
# Their times are cut to seconds; SHIPPED=1 leaves them, takes seven minutes, and prints how long each message took. Needs root, for a loop device.
# shellcheck disable=SC2034,SC2154 # what one_cluster.sh sets, and what wait_for reads
set -euo pipefail
[ "$(id -u)" -eq 0 ] || exit 77
# shellcheck source=tests/system/one_cluster.sh
. "$(dirname "$0")/one_cluster.sh"
export no_proxy='*'
c=$dir/cluster loop='' hooks='' looks=${SHIPPED:+6000}
looks=${looks:-1800}
series=127.0.0.1:$((port + 22)) vmalert=127.0.0.1:$((port + 24)) alertmanager=127.0.0.1:$((port + 25))
pull_drive() { rm "$c/disks/201"; losetup -d "$loop"; umount -l "$dir/soft"; loop=''; }
leave() { [ -z "$hooks" ] || kill "$hooks"; [ -z "$loop" ] || pull_drive; }

mkdir "$dir/cmd" "$dir/packaging" "$dir/examples" "$dir/soft"
cp -r "$root/packaging/monitoring" "$dir/packaging/"
cp "$root/cmd/sp-watch.sh" "$dir/cmd/"
cp "$root/examples/local-cluster.sh" "$dir/examples/"
root=$dir
rules=$dir/packaging/monitoring/rules/sp.yml
# Not of all: a second of a server's restart would be an [SC], which holds the warnings back.
fire_after_a_second() { sed -Ei "/alert: ($1)\$/,/ for: /s/( for:) .*/\1 1s/" "$rules"; }
if [ -z "${SHIPPED:-}" ]; then
  fire_after_a_second 'DiskDown|NodeDown'
  sed -Ei 's/^( +interval:) 10s/\1 1s/' "$rules"
  sed -Ei 's/^(  group_(wait|interval):) .*/\1 1s/' "$dir/packaging/monitoring/alertmanager.yml"
fi

# Each POST as a line of JSON, in a file that is called as its path.
timeout 1500 /usr/bin/python3 - "$((port + 30))" "$dir" <<'END' &
import http.server, sys
class Hook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        with open(sys.argv[2] + self.path, 'ab') as file:
            file.write(self.rfile.read(int(self.headers['Content-Length'])).strip() + b'\n')
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b'ok')
    def log_message(self, *_):
        pass
http.server.HTTPServer(('127.0.0.1', int(sys.argv[1])), Hook).serve_forever()
END
hooks=$!
touch "$dir/slack"

cluster up --size 192M >/dev/null
echo "http://127.0.0.1:$((port + 30))/slack" >"$dir/slack-url"
"$dir/cmd/sp-watch.sh" configure --mail ops@example.org --from sp@example.org --smtp "127.0.0.1:$((port + 26))" \
  --slack-url-file "$dir/slack-url" --watchdog-url "http://127.0.0.1:$((port + 30))/watchdog"
# Disk 201 lies on a loop device over a file system of its own: once that is full, each write fails.
cluster stop 2 --only serve
mount -t tmpfs -o size=200m none "$dir/soft"
cp --sparse=always "$c/disks/201" "$dir/soft/disk"
loop=$(losetup --find --show "$dir/soft/disk")
ln -sf "$loop" "$c/disks/201"
cluster start 2
sp-status --wait healthy --quiet
cluster watch >/dev/null

slack() { jq -en --arg title "$1" '[inputs.attachments[0] | select(.title == $title)][0]' "$dir/slack" 2>/dev/null; }
# As a mail program shows it.
read_mail() {
  /usr/bin/python3 -c 'import email, email.policy, sys
mail = email.message_from_binary_file(sys.stdin.buffer, policy=email.policy.default)
print(*(f"{name}: {value}" for name, value in mail.items()), sep="\n")
print(*(part.get_content_type() + "\n" + part.get_content() for part in mail.walk() if not part.is_multipart()))' <"$1" | tr -d '\r'
}
has_mail() { # subject; sets `mail`
  local file
  for file in "$c"/mail/new/*; do
    [ -f "$file" ] || continue
    [ -e "$dir/read.${file##*/}" ] || read_mail "$file" >"$dir/read.${file##*/}"
  done
  mail=$(grep -lxF -- "Subject: $1" "$dir"/read.* 2>/dev/null)
}
told() { # subject, its title in Slack
  subject=$1 title=${2:-$1}
  wait_for 'has_mail "$subject" && slack "$title" >/dev/null'
  echo "after $((SECONDS - since)) s: $subject"
}

# --- a disk dies ----------------------------------------------------------------------------------------
wait_for 'grep -qs Watchdog "$dir/watchdog"'
since=$SECONDS
truncate -s 0 "$dir/soft/disk"
dd if=/dev/zero of="$dir/soft/full" bs=1M status=none 2>/dev/null || true
sp-volume create web --template demo --size 16M >/dev/null
head -c 16M /dev/urandom | sp-volume import filled - --template demo --size 16M >/dev/null
# Its server retires it at once, or tests it first.
of_disk() { for what in 'has failed permanently: replace it' 'is down'; do ! has_mail "$1 demo: disk 201 on node 2 $what" || return 0; done; return 1; }
wait_for 'of_disk WARNING'
told "WARNING demo: disk 201 on node 2 $what"
grep -qx '  begin with: sp-check disk 201' "$mail" && grep -qx 'To: ops@example.org' "$mail" || fail "$(cat "$mail")"
[[ $(slack "$title" | jq -r .text) == *'begin with: sp-check disk 201'* ]] || fail "$(slack "$title")"
[[ $(sp-check disk 201) == 'WARNING - disk 201 on node 2 '* ]] || fail "the command of the mail says: $(sp-check disk 201)"

# --- names stay text, all the way; and management moves meanwhile --------------------------------------------
cluster kill "$(sp-status --json | jq .cluster.activeMgmt)" --only mgmt
now=$(date +%s) since=$SECONDS
for second in $(seq 0 5 600); do
  printf '%s 0 %d000\n' 'sp_cluster_node_up{cluster="a&b",node="9",name="{{ 6 }} <!channel> <b>ü\nBcc: x@example.org"}' $((now + second - 5))
done | curl --fail --silent --max-time 30 --data-binary @- "http://$series/api/v1/import/prometheus"
told 'WARNING a&b: node 9 ({{ 6 }} <!channel> <b>ü Bcc: x@example.org) is down' \
  'WARNING a&amp;b: node 9 ({{ 6 }} &lt;!channel&gt; &lt;b&gt;ü Bcc: x@example.org) is down'
! grep -qE '^(Bcc:|text/html)' "$mail" || fail "a name was taken for more than text: $(cat "$mail")"
[[ $(slack "$title") != *'<'* ]] || fail "Slack gets markup: $(slack "$title")"

# --- a new drive ----------------------------------------------------------------------------------------
! has_mail "RESOLVED demo: disk 201 on node 2 has failed permanently: replace it" || fail "resolved, and the disk is dead"
! has_mail "WARNING demo: disk 201 on node 2 has failed permanently: replace it" || [[ $(sp-check disk 201) != *'server tests it'* ]] ||
  fail "a new drive is asked for while the old one is tested"
cluster stop 2 --only serve
pull_drive
sp-disk-init --id 201 --size 192M --sparse "$c/disks/201" >/dev/null
cluster start all
since=$SECONDS
wait_for 'of_disk RESOLVED'
told "RESOLVED demo: disk 201 on node 2 $what"

monitor() { sp-check monitor --vmalert "$vmalert" --alertmanager "$alertmanager" --timeout 20s; }
wait_for '[ "$(monitor)" = "OK - the cluster answers, vmalert works, Alertmanager answers" ]'

# --- nobody is left who could speak for the cluster ---------------------------------------------------------
! has_mail 'CRITICAL demo: no management service is active: nothing can be changed' ||
  fail "a move of management raises an alarm"
# Only now: the move of management, or an election, can take more than a second.
if [ -z "${SHIPPED:-}" ]; then
  fire_after_a_second 'ManagementInactive|NoQuorum'
  curl --fail --silent --max-time 30 -o /dev/null "http://$vmalert/-/reload"
fi
since=$SECONDS
cluster kill all --only mgmt
told 'CRITICAL demo: no management service is active: nothing can be changed'
since=$SECONDS
cluster kill 2 --only beacon
cluster kill 3 --only beacon
told '[SC] CRITICAL demo: no quorum: all reads and writes hang'

# --- vmalert runs, and has no series --------------------------------------------------------------------
kill -9 "$(cat "$c/run/watch-second.pid")"
wait_for '[[ $("$dir/cmd/sp-watch.sh" run check --timeout 300ms) == *"CRITICAL vmalert: no alarm is raised: vmalert: rule "* ]]'
! has_mail 'RESOLVED demo: no management service is active: nothing can be changed' ||
  fail "the loss of the quorum is taken for a cure of management"
! grep -q Watchdog "$dir"/read.* "$dir/slack" || fail "people are told of the Watchdog"
