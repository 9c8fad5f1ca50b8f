# awk -v out=FOLDER -v epoch=SECONDS -f cases.awk RULES cases.txt, RULES as rules.awk prints them. Makes
#   N.yml     batch N for promtool
#   samples   all series for VictoriaMetrics, batch N from epoch + N * 2 days on. There each case runs three times:
#             twice in a row, and again after a silence of all its series. In the second run an alarm may still fire from the first.
#   batches   N, step, first and last second there
#   checks    second there, alarm, how many fire (0 or 1), labels that they have, the case
function seconds(text) { return (text + 0) * (text ~ /h$/ ? 3600 : text ~ /m$/ ? 60 : 1) }
function refuse(why) { print "cases.txt:" FNR ": " why >"/dev/stderr"; failed = 1; exit 1 }
function end_batch() {
  if (batch) printf "rule_files: [rules.yml]\nevaluation_interval: %ds\ntests:\n- interval: %ds\n  input_series:\n%s  promql_expr_test:\n%s",
    step, step, inputs, tests >(out "/" batch ".yml")
  inputs = tests = ""
}
function expect(selector, time, count) {
  tests = tests sprintf("  - expr: 'count(ALERTS{alertstate=\"firing\",%s}) or vector(0) # %s'\n    eval_time: %ds\n    exp_samples: [{labels: '{}', value: %d}]\n",
    selector, title, time, count)
}
function check(time, name, fires, labels,  run) {
  for (run = 1; run <= 3; run++)
    if (run != 2 || (fires && !once)) printf "%d\t%s\t%d\t%s\t%s, run %d\n", begins[run] + time, name, fires, labels, title, run >(out "/checks")
}
NR == FNR { split($0, field, "\t"); texts[field[2]] = field[6] field[8]; next }
/^(#|$)/ { next }
$1 == "batch" {
  end_batch()
  step = seconds($2); last = seconds($3); start = epoch + ++batch * 172800
  begins[1] = start; begins[2] = start + last + step; begins[3] = start + 3 * (last + step)
  printf "%d %d %d %d\n", batch, step, start, begins[3] + last >(out "/batches")
  next
}
$1 == "case" { title = substr($0, 6); gsub(/'/, "", title); cluster = "cluster=\"c" FNR "\""; once = 0; next }
$1 == "once" { once = 1; next }
$1 == "at" {
  fires = $3 != "not"; name = $(4 - fires); time = seconds($2)
  if (!(name in texts) || time > last || time % step) refuse("no such alarm, or no such moment")
  own = name ~ /^(NoSeries|Watchdog)$/ ? "" : cluster
  selector = "alertname=\"" name "\"" (own == "" ? "" : "," own)
  expect(selector, time, fires)
  check(time, name, fires, own)
  if (!fires) next
  # That one has the labels of the line, and those that its texts show.
  for (i = 4; i <= NF; i++) { selector = selector "," $i; own = own " " $i }
  for (rest = texts[name]; match(rest, /labels\.[a-z_]+/); rest = substr(rest, RSTART + RLENGTH))
    selector = selector "," substr(rest, RSTART + 7, RLENGTH - 7) "!=\"\""
  expect(selector, time, 1)
  check(time, name, 1, own)
  next
}
{
  series = $1
  if (!sub(/\{/, "{" cluster ",", series)) series = series "{" cluster "}"
  values = ""; at = 0
  for (i = 2; i <= NF; i++) {
    times = split($i, run, "*") > 1 ? run[2] : i == NF ? last / step + 1 - at : 1
    split(run[1], part, "+")
    for (n = 0; n < times; n++) {
      value = part[1] + n * part[2]
      values = values " " (part[1] == "_" ? "_" : sprintf("%.12g", value))
      for (r = 1; r <= 3 && part[1] != "_"; r++)
        printf "%s %.12g %d000\n", series, value + ($1 ~ /timestamp/ && value ? begins[r] : 0), begins[r] + at * step >(out "/samples")
      at++
    }
  }
  inputs = inputs sprintf("  - series: '%s'\n    values: '%s'\n", series, substr(values, 2))
}
END { if (!failed) end_batch() }
