# rpm.sh defines the macros that begin with sp_, and prepares the files in the source folder.
# The files are complete, so rpmbuild must not strip or rewrite them.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
%global _binary_filedigest_algorithm 8
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1
# The bundled libraries are private. No other package may take them for those of the system.
%global __provides_exclude_from ^/usr/lib/(sp|sp-csi|storpool)/
%global __requires_exclude ^(%{sp_private_libraries})

Name: sp
Version: %{sp_version}
Release: 1
Summary: Distributed block storage of composable commands
License: Apache-2.0 AND BSD-2-Clause AND BSD-3-Clause AND MIT AND Zlib AND LGPL-2.1-or-later AND GPL-3.0-or-later WITH GCC-exception-3.1
Group: System Environment/Daemons
Packager: %{sp_maintainer}
Requires: systemd, iproute, acl
# Every Debian system has these.
Requires: coreutils, diffutils, findutils, gawk, grep, gzip, hostname, sed, tar, util-linux
Requires(pre): coreutils, sed
Requires(post): systemd, coreutils, gawk, grep, sed
Requires(preun): systemd, coreutils, sed
Requires(postun): systemd, coreutils
Recommends: systemd-udev, kmod, openssh-clients, openssh-server, /usr/bin/curl, jq, smartmontools, e2fsprogs, man-db
Suggests: rclone >= 1.56, keepalived, frr, nfs-ganesha, nfs-ganesha-vfs, xfsprogs, qemu-img, libxml2, iperf3, bash-completion, sp-compat

%description
%include %{_sourcedir}/sp.description

%package compat
Summary: Commands that drivers of clouds expect of an sp cluster
License: Apache-2.0 AND BSD-2-Clause AND BSD-3-Clause
Group: System Environment/Daemons
Requires: sp = %{version}-%{release}
Requires(post): systemd
Requires(postun): systemd, coreutils, grep

%description compat
%include %{_sourcedir}/sp-compat.description

%package csi
Summary: Kubernetes storage driver for an sp cluster
License: Apache-2.0 AND BSD-3-Clause AND MIT
Group: System Environment/Daemons
Requires: sp = %{version}-%{release}, e2fsprogs, xfsprogs, util-linux
Requires(post): systemd
Requires(preun): systemd
Requires(postun): systemd, coreutils

%description csi
%include %{_sourcedir}/sp-csi.description

%install
mkdir -p "%{buildroot}"
cp -al "%{_sourcedir}"/sp/. "%{_sourcedir}"/sp-compat/. "%{_sourcedir}"/sp-csi/. "%{buildroot}"

%pre
# The scripts take the arguments of dpkg. rpm gives the number of versions that will be installed.
[ "$1" -gt 1 ] || exit 0
set -- upgrade
%include %{_sourcedir}/sp.preinst

%post
if [ "$1" -gt 1 ]; then set -- configure earlier; else set -- configure ''; fi
%include %{_sourcedir}/sp.postinst

%preun
[ "$1" -eq 0 ] || exit 0
set -- remove
%include %{_sourcedir}/sp.prerm

%postun
[ "$1" -eq 0 ] || exit 0
postrm() (
%include %{_sourcedir}/sp.postrm
)
postrm purge
postrm remove

%post compat
set -- configure
%include %{_sourcedir}/sp-compat.postinst

%postun compat
[ "$1" -eq 0 ] || exit 0
postrm() (
%include %{_sourcedir}/sp-compat.postrm
)
postrm purge
postrm remove

%post csi
set -- configure
%include %{_sourcedir}/sp-csi.postinst

%preun csi
[ "$1" -eq 0 ] || exit 0
set -- remove
%include %{_sourcedir}/sp-csi.prerm

%postun csi
[ "$1" -eq 0 ] || exit 0
postrm() (
%include %{_sourcedir}/sp-csi.postrm
)
postrm purge
postrm remove

%files -f %{_sourcedir}/sp.files

%files compat -f %{_sourcedir}/sp-compat.files

%files csi -f %{_sourcedir}/sp-csi.files

%changelog
* %{sp_date} %{sp_maintainer} - %{version}-%{release}
- See /usr/share/doc/sp/CHANGELOG.md.
