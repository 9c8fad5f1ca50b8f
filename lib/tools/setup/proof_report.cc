// The loads and stops of a proof, and its report.
#include <fmt/format.h>

#include <algorithm>

#include "tools/cli/output.h"
#include "tools/setup/proof_volumes.h"

namespace sp::setup {

namespace {

constexpr int64_t pause_ms_max = 10'000;  // promise 16
// A stop outlasts that pause, so a write that waits for the stopped node is a fault.
constexpr int stop_seconds = 12, load_seconds = 15;
constexpr NodeId no_stop = 0;

bool survives_stops(const ProofFacts& facts) {
  const auto has_disks = [&](const ProofFacts::Node& node) { return facts.has_disks(node); };
  return std::ranges::count_if(facts.nodes, has_disks) >= 2 &&
         std::ranges::count(facts.nodes, true, &ProofFacts::Node::voting) >= 3;
}

std::vector<NodeId> loaders_beside(const ProofFacts& facts, NodeId stopped) {
  std::vector<NodeId> loaders;
  for (const ProofFacts::Node& node : facts.nodes) {
    if (node.id != stopped && !facts.is_witness(node)) loaders.push_back(node.id);
  }
  return loaders;
}

std::string stop_file(NodeId stopped) { return fmt::format("stop.{}", stopped); }

std::string why_load_has_failed(const api::Value& check) {
  for (const api::Value& disk : check["disks"].elements()) {
    if (disk["result"].text_or_empty() == "offline")
      return fmt::format(" could not be verified on disk {}, which is not in service",
                         disk["disk"].integer_or_zero());
  }
  return " has failed";
}

void judge_load(const ProofFacts& facts, NodeId stopped, ProofPart& part, cli::Table& table) {
  const std::string* const outcome = facts.result(stop_file(stopped));
  if (outcome == nullptr) return;
  if (outcome->starts_with("refused"))
    return part.faults.push_back(fmt::format(
        "the cluster would not survive a stop of node {0}: see 'sp-node check-stop {0}'", stopped));
  if (!outcome->starts_with("done"))
    part.faults.push_back(fmt::format("node {} did not stop and return in time", stopped));
  const std::string when = stopped == no_stop ? "" : fmt::format(" while node {} stopped", stopped);
  for (const NodeId loader : loaders_beside(facts, stopped)) {
    const api::Value check = result_json(facts, fmt::format("load.{}.{}", stopped, loader));
    const int64_t pause_ms = check["longest_wait_ms"].integer_or_zero();
    const std::string name = fmt::format("the load of node {}{}", loader, when);
    if (const int64_t faulty = check["faulty"].integer_or_zero(); faulty > 0)
      part.faults.push_back(fmt::format("{} has lost {} writes", name, faulty));
    else if (!check["passed"].boolean_or_false() || check["longest_wait_ms"].is_null())
      part.faults.push_back(name + why_load_has_failed(check));
    else if (pause_ms >= pause_ms_max)
      part.faults.push_back(fmt::format("{} had to wait for {} s", name, pause_ms / 1000));
    for (const api::Value& disk : check["disks"].elements()) {
      const std::string result = disk["result"].text_or_empty();
      if (result == "lost" || result == "damaged")
        part.faults.push_back(fmt::format("{} found that disk {} has lost confirmed writes", name,
                                          disk["disk"].integer_or_zero()));
    }
    table.add({stopped == no_stop ? "-" : std::to_string(stopped), uint64_t{loader},
               check["acknowledged"].integer_or_zero(), pause_ms});
  }
}

ProofPart judge_loads(const ProofFacts& facts, std::string name, const std::vector<NodeId>& stops) {
  ProofPart part{std::move(name)};
  cli::Table table({{"stopped", "STOPPED"},
                    {"node", "LOAD FROM"},
                    {"writes", "CHECKED WRITES"},
                    {"longest_wait_ms", "LONGEST WAIT ms"}});
  std::vector<NodeId> left;
  for (const NodeId stopped : stops) {
    judge_load(facts, stopped, part, table);
    if (facts.result(stop_file(stopped)) == nullptr) left.push_back(stopped);
  }
  if (!left.empty())
    part.notes.push_back(fmt::format("after a failure no node is stopped, so these were not: {}",
                                     fmt::join(left, ", ")));
  part.is_skipped = !left.empty();
  if (table.rows() > 0) part.table = table.format({});
  return part;
}

std::vector<NodeId> nodes_to_stop(const ProofFacts& facts) {
  std::vector<NodeId> nodes;
  for (const ProofFacts::Node& node : facts.nodes) {
    if (survives_stops(facts)) nodes.push_back(node.id);
  }
  return nodes;
}

ProofPart judge_stops(const ProofFacts& facts) {
  if (survives_stops(facts)) return judge_loads(facts, "stops", nodes_to_stop(facts));
  return {.name = "stops",
          .notes = {"a cluster needs two servers and three votes to survive the stop of each node"},
          .is_skipped = true};
}

// The texts of findings have names and addresses, so the report has only their codes.
ProofPart judge_health(const ProofFacts& facts) {
  ProofPart part{"health"};
  const api::Value status = result_json(facts, "status");
  if (status["warnings"].array() == nullptr) part.faults.emplace_back("sp-status has failed");
  std::set<std::string> codes;
  for (const api::Value& finding : status["warnings"].elements()) {
    if (finding["severity"].text_or_empty() != "note")
      codes.insert(finding["code"].text_or_empty());
  }
  for (const std::string& code : codes) part.faults.push_back("sp-status reports " + code);
  std::vector<NodeId> old_library;
  for (const ProofFacts::Node& node : facts.nodes) {
    const api::Value cipher = result_json(facts, fmt::format("cipher.{}", node.id));
    const std::pair<int64_t, int64_t> version(cipher["major"].integer_or_zero(),
                                              cipher["minor"].integer_or_zero());
    if (cipher["vaes"].boolean_or_false() && version < std::pair<int64_t, int64_t>(3, 5) &&
        !facts.is_witness(node))
      old_library.push_back(node.id);
  }
  if (!old_library.empty())
    part.notes.push_back(fmt::format(
        "OpenSSL 3.5 would encrypt up to four times as fast on these nodes, whose processors have "
        "AVX-512 and VAES: {}",
        fmt::join(old_library, ", ")));
  return part;
}

std::vector<ProofPart> measured_parts(const ProofFacts& facts) {
  return {judge_drives(facts), judge_links(facts), judge_loads(facts, "loads", {no_stop}),
          judge_stops(facts)};
}

bool have_passed(const std::vector<ProofPart>& parts) {
  return std::ranges::all_of(parts, [](const ProofPart& part) { return part.faults.empty(); });
}

std::string load_step(const ProofFacts& facts, NodeId stopped, int seconds) {
  std::string line = fmt::format("{} {}", stopped, seconds);
  for (const NodeId loader : loaders_beside(facts, stopped))
    line += fmt::format(" {}={}", loader, volume_of_node(loader));
  return line + "\n";
}

}  // namespace

std::string load_steps(const ProofFacts& facts) {
  if (facts.result(stop_file(no_stop)) == nullptr) return load_step(facts, no_stop, load_seconds);
  if (!have_passed(measured_parts(facts))) return "";
  for (const NodeId node : nodes_to_stop(facts)) {
    if (facts.result(stop_file(node)) == nullptr) return load_step(facts, node, stop_seconds);
  }
  return "";
}

std::string proof_plan(const ProofFacts& facts) {
  const std::vector<NodeId> stops = nodes_to_stop(facts);
  return fmt::format(
      "would measure {} disks, and the links between {} nodes\n"
      "would run checked loads on these nodes: {}\n"
      "would stop {}\n",
      facts.disks.size(), facts.nodes.size(), fmt::join(loaders_beside(facts, no_stop), ", "),
      stops.empty() ? "no node, because this cluster would not survive that"
                    : fmt::format("these nodes in turn: {}", fmt::join(stops, ", ")));
}

ProofReport proof_report(const ProofFacts& facts) {
  std::vector<ProofPart> parts = measured_parts(facts);
  parts.push_back(judge_health(facts));
  ProofReport report{fmt::format("sp {}, {} nodes, {} disks\n\n", SP_VERSION, facts.nodes.size(),
                                 facts.disks.size()),
                     have_passed(parts)};
  for (const ProofPart& part : parts) {
    if (!part.table.empty()) report.text += part.table + "\n";
  }
  for (const ProofPart& part : parts) {
    const char* const passed = part.is_skipped ? "skipped" : "pass";
    report.text += fmt::format("{:8}{}\n", part.name, part.faults.empty() ? passed : "FAIL");
    for (const std::string& fault : part.faults) report.text += fmt::format("  {}\n", fault);
    for (const std::string& note : part.notes) report.text += fmt::format("  note: {}\n", note);
  }
  return report;
}

}  // namespace sp::setup
