#!/usr/bin/env bash
# security_bench.sh: what encrypted disks cost, beside a cluster without them. peers.sh has the cost of TLS. Prints Markdown.
# Each cluster has three servers on loopback. The disks are in memory, where the cipher weighs most. MEDIUM=files uses files on tmpfs, through the kernel.
# shellcheck disable=SC1091,SC2034,SC2154 # what three_servers.sh and cluster_pair.sh set and use
set -euo pipefail
. "$(dirname "$0")/three_servers.sh"
other=$build
. "$(dirname "$0")/cluster_pair.sh"

with_other prepare
prepare --encrypt
compare "with encrypted disks"
