# The image of `make image`. tests/system/kubernetes_chart.sh runs it under a kubelet.
load helper

setup_file() {
  cd "$BATS_FILE_TMPDIR" || return
  BUILD=$SP_BIN/.. OUT=$PWD "$SP_SOURCE/packaging/image.sh" >/dev/null
  mkdir layout
  tar -xf sp-csi-image.tar -C layout
  umoci raw unpack --rootless --image "layout:$(umoci list --layout layout)" root
}
setup() { cd "$BATS_FILE_TMPDIR" || return; }
inside() {
  local as_root=()
  [ "$(id -u)" = 0 ] || as_root=(unshare --map-root-user)
  "${as_root[@]}" env -i PATH=/usr/sbin:/usr/bin /usr/sbin/chroot root "$@"
}

@test "the image is small, and has the tag that the chart asks for" {
  [ "$(stat -c %s sp-csi-image.tar)" -le 40000000 ]
  grep -qx "appVersion: $(umoci list --layout layout)" "$SP_SOURCE/packaging/chart/Chart.yaml"
}

@test "its programs run with nothing but the image" {
  inside true 2>/dev/null || [ $? = 127 ] || skip "needs root or a user namespace"
  # The loader finds the folder of a program through /proc, which a container has.
  for program in sp-block sp-csi; do
    run inside sh -c "LD_LIBRARY_PATH=/usr/lib/sp $program --version"
    assert_output --partial "$(umoci list --layout layout)"
    readelf -d "root/usr/sbin/$program" | grep -qF '$ORIGIN/../lib/sp'
  done
  for program in mount modprobe timeout chroot; do inside "$program" --version; done
  truncate -s 300M root/tmp/{ext4,xfs}
  for type in ext4 xfs; do
    inside "mkfs.$type" -q "/tmp/$type"
    assert_equal "$(/sbin/blkid -p -s TYPE -o value "root/tmp/$type")" "$type"
    rm "root/tmp/$type"
  done
}

@test "each file of others is listed with its source and licence" {
  local list=root/usr/share/licenses/sp-csi/bundled.tsv
  while read -r file; do
    grep -qE "^(/usr)?${file//+/\\+}"$'\t' "$list" || fail "$file is not listed"
  done < <(find root/usr/{bin,sbin,lib,lib64} -type f ! -name '*sp-*' ! -name systemctl | sed s,^root/usr,,)
  while read -r source; do [ -s "${list%/*}/$source.copyright" ]; done < <(cut -f2 "$list" | cut -d= -f1)
}
