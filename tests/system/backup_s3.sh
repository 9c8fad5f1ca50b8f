#!/usr/bin/env bash
# backup_s3.sh [TEST]: backup_test.sh or TEST against the S3 server of SeaweedFS, in a network namespace that has only loopback. It needs root, and the program `weed`
# in PATH, or micromamba to install it.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
if [ "${1:-}" != --inside ]; then
  tools=$(cd "$root" && realpath "${BUILD:-build}")/seaweedfs
  PATH=$PATH:$tools/bin
  command -v weed >/dev/null || micromamba create -q -y -p "$tools" -c conda-forge seaweedfs || {
    echo "backup_s3: skipped: install SeaweedFS" >&2
    exit 77
  }
  exec unshare --net "$0" --inside "$@"
fi
ip link set lo up
unset "${!AWS_@}" http_proxy HTTP_PROXY
dir=$(mktemp -d "${TMPDIR:-/tmp}/sp-s3.XXXXXX")
cat >"$dir/users.json" <<END
{"identities": [{"name": "test", "credentials": [{"accessKey": "key", "secretKey": "secret"}], "actions": ["Admin", "Read", "Write", "List"]},
  {"name": "writer", "credentials": [{"accessKey": "writer", "secretKey": "secret"}], "actions": ["Read", "Write", "List"]}]}
END
cat >"$dir/remotes" <<END
[s3]
type = s3
provider = Other
endpoint = http://127.0.0.1:8333
access_key_id = key
secret_access_key = secret
END
timeout -s KILL 1500 weed server -dir="$dir" -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false -master.volumeSizeLimitMB=256 -volume.max=32 \
  -s3 -s3.config="$dir/users.json" >"$dir/log" 2>&1 &
server=$!
trap 'pkill -9 -P $server; rm -rf "$dir"' EXIT
until rclone -q --config "$dir/remotes" --retries 1 --low-level-retries 1 mkdir s3:backups 2>"$dir/errors"; do
  kill -0 $server || { tail "$dir/log" "$dir/errors"; exit 1; }
  sleep 1
done
echo 'no_check_bucket = true' >>"$dir/remotes"
policy='{"Version": "2012-10-17", "Statement": [{"Effect": "Deny", "Principal": "*", "Action": ["s3:DeleteObject", "s3:DeleteObjectVersion"],
  "Resource": "arn:aws:s3:::backups/*", "Condition": {"StringEquals": {"aws:username": "writer"}}}]}'
curl -sS --fail-with-body -X PUT --aws-sigv4 aws:amz:us-east-1:s3 --user key:secret -H 'Content-Type: text/plain' \
  -H "x-amz-content-sha256: $(printf %s "$policy" | sha256sum | cut -c1-64)" --data-binary "$policy" 'http://127.0.0.1:8333/backups?policy='
WRITER=writer BUCKET=s3:backups REMOTES=$dir/remotes "$root/tests/system/${2:-backup_test.sh}"
