# shellcheck shell=bash disable=SC2154,SC2016 # what one_cluster.sh sets and evaluates
# backup_steps.sh, to be sourced after one_cluster.sh: what the tests of sp-backup share. They work in $dir, which has rclone.conf, and a file beside
# each volume with the same content.
cd "$dir" || exit
# shellcheck disable=SC2034 # for the tests that put their own rclone before it
real=$(command -v rclone) || fail "rclone is missing"

rows() { "$@" --format=tsv --no-header; }
refused() { # exit code, message, command...
  local code=0
  "${@:3}" >said.log 2>&1 || code=$?
  same "$code" "$1" "the exit code of ${*:3}"
  grep -qF -- "$2" said.log || fail "'$2' is missing"
}
set_store() { printf '[store:%s]\npath = %s\nmin-delete-delay = 0\n' "$1" "$2" | sp-backup store set "$1" - "${@:3}"; }
new_cluster() {
  cluster up --nodes 1 --disks 1 --size 1G >/dev/null
  cp -p rclone.conf cluster/
}
change() { # volume, command of qemu-io...: on the volume and on its file
  local words=() command
  for command in "${@:2}"; do words+=(-c "$command"); done
  timeout 100 sp-attach "$1" --socket "$dir/nbd" >attach.log 2>&1 &
  wait_for '[ -S nbd ]'
  qemu-io -f raw "${words[@]}" "nbd+unix:///?socket=$dir/nbd" >/dev/null
  qemu-io -f raw "${words[@]}" "$1" >/dev/null
  kill $!
  wait $! || true
  rm -f nbd
}
extracts() { # store, entity, volume...
  rm -rf out
  sp-backup extract "$1" "$2" latest out >/dev/null
  for volume in "${@:3}"; do cmp "$volume" "out/$volume.raw"; done
}
take() { sp-vcctl take "$1" >/dev/null; }
