#include "tools/setup/proof_volumes.h"

#include <fmt/format.h>

#include <algorithm>

#include "platform/base/limits.h"

namespace sp::setup {

bool ProofFacts::has_disks(const Node& node) const {
  return std::ranges::count(disks, node.id, &Disk::node) != 0;
}

const std::string* ProofFacts::result(const std::string& name) const {
  const auto found = results.find(name);
  return found == results.end() ? nullptr : &found->second;
}

api::Value result_json(const ProofFacts& facts, const std::string& name) {
  const std::string* const text = facts.result(name);
  if (text == nullptr) return {};
  auto value = api::parse_json(*text, text->size());
  return value.ok() ? std::move(value).value() : api::Value();
}

double number_in(const api::Value& value) {
  return value.real() != nullptr ? *value.real() : static_cast<double>(value.integer_or_zero());
}

double reference_of(std::vector<double> values, size_t index, bool is_less_better) {
  values[index] = 0;
  std::erase_if(values, [](double value) { return value <= 0; });
  if (values.empty()) return 0;
  std::ranges::sort(values);
  if (!is_less_better) std::ranges::reverse(values);
  return values[(values.size() - 1) / 4];
}

bool is_in_template(const ProofFacts::Disk& disk, const ProofFacts::Template& row) {
  return std::ranges::find_first_of(disk.groups, row.groups) != disk.groups.end();
}

std::vector<ProofFacts::Template> proof_templates(const ProofFacts& facts) {
  std::vector<ProofFacts::Template> all = facts.templates, chosen;
  std::ranges::stable_sort(all, {}, [](const auto& row) { return row.name != "default"; });
  std::set<DiskId> used;
  for (const ProofFacts::Template& row : all) {
    const size_t count_before = used.size();
    for (const ProofFacts::Disk& disk : facts.disks) {
      if (is_in_template(disk, row)) used.insert(disk.id);
    }
    if (used.size() > count_before) chosen.push_back(row);
  }
  return chosen;
}

// A volume has enough objects to reach each disk. All of them fill at most a quarter of the space.
std::string volume_steps(const ProofFacts& facts) {
  const std::vector<ProofFacts::Template> templates = proof_templates(facts);
  const uint64_t count = templates.size() + facts.nodes.size();
  const uint64_t objects_wanted = std::max<uint64_t>(256, 16 * facts.disks.size());
  std::string lines;
  const auto add = [&](const std::string& name, const ProofFacts::Template& row) {
    const uint64_t objects =
        std::clamp<uint64_t>(row.free_bytes / 4 / count / limits::object_bytes, 1, objects_wanted);
    lines += fmt::format("{} {} {}\n", name, row.name, objects * limits::object_bytes);
  };
  for (size_t i = 0; i < templates.size(); ++i) add(volume_of_drives(i), templates[i]);
  for (const ProofFacts::Node& node : facts.nodes) {
    if (!templates.empty() && !facts.is_witness(node)) add(volume_of_node(node.id), templates[0]);
  }
  return lines;
}

}  // namespace sp::setup
