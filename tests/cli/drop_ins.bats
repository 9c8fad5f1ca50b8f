# What an upgrade of the package does with the options in the drop-ins of units.
load helper

setup() {
  unshare --mount true || skip "needs root"
  cd "$BATS_TEST_TMPDIR" || return
  mkdir -p etc/systemd/system bin
  cp -a /etc/alternatives etc/
  for program in getent systemd-sysusers systemd-tmpfiles systemctl; do ln -s /bin/true "bin/$program"; done
}
drop_in() {
  mkdir -p "etc/systemd/system/$1.service.d"
  printf '%s\n' '[Service]' ExecStart= "${@:2}" >"etc/systemd/system/$1.service.d/override.conf"
}
upgrade() {
  PATH=$PWD/bin:$PATH "$BATS_TEST_DIRNAME/../system/own_mounts.sh" \
    sh -c 'mount --bind etc /etc && sh "$0" configure 0.1.0' "$SP_SOURCE/packaging/sp.postinst"
}
carried() { cat "etc/systemd/system/$1.service.d"/20-*.conf 2>/dev/null | sed -n 's/^Environment=//p' | xargs; }

@test "sp-grant gets the node and the configuration that drop-ins give as options" {
  echo 'ARGS="--node beta"' >etc/args
  drop_in sp-beacon 'ExecStart=/usr/sbin/sp-beacon --node=2 \' '# --node 3' '  --config "/srv/my sp.toml"'
  drop_in sp-mgmt EnvironmentFile=-/etc/args 'Environment="FILE=/srv/my sp.toml"' 'ExecStart=/usr/sbin/sp-mgmt $ARGS --config "${FILE}"'
  upgrade
  run upgrade
  assert_success
  refute_output --partial WARNING
  for unit in sp-beacon sp-grant; do assert_equal "$(carried $unit)" 'SP_NODE=2 SP_CONFIG=/srv/my sp.toml'; done
  assert_equal "$(carried sp-mgmt)" 'SP_NODE=beta SP_CONFIG=/srv/my sp.toml'
  rm etc/systemd/system/*/override.conf
  assert_equal "$(upgrade)$(carried sp-grant)" ''
  drop_in sp-serve@ 'ExecStart=/usr/sbin/sp-serve --instance %i --node 3'
  upgrade
  assert_equal "$(carried sp-grant)" SP_NODE=3
}

@test "the package warns of options that sp-grant cannot follow" {
  drop_in sp-beacon "ExecStart=/bin/sh -c 'exec sp-beacon --node \$\$(cat /etc/number)'"
  drop_in sp-iscsi@1 'ExecStart=/usr/sbin/sp-iscsi --config /etc/other.toml'
  run upgrade
  assert_success
  assert_line --partial 'WARNING: the ExecStart of sp-beacon has --node'
  assert_line --partial 'WARNING: sp-iscsi@1 reads /etc/other.toml'
  assert_equal "$(carried sp-grant)" ''
}

@test "only a new host stops activating the volume groups on volumes" {
  install_first() {
    PATH=$PWD/bin:$PATH "$BATS_TEST_DIRNAME/../system/own_mounts.sh" \
      sh -c 'mount --bind etc /etc && mount --bind lib /var/lib && mount -t tmpfs none /dev && sh "$0" configure ""' "$SP_SOURCE/packaging/sp.postinst"
  }
  mkdir -p etc/lvm lib/sp/block
  run upgrade
  assert_output --partial "LVM and MD"
  install_first
  [ ! -e etc/udev/storpool-activate ]
  rmdir lib/sp/block
  install_first
  [ -d etc/udev/storpool-activate ]
}
