#!/usr/bin/env bash
# builds_bench.sh FOLDER: the data path of this build beside that of the build in FOLDER. Prints Markdown.
# Each build has three servers on loopback, with disks in memory.
# shellcheck disable=SC1091,SC2034,SC2154 # what three_servers.sh has
set -euo pipefail
other=$(realpath "${1:?name the folder of another build}")
. "$(dirname "$0")/three_servers.sh"
. "$(dirname "$0")/cluster_pair.sh"

prepare
with_other prepare
compare "this build beside the other"
