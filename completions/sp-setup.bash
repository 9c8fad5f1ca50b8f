# Completion of sp-setup for bash.
complete -o default -W '--add --add-host --allow-pause --direct --drivers --dry-run --encrypt --fault-set --group --hardened --help --json --recovery-key --report --restart --skip --timeout --upgrade --version' sp-setup
