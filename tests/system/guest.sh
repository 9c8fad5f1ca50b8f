#!/usr/bin/env bash
# guest.sh [NAME...]: the tests that need another kernel or a booted system, in emulated virtual
# machines. NAME stands for guest_NAME.sh. Without a name, all of them run (make guest-test).
# GUEST=RUNNER replaces tests/guest/run.sh, and must take the same arguments and variables.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
BUILD=$(cd "$here/../.." && cd "${BUILD:-build}" && pwd)
own_runner=$here/../guest/run.sh
export BUILD GUEST=${GUEST:-$own_runner}
all=(kvm hypervisor boot attach devices threads direct iscsi share nfs failover erasure nvmf old_kernel)

# guest_attach.sh runs inside the virtual machine.
run_attach() (
  share=$(mktemp -d "${TMPDIR:-/tmp}/sp-guest.XXXXXX")
  trap 'rm -rf "$share"' EXIT
  ninja -C "$BUILD" --quiet attach_tool
  cp "$BUILD/tests/system/attach_tool" "$share/"
  sed '1a export TOOL=/share/attach_tool' "$here/guest_attach.sh" >"$share/script.sh"
  SHARE=$share MODULES="ublk_drv nbd loop" TIME_LIMIT=${TIME_LIMIT:-600} "$GUEST" "$share/script.sh"
)

[ $# -gt 0 ] || set -- "${all[@]}"
for name in "$@"; do
  [[ " ${all[*]} " != *" $name "* ]] || continue
  echo "guest.sh: there is no test '$name'; choose from: ${all[*]}" >&2
  exit 2
done
for name in "$@"; do
  case $name in
    attach) run_attach ;;
    devices) "$here/device_events.sh" --guest ;;
    kvm | boot | old_kernel) "$here/guest_$name.sh" ;;
    *)
      # A download must not count against the time that a test waits for its guest.
      [ "$GUEST" != "$own_runner" ] || "$GUEST" --prepare
      "$here/guest_$name.sh"
      ;;
  esac
done
