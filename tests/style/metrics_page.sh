#!/usr/bin/env bash
# Prints man/sp-stat.8 with the section METRICS that lib/tools/stats/metrics.def makes. A test compares the two.
set -euo pipefail
cd "$(dirname "$0")/../.."
sed '/^\.Sh METRICS/q' man/sp-stat.8
awk -F'"' '/^SP_METRIC\(/ {
  split(substr($1, 11), field, ", ")
  if (field[3] != part) printf "%s.Ss Part %s\n.Bl -tag -width Ds\n", part == "" ? "" : ".El\n", field[3]
  part = field[3]
  labels = $2
  gsub(" ", ",", labels)
  gsub("`", "", $4)
  gsub(/\. /, ".\n", $4)
  printf ".It Li sp_%s%s%s\n%s%s\n", field[1], field[2] == "counter" ? "_total" : "", labels == "" ? "" : "{" labels "}",
    field[2] == "histogram" ? "A histogram.\n" : "", $4
} END { print ".El" }' lib/tools/stats/metrics.def
sed -n '/^\.Sh EXIT STATUS/,$p' man/sp-stat.8
