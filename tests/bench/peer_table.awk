# peer_table.awk: the turns of peers.sh, as tables in Markdown. `peer` names the column that the
# others are divided by, and may be empty. `idle_segments` are the TCP segments of a second at rest.
#
# A line is one turn. Its fields, between bars:
#   1 to 4     the load: name, percent of reads, depth, block in bytes
#   5, 6       the column, the round
#   7 to 11    operations, operations a second, median us, 99 % us (0: not known), CPU us of the
#              client for each operation
#   12 to 16   before the turn: CPU us of the column's services, CPU us of all our services, flushes
#              of the device (-1: not known), TCP segments, the time in us
#   17 to 21   the same after it

{
  if (!($1 in depth)) loads[++load_count] = $1
  if (!seen[$5]++) columns[++column_count] = $5
  reads[$1] = $2; depth[$1] = $3; block[$1] = $4
  if ($6 > rounds) rounds = $6
  note("rate", $8 * ($4 > 4096 ? $4 / 1048576 : 1))
  note("mean", $3 * 1e6 / $8)
  if ($9 > 0) { note("median", $9); note("p99", $10) }
  note("cpu", growth(12) / $7 + $11)
  if ($14 >= 0) note("flushes", growth(14) / $7)
  note("segments", (growth(15) - idle_segments * growth(16) / 1e6) / $7)
  if ($5 == peer) { background_us += growth(13); peer_us += growth(16) }
}

function growth(field) { return $(field + 5) - $field }

function note(figure, value) { measured[$1, $5, figure, $6] = value }

function known(load, who, figure) { return (load, who, figure, 1) in measured }

function median(load, who, figure,    sorted, count, at, value) {
  for (count = 0; count < rounds; count++) {
    value = measured[load, who, figure, count + 1]
    for (at = count; at > 0 && sorted[at - 1] > value; at--) sorted[at] = sorted[at - 1]
    sorted[at] = value
  }
  return (sorted[int((count - 1) / 2)] + sorted[int(count / 2)]) / 2
}

# The ratio of the medians, and the lowest and highest ratio of one round.
function ratios(load, who, figure,    ratio, round, one, low, high) {
  ratio = median(load, who, figure) / median(load, peer, figure)
  for (round = 1; round <= rounds; round++) {
    one = measured[load, who, figure, round] / measured[load, peer, figure, round]
    if (round == 1 || one < low) low = one
    if (round == 1 || one > high) high = one
  }
  return sprintf(": **%.2f** (%.2f-%.2f)", ratio, low, high)
}

function head(title,    at, rule) {
  printf "| %s |", title
  for (at = 1; at <= column_count; at++) { printf " %s |", columns[at]; rule = rule "---|" }
  print "\n|---|" rule
}

function row(load, figure, unit, format, compared,    at, who) {
  if (!known(load, columns[1], figure)) return
  printf "| %s: %s |", load, unit
  for (at = 1; at <= column_count; at++) {
    who = columns[at]
    printf " " format "%s |", median(load, who, figure),
      (compared && peer != "" && who != peer ? ratios(load, who, figure) : "")
  }
  print ""
}

END {
  head("load")
  for (i = 1; i <= load_count; i++) {
    load = loads[i]
    if (depth[load] > 1) {
      row(load, "rate", (block[load] > 4096 ? "MiB/s" : "ops/s"), "%.0f", 1)
    } else if (known(load, columns[1], "median")) {
      row(load, "median", "median us", "%.0f", 1)
      row(load, "p99", "p99 us", "%.0f", 1)
    } else {
      row(load, "mean", "mean us", "%.0f", 1)
    }
  }
  print ""
  head("cost of one operation")
  for (i = 1; i <= load_count; i++) {
    load = loads[i]
    row(load, "cpu", "CPU us", "%.0f")
    if (reads[load] > 0 || block[load] > 4096) continue
    row(load, "segments", "TCP segments", "%.2f")
    row(load, "flushes", "flushes of the device", "%.2f")
  }
  if (peer_us > 0)
    printf "\nDuring the turns of %s, our clusters used %.0f %% of a core.\n", peer,
      100 * background_us / peer_us
}
