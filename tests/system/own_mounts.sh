#!/usr/bin/env bash
# own_mounts.sh COMMAND...: runs the command in a new mount namespace, without the volumes that other tests have mounted.
# A copy of such a mount would keep its file system open, and its journal unwritten, after that test has unmounted it.
set -euo pipefail
[ "${1:-}" = --inside ] || exec unshare --mount --propagation private "$0" --inside "$@"
shift
here=$(realpath "$0")
findmnt -rno SOURCE,FSTYPE,TARGET | sort -r -k 3 | while read -r source type target; do
  [[ $source =~ ^/dev/(loop|nbd|ublkb) || $type == fuse* ]] || continue
  [[ $target == "${TMPDIR:-/tmp}"/* && $here != "$target"/* ]] || continue
  umount --lazy --no-canonicalize "$target" 2>/dev/null || true
done
exec "$@"
