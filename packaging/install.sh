#!/usr/bin/env bash
# make install: the library, programs, units, udev's rule, man pages and completions under $DESTDIR$PREFIX.
set -euo pipefail
cd "$(dirname "$0")/.."
root=${DESTDIR:-}${PREFIX:-/usr}
build=${BUILD:-build}
# The patterns below leave out what install-csi.sh installs.
shopt -s extglob

# As in sp.postinst.
if [[ $root == /usr || $root == /usr/local ]]; then packaging/keep-own-groups.sh; fi
install -d "$root/sbin" "$root/lib/systemd/system" "$root/share/bash-completion/completions"
# The library comes first, so that each program that is installed can start.
release=$(sed -nE 's/^project\(sp VERSION ([0-9.]+) .*/\1/p' CMakeLists.txt)
install -D -m 644 -t "$root/lib/sp" "$build/lib/sp/libsp-$release.so"
install -m 755 "$build"/bin/sp-!(csi) "$root/sbin/"
install -m 644 packaging/systemd/!(sp-csi*).{service,socket,timer} "$root/lib/systemd/system/"
install -D -m 644 -t "$root/lib/udev/rules.d" packaging/systemd/*.rules
install -D -m 755 -t "$root/share/sp" packaging/keep-own-groups.sh
install -D -m 644 -t "$root/share/sp/selinux" packaging/selinux/*.te
install -D -m 644 packaging/systemd/sshd-sp-repl.conf "$root/share/sp/sshd-sp-repl.conf"
install -D -m 644 packaging/systemd/sp.sysusers "$root/lib/sysusers.d/sp.conf"
install -D -m 644 packaging/systemd/sp.tmpfiles "$root/lib/tmpfiles.d/sp.conf"
# The units cannot start without their users. A package creates them when it is installed.
if [[ $root == /usr || $root == /usr/local ]] && command -v systemd-sysusers >/dev/null; then
  systemd-sysusers sp.conf
  systemd-tmpfiles --create sp.conf
fi
# needrestart reads only /etc, which an installation into another prefix leaves as it is.
if [ -n "${DESTDIR:-}" ] || [[ $root == /usr || $root == /usr/local ]]; then
  install -D -m 644 packaging/needrestart.conf "${DESTDIR:-}/etc/needrestart/conf.d/sp.conf"
fi
# One folder for all units whose name begins so: systemd.unit(5).
install -D -m 644 packaging/systemd/devices.conf "$root/lib/systemd/system/dev-storpool-.device.d/40-storpool.conf"
install -D -m 644 packaging/systemd/fuse-mounts.conf "$root/lib/systemd/system/var-lib-sp-block-fuse-.mount.d/50-storpool.conf"
install -D -m 644 packaging/systemd/fuse-mounts.conf "$root/lib/systemd/system/var-lib-sp-nfs-.mount.d/50-storpool.conf"
for section in 1 5 7 8; do install -D -m 644 -t "$root/share/man/man$section" man/sp!(-csi)."$section"; done
for program in "$build"/bin/sp-!(csi); do
  ln -sf sp "$root/share/bash-completion/completions/${program##*/}"
done
install -m 755 cmd/sp.sh "$root/sbin/sp"
install -m 644 completions/sp.bash "$root/share/bash-completion/completions/sp"
install -m 755 cmd/sp-setup.sh "$root/sbin/sp-setup"
install -D -m 644 -t "$root/share/sp/setup" lib/tools/setup/*.sh
packaging/build-name.sh "$root/share/sp/build"
install -m 644 completions/sp-setup.bash "$root/share/bash-completion/completions/sp-setup"
install -m 755 cmd/sp-confine.sh "$root/sbin/sp-confine"
install -m 644 completions/sp-confine.bash "$root/share/bash-completion/completions/sp-confine"
install -m 755 cmd/sp-demo.sh "$root/sbin/sp-demo"
# The copies among the documents are not enough, because dpkg may leave out share/doc.
install -m 755 examples/local-cluster.sh "$root/share/sp/"
install -m 644 docs/guide.md docs/hardware.md "$root/share/sp/"
install -m 644 completions/sp-demo.bash "$root/share/bash-completion/completions/sp-demo"
install -m 755 lib/tools/vcctl/guest-agent.sh "$root/share/sp/"
install -m 755 cmd/sp-watch.sh "$root/sbin/sp-watch"
install -D -m 644 -t "$root/share/sp/watch" lib/tools/watch/*.sh
install -m 644 completions/sp-watch.bash "$root/share/bash-completion/completions/sp-watch"
if [ "${PREFIX:-/usr}" != /usr ]; then
  for unit in packaging/systemd/!(sp-csi*).service; do
    sed -i "s#/usr/sbin/sp-#$PREFIX/sbin/sp-#g" "$root/lib/systemd/system/${unit##*/}"
  done
  sed -i "s#/usr/sbin/sp-#$PREFIX/sbin/sp-#g" "$root/share/sp/sshd-sp-repl.conf" "$root/share/sp/setup/create.sh"
fi
cp -r packaging/monitoring/. lib/mgmt/web packaging/chart "$root/share/sp/"
install -d "$root/share/doc/sp"
install -m 644 README.md ARCHITECTURE.md CHANGELOG.md CONTRIBUTING.md STYLE.md LICENSE "$root/share/doc/sp/"
sed -i 's#](packaging/monitoring/#](../../sp/#' "$root/share/doc/sp/README.md"
cp -r docs examples "$root/share/doc/sp/"
echo "installed under ${root:-/}"
