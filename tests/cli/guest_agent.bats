#!/usr/bin/env bats
# The shipped freeze hook, with stand-ins for ssh, virsh, qm and the cluster.
load helper

setup() {
  cd "$BATS_TEST_TMPDIR" || return
  mkdir -p bin dev dev-byid pve/qemu-server
  touch device other-device asked
  ln -s ../device dev/web
  ln -s ../device dev-byid/a.b.c
  ln -s dev-byid/a.b.c disk.0
  echo 'scsi0: fast:vm-100-disk-0-sp-a.b.c.raw,discard=on' >pve/qemu-server/100.conf
  printf '%s\n' 'scsi0: fast:vm-101-disk-0-sp-a.b.cc.raw' '[old]' 'scsi0: fast:vm-101-disk-0-sp-a.b.c.raw' >pve/qemu-server/101.conf
  echo thawed >state
  echo node1 >runs-on
  # The file trouble has a word for what goes wrong once.
  cat >bin/any <<'END'
#!/usr/bin/env bash
has() { grep -qsx "$1" trouble && rm trouble; }
runs() { [ "$(<runs-on)" = "$HOST" ]; }
agent() {
  echo "$1 $2" >>asked
  has "silent-$2" && { echo 'error: Guest agent is not responding' >&2; exit 1; }
  case $2 in
    status) cat state; ! has race || echo frozen >state ;;
    freeze)
      [ "$(<state)" = thawed ] || { echo 'Command guest-fsfreeze-freeze has been disabled' >&2; exit 1; }
      echo frozen >state
      has lost-answer && { echo 'got timeout' >&2; exit 1; }
      echo 2 ;;
    thaw) echo thawed >state; echo 2 ;;
  esac
}
case "${0##*/} $*" in
  ssh*) set -- "${@: -3}"; HOST=$1 SP_GUEST_RECORDS=$PWD/records.$1 exec "${@:2}" ;;
  sp-attach*)
    [ ! -e no-api ] || exit 4
    jq -n --arg on "$(<runs-on)" '[{volume: "web", globalId: "a.b.c", rights: "rw", client: ({hv1: 3007, export: 65}[$on] // 1)},
      {volume: "db", globalId: "a.b.d", rights: "rw", client: 2}]' ;;
  sp-node*) echo '[{"id":1,"name":"node1"},{"id":2,"name":"node2"}]' ;;
  sp-host*) echo '[{"id":3007,"name":"hv1"}]' ;;
  'qm status'*) if runs; then echo 'status: running'; else echo 'status: stopped'; fi ;;
  'qm guest cmd'*) agent "$3" "${4#fsfreeze-}" ;;
  virsh*' list --uuid') echo 101; ! runs || echo 100; echo ;;
  virsh*' list --uuid --all') echo 101; echo 100 ;;
  virsh*' dumpxml --inactive --security-info '*) echo "<domain>${!#}</domain>"; echo ;;
  virsh*domblklist*) printf ' Target   Source\n-------\n vda      %s\n sda      -\n' "$PWD/$([ "$4" = 100 ] && echo disk.0 || echo other-device)" ;;
  virsh*qemu-agent-command*)
    said=$(agent "$4" "$(jq -r '.execute | ltrimstr("guest-fsfreeze-")' <<<"${!#}")") || exit
    jq -cn --arg said "$said" '{return: ($said | tonumber? // .)}'; echo ;;
  *) exit 9 ;;
esac
END
  chmod +x bin/any
  for program in ssh sp-attach sp-node sp-host qm virsh; do ln -s any "bin/$program"; done
  export PATH=$PWD/bin:$PATH TMPDIR=$PWD SP_BLOCK_DIR=$PWD/dev SP_VHOST_DIR=$PWD/none SP_VC_ENTITY=vmid=101 SP_CONFIG=$PWD/sp.toml
}

hook() { run "$SP_SOURCE/lib/tools/vcctl/guest-agent.sh" "$1" "${2:-~a.b.c}" 3>&-; }
gives() { # action, exit code, state of the guest afterwards
  hook "$1"
  [ "$status $(<state)" = "$2 $3" ] || fail "$1 under $PVE_DIR: $status $(<state): $output"
}
on_both() { # function
  for PVE_DIR in "$PWD/no-proxmox" "$PWD/pve"; do
    export PVE_DIR
    echo thawed >state
    echo node1 >runs-on
    : >asked
    "$1"
  done
}

@test "the virtual machine that has the volumes is frozen and thawed, whatever the tags say" {
  steps() {
    gives freeze 0 frozen
    touch no-api
    gives thaw 0 thawed
    rm no-api
    gives thaw 0 thawed
    assert_equal "$(xargs <asked)" '100 status 100 freeze 100 status 100 thaw'
  }
  on_both steps
  PVE_DIR=$PWD/no-proxmox hook freeze web
  assert_equal "$status $(<state)" '0 frozen'
  PVE_DIR=$PWD/no-proxmox gives thaw 0 thawed
}

@test "the freeze of another tool is never thawed" {
  steps() {
    echo frozen >state
    gives freeze 1 frozen
    assert_output --partial 'frozen already'
    gives thaw 0 frozen
    echo thawed >state
    echo race >trouble
    gives freeze 1 frozen
    gives thaw 0 frozen
  }
  on_both steps
}

@test "a freeze whose answer is lost is thawed, also by a later run, and a failed thaw is repeated" {
  steps() {
    echo lost-answer >trouble
    gives freeze 1 frozen
    rm -r sp-guest-agent.*
    echo silent-thaw >trouble
    gives thaw 1 frozen
    gives thaw 0 thawed
    echo silent-status >trouble
    gives freeze 1 thawed
    gives thaw 0 thawed
  }
  on_both steps
}

@test "a guest that has not stayed frozen fails the first thaw" {
  steps() {
    gives freeze 0 frozen
    echo thawed >state
    gives thaw 1 thawed
    gives thaw 0 thawed
  }
  on_both steps
}

@test "a virtual machine that is off needs nothing, and one that migrates is thawed at its new host" {
  steps() {
    echo nowhere >runs-on
    gives freeze 0 thawed
    gives thaw 0 thawed
    assert_equal "$(<asked)" ''
    echo node1 >runs-on
    gives freeze 0 frozen
    echo hv1 >runs-on
    gives thaw 0 thawed
    echo export >runs-on
    gives freeze 1 thawed
    assert_output --partial 'client 65'
    gives thaw 0 thawed
  }
  on_both steps
}

@test "the volume of a container is not at rest" {
  rm pve/qemu-server/100.conf
  PVE_DIR=$PWD/pve gives freeze 1 thawed
  assert_output --partial container
  PVE_DIR=$PWD/pve gives thaw 0 thawed
}

@test "the host ends a freeze whose thaw does not come, and then leaves the next tool alone" {
  export PVE_DIR=$PWD/pve
  SP_GUEST_LIMIT=0 hook freeze
  assert_success
  until grep -qs expired records.node1/*; do sleep 0.05; done
  assert_equal "$(<state)" thawed
  echo frozen >state
  gives thaw 1 frozen
  gives thaw 0 frozen
}

@test "the definition is that of the virtual machine with the volumes, whether it runs or not" {
  printf '%s\n' 'lock: backup' 'parent: old' 'name: $(touch run)' '[old]' 'memory: 1' >>pve/qemu-server/100.conf
  for where in node1 elsewhere; do
    echo $where >runs-on
    PVE_DIR=$PWD/no-proxmox hook definition
    assert_equal "$status $output" '0 <domain>100</domain>'
    PVE_DIR=$PWD/pve hook definition
    assert_equal "$status $output" $'0 scsi0: fast:vm-100-disk-0-sp-a.b.c.raw,discard=on\nname: $(touch run)'
  done
  [ ! -e run ]
  [ ! -s asked ]
  PVE_DIR=$PWD/pve hook definition detached
  assert_equal "$status $output" '0 '
  cp pve/qemu-server/{100,102}.conf
  PVE_DIR=$PWD/pve hook definition
  assert_failure 1
  assert_output --partial 'several virtual machines'
}

@test "a host takes only requests about volumes" {
  export PVE_DIR=$PWD/pve HOST=node1 SP_GUEST_RECORDS=$PWD/records
  ask() { run "$SP_SOURCE/lib/tools/vcctl/guest-agent.sh" host < <(printf '%s\n' "$@"); }
  key=$(printf %064d 0)
  for request in "thaw $key" 'thaw ../key a.b.c' "thaw $key ../device" "melt $key a.b.c"; do
    # shellcheck disable=SC2086
    ask $request
    assert_failure 1
  done
  ask thaw "$key" a.b.c
  assert_success
}
