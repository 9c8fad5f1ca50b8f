#!/usr/bin/env bash
# api_page.sh [--write]: prints man/sp-api.7 with the summaries that the rows of the calls in lib/mgmt have, or writes that page.
# In the section CALLS, each entry begins with the summary and the role of its row. The rest of the entry, and its place, are written by hand.
# Exit 1 if a row has no entry, or an entry has no row. tests/cli/generated.bats compares the output with the page.
set -euo pipefail
cd "$(dirname "$0")/../.."
[ "$*" = '' ] || [ "$*" = --write ] || { echo "usage: api_page.sh [--write]" >&2; exit 2; }
page=man/sp-api.7

text=$(awk -v page="$page" '
  function fault(message) { print "api_page.sh: " message >"/dev/stderr"; failed = 1 }

  # {"METHOD", "PATH", handler, "summary", needs(...)[, even_without_quorum]}, where the summary may be several literals.
  function read_row(row,  part, count, call, i) {
    gsub(/\\"/, "\001", row)
    count = split(row, part, "\"")
    if (count < 7) return fault(FILENAME ":" FNR ": a row needs a method, a path and a summary")
    call = part[2] " " part[4]
    if (call in file) return fault(call " has two rows, in " file[call] " and " FILENAME)
    file[call] = FILENAME
    for (i = 6; i < count; i += 2) summary[call] = summary[call] part[i]
    gsub(/\001/, "\"", summary[call])
    without_quorum[call] = part[count] ~ /even_without_quorum/
    if (!match(part[count], /Role::[a-z]+/)) return fault(call " has no rule: add needs(Role::...) to its row")
    rule[call] = substr(part[count], RSTART + 6, RLENGTH - 6)
    if (part[count] ~ /Scope::tenants_and_hosts/) rule[call] = rule[call] "; also tenants and hosts"
    else if (part[count] ~ /Scope::tenants/) rule[call] = rule[call] "; also tenants"
    else if (part[count] ~ /Scope::platforms/) rule[call] = rule[call] "; also hosts, and tenants with nodes"
  }

  # A name such as sp-stat(8) becomes a reference.
  function print_summary(rest,  reference) {
    while (match(rest, / sp[-.a-z]*\([1-8]\)[.,;]?/)) {
      print substr(rest, 1, RSTART - 1)
      reference = substr(rest, RSTART + 1, RLENGTH - 1)
      rest = substr(rest, RSTART + RLENGTH + 1)
      gsub(/[()]/, " ", reference)
      sub(/ $/, "", reference)
      print ".Xr " reference
    }
    if (rest != "") print rest
  }

  function end_entry() {
    if (entry in file && without_quorum[entry] != (said ~ /[Aa]ny management service answers/))
      fault(entry ": the entry must say \"any management service answers\" exactly if the row has even_without_quorum")
    entry = ""
  }

  function begin_entry(call) {
    if (call in listed) fault(page " has two entries for " call)
    listed[call] = 1
    if (!(call in file)) return fault(page " has an entry for " call ", but there is no such row")
    entry = call
    said = summary[call]
    print ".\\\" The next sentence is generated from " file[call] "."
    print_summary(summary[call])
    print "Role: " rule[call] "."
  }

  FILENAME != page {
    if (/^  static constexpr Call rows\[\] = \{$/) in_rows = 1
    else if (/^  \};$/) in_rows = 0
    else if (in_rows && !/^ *\/\//) {
      pending = pending $0
      if (/\},$/) { read_row(pending); pending = "" }
    }
    next
  }
  /^\.\\" The next sentence is generated from / { in_old_summary = 1; next }
  in_old_summary { in_old_summary = !/\.$/; next }
  /^Role: / { next }
  /^\.(Sh|Ss|It GET|It POST) / { end_entry() }
  { print; said = said " " $0 }
  /^\.It (GET|POST) Pa / { begin_entry($2 " " $4) }

  END {
    for (call in file)
      if (!(call in listed)) {
        line = call
        sub(/ /, " Pa ", line)
        fault(page " does not mention " call ": add the line \".It " line "\" to CALLS, and describe the members below it")
      }
    exit failed
  }' lib/mgmt/calls/*.cc lib/mgmt/status/*.cc "$page")

if [ $# -eq 0 ]; then printf '%s\n' "$text"; else printf '%s\n' "$text" >"$page"; fi
