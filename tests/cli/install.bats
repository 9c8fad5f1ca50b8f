# What `make install` puts where: everything runs from there, units are valid, pages and completions are complete.
load helper

install_all() { for script in install install-csi; do BUILD=$SP_BIN/.. "$SP_SOURCE/packaging/$script.sh" >/dev/null; done; }
setup_file() { DESTDIR=$BATS_FILE_TMPDIR/root PREFIX=/usr install_all; }
setup() { root=$BATS_FILE_TMPDIR/root/usr; }

@test "every command is installed with its page and its completion, and runs" {
  for command in $(commands); do
    run "$root/sbin/$command" --version
    assert_success
    compgen -G "$root/share/man/man[18]/$command.[18]" >/dev/null || fail "$command has no page"
    [ -f "$root/share/bash-completion/completions/$command" ] || fail "$command has no completion"
  done
}

@test "the pages that others refer to are there" {
  while read -r page; do
    [ -f "$root/share/man/man${page##*.}/$page" ] || fail "$page is referred to and not installed"
  done < <(sed -nE 's/^\.Xr (sp[a-z.-]*) ([1-8]).*/\1.\2/p' "$SP_SOURCE"/man/*.[1-8] | sort -u)
}

@test "the installed sp shows the guide and the page on hardware" {
  for page in guide hardware; do "$root/sbin/sp" help "$page" | cmp - "$SP_SOURCE/docs/$page.md"; done
}

@test "the installed documents have no dead links" {
  while IFS=: read -r page target; do
    [ -e "${page%/*}/$target" ] || fail "${page##*/} links to $target, which is not installed"
  done < <(grep -roP --include='*.md' '\]\(\K[^):#]+(?=[)#])' "$root/share/doc/sp")
}

@test "a server has the capability without which it registers no buffers" {
  for setting in CapabilityBoundingSet AmbientCapabilities; do grep -qx "$setting=CAP_IPC_LOCK" "$root/lib/systemd/system/sp-serve@.service"; done
}

@test "the HTTP services may open more files than they accept connections" {
  for unit in sp-mgmt sp-stat; do
    grep -qx LimitNOFILE=65536 "$root/lib/systemd/system/$unit.service" || fail "$unit lacks LimitNOFILE"
  done
}

@test "the units are valid and start what is installed" {
  for unit in "$root"/lib/systemd/system/*.service; do
    program=$(sed -nE 's/^ExecStart=([^ ]+).*/\1/p' "$unit")
    [ -x "$BATS_FILE_TMPDIR/root$program" ] || fail "$(basename "$unit") starts $program, which is not installed"
  done
  needs_systemd_analyze
  # Verified with programs in their place, for the time of the test seen in a copy. systemd before 254 warns of FileDescriptorStorePreserve, and does without it.
  mkdir "$BATS_TEST_TMPDIR/units"
  for unit in "$root"/lib/systemd/system/*.service; do
    sed "/^Exec/s#/usr/#$root/#; /^FileDescriptorStorePreserve=/d" "$unit" >"$BATS_TEST_TMPDIR/units/$(basename "$unit")"
  done
  cp "$root"/lib/systemd/system/*.{socket,timer} "$BATS_TEST_TMPDIR/units"
  run systemd-analyze verify --man=no "$BATS_TEST_TMPDIR"/units/*.{service,socket,timer}
  assert_success
  assert_output ""
}

@test "with another prefix, the units start the programs under it" {
  DESTDIR=$BATS_TEST_TMPDIR/local PREFIX=/usr/local install_all
  for unit in "$BATS_TEST_TMPDIR"/local/usr/local/lib/systemd/system/*.service; do
    program=$(sed -nE 's/^ExecStart=([^ ]+).*/\1/p' "$unit")
    [ -x "$BATS_TEST_TMPDIR/local$program" ] || fail "$(basename "$unit") starts $program, which is not installed"
  done
}

# What systemd makes of the units and of a line in /etc/fstab, without a system that runs: order NAME After|Before prints that list of a unit.
compute_order() {
  local units=$BATS_TEST_TMPDIR/order unit
  mkdir -p "$units/generated"
  for unit in "$root"/lib/systemd/system/*.service; do
    sed "/^Exec/s#/usr/#$root/#; /^FileDescriptorStorePreserve=/d" "$unit" >"$units/$(basename "$unit" | sed 's/@/@1/')"
  done
  cp -r "$root"/lib/systemd/system/*.{d,socket} "$units"
  echo "$1" >"$units/fstab"
  SYSTEMD_FSTAB=$units/fstab /usr/lib/systemd/system-generators/systemd-fstab-generator "$units"/generated{,,}
  cp "$units"/generated/*.mount "$units"
  SYSTEMD_LOG_LEVEL=debug systemd-analyze verify --man=no "$units"/*.{service,mount} >"$units/computed" 2>"$units/messages" || fail "$(tail -n 5 "$units/messages")"
  ! grep -i 'ordering cycle' "$units/messages" || fail "units wait for each other"
}
order() { awk -v unit="$1:" -v list="$2:" '$2 == "Unit" { inside = ($3 == unit) } inside && $1 == list { print $2 }' "$BATS_TEST_TMPDIR/order/computed" | sort -u; }

@test "at a shutdown file systems are unmounted first, then devices end, then servers, then the beacon" {
  needs_systemd_analyze
  [ "$(findmnt -no VFS-OPTIONS /sys | tail -n 1 | cut -d, -f1)" = rw ] || skip "systemd ignores the devices of fstab in a container"
  compute_order '/dev/storpool/web1 /srv/web1 ext4 _netdev,nofail 0 2'
  # Stopping goes the other way round. Between a mount and the service stands one target.
  run comm -12 <(order srv-web1.mount After) <(order sp-block.service Before)
  assert_line remote-fs-pre.target
  order sp-block.service Wants | grep -qx remote-fs-pre.target || fail "nobody brings remote-fs-pre.target into a start"
  order sp-block.service After | grep -qx sp-serve@1.service || fail "the servers of this host may end before its devices"
  order sp-serve@1.service After | grep -qx sp-beacon.service || fail "the beacon may end before its servers"
  order sp-block.service Before | grep -qx dev-storpool-web1.device || fail "the time for a device to come runs before there is anybody to make it"
  # Where nothing sets the clock, nobody is waited for.
  order sp-mgmt.service After | grep -qx time-sync.target || fail "snapshots are deleted by a clock that was not set"
  ! order sp-mgmt.service Wants | grep -q time || fail "sp-mgmt would start a time service"
}

@test "what the rule of udev reads is what sp-block writes, and names of users are not in it" {
  rule=$root/lib/udev/rules.d/90-storpool.rules
  folder=$(grep -A1 'string_view folder =' "$SP_SOURCE/lib/access/attach/udev_linux.cc" | grep -oE '"/[^"]+"' | head -1 | tr -d '"')
  for kernel in loop nbd ublkb; do
    grep -E "KERNEL==\"([^\"]*\|)?$kernel\*" "$rule" | grep -qF "IMPORT{file}=\"$folder/\$kernel-\$attr{diskseq}\"" || fail "devices called $kernel get no names"
  done
  ! grep -E 'SYMLINK|PROGRAM|RUN' "$rule" || fail "links are made by sp-block alone"
}

@test "a service that its unit keeps from a path says which lines to write" {
  make_config
  sed -i "s#^state_dir = .*#state_dir = \"/home/nobody-has-this/state\"#" "$BATS_TEST_TMPDIR/sp.toml"
  printf '[node.1.server.1]\ndisks = ["/tmp/nobody-has-this/disk"]\n' >>"$BATS_TEST_TMPDIR/sp.toml"
  INVOCATION_ID=test run timeout 20 sp-beacon
  assert_output --partial 'systemctl edit sp-beacon'
  assert_output --partial 'ProtectHome=no'
}

@test "a server under its unit takes disks whose names are no paths" {
  make_config
  printf '[node.1.server.1]\ndisks = ["nvme:NOBODY", "memory:/nobody-has-this/disk", "/tmp/nobody-has-this/disk"]\n' >>"$BATS_TEST_TMPDIR/sp.toml"
  sed -i 's#^key_file = .*#key_file = "/nobody-has-this/key"#' "$BATS_TEST_TMPDIR/sp.toml"
  INVOCATION_ID=test run timeout 20 sp-serve
  assert_output --partial 'PrivateTmp=no'
  assert_output --partial /nobody-has-this/key
}

@test "a second installation over the first changes nothing" {
  (cd "$root" && find . -type f -exec md5sum {} + | sort) >"$BATS_TEST_TMPDIR/first"
  DESTDIR=$BATS_FILE_TMPDIR/root PREFIX=/usr install_all
  (cd "$root" && find . -type f -exec md5sum {} + | sort) >"$BATS_TEST_TMPDIR/second"
  cmp "$BATS_TEST_TMPDIR/first" "$BATS_TEST_TMPDIR/second"
}
