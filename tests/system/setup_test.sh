#!/usr/bin/env bash
# setup_test.sh: the real jobs of sp-setup, on the computers of computers.sh.
# shellcheck disable=SC2016,SC2154 # `on` expands its words; what computers.sh sets
set -euo pipefail
# shellcheck source=tests/system/computers.sh
. "$(dirname "$0")/computers.sh"

step "three servers"
new_computers 1 2 3 4
must 1 'sp-setup lab 10.99.0.{1,2,3},/dev/sdb'
must 1 'head -c 8M /dev/urandom >image && sp-volume import db image --template default'
step "a node"
must 1 'sp-setup --add 10.99.0.4,/dev/sdb'
step "a drive"
add_drive 2 sdc
must 1 'sp-setup --replace-disk 201 /dev/sdc'
step "a removal"
must 1 'sp-setup --remove gamma --yes'
must 1 'sp-volume export db - | cmp - image'
step passed
