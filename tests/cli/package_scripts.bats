# What the scripts of the package do in an upgrade.
load helper

setup() {
  cd "$BATS_TEST_TMPDIR" || return
  mkdir bin
}
stand_in() { printf '#!/bin/sh\n%s\n' "$2" >"bin/$1" && chmod +x "bin/$1"; }

@test "the package is not installed over running services below the floor" {
  floor=$(sed -nE 's/.*feature_level_least = ([0-9]+).*/\1/p' "$SP_SOURCE/lib/platform/base/versions.h")
  before_upgrade() { # running unit, installed release, feature level or "silent"
    stand_in systemctl "case \"\$*\" in *' ${1:-none}'*) echo '$1 loaded active running' ;; esac"
    stand_in sp-beacon "echo sp-beacon $2"
    stand_in sp-status "[ $3 != silent ] && echo '{\"cluster\":{\"quorum\":true,\"featureLevel\":$3}}'"
    PATH=$PWD/bin:$PATH run sh "$SP_SOURCE/packaging/sp.preinst" upgrade
  }
  for unit in sp-beacon.service sp-block.service; do
    before_upgrade $unit 0.3.0 silent
    assert_failure 1
    assert_output --partial 'First install release 0.4.0'
  done
  before_upgrade sp-beacon.service 0.4.0 $((floor - 1))
  assert_failure 1
  assert_output --partial "sp-node raise-level $floor"
  for right in "sp-beacon.service 0.4.0 $floor" 'sp-block.service 0.4.0 silent' "sp-beacon.service 0.10.0 $floor"; do
    # shellcheck disable=SC2086 # three words
    before_upgrade $right
    assert_success
  done
  before_upgrade '' 0.1.0 silent
  assert_success
}

@test "an upgraded host activates only the groups and arrays on volumes that it uses itself" {
  unshare --mount true || skip "needs root"
  mkdir -p etc/udev/storpool-activate
  cp -a /etc/alternatives etc/
  keep_own_groups() {
    "$BATS_TEST_DIRNAME/../system/own_mounts.sh" \
      sh -c 'mount --bind etc /etc && PATH=$PWD/bin:$PATH "$0"' "$SP_SOURCE/packaging/keep-own-groups.sh"
  }
  stand_in findmnt 'case $* in *--fstab*) echo /dev/md0 ;; *) printf "%s\n" proc /dev/root-lv /dev/data-lv ;; esac'
  stand_in swapon 'exit 1'
  stand_in pvs 'printf "  %s\n" "system A /dev/sda2" "first B /dev/nbd0" "second B /dev/nbd1" "guest C /dev/nbd2p1"'
  stand_in lsblk 'case $3 in
    /dev/root-lv | /dev/sda2) echo LVM2_member system sda2 ;;
    /dev/data-lv | /dev/nbd0) printf "%s\n" "ext4 files dm-1" "LVM2_member first nbd0" ;;
    /dev/nbd1) echo LVM2_member second nbd1 ;;
    /dev/md0) printf "%s\n" "xfs files md0" "linux_raid_member array ublkb0p1" "  ublkb0" ;;
    /dev/nbd2p1 | "") echo LVM2_member guest nbd2p1 ;;
  esac'
  run keep_own_groups
  assert_equal "$output$(ls etc/udev/storpool-activate)" '' # a list that exists is the administrator's
  rmdir etc/udev/storpool-activate
  run keep_own_groups
  assert_success
  assert_output --partial 'stops activating the LVM or MD member guest'
  assert_equal "$(cd etc/udev/storpool-activate && echo *)" 'array first second'
}
