#!/usr/bin/env bash
# https_test.sh: TLS of the API and the metrics on real processes, with curl and openssl: the nodes' certificates and the operator's,
# a host that is no node, the relay, the proxy, the local socket, and what changes when TLS is required.
# shellcheck disable=SC1091,SC2016,SC2034,SC2154 # what one_cluster.sh sets and uses
set -euo pipefail
. "$(dirname "$0")/one_cluster.sh"
export no_proxy='*'
cd "$dir"
proxy_pid=''
leave() { [ -z "$proxy_pid" ] || kill "$proxy_pid"; }
status_of() { curl -s -m 30 -o answer -w '%{http_code}' "$@" || true; }
answers() { # status, argument of curl...
  local got
  got=$(status_of "${@:2}")
  [ "$got" = "$1" ] || fail "status $got instead of $1 for ${*:2}: $(cat answer)"
}
new_token() { # name, option...: writes NAME.header
  sp-token create "$@" | sed 's/^/Authorization: Storpool v1:/' >"$1.header"
}
outside() { env -u SP_NODE SP_CONFIG="$dir/outside/sp.toml" "$@"; }
all_by_tls() { "$@" sp-cert list --json | jq -en 'input | all(.connection == "tls")' >/dev/null; }
handshake() { openssl s_client -verify_return_error "$@" </dev/null >handshake.log 2>&1; }
warns() { [[ $(sp-status --json || true) == *"$1"* ]]; }

cluster up --nodes 3 --disks 1 --size 96M --stat >/dev/null
api_port=$(sp-status --show-config | sed -n 's/^port = //p' | sed -n 1p)
tls_port=$((port + 28)) proxy=127.0.0.1:$((port + 29))
metrics=$(sp-stat targets | jq -r '.[0].targets[0]')/metrics
for node in 1 2 3; do
  if sp-mgmt --node "$node" --is-active 2>/dev/null; then active=$node; else passive=$node; fi
done
(umask 077 && echo 0123456789abcdef0123456789abcdef >refused.token)
SP_TOKEN_FILE=$PWD/refused.token sp-mgmt --node "$active" --is-active || fail "a refused token would take the floating address away"
api=127.0.0.$passive:$api_port
list=ctrl/1.0/VolumesList
echo "Authorization: Storpool v1:$(cat cluster/token)" >first.header

echo "the certificates of the nodes"
wait_for all_by_tls
sp-cert authorities >api.pem
wait_for 'sp-cert authorities --metrics >metrics.pem'
for version in -tls1_2 -tls1_3; do
  handshake -connect "$api" "$version" -CAfile api.pem -x509_strict -verify_ip "${api%:*}" || fail "no handshake with $version"
done
if handshake -connect "$api" -CAfile api.pem -tls1_1 -cipher DEFAULT@SECLEVEL=0; then fail "TLS 1.1 is accepted"; fi
answers 200 -H @first.header "http://$api/$list"
answers 200 -H @first.header --cacert api.pem "https://$api/$list"
answers 401 --cacert api.pem "https://$api/$list"
answers 200 --cacert api.pem "https://$api/"
answers 000 --cacert metrics.pem "https://$api/"
answers 200 "http://$metrics"
answers 200 --cacert metrics.pem "https://$metrics"

echo "the relay passes the source on"
new_token bound --role viewer --networks 127.0.0.77/32
wait_for '[ "$(status_of -H @bound.header --interface 127.0.0.77 --cacert api.pem "https://$api/$list")" = 200 ]'
answers 401 -H @bound.header -H 'Sp-Passed-On-For: 127.0.0.77' -H 'Sp-First-Hop: tls' --cacert api.pem "https://127.0.0.$active:$api_port/$list"

echo "the local socket"
sed 's|^token_file = .*|token_file = "/nonexistent/token"|' "$SP_CONFIG" >tokenless.toml
for node in "$active" "$passive"; do
  sp-token create "rescue$node" --role admin --config tokenless.toml --node "$node" >/dev/null
done
[ "$(find cluster -name api.sock -perm 600 | wc -l)" -eq 3 ] || fail "the sockets are open to others"

echo "a host that is no node, before and after TLS is required"
mkdir outside
sed 's|^state_dir = "|&/nonexistent|' "$SP_CONFIG" >outside/sp.toml
outside sp-volume list >/dev/null
sp-security require api >/dev/null
[[ $(storpool_mkconf --print 2>&1 >/dev/null) == *--proxy*token.drivers* ]] || fail "storpool_mkconf does not say that drivers are refused"
wait_for '[ "$(curl -s "http://127.0.0.[1-3]:$api_port/tls" | jq -s "all(.required)")" = true ]'
answers 401 -H @first.header "http://$api/$list"
code=0
outside sp-volume list 2>refusal || code=$?
[ "$code" -eq 8 ] && grep -q 'sp-cert trust' refusal || fail "exit code $code without a trust list: $(cat refusal)"
sp-cert trust | sed 's/$/\r/' >outside/trust
outside sp-volume list >/dev/null

echo "the metrics"
new_token viewer --role viewer
sp-tenant create acme >/dev/null
new_token tenant --role viewer --tenant acme
sed 's/Storpool v1:/Bearer /' viewer.header >bearer.header
wait_for '[ "$(status_of "http://$metrics")" = 403 ]'
answers 401 --cacert metrics.pem "https://$metrics"
answers 401 --cacert metrics.pem -H 'Authorization: Bearer wrong-token' "https://$metrics"
answers 200 --cacert metrics.pem -H @bearer.header "https://$metrics"
wait_for '[ "$(status_of --cacert metrics.pem -H @tenant.header "https://$metrics")" = 403 ]'
answers 200 --cacert metrics.pem -H @bound.header --interface 127.0.0.77 "https://$metrics"
answers 401 --cacert metrics.pem -H @bound.header "https://$metrics"
sp-token revoke viewer --yes >/dev/null
sp-top nodes --interval 100ms >/dev/null
sp-cert scraper scraper --node "$passive"
scraper=(--cacert scraper/node-1.pem --cert scraper/client.pem --connect-to "::${metrics%/*}" https://node.sp.invalid/metrics)
answers 200 "${scraper[@]}"

echo "the proxy"
SP_NODE='' SP_CONFIG=$dir/outside/sp.toml sp-api-proxy --listen "$proxy" --state "$dir/proxy.trust" 2>proxy.log &
proxy_pid=$!
wait_for '[ -s proxy.trust ] && [ "$(status_of "http://$proxy/$list")" = 401 ]'
answers 200 -H @first.header -d '{"name":"proxied","size":1048576,"template":"demo"}' "http://$proxy/ctrl/1.0/VolumeCreate"
answers 404 -H @first.header "http://$proxy/ctrl/1.0/Volume/none"

echo "what was exported outlives a rotation"
old_key=$(awk -v node="$passive" '$1 == "node" && $2 == node { print $6 }' proxy.trust)
sp-node rotate-key "$passive" >/dev/null
wait_for 'answers 200 -H @first.header --cacert api.pem "https://$api/$list"; [[ $(outside sp-cert trust) != *"$old_key"* ]]'
all_by_tls outside || fail "the copy of the trust list is useless after a rotation"
answers 200 "${scraper[@]}"

echo "the operator's certificate"
new_certificate() { # days
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days "$1" -subj /CN=storage \
    -addext "subjectAltName=IP:${api%:*}" -keyout own.key -out own.pem 2>/dev/null
  { printf '\xef\xbb\xbf' && sed 's/$/\r/' own.pem; } >served.pem
}
new_certificate 10
sed -i "s|^\[api\]$|&\ntls_port = $tls_port\ncert_file = \"$dir/served.pem\"\ncert_key_file = \"$dir/own.key\"|" "$SP_CONFIG"
cluster stop all --only mgmt >/dev/null
answers 200 --cacert metrics.pem -H @bound.header --interface 127.0.0.77 "https://$metrics"
cluster start "$passive" --only mgmt >/dev/null
wait_for 'warns "the certificate of the API on node $passive expires"'
wait_for '[ "$(status_of -H @first.header "http://$proxy/ctrl/1.0/Volume/proxied")" = 200 ]'
answers 200 --cacert own.pem "https://${api%:*}:$tls_port/"
answers 400 "http://${api%:*}:$tls_port/"
echo damaged >served.pem
wait_for 'warns "cannot load the certificate"'
answers 200 --cacert own.pem "https://$api/"
new_certificate 90
wait_for '! warns CERTIFICATE'
answers 200 --cacert own.pem "https://$api/"

echo "a port that is taken, and what was revoked"
sed -i "s|^tls_port = .*|tls_port = $(sed 's/.*://; s|/.*||' <<<"$metrics")|" "$SP_CONFIG"
cluster start "$active" --only mgmt >/dev/null
wait_for '[ "$(status_of --cacert metrics.pem -H @bearer.header "https://$metrics")" = 401 ]'
wait_for 'grep -q "the API is not served at this address" "cluster/log/mgmt$active.log"'
answers 200 "http://127.0.0.$active:$api_port/tls"
echo "https_test: passed"
