# Completion of sp-confine for bash.
_sp_confine() { # command, word, the word before
  local name
  COMPREPLY=()
  if [[ $2 == -* ]]; then
    mapfile -t COMPREPLY < <(compgen -W '--help --version' -- "$2")
  elif [ "$3" = "$1" ]; then
    while IFS= read -r name; do
      [[ -z $name || $name != "$2"* ]] || COMPREPLY+=("$name")
    done < <(virsh --readonly --connect qemu:///system list --name 2>/dev/null)
  else
    mapfile -t COMPREPLY < <(compgen -f -- "$2")
  fi
}
complete -o filenames -F _sp_confine sp-confine
