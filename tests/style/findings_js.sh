#!/usr/bin/env bash
# findings_js.sh >lib/mgmt/web/findings.js: the first commands of lib/api/finding_codes.def, for the web page.
# tests/cli/generated.bats compares the output with that file.
set -euo pipefail
cd "$(dirname "$0")/../.."
echo '// The first command to run for each code of sp-recovery(7).'
echo '// Generated from lib/api/finding_codes.def by tests/style/findings_js.sh. Do not edit.'
echo 'export const firstCommands = {'
awk -v quote="'" '/^SP_FINDING\(/ {
  gsub(/\\"/, "\001")
  if (split($0, part, "\"") != 5 || part[2] == "") {
    print FILENAME ":" FNR ": a finding needs a first command and a description" >"/dev/stderr"
    exit 1
  }
  code = toupper(substr($1, length("SP_FINDING(") + 1))
  sub(/,$/, "", code)
  gsub(/_/, "-", code)
  command = part[2]
  gsub(/\001/, "\"", command)
  gsub(quote, "\\x27", command)
  print "  " quote code quote ": " quote command quote ","
}' lib/api/finding_codes.def
echo '};'
