#include "tools/plan/plan_text.h"

#include <fmt/format.h>

#include <array>
#include <functional>

#include "cluster/map/band_rules.h"
#include "tools/plan/node_needs.h"

namespace sp::plan {
namespace {

struct Failure {
  std::string name;
  Outcome SchemePlan::*outcome;
};

std::array<Failure, 3> failures() {
  return {{{"disk", &SchemePlan::disk}, {"node", &SchemePlan::node}, {"rack", &SchemePlan::rack}}};
}

std::string name_of(const SchemePlan& plan) {
  return plan.data_columns == 0 ? fmt::format("{} copies", plan.copies)
                                : map::scheme_text(plan.data_columns);
}

std::string word_for(Service service) {
  return std::array{"read-write", "read-only", "no-quorum",
                    "data-loss"}[static_cast<size_t>(service)];
}

std::string word_for(Rebuild rebuild) {
  return std::array{"fits", "too-full", "no-spare", "data-loss"}[static_cast<size_t>(rebuild)];
}

std::string time_text(uint64_t seconds) {
  if (seconds < 120) return fmt::format("{} s", seconds);
  if (seconds < 7200) return fmt::format("{} min", (seconds + 30) / 60);
  return fmt::format("{:.1f} h", static_cast<double>(seconds) / 3600);
}

std::string chance_text(const SchemePlan& plan) {
  if (plan.triples == 0) return "-";
  if (plan.fatal_triples == 0) return "never";
  if (plan.fatal_triples * 100 >= plan.triples)
    return fmt::format("{:.1f} %", 100.0 * static_cast<double>(plan.fatal_triples) /
                                       static_cast<double>(plan.triples));
  return fmt::format("1 in {}", (plan.triples + plan.fatal_triples / 2) / plan.fatal_triples);
}

std::string for_programs(const Hardware& hardware, const std::vector<SchemePlan>& plans,
                         const cli::OutputOptions& output) {
  std::vector<cli::Column> columns;
  for (const char* key :
       {"scheme", "possible", "nodes", "disks", "capacity", "diskSets", "usable", "data"})
    columns.push_back({key, key});
  for (const Failure& failure : failures())
    for (const char* key : {"Loss", "Rebuild", "Rebuildable", "RebuildSeconds"})
      columns.push_back({failure.name + key, key});
  for (const char* key : {"fatalTriples", "triples", "note", "nodeMemoryLeast", "nodeMemoryMost",
                          "nodeJournalBytes", "roomLoss"})
    columns.push_back({key, key});
  cli::Table table(std::move(columns));
  const NodeNeeds needs = needs_of_largest_node(hardware);
  for (const SchemePlan& plan : plans) {
    const bool possible = plan.why_not.empty();
    std::vector<cli::Cell> row{name_of(plan),
                               possible,
                               uint64_t{hardware.nodes.size()},
                               uint64_t{hardware.disk_count()},
                               hardware.capacity_bytes(),
                               uint64_t{plan.set_count},
                               plan.usable_bytes,
                               plan.data_bytes};
    for (const Failure& failure : failures()) {
      const Outcome& outcome = plan.*failure.outcome;
      row.emplace_back(possible ? word_for(outcome.service) : "");
      row.emplace_back(possible ? word_for(outcome.rebuild) : "");
      row.emplace_back(outcome.rebuildable_bytes);
      row.emplace_back(outcome.rebuild_s);
    }
    row.emplace_back(plan.fatal_triples);
    row.emplace_back(plan.triples);
    row.emplace_back(possible ? plan.warning : plan.why_not);
    row.insert(row.end(), {needs.memory_least, needs.memory_most, needs.journal_bytes});
    row.emplace_back(plan.room ? word_for(*plan.room) : "");
    table.add(std::move(row));
  }
  return table.format(output);
}

std::string for_people(const Hardware& hardware, const std::vector<SchemePlan>& plans,
                       const cli::OutputOptions& output) {
  const auto size = [&](uint64_t bytes) {
    return cli::cell_text(cli::Bytes64{bytes}, output.exact);
  };
  std::vector<cli::Column> columns{{"scheme", "SCHEME"}};
  for (const SchemePlan& plan : plans) columns.push_back({name_of(plan), name_of(plan)});
  cli::Table table(std::move(columns));
  const auto line = [&](const std::string& title,
                        const std::function<std::string(const SchemePlan&)>& text) {
    std::vector<cli::Cell> row{title};
    for (const SchemePlan& plan : plans) row.emplace_back(plan.why_not.empty() ? text(plan) : "-");
    table.add(std::move(row));
  };
  line("usable space", [&](const SchemePlan& plan) { return size(plan.usable_bytes); });
  line("disk sets", [](const SchemePlan& plan) { return std::to_string(plan.set_count); });
  line("assumed data", [&](const SchemePlan& plan) { return size(plan.data_bytes); });
  for (const Failure& failure : failures()) {
    if (failure.outcome == &SchemePlan::rack && !hardware.has_racks()) continue;
    const auto of = failure.outcome;
    line("loss of a " + failure.name,
         [&](const SchemePlan& plan) { return word_for((plan.*of).service); });
    line("  rebuild", [&](const SchemePlan& plan) { return word_for((plan.*of).rebuild); });
    line("  fits up to", [&](const SchemePlan& plan) {
      return (plan.*of).rebuildable_bytes == 0 ? "-" : size((plan.*of).rebuildable_bytes);
    });
    line("  takes", [&](const SchemePlan& plan) {
      return (plan.*of).rebuildable_bytes == 0 ? "-" : time_text((plan.*of).rebuild_s);
    });
  }
  if (plans.front().room)
    line("loss of a room", [](const SchemePlan& plan) { return word_for(*plan.room); });
  line("3 failed disks lose data", chance_text);
  if (output.no_header) return table.format(output);
  std::string text = fmt::format("Nodes: {}. Disks: {}. Capacity after formatting: {}.\n\n{}",
                                 hardware.nodes.size(), hardware.disk_count(),
                                 size(hardware.capacity_bytes()), table.format(output));
  const NodeNeeds needs = needs_of_largest_node(hardware);
  text += fmt::format(
      "\nThe servers of the largest node need {} of memory, and up to {} with many "
      "snapshots\nof databases.\n",
      size(needs.memory_least), size(needs.memory_most));
  if (needs.journal_bytes != 0)
    text += fmt::format("Its journals need {} on flash.\n", size(needs.journal_bytes));
  std::string notes;
  for (const SchemePlan& plan : plans)
    if (const std::string note = plan.why_not + plan.warning; !note.empty())
      notes += fmt::format("{}: {}\n", name_of(plan), note);
  return notes.empty() ? text : text + "\n" + notes;
}

}  // namespace

std::string plan_text(const Hardware& hardware, const std::vector<SchemePlan>& plans,
                      const cli::OutputOptions& output) {
  return output.format == cli::Format::table ? for_people(hardware, plans, output)
                                             : for_programs(hardware, plans, output);
}

}  // namespace sp::plan
