# shellcheck shell=bash
# guest_machine.sh, to be sourced after target_cluster.sh: a stock Linux host with nvme-cli and open-iscsi on the bridge of the cluster, run by $GUEST (see
# guest.sh). `guest WORDS` runs them there, with the functions of guest_failover_host.sh, and leaves the output in $dir/answer. With $dir/bin in PATH the
# scripts of examples/ reach it as the host "guest".
# shellcheck disable=SC2016,SC2154 # wait_for and the guest expand their words; what target_cluster.sh sets
share=$dir/share
mkdir -p "$share/ask" "$dir/packages" "$dir/bin"

# Unpacked in the guest only: this machine gets no services by them.
(
  cd "$dir/packages" || exit
  apt-get download -qq nvme-cli open-iscsi libopeniscsiusr libisns0 2>/dev/null
  for package in *.deb; do dpkg -x "$package" tree; done
  tar -cf "$share/initiators.tar" -C tree --exclude ./usr/share .
)

# What the examples take for ssh. The services of the nodes run already.
cat >"$dir/bin/ssh" <<'END'
#!/usr/bin/env bash
[ "$1" = guest ] || exit 0
ask=$(dirname "$0")/../share/ask
n=$(($(find "$ask" -name '*.in' | wc -l) + 1))
cat >"$ask/$n.in"
echo "${*:2}" >"$ask/new"
mv "$ask/new" "$ask/$n"
until [ -s "$ask/$n.code" ]; do
  if [ ! -d "$ask" ] || [ -e "$ask/over" ]; then exit 255; fi
  sleep 0.05
done
cat "$ask/$n.out"
exit "$(cat "$ask/$n.code")"
END
chmod +x "$dir/bin/ssh"
guest() { "$dir/bin/ssh" guest "$@" </dev/null >"$dir/answer" || fail "in the guest: $*: $(cat "$dir/answer")"; }
leave() {
  [ -n "${machine:-}" ] || return 0
  timeout 20 "$dir/bin/ssh" guest 'dmesg >/share/dmesg.log; exit 0' </dev/null >/dev/null
  [ "$status" -eq 0 ] || tail -n 40 "$share"/*.log >&2
  ip netns pids "${net}switch" | xargs -r kill
  wait "$machine"
}

start_machine() {
  {
    SHARE=$share NETNS=${net}switch MODULES="nvme-tcp sd_mod iscsi_tcp ext4 crc32c_generic" TIME_LIMIT=${TIME_LIMIT:-900} \
      "$GUEST" "$root/tests/system/guest_failover_host.sh" >"$dir/console.log" 2>&1 || true
    touch "$share/ask/over"
  } &
  machine=$!
  wait_for 'tap=$(at switch ip -o link show type tun | cut -d: -f2 | xargs); [ -n "$tap" ]'
  at switch ip link set "$tap" master bridge
}
