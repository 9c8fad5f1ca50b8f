# shellcheck shell=bash disable=SC2154 # admin_test.sh sets root and dir
# A part of admin_test.sh. Each verb runs as a dry run, for real, and again. The calls behind the
# verbs are all in tests/unit/mgmt/repeat_test.cc. It leaves the cluster as it has found it.

walked=()
# The exit code, and "changed" of the output.
outcome() {
  local code=0
  "$@" --json >"$dir/out.log" 2>"$dir/said.log" || code=$?
  [ "$code" -eq 0 ] || { echo "$code"; return; }
  if grep -q '"changed":true' "$dir/out.log"; then echo true; else grep -o -m1 '"changed":false' "$dir/out.log" | sed -n '1s/.*://p'; fi
}
agrees() { # expected outcome, command...
  same "$(outcome "${@:2}" --dry-run)" "$1" "${*:2} --dry-run ($(cat "$dir/said.log"))"
  same "$(outcome "${@:2}")" "$1" "${*:2} ($(cat "$dir/said.log"))"
}
twice() { # outcome of the repetition, command...
  walked+=("$2	$3")
  agrees true "${@:2}"
  agrees "$@"
}
created() { # an option that differs, command...
  twice false "${@:2}" --exist-ok
  same "$(outcome "${@:2}")" 1 "${*:2} without --exist-ok"
  [ -z "$1" ] || refused 1 "exists already, and" "${@:2}" "$1" --exist-ok
}

host=nqn.2026-01.com.example:a
twice false sp-placement add some 101 201 301 --exist-ok
twice 3 sp-placement remove some 301
agrees true sp-placement rename some few
created --min-copies=1 sp-template create gold --place-all demo --copies 3 --disk-sets 8 --iops 100
twice false sp-template update gold --min-copies 3 --erasure 2+2
twice false sp-template split gold 16
refused 5 "template coded is not created" sp-template create coded --place-all few --copies 2 --erasure 8+2 --dry-run
created --max-size=2G sp-tenant create acme --templates gold,demo
twice false sp-tenant update acme --max-volumes 5
created --rules=driver sp-token create portal --role volumes --tenant acme --output "$dir/portal.token"
refused 1 "but $dir/lost.token does not" sp-token create portal --role volumes --output "$dir/lost.token" --exist-ok
twice false sp-token update portal --networks 10.0.0.1
twice 5 sp-token rotate portal
created --tag=vc-policy=gold sp-volume create one --template demo --size 16M --tag a=1
twice false sp-volume update one --iops 100
twice false sp-volume resize one 64M
same "$(outcome sp-volume resize one 32M --dry-run)" true "the dry run of a shrink"
twice false sp-tenant assign acme one
twice false sp-tenant release one
created --delete-after=1h sp-snap create one@night
twice false sp-snap tag one@night b=2
created --size=128M sp-snap clone one@night copy
twice false sp-snap keep one@night --bind
agrees true sp-snap keep one@night
twice true sp-snap rollback one one@night --yes
agrees 5 sp-snap rollback data one@night --yes
twice 3 sp-snap rename one@night one@day
twice 3 sp-volume rename copy frozen
twice 3 sp-volume freeze frozen
twice 3 sp-snap delete frozen --yes
twice 3 sp-snap undelete frozen
agrees true sp-snap delete frozen one@day --yes
twice 3 sp-snap purge frozen one@day --yes
created --address=127.0.9.2 sp-target add-group san --protocol nvmf
created --node=2 sp-target add-portal san 127.0.9.1
created --network=10.0.0.2 sp-target add-host "$host" --network 10.0.0.1
twice false sp-target update-host "$host" --network 10.0.0.3
twice false sp-target export one --host "$host" --wait-for-room 5s
agrees 5 sp-target delete-host "$host"
twice 3 sp-target unexport one
twice 3 sp-target delete-host "$host"
twice 3 sp-target delete-portal 127.0.9.1
twice 3 sp-target delete-group san
created --read-only sp-share create home --volume one --address 127.0.9.3 --client 10.0.0.0/8 --no-wait
twice false sp-share update home --any-port --no-wait
twice 3 sp-share delete home --yes
created "" sp-kv create notes
twice false sp-kv set notes key value
twice false sp-kv unset notes key
twice 3 sp-kv delete notes --yes
created --no-vote sp-node add 9 node9 127.0.0.9:4780
twice 3 sp-node remove 9 --yes
twice false sp-disk describe 101 top
twice false sp-disk healing --after 1h
twice false sp-scrub pause 101
twice false sp-scrub continue 101
twice false sp-security cipher aes-256
agrees 5 sp-template delete demo --yes
agrees 5 sp-placement delete demo --yes
agrees 5 sp-tenant delete acme --yes
twice false sp-token revoke portal --yes
twice 3 sp-tenant delete acme --yes
twice 3 sp-volume delete one --yes
twice 3 sp-volume undelete one
agrees true sp-volume delete one --yes
twice 3 sp-volume purge one --yes
twice 3 sp-template delete gold --yes
twice 3 sp-placement delete few --yes
agrees true sp-disk healing --after 0s
agrees true sp-security cipher aes-128

# sp-host and sp-system need node keys, and have their own tests. sp-setup-plan changes nothing.
for verb in $(awk -F'\t' '$2 ~ /^(create|add(-.*)?)$/ && $1 !~ /^sp-(host|system|setup-plan)$/ { print $1 "/" $2 }' "$root/completions/commands.tsv"); do
  printf '%s\n' "${walked[@]}" | grep -qxF "${verb/\//	}" || fail "$verb is not tried with --exist-ok"
done
