#!/usr/bin/env bash
# page.sh >man/sp-alarms.7: the page, of page.in and the rules.
set -euo pipefail
cd "$(dirname "$0")"
sed '/^@ALARMS@$/,$d' page.in
awk -f rules.awk ../../packaging/monitoring/rules/sp.yml | awk -F'\t' '
  # A label becomes its name in capitals, the value N.
  function plain(text,  label) {
    while (match(text, /\{\{ \$labels\.[a-z_]+ \}\}/)) {
      label = toupper(substr(text, RSTART + 11, RLENGTH - 14))
      text = substr(text, 1, RSTART - 1) label substr(text, RSTART + RLENGTH)
    }
    gsub(/\{\{ \$value[^}]*\}\}/, "N", text)
    return text
  }
  $1 != group { group = $1; printf "%s.Ss %s%s\n.Bl -tag -width 2n\n", (NR > 1 ? ".El\n" : ""), toupper(substr($1, 1, 1)), substr($1, 2) }
  {
    printf ".It Sy %s No \\(em %s%s%s\n", $2, $3 == "none" ? "no severity" : toupper($3), $4 == "" ? "" : " [SC]", $5 == "" ? "" : ", after " $5
    printf "\\(lq%s\\(rq\n.br\n", plain($6)
    when = $7
    gsub(/\. /, ".\n", when)
    print when
    if ($9 != "") {
      gsub(/ /, " and ", $9)
      printf "See %s in\n.Xr sp-recovery 7 .\n", $9
    }
    printf "Begin with:\n.Dl # %s\n", plain($8)
  }
  END { print ".El" }'
sed '1,/^@ALARMS@$/d' page.in
