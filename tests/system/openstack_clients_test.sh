#!/usr/bin/env bash
# openstack_clients_test.sh [SUITE...]: examples/dr/vm-openstack.sh with the command `openstack` of these releases of Debian (bookworm trixie), against nova.py.
# It unpacks the packages into BUILD/soak/openstack-SUITE once, and installs nothing.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
cache=$(cd "$root" && realpath -m "${BUILD:-build}")/soak
dir=$(mktemp -d "${TMPDIR:-/tmp}/sp-openstack.XXXXXX")
nova=''
trap '[ -z "$nova" ] || kill $nova; rm -rf "$dir"' EXIT
# shellcheck source=tests/system/helpers.sh
. "$root/tests/system/helpers.sh"
[ $# -gt 0 ] || set -- bookworm trixie

unpack_client() { # suite, folder
  local package tree=$2/tree options libraries loader
  mkdir -p "$2"/{lists/partial,archives/partial,none,bin} "$tree"
  : >"$2/status"
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $("$root/packaging/mirror.sh") $1 main" >"$2/sources.list"
  options=(-qq -o "Dir::Etc::sourcelist=$2/sources.list" -o "Dir::Etc::sourceparts=$2/none" -o "Dir::State::lists=$2/lists" -o "Dir::State::status=$2/status"
    -o "Dir::Cache=$2" -o "Dir::Cache::archives=$2/archives" -o Acquire::Languages=none)
  apt-get "${options[@]}" update
  apt-get "${options[@]}" install -y --download-only --no-install-recommends python3-openstackclient
  for package in "$2"/archives/*.deb; do dpkg -x "$package" "$tree"; done
  libraries=lib/$(uname -m)-linux-gnu
  loader=$(find "$tree" -type f -name 'ld-linux*' -print -quit)
  printf '#!/bin/sh\nPYTHONHOME="%s" PYTHONPATH="%s" exec "%s" --library-path "%s" "%s" "%s" "$@"\n' "$tree/usr" "$tree/usr/lib/python3/dist-packages" \
    "$loader" "$tree/usr/$libraries:$tree/$libraries" "$tree/usr/bin/python3" "$tree/usr/bin/openstack" >"$2/bin/openstack"
  chmod +x "$2/bin/openstack"
}

step() { # instance before, SP_DR_WAS, action, exit code, instance after
  local code=0
  echo "$1" >vm
  SP_DR_WAS=$2 ./vm-openstack.sh "$3" real osvm=a1 os--volume-d1 2>said || code=$?
  [ "$code $(cat vm)" = "$4 ${5:-$1}" ] || fail "$3 of '$1', which was '$2': exit code $code, '$(cat vm)': $(cat said)"
}
says() { grep -qF "$1" said || fail "it does not say '$1': $(cat said)"; }

try_states() {
  step 'ACTIVE berlin' '' ready 0
  : >requests
  step 'ACTIVE rome' '' check 0
  step 'ACTIVE berlin' '' check 1
  step 'SHUTOFF rome' '' check 90
  step 'ACTIVE rome' on stop 0 'SHELVED_OFFLOADED -'
  step 'SHUTOFF rome' off stop 0 'SHELVED_OFFLOADED -'
  step 'SHELVED rome' off stop 0 'SHELVED_OFFLOADED -'
  step 'ACTIVE berlin' '' stop 0
  step 'SHELVED_OFFLOADED -' on start 0 'ACTIVE rome'
  step 'SHELVED_OFFLOADED -' '' start 0 'ACTIVE rome'
  step 'SHELVED_OFFLOADED -' off start 90
  step 'ACTIVE berlin' '' start 0 'ACTIVE rome'
  step 'SHUTOFF berlin' '' start 90 'SHUTOFF rome'
  step 'SHUTOFF berlin' on start 0 'ACTIVE rome'
  step 'SUSPENDED berlin' '' start 90
  step 'SUSPENDED rome' on start 0 'ACTIVE rome'
  step 'PAUSED rome' on start 0 'ACTIVE rome'
  step 'ERROR berlin' on start 1
  says "Cannot 'evacuate'"
  if grep -q /v3 requests; then fail "the calls do not share their login"; fi
  echo "$RANDOM-new" >token
  step 'SHELVED_OFFLOADED -' on start 0 'ACTIVE rome'
  echo berlin >>openstack.hosts
  step 'ACTIVE berlin' '' ready 1
  says "berlin is not up"
}

cd "$dir"
cp "$root"/examples/dr/{cloud,vm-openstack}.sh .
mkdir bin
printf '#!/bin/sh\necho []\n' >bin/sp-attach
chmod +x bin/sp-attach
openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out cert.pem -subj /CN=nova -addext subjectAltName=IP:127.0.0.1 2>/dev/null
echo first >token
timeout 1800 python3 "$root/tests/system/nova.py" "$dir" 2>nova.log &
nova=$!
until [ -s port ]; do kill -0 $nova; sleep 0.1; done
url=https://127.0.0.1:$(cat port)/v3
cat >clouds.yaml <<END
clouds:
  ours:
    auth: {auth_url: "$url", username: u, password: x, project_name: p, user_domain_name: d, project_domain_name: d}
    region_name: two
    interface: internal
    verify: false
END

for suite in "$@"; do
  [ -x "$cache/openstack-$suite/bin/openstack" ] || unpack_client "$suite" "$cache/openstack-$suite"
  (
    unset "${!OS_@}"
    export PATH=$cache/openstack-$suite/bin:$dir/bin:$PATH HOME=$dir SP_DR_CACHE=$dir/cache no_proxy=127.0.0.1
    openstack --version
    echo rome >openstack.hosts
    echo 'export OS_CLOUD=ours' >openstack.env
    SP_DR_CACHE='' step 'SHELVED_OFFLOADED -' on start 0 'ACTIVE rome'
    echo "export OS_AUTH_URL=$url OS_USERNAME=u OS_PASSWORD=x OS_PROJECT_NAME=p OS_USER_DOMAIN_NAME=d OS_PROJECT_DOMAIN_NAME=d" >openstack.env
    : >cache
    step 'ACTIVE berlin' '' ready 1 # the certificate is unknown
    echo "export OS_CACERT=$dir/cert.pem OS_REGION_NAME=two OS_INTERFACE=internal" >>openstack.env
    try_states
  )
done
echo "openstack_clients_test: passed"
