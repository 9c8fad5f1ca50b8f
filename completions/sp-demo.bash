# Completion of sp-demo for bash.
complete -o dirnames -W '--help --keep --remove --version' sp-demo
