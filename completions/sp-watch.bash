# Completion of sp-watch for bash.
_sp_watch() { # command, word, the word before
  local words='--from --help --json --mail --no-delivery --no-password --password --slack-url-file --smtp --stat-only --version --watchdog-url'
  case $3 in
    --slack-url-file) mapfile -t COMPREPLY < <(compgen -f -- "$2"); return ;;
    --from | --mail | --smtp | --watchdog-url) words= ;;
    run) words='alertmanager check merge minute second targets vmalert' ;;
    "$1") [[ $2 == -* ]] || words='configure disable enable run status trial' ;;
  esac
  mapfile -t COMPREPLY < <(compgen -W "$words" -- "$2")
}
complete -F _sp_watch sp-watch
