# Large drives, parts, sector sizes and CPUs. The drives are loop devices over sparse files in memory, which takes root.
load helper

setup() { loops=() files=(); }
teardown() {
  local loop
  for loop in "${loops[@]}"; do
    delete_parts "$loop"
    losetup --detach "$loop"
  done
  rm -f "${files[@]}"
}
delete_parts() { partx --delete "$1" 2>/dev/null || true; }
make_file() { # size: sets $file
  file=$(mktemp /dev/shm/sp-drive-XXXXXX)
  files+=("$file")
  truncate -s "$1" "$file"
}
make_drive() { # size, options of losetup: sets $drive
  make_file "$1"
  drive=$(losetup --find --show --partscan "${@:2}" "$file" 2>/dev/null) || skip "no such loop device here"
  loops+=("$drive")
}
init() { run sp-disk-init --cluster 1122334455667788 --sparse --format=tsv --no-header --exact "$@"; }

@test "a drive of 8 to 16 TiB is one disk with a warning, and a larger one is not cut off silently" {
  make_file 8T
  init --id 7 --dry-run "$file"
  assert_success
  refute_output --partial warning
  truncate -s 16T "$file"
  init --id 7 --dry-run "$file"
  assert_success
  assert_output --regexp "warning.*2 parts"
  truncate -s 30T "$file"
  init --id 7 --dry-run "$file"
  assert_success
  assert_output --regexp "warning.*has 30 TiB.*only 16.0 TiB of data.*stays unused.*--parts 4"
}

@test "--parts makes equal disks with ids in a row, and can be repeated" {
  for sector in 512 4096; do
    make_drive 200M --sector-size "$sector"
    init --id 7 --parts 3 --dry-run "$drive"
    assert_success
    planned=$output
    assert_equal "$(stat -c %b "$file")" 0
    init --id 7 --parts 3 "$drive"
    assert_success
    assert_output "$planned"
    assert_equal "$(cut -f1,2,4 <<<"$output" | xargs)" "${drive}p1 7 69206016 ${drive}p2 8 69206016 ${drive}p3 9 69206016"
    sfdisk --verify "$drive"
    assert_equal "$(sfdisk --json "$drive" | jq -r '.partitiontable | .label, .partitions[2].type' | xargs)" "gpt 5E7B0C1D-8A43-4F6E-9D52-53504449534B"
    init --id 7 --parts 3 "$drive"
    assert_failure 5
    assert_output --partial "${drive}p1 holds disk 7"
    init --id 7 --parts 2 --force-overwrite gpt --force-overwrite cluster-disk "$drive"
    assert_failure 5
    assert_output --partial partitioned
    init --id 17 --parts 3 --force-overwrite cluster-disk "$drive"
    assert_success
  done
}

@test "--force-overwrite with a number destroys only that disk" {
  make_drive 200M
  init --id 7 "$drive"
  init --id 8 --force-overwrite cluster-disk:8 "$drive"
  assert_failure 5
  refute_output --partial "add --force-overwrite"
  init --id 8 --force-overwrite cluster-disk:7 "$drive"
  assert_success
  init --id 9 --force-overwrite cluster-disk:0000000000000001 "$drive"
  assert_failure 5
  init --id 9 --force-overwrite "cluster-disk:$(sp-disk-scan --json "$drive" | jq -r '.[0].uuid')" "$drive"
  assert_success
}

@test "--parts does not rely on partitions that only the kernel remembers" {
  make_drive 200M
  init --id 7 --parts 2 "$drive"
  dd if=/dev/zero of="$drive" bs=4K count=8 oflag=direct conv=notrunc status=none
  init --id 7 --parts 2 --force-overwrite cluster-disk --force-overwrite gpt "$drive"
  assert_failure 5
  assert_output --partial partitioned
  partx --delete "$drive"
  init --id 7 --parts 2 --force-overwrite cluster-disk --force-overwrite gpt "$drive"
  assert_success
  assert_equal "$(dd if="$file" bs=512 skip=1 count=1 status=none | head -c 8)" "EFI PART"
}

@test "sp-disk-read does not write over a split drive" {
  make_drive 200M
  init --id 7 --parts 2 "$drive"
  run bash -c 'sp-disk-read web "$0p1" "$0p2" 1<>"$0"' "$drive"
  assert_failure 5
  assert_output --partial "standard output is a disk of a cluster"
}

@test "--parts loses nothing that was not named" {
  make_drive 200M
  init --id 7 "$drive"
  before=$(cksum <"$file")
  init --id 8 --parts 2 "$drive"
  assert_failure 5
  assert_output --partial "--force-overwrite cluster-disk"
  assert_equal "$(cksum <"$file")" "$before"
  init --id 8 --parts 2 --force-overwrite cluster-disk "$drive"
  assert_success
  # With a file system in the second part, the first one is not formatted either.
  mkfs.ext4 -qF "${drive}p2"
  init --id 18 --parts 2 --force-overwrite cluster-disk "$drive"
  assert_failure 5
  init --id 18 --dry-run "${drive}p1"
  assert_output --partial "holds disk 8"
}

@test "--parts goes on after an interruption, and keeps the disks that are complete" {
  make_drive 200M
  init --id 7 --parts 3 "$drive"
  whole=$output
  first=$(head -c 4096 "${drive}p1" | cksum)
  dd if=/dev/zero of="${drive}p3" bs=1M count=66 conv=fsync status=none
  init --id 8 --parts 3 "$drive"
  assert_failure 5
  init --id 7 --parts 3 "$drive"
  assert_success
  assert_output "$whole"
  assert_equal "$(head -c 4096 "${drive}p1" | cksum)" "$first"
  init --id 9 --dry-run "${drive}p3"
  assert_output --partial "holds disk 9"
}

@test "--parts finds what a removed table has left, before it writes anything" {
  make_drive 200M
  mkfs.ext4 -qF -E offset=1048576 "$drive" 50M
  before=$(cksum <"$file")
  for options in --dry-run ''; do
    # shellcheck disable=SC2086
    init --id 7 --parts 2 $options "$drive"
    assert_failure 5
    assert_output --regexp "part 1 .*--force-overwrite ext"
    assert_equal "$(cksum <"$file")" "$before"
  done
  init --id 7 --parts 2 --force-overwrite ext "$drive"
  assert_success
}

@test "128 TiB are 16 parts, and wrong numbers of parts are refused" {
  make_drive 128T
  init --id 101 --dry-run "$drive"
  assert_output --partial "--parts 16"
  init --id 101 --parts 16 --dry-run "$drive"
  assert_success
  assert_line --index 15 --regexp "^${drive}p16	116	"
  init --id 101 --parts 4 "$drive"
  assert_failure 5
  assert_output --partial "--parts 16"
  init --id 4081 --parts 16 "$drive"
  assert_failure 2
  init --id 101 --parts 16 "$file"
  assert_failure 2
  assert_equal "$(stat -c %b "$file")" 0
  make_drive 100M
  init --id 101 --parts 4 "$drive"
  assert_failure 2
  assert_output --partial "needs at least"
}

@test "sectors above 4096 bytes are refused by name" {
  make_drive 100M --sector-size 8192
  for command in "sp-disk-init --cluster 1122334455667788 --id 7" "sp-disk-init --cluster 1122334455667788 --id 7 --parts 2" \
    sp-disk-check sp-disk-scan "sp-disk-read --list"; do
    # shellcheck disable=SC2086
    run $command "$drive"
    assert_failure
    assert_output --partial "sectors of 8192 bytes"
  done
  run sp-disk-init --list
  assert_line --regexp "^$drive .*sectors of 8192 bytes"
}

@test "sp-setup writes lasting names, and splits a large drive" {
  [ ! -e /etc/sp/sp.toml ] || skip "this host is a node"
  unshare --mount true || skip "no mount namespace here"
  make_drive 100M
  small=$drive
  make_drive 100M
  nameless=$drive
  make_drive 20T
  # A /dev of its own, with the links that udev would make.
  dev=$BATS_TEST_TMPDIR/dev
  mkdir "$dev"
  run "$BATS_TEST_DIRNAME/../system/own_mounts.sh" bash -ec "mount -t tmpfs dev $dev
    cp -a /dev/{null,urandom,fd} $small $nameless $drive $dev
    mkdir -p $dev/disk/by-id
    ln -s $small $dev/disk/by-id/lvm-pv-uuid-1
    ln -s $small $dev/disk/by-id/nvme-Small_1
    ln -s $drive $dev/disk/by-id/nvme-Large_2
    mount --bind $dev /dev
    bash $SP_SOURCE/cmd/sp-setup.sh --dry-run test 127.0.0.1,$small,$drive,$nameless"
  assert_success
  large=/dev/disk/by-id/nvme-Large_2
  assert_line "disks = [\"/dev/disk/by-id/nvme-Small_1\", \"$large-part1\", \"$large-part2\", \"$large-part3\", \"$nameless\"]"
  assert_line "# sp-setup: $drive of node 1 is $large,3"
}

@test "sp-setup takes a list from Windows, passes warnings on, and names a wrong path as that" {
  [ ! -e /etc/sp/sp.toml ] || skip "this host is a node"
  [ "$(id -u)" -eq 0 ] || skip "needs root"
  plan() { run bash "$SP_SOURCE/cmd/sp-setup.sh" --dry-run test "$@"; }
  make_file 30T
  plan "127.0.0.1,$file"$'\r' $'\r'
  assert_success
  assert_line "disks = [\"$file\"]"
  assert_output --regexp "warning.*stays unused"
  plan "127.0.0.1,$file.typo"
  assert_failure 3
  refute_output --partial wipefs
  ln -s "$file" "$BATS_TEST_TMPDIR/link"
  plan "127.0.0.1,$file,$BATS_TEST_TMPDIR/link"
  assert_failure 2
  assert_output --partial "are the same drive"
}

@test "sp-setup writes several networks, and refuses a missing address and two in one subnet" {
  [ ! -e /etc/sp/sp.toml ] || skip "this host is a node"
  unshare --net true || skip "needs root"
  make_file 100M
  plan() {
    run unshare --net bash -ec "ip link add one type veth peer name two
      ip addr add 10.0.1.1/24 dev one; ip addr add 10.0.1.2/24 dev two; ip addr add fd00::1/64 dev two
      bash '$SP_SOURCE/cmd/sp-setup.sh' --dry-run test '$1,$file'"
  }
  plan 10.0.1.1++fd00::1
  assert_success
  assert_line 'address = "10.0.1.1"'
  assert_line 'other_addresses = ["", "fd00::1"]'
  plan 10.0.1.1+10.0.2.1
  assert_failure 3
  assert_output --partial "does not have the address 10.0.2.1"
  plan 10.0.1.1+10.0.1.2
  assert_failure 2
  assert_output --partial "in one subnet"
}

@test "a link and its disk are one disk" {
  make_file 100M
  init --id 7 "$file"
  assert_success
  ln -s "$file" "$BATS_TEST_TMPDIR/link"
  run sp-disk-scan --format=tsv --no-header "$file" "$BATS_TEST_TMPDIR/link"
  assert_line --partial "$file"
  refute_output --partial link
  run sp-disk-read list "$file" "$BATS_TEST_TMPDIR/link"
  refute_output --partial link
}

@test "a server whose cpu does not exist says so" {
  make_config
  printf '[node.1.server.1]\ndisks = []\ncpu = 8191\n' >>"$SP_CONFIG"
  run timeout 60 sp-serve
  assert_failure 2
  assert_output --partial "node.1.server.1.cpu: CPU 8191 does not exist"
}

@test "the shared lock of udev fails no command, and the exclusive lock of an earlier release does" {
  make_drive 200M
  init --id 7 "$drive"
  flock --shared "$drive" sp-disk-check "$drive"
  run flock --exclusive "$drive" sp-disk-check "$drive"
  assert_failure
  assert_output --partial "in use by another process"
}
