#!/usr/bin/env bash
# make install-csi: the driver for Kubernetes, with its units, page and completion, under $DESTDIR$PREFIX. It needs what `make install` installs.
set -euo pipefail
cd "$(dirname "$0")/.."
root=${DESTDIR:-}${PREFIX:-/usr}

install -D -m 755 -t "$root/sbin" "${BUILD:-build}/bin/sp-csi"
install -D -m 644 -t "$root/lib/systemd/system" packaging/systemd/sp-csi*.service
sed -i "s#/usr/sbin/sp-#${PREFIX:-/usr}/sbin/sp-#" "$root"/lib/systemd/system/sp-csi*.service
install -D -m 644 -t "$root/share/man/man8" man/sp-csi.8
install -D -m 644 completions/sp.bash "$root/share/bash-completion/completions/sp-csi"
echo "installed under ${root:-/}"
