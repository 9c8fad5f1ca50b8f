# rules.awk: packaging/monitoring/rules/sp.yml as a line for each alarm, with tabs between
#   group, name, severity, sc, for, summary, when, fix, see, expression
function flush() {
  if (name != "") print group, name, severity, sc, field["for"], field["summary"], field["when"], field["fix"], field["see"], expression
  name = severity = sc = expression = ""
  split("", field)
}
BEGIN { OFS = "\t" }
/^  - name: / { flush(); group = $3 }
/^      - (alert|record): / { flush(); if ($2 == "alert:") name = $3 }
/^        labels: / {
  if (match($0, /severity: [a-z]+/)) severity = substr($0, RSTART + 10, RLENGTH - 10)
  if (/sc: "yes"/) sc = "yes"
}
/^        for: / { field["for"] = $2 }
/^          (summary|when|fix|see): '.*'$/ {
  text = substr($0, index($0, "'") + 1)
  field[substr($1, 1, length($1) - 1)] = substr(text, 1, length(text) - 1)
  next
}
/^          / { expression = expression $0 }
END { flush() }
