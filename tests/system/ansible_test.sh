#!/usr/bin/env bash
# ansible_test.sh: the play of examples/ansible changes nothing on its second run, and sees and corrects each drift.
# shellcheck disable=SC1091,SC2154 # what one_cluster.sh sets
set -euo pipefail
command -v ansible-playbook >/dev/null || { echo "ansible_test: skipped, ansible-core is missing"; exit 77; }
. "$(dirname "$0")/one_cluster.sh"

export LC_ALL=C.UTF-8 ANSIBLE_HOME=$dir/ansible ANSIBLE_REMOTE_TMP=$dir/ansible/tmp ANSIBLE_PIPELINING=1 ANSIBLE_NOCOLOR=1
play() { # options of ansible-playbook...; prints the numbers of changed and failed tasks
  ansible-playbook -i localhost, -c local -e ansible_python_interpreter=/usr/bin/python3 -e sp_placement_group=demo -e "sp_token_folder=$dir" \
    "$root/examples/ansible/play.yml" "$@" </dev/null 2>&1 | cat >"$dir/play.log" || true
  grep -oE '(changed|failed)=[0-9]+' "$dir/play.log" | xargs
}

cluster up --memory --nodes 3 --disks 1 --size 256M >/dev/null
sp-status --wait healthy --timeout 60s >/dev/null
same "$(play)" "changed=8 failed=0" "the first run"
secret=$(cat "$dir/acme-portal.token")
same "$(play)" "changed=0 failed=0" "the second run"

# One drift for each task that corrects something.
sp-template update gold --min-copies 1
sed 's/daily = 7/daily = 1/' "$root/examples/ansible/policies.conf" | sp-vcctl config set -
sp-tenant update acme --max-size 2T
sp-token update acme-portal --networks none
sp-volume update db --tag vc-policy=no
sp-target update-host nqn.2026-01.com.example:db1 --remove-network 192.0.2.21 --network 192.0.2.99
sp-target add-host nqn.2026-01.com.example:stranger
sp-target export db --host nqn.2026-01.com.example:stranger --all-hosts
sp-target unexport db --host nqn.2026-01.com.example:db1
same "$(play --check)" "changed=8 failed=0" "the check of the drifts"
same "$(play)" "changed=8 failed=0" "the correction of the drifts"
same "$(play --check)" "changed=0 failed=0" "the check after the correction"
same "$(sp-target hosts --json | jq -c '[.[].networks[]]')" '["192.0.2.21/32"]' "the networks of the hosts"
same "$(cat "$dir/acme-portal.token")" "$secret" "the secret of the token"

# No update changes the role of a token.
sp-token revoke acme-portal --yes
sp-token create acme-portal --role viewer --tenant acme --networks 192.0.2.0/24 >/dev/null
same "$(play)" "changed=0 failed=1" "a run with another role"
grep -q "role is 'viewer', not 'volumes'" "$dir/play.log" || fail "the play does not name the difference"
echo "ansible_test: ok"
