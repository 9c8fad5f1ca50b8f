#!/usr/bin/env bash
# sp-check against a real cluster. Monitoring::Plugin reads its performance data.
# shellcheck disable=SC2034,SC2154 # what one_cluster.sh sets, and what wait_for reads
set -euo pipefail
# shellcheck source=tests/system/one_cluster.sh
. "$(dirname "$0")/one_cluster.sh"

# It prints the figures that it has read; each word has to be one.
figures() {
  perl -MMonitoring::Plugin::Performance -e '
    my ($text) = <STDIN> =~ /^[^|]* \| ([^|\n]*)$/ or exit;
    my @all = Monitoring::Plugin::Performance->parse_perfstring($text);
    @all == split(" ", $text) or die "not understood: $text\n";
    print join(" ", map { $_->label . "=" . $_->value . ":" . $_->threshold->get_status($_->value) } @all)' <<<"$said"
}
says() { # exit code, pattern for all that it prints, argument...
  local code=0
  said=$(sp-check "${@:3}" 2>&1) || code=$?
  echo "$code $said" >"$dir/said.log"
  # shellcheck disable=SC2053
  [[ $code == "$1" && $said == $2 ]] && figures >/dev/null
}
is() { says "$@" || fail "sp-check ${*:3}: not $1 '$2'"; }
comes() { words=("$@" --timeout 3s); wait_for 'says "${words[@]}"'; }

cluster up --size 192M >/dev/null
is 0 'OK - cluster demo: 3 of 3 nodes and 6 of 6 disks up | nodes_up=3;;;0;3 *'
[[ $(figures) == 'nodes_up=3:0 servers_up=3:0 disks_up=6:0 '* ]] || fail "$(figures)"
is 0 '' --quiet
is 0 'OK - node 2 (node2) is up, 2 of 2 disks up | *' node 2
is 0 'OK - disk 201 on node 2 is up, 0 % full | *' disk 201
is 0 'OK - there are no policies*' care
is 0 'OK - there are no other sites*' sites
is 3 'UNKNOWN - there is no node 7*' node 7
is 3 'UNKNOWN - there is no disk 7*' disk 7
for line in node 'node x' 'disk -1' 'disk 99999999999999999999' nonsense '--mail a@b' '--attempts 2' "--mail -oQ --state $dir/s" 'monitor --vmalert nowhere'; do
  # shellcheck disable=SC2086
  is 3 '*Try: sp-check*UNKNOWN - *' $line
done
is 3 'UNKNOWN - *--config or SP_CONFIG*' --config "$dir/none.toml"
(umask 077 && echo wrong >"$dir/token")
sed "s#^token_file = .*#token_file = \"$dir/token\"#" "$SP_CONFIG" >"$dir/other.toml"
is 3 'UNKNOWN - *token*' --config "$dir/other.toml"

# --- care -----------------------------------------------------------------------------------------------
printf '[policy:gold]\nevery = 15m\nlast = 2\n[template:*]\npolicy = gold\n' | sp-vcctl config set - >/dev/null
sp-volume create web --template demo --size 4M >/dev/null
is 1 'WARNING - no run has ended yet*' care
sp-vcctl run >/dev/null
is 0 'OK - 1 of 1 machines and volumes have a policy*' care
said=$(faketime -f +46m sp-check care) || true
[[ $said == *'WARNING CareLate: '*web*' has got no point for '* && $(figures) == *' late=1:1 '* ]] || fail "$said"
sp-volume create odd --template demo --size 4M --tag vc-policy=tin >/dev/null
is 1 '*WARNING CareMisconfigured: *odd*tin*' care

# --- mail: once for each change -----------------------------------------------------------------------------
printf '#!/bin/sh\n[ ! -e "%s/refuse" ] && { echo "$*"; cat; } >>"%s/mails"\n' "$dir" "$dir" >"$dir/sendmail"
chmod +x "$dir/sendmail"
touch "$dir/mails"
mailing=(--mail ops@example.org --state "$dir/state" --sendmail "$dir/sendmail" --attempts 2)
mailed() { [ "$(grep -c '^-oi -- ops@example.org$' "$dir/mails")" = "$1" ] || fail "not $1 mails: $(cat "$dir/mails")"; }
nobody=(--vmalert "127.0.0.1:$((port + 24))")
is 0 'OK - the cluster answers' monitor "${mailing[@]}"
is 2 'CRITICAL - no alarm is raised: *refused*' monitor "${nobody[@]}" "${mailing[@]}"
is 0 'OK*' monitor "${mailing[@]}"
is 2 'CRITICAL*' monitor "${nobody[@]}" "${mailing[@]}"
mailed 0
touch "$dir/refuse"
is 3 '*has not taken the mail*' monitor "${nobody[@]}" "${mailing[@]}"
rm "$dir/refuse"
for _ in 1 2 3; do is 2 'CRITICAL*' monitor "${nobody[@]}" "${mailing[@]}"; done
mailed 1
for _ in 1 2 3; do is 0 '' monitor --quiet "${mailing[@]}"; done
mailed 2
[[ $(grep '^Subject' "$dir/mails") == 'Subject: CRITICAL demo, sp-check monitor on '*$'\nSubject: RESOLVED demo, '* ]] || fail "$(cat "$dir/mails")"
is 3 '*is not a state of sp-check*' --mail ops@example.org --state "$dir/other.toml" --sendmail "$dir/sendmail"
grep -q '^token_file' "$dir/other.toml" || fail "a file that was named by mistake is lost"

# --- things break -----------------------------------------------------------------------------------------
sp-node maintenance 1 --for 1h --description 'new|kernel' >/dev/null
cluster kill 1
comes 0 'OK - node 1 (node1) is down and in maintenance, 0 of 2 disks up*' node 1
comes 0 '' --quiet # nor a word of the management service that is missed
is 0 'OK - cluster demo: 2 of 3 nodes*OK MAINTENANCE: *new/kernel*'
is 0 'OK - disk 101 is down, as planned*' disk 101
sp-node maintenance 1 --end >/dev/null 2>&1
is 1 'WARNING - node 1 (node1) is down*' cluster --quiet
is 1 'WARNING - node 1 (node1) is down | *' node 1
is 1 'WARNING - disk 101 on node 1 is down | *' disk 101
is 0 'OK*' node 2
[ "$(sp-check --json | jq -c '[.state, .sc, .figures.disks_up, .findings[0].code]')" = '["WARNING",false,4,"NODE-DOWN"]' ] || fail "$(sp-check --json)"
cluster kill 2 --only serve
comes 2 'CRITICAL - disk 201 on node 2 is down*' disk 201
is 2 'CRITICAL*2 fault sets lack disks*'
is 2 '*SERVICE-DOWN: server 1 on node 2 is down*' node 2
cluster kill 2 --only beacon
comes 2 'CRITICAL \[SC\] - no quorum*'
is 3 'UNKNOWN - the cluster has no quorum*' disk 301
cluster kill all --only mgmt
is 2 'CRITICAL - the cluster cannot be asked*' --timeout 200ms
is 2 'CRITICAL - the cluster cannot be asked*' monitor --timeout 200ms
is 3 'UNKNOWN - the cluster cannot be asked*' care --timeout 200ms
