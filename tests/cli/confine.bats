# sp-confine(8), with stand-ins for libvirt, AppArmor and SELinux. system/guest_hypervisor.sh has the real first two.
load helper

uuid=11111111-2222-3333-4444-555555555555
setup() {
  command -v xmllint >/dev/null || skip "needs xmllint"
  cd -P "$BATS_TEST_TMPDIR" || return
  mkdir -p bin hooks/qemu.d vhost-{byid,sockets}
  export PATH=$PWD/bin:$PATH SP_CONFINE_DIR=$PWD/state SP_CONFINE_PROFILES=$PWD
  for folder in bin hooks/qemu.d; do ln -s "$SP_SOURCE/cmd/sp-confine.sh" $folder/sp-confine; done
  stand_in apparmor_parser :
  stand_in chcon 'echo "$*" >>labelled'
  stand_in virsh 'cat domain.xml'
  printf 'profile x {\n  #include <libvirt/libvirt-%s.files>\n}\n' $uuid >libvirt-$uuid
  perl -MIO::Socket::UNIX -e 'IO::Socket::UNIX->new(Local => $_) or die for @ARGV' vhost-sockets/{1,2} foreign
  ln -s ../vhost-sockets/1 'vhost-byid/a&b'
}
stand_in() { printf '#!/bin/sh\n%s\n' "$2" >"bin/$1" && chmod +x "bin/$1"; }
disk() { echo "<disk type='vhostuser'><source type='unix' path='$PWD/$1'/></disk>"; }
domain() { # model, its labels
  echo "<domain id='1'><uuid>$uuid</uuid><devices>$(disk 'vhost-byid/a&amp;b')$(disk foreign)</devices>
    <metadata>$(disk vhost-sockets/2)</metadata><seclabel model='$1'>$2</seclabel></domain>" >domain.xml
}
hook() { "$PWD/hooks/qemu.d/sp-confine" web "$1" begin - <domain.xml; }
has_rules_for() { assert_equal "$(<state/$uuid/apparmor)" "$(printf "\"$PWD/vhost-sockets/%s\" rw,\n" "$@")"; }

@test "the AppArmor rules of a domain follow its disks" {
  domain apparmor "<label>libvirt-$uuid</label>"
  assert_equal "$(hook migrate && hook start)" ''
  has_rules_for 1
  disk vhost-sockets/2 >disk.xml
  sp-confine web disk.xml
  has_rules_for 1 2
  sp-confine web
  has_rules_for 1
  assert_equal "$(grep -c "state/$uuid/apparmor" libvirt-$uuid)" 1
  hook release
  [ ! -e state/$uuid ]
}

@test "a domain without sockets gets an empty list, and keeps its profile" {
  domain apparmor "<label>libvirt-$uuid</label>"
  sed -i s/vhostuser/file/g domain.xml
  stand_in apparmor_parser false
  hook start
  [ -f state/$uuid/wanted ]
  assert_equal "$(<state/$uuid/wanted)" ''
}

@test "a socket has the SELinux label of its domain until that stops" {
  label=system_u:object_r:svirt_image_t:s0:c1,c2
  domain selinux "<imagelabel>$label</imagelabel>"
  stand_in stat "echo $label"
  hook start
  hook release
  assert_equal "$(<labelled)" "-- $label $PWD/vhost-sockets/1
--reference=$PWD/vhost-sockets $PWD/vhost-sockets/1"
}

@test "a domain without confinement is left alone, and mistakes are named" {
  domain none ''
  hook start
  [ ! -e state ]
  run sp-confine web libvirt-$uuid
  assert_failure 2
  assert_output --partial "describes no disk"
  sed -i "s/ id='1'//" domain.xml
  run sp-confine web
  assert_failure 5
}
