#!/bin/bash
# ssh [-l USER] [-o OPTION]... ADDRESS COMMAND, for the computers of computers.sh.
while [[ $1 == -[lo] ]]; do shift 2; done
computer=${0%/bin/ssh}/${1#10.99.0.}
if [[ $1 != 10.99.0.* || ! -e $computer/pid || -e $computer/off ]]; then
  echo "ssh: connect to host $1 port 22: No route to host" >&2
  exit 255
fi
exec nsenter --net --mount --uts --target "$(<"$computer/pid")" \
  env -i -C /run "PATH=$(<"$computer/../path")" HOME=/run LANG=C.UTF-8 bash --norc -c "${*:2}"
