# Completion of sp-setup for bash.
complete -o default -W '--direct --dry-run --encrypt --hardened --help --json --recovery-key --version' sp-setup
