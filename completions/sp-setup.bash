# Completion of sp-setup for bash.
complete -W '--direct --dry-run --help --json --version' sp-setup
