#!/usr/bin/env bash
# The rules are whole, their page is up to date, and cases.txt holds under promtool and under vmalert.
set -euo pipefail
cd "$(dirname "$0")/../.."
export no_proxy='*'
rules=packaging/monitoring/rules/sp.yml address=127.0.0.1:${SP_TEST_PORT:-$((20000 + RANDOM % 12000))}
dir=$(mktemp -d "${TMPDIR:-/tmp}/sp-rules.XXXXXX") series='' faults=0
trap '[ -z "$series" ] || { kill "$series"; wait "$series"; } 2>/dev/null || true; rm -rf "$dir"' EXIT
fault() { echo "rules_test: $*" >&2; faults=$((faults + 1)); }
fail() { fault "$@"; exit 1; }

awk -f tests/alarms/rules.awk "$rules" >"$dir/rules"
epoch=$((($(date +%s) / 86400 - 20) * 86400))
awk -v out="$dir" -v epoch="$epoch" -f tests/alarms/cases.awk "$dir/rules" tests/alarms/cases.txt
[ "$(wc -l <"$dir/rules")" -eq "$(grep -c 'alert:' "$rules")" ] || fault "a rule is not laid out as the others"
tests/alarms/page.sh | cmp -s - man/sp-alarms.7 || fault "the page is out of date: tests/alarms/page.sh >man/sp-alarms.7"

# --- each rule is whole -----------------------------------------------------------------------------
is_command() { # command, words
  local verb=- word known
  [[ $1 == sp-* ]] || { [[ $1 =~ ^(systemctl|journalctl|timedatectl|smartctl|ps)$ ]]; return; }
  [ -e "cmd/$1.cc" ] || return 1
  [[ ${2:--} == -* ]] || verb=$2
  known=$(grep -P "^$1\t(-|$verb)\t" completions/commands.tsv)
  [[ $known == *$'\t'$verb$'\t'* ]] || return 1
  for word in "$@"; do [[ $word != --* || $known == *"$word"* ]] || return 1; done
}
checks=$(cut -f2,3 "$dir/checks") sections=$(grep '^\.Ss ' man/sp-recovery.7)$'\n'
while IFS=$'\x1f' read -r _ name severity sc _ summary when fix see expression; do
  [[ $severity =~ ^(warning|critical|unknown)$ || $name == Watchdog ]] || fault "$name: no severity"
  [[ -z $sc || $severity == critical ]] || fault "$name: [SC] is for what is critical"
  [[ $severity != critical || $expression != *absent* ]] || fault "$name: silence is not critical"
  [ -n "$summary" ] && [ -n "$when" ] || fault "$name: a sentence is missing"
  read -ra words <<<"$fix"
  [ -n "$fix" ] && is_command "${words[@]}" || fault "$name: '$fix' is no command"
  for section in $see; do [[ $sections == *".Ss $section"$'\n'* ]] || fault "$name: sp-recovery(7) has no $section"; done
  [[ $checks == *$'\n'$name$'\t1'* ]] || fault "$name: no case fires it"
  [[ $'\n'$checks == *$'\n'$name$'\t0'* ]] || fault "$name: no case just does not fire it"
done < <(tr '\t' '\037' <"$dir/rules")

codes=$(sed -nE 's/^SP_FINDING\(([a-z_]+),.*/\1/p' lib/api/finding_codes.def | tr a-z_ A-Z-)
for code in $(grep -vxFf <(cut -f9 "$dir/rules" | tr ' ' '\n') <<<"$codes"); do fault "no alarm is about the finding $code"; done
for code in $(grep -oP 'code="\K[^"]*' "$rules" | grep -vxF "$codes"); do fault "there is no finding $code"; done

# Each series of ours, in rules and cases, is one of the catalogue with its labels.
while read -r wrong; do fault "metrics.def has no $wrong"; done < <(
  grep -hvE '^ *#' "$rules" tests/alarms/cases.txt | grep -oE '\bsp_[a-z_]+(\{[^}]*\})?' | sort -u | awk '
    NR == FNR {
      if (split($0, part, /[(,"] */) < 6 || part[1] != "SP_METRIC") next
      split(part[3] == "counter" ? "_total" : part[3] == "histogram" ? "_sum _count _bucket" : ".", endings, " ")
      for (i in endings) labels["sp_" part[2] (endings[i] == "." ? "" : endings[i])] = " instance node " part[6] " "
      next
    }
    {
      count = split($0, part, /[{,] */)
      if (!(part[1] in labels)) print part[1]
      else for (i = 2; i <= count; i++) if (sub(/[=!].*/, "", part[i]) && !index(labels[part[1]], " " part[i] " ")) print part[1] " with " part[i]
    }' lib/tools/stats/metrics.def -
)

# --- promtool ---------------------------------------------------------------------------------------
cp "$rules" "$dir/rules.yml"
promtool check rules --lint-fatal "$rules" >"$dir/said" 2>&1 || fail "$(cat "$dir/said")"
promtool test rules "$dir"/[0-9]*.yml >"$dir/said" 2>&1 || fault "$(cat "$dir/said")"

# --- vmalert, which replays the same series ------------------------------------------------------------
ask() { curl --fail --silent --max-time 60 "http://$address/$1" "${@:2}"; }
await() { local end=$((SECONDS + 120)); until "$@"; do [ "$SECONDS" -lt "$end" ] || return 1; sleep 0.1; done; }
has_samples() { # selector, how many at least
  ask internal/force_flush
  [ "$(ask api/v1/export -d "match[]=$1" | jq -n '[inputs.values | length] | add // 0')" -ge "$2" ]
}
replay() { # rules, step, first and last second
  sed -E "s/^    interval: .*/    interval: $2s/" "$1" >"$dir/replayed.yml"
  vmalert -rule="$dir/replayed.yml" -datasource.url="http://$address" -remoteWrite.url="http://$address" -remoteWrite.flushInterval=100ms -datasource.queryStep="$2s" \
    -replay.timeFrom="$(date -ud "@$3" +%FT%TZ)" -replay.timeTo="$(date -ud "@$4" +%FT%TZ)" -replay.rulesDelay=0 -replay.disableProgressBar \
    >"$dir/said" 2>&1 || fail "vmalert: $(tail -n 3 "$dir/said")"
  written=$((written + $(grep -oP 'Imported \K[0-9]+' "$dir/said")))
  await has_samples '{__name__=~"ALERTS.*|sp:.*"}' "$written" || fail "what vmalert wrote has not arrived"
}
timeout 280 victoria-metrics -httpListenAddr="$address" -storageDataPath="$dir/series" -search.disableCache -loggerLevel=ERROR &
series=$!
await ask health -o /dev/null || fail "victoria-metrics does not start"
ask api/v1/import/prometheus --data-binary "@$dir/samples"
await has_samples '{cluster!=""}' "$(wc -l <"$dir/samples")" || fail "the samples have not arrived"
{ printf 'groups:\n  - name: recorded\n    interval: 1m\n    rules:\n'; awk '/^      - |^  [-#]/ { on = $2 == "record:" } on' "$rules"; } >"$dir/recorded.yml"
written=0
while read -r _ step first last; do
  [ "$step" -ne 60 ] || replay "$dir/recorded.yml" "$step" "$first" "$last"
  replay "$rules" "$step" "$first" "$last"
done <"$dir/batches"
ask api/v1/export -d 'match[]=ALERTS{alertstate="firing"}' |
  jq -r '.metric as $of | .timestamps[] | "\(. / 1000)\t\($of.alertname)\t\($of | to_entries | map("\(.key)=\"\(.value)\"") | join(" "))"' >"$dir/fired"
while read -r wrong; do fault "vmalert: $wrong"; done < <(awk -F'\t' '
  NR == FNR { fired[$1, $2] = fired[$1, $2] $3 "\n"; next }
  {
    count = 0; labels = split($4, label, " ")
    for (i = split(fired[$1, $2], alarm, "\n") - 1; i > 0; i--) {
      for (n = 1; n <= labels && index(alarm[i], label[n]); n++) {}
      count += n > labels
    }
    if (count != $3) print $5 ": " count " of " $2 " " $4 ", not " $3
  }' "$dir/fired" "$dir/checks")

[ "$faults" -eq 0 ] || exit 1
echo "$(wc -l <"$dir/rules") alarms, $(grep -c '^case' tests/alarms/cases.txt) cases, $(grep -c '^  at' tests/alarms/cases.txt) moments: both engines agree"
