# shellcheck shell=bash
# two_sites.sh, to be sourced: the clusters of two_clusters.sh as the sites berlin (`here`) and rome (`there`), which call each other without ssh and accept all.
# The policy `gold` of each goes to the other one. A file $dir/WHICH/cut ends what that cluster says after so many bytes; $dir/WHICH/serve.pid is its last session.
# shellcheck disable=SC1091,SC2034,SC2154 # what two_clusters.sh sets
. "$(dirname "${BASH_SOURCE[0]}")/two_clusters.sh"

rows() { "$@" --format=tsv --no-header; }
says() { grep -qF -- "$1" "$dir/errors" || fail "it does not say '$1': $(cat "$dir/errors")"; }
id_of() { SP_CONFIG=$dir/$1/sp.toml sp-replicate key --json | jq -r .id; }

know() { # here|there, further lines of the other one's section
  local other=here name=berlin
  [ "$1" = there ] || other=there name=rome
  printf '[site:%s]\nid = %s\nvia = link\n%b\n' "$name" "$(id_of $other)" "$2" | SP_CONFIG=$dir/$1/sp.toml sp-replicate site set "$name" - >/dev/null
}

join() { # here|there, the other one, its own name, that of the other one
  mkdir "$dir/$1/via"
  cat >"$dir/$1/via/link" <<END
#!/usr/bin/env bash
echo \$\$ >"$dir/$2/serve.pid"
[ ! -e "$dir/$1/cut" ] || exec < <(stdbuf -o0 head -c "\$(cat "$dir/$1/cut")")
SP_CONFIG="$dir/$2/sp.toml" exec "$build/bin/sp-replicate" serve $3
END
  chmod +x "$dir/$1/via/link"
  know "$1" 'accept = *'
  printf '[volumecare]\nmode = primary_backup\nremote = %s\npace = 1000\n[policy:gold]\nevery = 15m\nlast = 100\nobjective = 30m\n[template:*]\npolicy = no\n' "$4" |
    SP_CONFIG=$dir/$1/sp.toml sp-vcctl config set - >/dev/null
}
# Rome's, on loopback, with files of its own; it ends with the script. Sets `address`.
start_sshd() {
  [ -x /usr/sbin/sshd ] || fail "sshd is missing"
  ssh-keygen -q -t ed25519 -N '' -f "$dir/host_key"
  address=$(id -un)@127.0.0.1:$((port + 222))
  cat >"$dir/sshd_config" <<END
ListenAddress 127.0.0.1:$((port + 222))
HostKey $dir/host_key
PidFile none
AuthorizedKeysFile none
AuthorizedKeysCommand /usr/bin/env $build/bin/sp-replicate --config $dir/there/sp.toml --node 1 authorized-keys
AuthorizedKeysCommandUser $(id -un)
PermitRootLogin forced-commands-only
AuthenticationMethods publickey
END
  local apart=()
  # As root it wants /run/sshd: it gets a /run of its own.
  [ "$(id -u)" -ne 0 ] || apart=("$root/tests/system/own_mounts.sh" sh -c 'mount -t tmpfs -o mode=755 none /run && mkdir /run/sshd && exec "$@"' sh)
  : >"$dir/sshd.log"
  timeout 900 "${apart[@]}" /usr/sbin/sshd -D -e -f "$dir/sshd_config" 2>"$dir/sshd.log" &
  echo $! >"$dir/sshd.pid"
  until grep -q "Server listening" "$dir/sshd.log"; do kill -0 $!; sleep 0.05; done
}

join here there berlin rome
join there here rome berlin
