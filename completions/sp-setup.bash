# Completion of sp-setup for bash.
complete -o default -W '--add --add-host --allow-pause --dead --direct --drivers --dry-run --encrypt --fault-set --force --group --harden --hardened --help --json --prove --recovery-key --rejoin --remove --remove-disk --replace-disk --report --restart --room --servers --shutdown --skip --timeout --upgrade --version --witness --yes' sp-setup
