# peer_table.awk: the turns of ours and one peer on one medium, as a table in Markdown. peers.sh runs it with `medium`, `peer` and `vhost` set.
#
# A line is one turn. Its fields, between bars:
#   1 to 4     the load: name, percent of reads, depth, block in bytes
#   5, 6       "ours" or "peer", the round
#   7 to 11    operations, operations a second, median us, 99 % us (0: not known), CPU us of the client for each operation
#   12 to 17   before the turn: CPU us of our services and the kernel's part, the same of the peer's, flushes of the device (-1: not known), the time in us
#   18 to 23   the same after it

BEGIN {
  # The ratios that the project wants to reach.
  if (peer == "Vitastor" && vhost) {
    goal["4 KiB write, depth 1", "median"] = 0.75
    goal["4 KiB write, depth 1", "p99"] = 1.0
    goal["4 KiB write, depth 32", "rate"] = 2.0
    goal["4 KiB read, depth 32", "rate"] = 2.0
  } else if (peer == "Vitastor") {
    goal["4 KiB write, depth 1", "median"] = 0.9
    goal["4 KiB write, depth 1", "p99"] = 1.2
    goal["4 KiB read, depth 1", "median"] = 1.0
    goal["4 KiB write, depth 32", "rate"] = 1.3
    goal["4 KiB read, depth 32", "rate"] = 1.8
    goal["1 MiB read, depth 8", "rate"] = 1.1
    goal["1 MiB read after small writes, depth 8", "rate"] = 1.1
    goal["1 MiB write, depth 8", "rate"] = 1.2
  }
}

{
  if (!($1 in depth)) loads[++load_count] = $1
  reads[$1] = $2; depth[$1] = $3; block[$1] = $4
  if ($6 > rounds) rounds = $6
  own = $5 == "ours" ? 12 : 14
  other = $5 == "ours" ? 14 : 12
  note("rate", $8 * ($4 > 4096 ? $4 / 1048576 : 1))
  note("mean", $3 * 1e6 / $8)
  if ($9 > 0) { note("median", $9); note("p99", $10) }
  note("client", $11)
  note("services", growth(own) / $7)
  note("kernel", growth(own) > 0 ? 100 * growth(own + 1) / growth(own) : 0)
  if ($16 >= 0) note("flushes", growth(16) / $7)
  waiting_us[$5] += growth(other)
  turns_us[$5] += growth(17)
}

function growth(field) { return $(field + 6) - $field }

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

function cell(load, who, figure, format) { return known(load, who, figure) ? sprintf(format, median(load, who, figure)) : "-" }

function cpu(load, who) {
  if (!known(load, who, "client")) return "-"
  return sprintf("%.1f (%.0f %%) + %.1f", median(load, who, "services"), median(load, who, "kernel"), median(load, who, "client"))
}

# Three cells: the ratio of the medians, the lowest and highest ratio of one round, the goal.
function ratios(load, figure,    ratio, round, one, low, high, wanted, verdict) {
  if (!known(load, "ours", figure)) return "- | - | -"
  ratio = median(load, "ours", figure) / median(load, "peer", figure)
  for (round = 1; round <= rounds; round++) {
    one = measured[load, "ours", figure, round] / measured[load, "peer", figure, round]
    if (round == 1 || one < low) low = one
    if (round == 1 || one > high) high = one
  }
  verdict = "-"
  if ((load, figure) in goal) {
    wanted = goal[load, figure]
    verdict = sprintf("%.2f, %s", wanted, (figure == "rate" ? ratio >= wanted : ratio <= wanted) ? "reached" : "missed")
  }
  return sprintf("%.2f | %.2f to %.2f | %s", ratio, low, high, verdict)
}

function row(load, figure, unit, with_cpu) {
  printf "| %s: %s | %s | %s | %s | %s | %s |\n", load, unit, cell(load, "ours", figure, "%.0f"), cell(load, "peer", figure, "%.0f"), ratios(load, figure),
    (with_cpu ? cpu(load, "ours") : ""), (with_cpu ? cpu(load, "peer") : "")
}

END {
  printf "\n| %s | ours | %s | ratio | in single turns | goal | our CPU us: services (kernel) + load | %s's |\n", medium, peer, peer
  print "|---|---|---|---|---|---|---|---|"
  for (i = 1; i <= load_count; i++) {
    load = loads[i]
    if (depth[load] > 1) {
      row(load, "rate", (block[load] > 4096 ? "MiB/s" : "ops/s"), 1)
    } else if (known(load, "peer", "median")) {
      row(load, "median", "median us", 1)
      row(load, "p99", "p99 us", 0)
    } else {
      row(load, "mean", "mean us", 1)
    }
    if (depth[load] == 1 && reads[load] == 0 && known(load, "peer", "flushes"))
      printf "| %s: flushes of the device | %s | %s | | | | | |\n", load, cell(load, "ours", "flushes", "%.2f"), cell(load, "peer", "flushes", "%.2f")
  }
  if ("ours" in turns_us)
    printf "\nDuring the other's turns ours took %.1f %% of a core, and %s %.1f %%.\n",
      100 * waiting_us["peer"] / turns_us["peer"], peer, 100 * waiting_us["ours"] / turns_us["ours"]
}
