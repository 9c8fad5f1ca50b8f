# Finds checks in shell tests that cannot fail: `set -e` ignores a failure of `! A`, and of A in `A && B`.
# They count where their status is used: in a condition, before `||`, or at the end of a function. Prints FILE:LINE.

FNR == 1 { text = ""; quote = ""; depth = 0; here = ""; suspect = "" }
here != "" { if ($0 == here) here = ""; next }
{
  if (text == "") first = FNR
  text = text outside_quotes($0)
  if (match($0, /(^|[^<])<<'?[A-Z]+/)) { here = substr($0, RSTART, RLENGTH); gsub(/.*[<']/, "", here) }
  if (quote != "" || depth > 0 || $0 ~ /\\$/ || text ~ /(&&|\|) *$/) next
  gsub(/\[\[[^]]*(\][^]][^]]*)*\]\]/, "[ ]", text)
  count = split(text, statements, ";")
  for (i = 1; i <= count; i++) look_at(statements[i])
  text = ""
}

# The line without comments, and without what is in quotes or parentheses.
function outside_quotes(line,    at, c, kept) {
  for (at = 1; at <= length(line); at++) {
    c = substr(line, at, 1)
    if (quote == "'") { if (c == "'") quote = "" }
    else if (c == "\\") at++
    else if (c == "(" && (quote == "" || substr(line, at - 1, 1) == "$")) { outer[++depth] = quote; quote = "" }
    else if (quote != "") { if (c == "\"") quote = "" }
    else if (c == ")" && depth > 0) quote = outer[depth--]
    else if (c == "'" || c == "\"") quote = c
    else if (c == "#" && (at == 1 || substr(line, at - 1, 1) == " ")) break
    else if (depth == 0) kept = kept c
  }
  return kept
}

function look_at(statement) {
  if (statement ~ /^ *$/) return
  if (suspect != "" && statement !~ /^ *(\}|do( |$)|then( |$))/) print suspect
  suspect = ""
  sub(/^ *((do|then|else|[a-z_]* *\{) +)*/, "", statement)
  if (statement ~ /^(if|elif|while|until) / || statement ~ /\|\|/) return
  # `A && break` and the like are conditions.
  if (statement ~ /&& *(break|continue|return|exit|fail|echo|\{|[a-z_]+\+?=)[^&]*$/) return
  if (statement ~ /^! / || statement ~ /&&/) suspect = FILENAME ":" first
}
