# shellcheck shell=bash
# web_steps.sh, to be sourced after one_cluster.sh: a browser, and the steps of a person on the page of sp-mgmt.
# shellcheck disable=SC2034,SC2154 # variables that one_cluster.sh and browser.sh set and read
# shellcheck source=tests/system/browser.sh
. "$root/tests/system/browser.sh"
leave() { stop_browser; }
looks=2400 way=page

sign_in() { # token
  script sync 'one("#leave")?.click(); location.hash = "#/"' >/dev/null
  fill '#token' "$1"
  keys "$enter"
}
fill() { # selector, text
  shows '(one(given[0]).focus(), one(given[0]).select(), true)' "$1"
  paste_text "$2"
}
open_volume() { # name
  go trash
  shows 'one("#trash")'
  go "volume/${1/\#/%23}"
  shows 'text("h1") === given[0] && one("#snapshots")' "$1"
}
begin() { # offer, FIELD=TEXT...
  local pair
  click "[data-offer=$1]"
  for pair in "${@:2}"; do fill "#field-${pair%%=*}" "${pair#*=}"; done
}
# Makes the change of the open dialog: with its button, or with the command that it shows.
finish() {
  local line
  shows 'one("dialog code") && !text("dialog").includes("Asking")'
  if [ "$way" = command ]; then
    line=$(value 'text("dialog code")')
    keys "$escape"
    bash -c "$line" >/dev/null </dev/null || fail "this command fails: $line"
  else
    click '#send'
    shows 'text("#refusal") || (!one("dialog[open]") && text("#done"))'
    [ "$(script sync 'return text("#refusal")')" = '""' ] || fail "refused: $(value 'text("#refusal")')"
  fi
}
is_refused() { # a part of the reason
  shows '!text("dialog").includes("Asking")'
  click '#send'
  shows 'text("#refusal").includes(given[0])' "$1"
}
holds() { # condition for jq, command...
  local said
  said=$("$2" "$3" --json "${@:4}")
  jq -e "$1" <<<"$said" >/dev/null || fail "by the $way, ${*:2} does not have $1: $said"
}
volume_has() { holds ".[0] | $2" sp-volume show -- "$1"; }
new_volume() { sp-volume create --template demo --size 4M -- "$1" >/dev/null; }

# The view may ask for a volume in the moment between its deletion and the answer to that.
no_errors() { console_is_quiet "SpVolumeOverview/~.*404|SpSeries.*404${1:+|$1}"; }
