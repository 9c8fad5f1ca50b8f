#!/usr/bin/env bash
# The SELinux module compiles with the command of sp-kvm(7).
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
"$root/packaging/deps.sh" --for none selinux-policy-dev
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp "$root/packaging/selinux/sp_vhost.te" "$work/"
make -C "$work" -f /usr/share/selinux/devel/Makefile sp_vhost.pp
