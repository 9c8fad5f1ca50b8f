#!/usr/bin/env bash
# generate.sh: writes completions/sp.bash from completions/commands.tsv, the one table of commands, verbs and options. `make completions` writes both;
# tests/cli holds table, --help and man pages to each other.
set -euo pipefail
cd "$(dirname "$0")"
{
  cat <<'END'
# Completion of the sp-* commands for bash. Made by completions/generate.sh from commands.tsv: run make completions.

_sp_options() { # command, verb: its options, one a line
  case "$1 $2" in
END
  awk -F'\t' '!/^#/ && NF >= 3 { printf "    \"%s %s\") printf '\''%%s\\n'\'' %s ;;\n", $1, $2 == "-" ? "" : $2, $3 }' commands.tsv |
    sed -E 's/ --([a-z-]+)=/ --\1=/g' | sed -E "s/(--[a-z-]+=)([^ ;]+)/'\1\2'/g"
  cat <<'END'
  esac
}

_sp_verbs() { # command: its verbs
  case "$1" in
END
  awk -F'\t' '!/^#/ && $2 != "-" { verbs[$1] = verbs[$1] " " $2 } END { for (c in verbs) printf "    %s) echo%s ;;\n", c, verbs[c] }' commands.tsv | sort
  cat <<'END'
  esac
}

# Names of what there is, when a management service answers quickly; else nothing.
_sp_names() { # command, verb
  case "$1 $2" in
    "sp-volume undelete" | "sp-snap undelete") "$1" deleted --format=tsv --no-header --timeout 500ms 2>/dev/null | cut -f1; return ;;
    "sp-target unexport" | "sp-target move") set -- sp-target exports ;;
    "sp-target delete-group" | "sp-target add-portal") set -- sp-target groups ;;
    "sp-target delete-portal") set -- sp-target portals ;;
    "sp-target update-host" | "sp-target delete-host") set -- sp-target hosts ;;
    "sp-snap create" | "sp-snap list" | "sp-snap space") set -- sp-volume ;;
    "sp-snap rollback" | "sp-snap diff" | "sp-volume export" | "sp-target export" | "sp-attach "*) _sp_volumes_or_snapshots; return ;;
  esac
  case "$1" in
    sp-balance) sp-template list --format=tsv --no-header --timeout 500ms ;;
    sp-volume | sp-bench) sp-volume list ${word:+--prefix="$word"} --format=tsv --no-header --timeout 500ms ;;
    sp-snap) sp-snap list ${word:+--prefix="$word"} --format=tsv --no-header --timeout 500ms ;;
    sp-replicate) if [ "$2" = site ]; then printf '%s\n' list show set remove; fi; sp-replicate site list --format=tsv --no-header --timeout 500ms ;;
    sp-backup) if [ "$2" = store ]; then printf '%s\n' list show set remove; fi; sp-backup store list --format=tsv --no-header --timeout 500ms ;;
    sp-vcctl) if [ "$2" = config ]; then printf '%s\n' show edit check set; else sp-vcctl status --format=tsv --no-header --timeout 500ms; fi ;;
    sp-dr) sp-dr list --format=tsv --no-header --timeout 500ms ;;
    sp-target) case $2 in groups | portals | hosts | exports) sp-target "$2" --format=tsv --no-header --timeout 500ms ;; esac ;;
    # compgen expands its words, and a drive may call itself anything.
    sp-drive) case $2 in list | advise | serve) ;; *) sp-drive list --format=tsv --no-header --timeout 500ms | cut -f1 | grep -xE '[[:alnum:]_.~-]+' ;; esac ;;
    sp-plan) if [ "$2" = cluster ]; then _sp_names sp-placement ''; fi ;;
    sp-encrypt) if [ "$2" = start ]; then _sp_names sp-disk ''; fi ;;
    sp-host) case $2 in invite | rotate-key | remove) sp-host list --format=tsv --no-header --timeout 500ms | cut -f2 ;; esac ;;
    sp-system) case $2 in leave | forget) sp-system list --format=tsv --no-header --timeout 500ms ;; esac ;;
    sp-scrub) _sp_names sp-disk '' ;;
    sp-check) case $2 in node | disk) _sp_names "sp-$2" '' ;; esac ;;
    sp-template | sp-placement | sp-disk | sp-node | sp-kv | sp-share | sp-tenant | sp-token) "$1" list --format=tsv --no-header --timeout 500ms ;;
  esac 2>/dev/null | cut -f1
}

# Each volume can have hundreds of snapshots. So those are offered when at most one volume fits the word.
_sp_volumes_or_snapshots() {
  local volumes
  volumes=$(compgen -W "$(_sp_names sp-volume '')" -- "$word")
  [[ $volumes == *$'\n'* ]] || _sp_names sp-snap ''
  printf '%s\n' "$volumes"
}

# The words up to the cursor, as the command gets them: names have '@' and ':' in them, where readline parts words, and options have '='.
_sp_words() {
  local rest=$COMP_LINE at piece
  words=()
  for ((at = 0; at <= COMP_CWORD; at++)); do
    piece=${COMP_WORDS[at]}
    if ((at > 0)) && [[ $rest == [![:space:]]* ]]; then words[-1]+=$piece; else words+=("$piece"); fi
    rest=${rest#"${rest%%[![:space:]]*}"}
    rest=${rest#"$piece"}
  done
}

# What _sp_offer finds, without what lies before the part of the word that readline replaces.
_sp_complete() { # command, that part
  local words word previous
  _sp_words
  word=${words[-1]} previous=${words[-2]}
  if [[ $word == --*=* ]]; then previous=${word%%=*} word=${word#*=}; fi
  _sp_offer
  COMPREPLY=("${COMPREPLY[@]#"${word%"${2-$word}"}"}")
}

_sp_offer() {
  local command=${words[0]##*/} verb='' verbs at options line
  verbs=" $(_sp_verbs "$command") "
  for ((at = 1; at < ${#words[@]} - 1; at++)); do
    [[ $verbs == *" ${words[at]} "* ]] && { verb=${words[at]}; break; }
  done
  options=$(_sp_options "$command" ''; [ -z "$verb" ] || _sp_options "$command" "$verb")
  COMPREPLY=()
  # The value of an option: words to choose from, or a path.
  line=$(grep -E -- "^$previous=" <<<"$options" | head -1)
  if [[ $previous == --* && -n $line ]]; then
    case $previous in
      --template) line==TEMPLATE ;;
      --snapshot | --from) line==SNAPSHOT ;;
      --group | --host) [ "$command" != sp-target ] || line==TARGET ;;
    esac
    case ${line#*=} in
      *"|"*) mapfile -t COMPREPLY < <(compgen -W "$(tr '|' ' ' <<<"${line#*=}")" -- "$word") ;;
      TEMPLATE) mapfile -t COMPREPLY < <(compgen -W "$(_sp_names sp-template '')" -- "$word") ;;
      MEMBER) mapfile -t COMPREPLY < <(compgen -W "$(_sp_names sp-system leave)" -- "$word") ;;
      SNAPSHOT) mapfile -t COMPREPLY < <(compgen -W "$(_sp_names sp-snap '')" -- "$word") ;;
      TARGET) mapfile -t COMPREPLY < <(compgen -W "$(_sp_names sp-target "${previous#--}s")" -- "$word") ;;
      PATH | DEVICE | FILE | SOURCE) mapfile -t COMPREPLY < <(compgen -f -- "$word") ;;
    esac
    return
  fi
  if [[ $word == -* ]]; then
    mapfile -t COMPREPLY < <(compgen -W "$(sed 's/=.*//' <<<"$options")" -- "$word")
  elif [ -z "$verb" ] && [ -n "${verbs// /}" ]; then
    mapfile -t COMPREPLY < <(compgen -W "$verbs" -- "$word")
  elif [[ $command == sp-disk-* || $command == sp-compare || "$command $verb $previous" == "sp-vcctl config "@(set|check) || ( "$command $verb" == "sp-dr set" && $previous != set ) || "$command $verb" == "sp-snap verify" || "$command $verb" == "sp-system "@(add|join) || "$command $verb" == "sp-volume import" ]]; then
    mapfile -t COMPREPLY < <(compgen -f -- "$word")
  else
    mapfile -t COMPREPLY < <(compgen -W "$(_sp_names "$command" "$verb")" -- "$word")
  fi
}

# sp itself: a command or a topic, and after a command whatever completes that command.
_sp_front() { # sp, the part of the word that readline replaces, the word before
  local command=sp-${COMP_WORDS[1]} offers='' how
  COMPREPLY=()
  if ((COMP_CWORD == 1)); then
    if [[ $2 == -* ]]; then offers='--commands --help --topics --version'; else offers="help $("${COMP_WORDS[0]}" --commands 2>/dev/null)"; fi
  elif [ "$command" = sp-help ]; then
    ((COMP_CWORD > 2)) || offers=$("${COMP_WORDS[0]}" --topics 2>/dev/null)
  else
    if ! complete -p "$command" &>/dev/null && declare -F _completion_loader >/dev/null; then _completion_loader "$command"; fi
    how=$(complete -p "$command" 2>/dev/null)
    if [[ $how =~ -F\ ([^ ]+) ]]; then
      local line=${COMP_LINE#*"${COMP_WORDS[0]}"} at=$((COMP_CWORD - 1)) rest=("${COMP_WORDS[@]:2}")
      local COMP_LINE=sp-${line#"${line%%[![:space:]]*}"} COMP_CWORD=$at COMP_WORDS=("$command" "${rest[@]}")
      "${BASH_REMATCH[1]}" "$command" "$2" "${COMP_WORDS[at - 1]}"
      return
    fi
    [[ $how =~ -W\ \'(.*)\' ]] && offers=${BASH_REMATCH[1]}
  fi
  mapfile -t COMPREPLY < <(compgen -W "$offers" -- "$2")
}

complete -F _sp_front sp
END
  printf 'complete -F _sp_complete'
  awk -F'\t' '!/^#/ { print $1 }' commands.tsv | sort -u | while read -r command; do printf ' %s' "$command"; done
  echo
} >sp.bash
