#!/usr/bin/env bash
# certificates_test.sh: sp-mgmt reads certificates and keys as authorities deliver them. It names what clients would refuse, and keeps
# the certificate that works.
# shellcheck disable=SC1091,SC2016,SC2034,SC2154 # what one_cluster.sh sets and uses
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
cd "$dir"
umask 077
printf '%s\n' '[own]' database=index new_certs_dir=. rand_serial=yes unique_subject=no default_md=sha256 policy=any \
  '[any]' commonName=supplied >ca.conf
touch index
authority=basicConstraints=critical,CA:TRUE server=subjectAltName=IP:127.0.0.1
day() { date -ud "$1 days" +%Y%m%d%H%M%SZ; }
issue() { # name, issuer, extensions, first day, last day
  [ -e "$1.key" ] || openssl ecparam -name prime256v1 -genkey -out "$1.key"
  openssl req -new -key "$1.key" -subj "/CN=$1" -out request
  openssl ca -batch -notext -config ca.conf -name own -cert "$2.pem" -keyfile "$2.key" -in request -out "$1.pem" \
    -extfile <(echo "$3") -startdate "$(day "${4:--2}")" -enddate "$(day "${5:-300}")" 2>ca.log || fail "$(cat ca.log)"
}
state() { curl -fsS --noproxy '*' -m 30 --cacert root.pem "https://127.0.0.1:$api_port/tls" | jq -r "$1"; }
deliver() { # key file; the certificates are standard input
  cat >api.new
  cp "$1" api.key
  mv api.new api.pem
}
serves() { # as deliver; then issues the next certificate
  deliver "$1"
  working=$(openssl x509 -in leaf.pem -outform der | sha256sum | cut -c-64)
  wait_for '[ "$(state ".fingerprint + .trouble" 2>/dev/null)" = "$working" ]'
  issue leaf middle "$server"
}
refuses() { # reason, key file
  deliver "$2"
  wait_for "[[ \$(state .trouble) == *\"$1\"* ]]"
  [ "$(state .fingerprint)" = "$working" ] || fail "$1: the working certificate was replaced"
}

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=root -days 999 -keyout root.key -out root.pem 2>/dev/null
issue middle root "$authority" -2 -1
mv middle.pem expired.pem
issue middle root "$authority" 1
mv middle.pem early.pem
issue middle root "$authority" -2 5
issue other root "$authority"
issue leaf middle "$server"$'\nextendedKeyUsage=clientAuth'
mv leaf.pem client.pem
issue leaf middle "$server"
cluster up --nodes 1 --disks 1 --size 96M >/dev/null
api_port=$(sp-status --show-config | sed -n 's/^port = //p' | sed -n 1p)
sed -i "s|^\[api\]$|&\ncert_file = \"$dir/api.pem\"\ncert_key_file = \"$dir/api.key\"|" "$SP_CONFIG"
cluster stop 1 --only mgmt >/dev/null
cluster start 1 --only mgmt >/dev/null

echo "what is read"
serves leaf.key < <(cat root.pem expired.pem middle.pem leaf.pem middle.pem other.pem)
wait_for '[[ $(sp-status) == *expires*"with its issuer"*CN=middle* ]]'
serves leaf.key < <(printf %s "$(cat leaf.pem)" "$(cat middle.pem)" | sed 's/^/  /; s/$/\r/' | iconv -t UTF-16)
openssl pkey -in leaf.key -outform der -out der.key
serves der.key < <(openssl crl2pkcs7 -nocrl -certfile middle.pem -certfile leaf.pem -outform der)
openssl pkcs12 -export -in leaf.pem -inkey leaf.key -certfile middle.pem -passout pass: -out all.pfx
openssl pkcs12 -nodes -in all.pfx -passin pass: -out bags.pem
serves bags.pem < <(cat bags.pem)

echo "what is refused"
refuses "middle': certificate has expired" leaf.key < <(cat leaf.pem expired.pem)
refuses "lacks the certificate of the issuer" leaf.key < <(cat leaf.pem other.pem)
refuses "not yet valid" leaf.key < <(cat leaf.pem early.pem)
refuses "lacks the certificate of the issuer" leaf.key <leaf.pem
refuses "key usage" leaf.key < <(cat client.pem middle.pem)
refuses "PKCS #12" leaf.key <all.pfx
refuses "CERTIFICATE REQUEST" leaf.key <request
openssl pkey -in leaf.key -aes128 -passout pass:secret -out locked.key
refuses passphrase locked.key < <(cat leaf.pem middle.pem)
echo "certificates_test: passed"
