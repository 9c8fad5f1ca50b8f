#include "tools/setup/journal_plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

namespace sp::setup {

namespace {

using Holders = std::vector<std::optional<DiskId>>;

std::set<DiskId> named_hard_disks(const Layout& layout, NodeId node) {
  std::set<DiskId> disks;
  for (const PlacedDrive& placed : layout.drives) {
    if (placed.node != node || placed.drive.medium != Medium::hdd) continue;
    for (uint32_t part = 0; part < placed.drive.part_count; ++part)
      disks.insert(static_cast<DiskId>(placed.first_id + part));
  }
  return disks;
}

// Each disk keeps its journal, and the others take the spares. None: there are too few.
std::optional<std::map<DiskId, size_t>> parts_as_they_are(const std::set<DiskId>& disks,
                                                          Holders holders) {
  std::map<DiskId, size_t> parts;
  for (const DiskId disk : disks) {
    auto part = std::ranges::find(holders, std::optional(disk));
    if (part == holders.end()) part = std::ranges::find(holders, std::optional<DiskId>(0));
    if (part == holders.end()) return std::nullopt;
    *part = disk;
    parts[disk] = static_cast<size_t>(part - holders.begin());
  }
  return parts;
}

// The disks that have to release their journals first. Only a disk that is up can do that.
Result<std::set<DiskId>> owners_of(const Computer& computer, NodeId node, const ClusterView& view) {
  std::set<DiskId> owners;
  for (const std::optional<DiskId>& holder : computer.journal_holders) {
    if (holder == DiskId{0}) continue;
    const auto row = view.disks.find(std::to_string(holder.value_or(0)));
    if (row != view.disks.end() && row->second.node() == node && row->second.is_up()) {
      owners.insert(*holder);
      continue;
    }
    return Error(Code::refused,
                 fmt::format("{}: {} has too few journals, and cannot be cut again, because it "
                             "holds {}; nothing was changed. Name another drive{}",
                             computer.name, computer.journal_drive,
                             holder ? fmt::format("the journal of disk {}", *holder)
                                    : "a partition that is no journal",
                             holder ? ", or bring that disk up in this node" : ""));
  }
  return owners;
}

}  // namespace

Status place_journals(Layout& layout, NodeId node, const Computer& computer,
                      const ClusterView& view) {
  if (computer.journal_drive.empty()) return {};
  std::set<DiskId> disks = named_hard_disks(layout, node);
  if (disks.empty())
    return Error(Code::invalid, fmt::format("{}: journal= is for hard disks, and none of the "
                                            "drives that are named with it is one",
                                            computer.name));
  const Holders& holders = computer.journal_holders;
  // An interrupted run may have made their journals spares.
  if (std::ranges::count(holders, std::optional<DiskId>(0)) != 0)
    for (const auto& [number, disk] : view.disks)
      if (disk.node() == node && disk.is_up() && !disk.is_flash && disk.journal.empty())
        disks.insert(disk.id);
  PlacedJournals journals{{computer.journal_drive, computer.journal_drive}, node, {}};
  if (auto kept = parts_as_they_are(disks, holders)) {
    journals.drive.part_count = static_cast<uint32_t>(holders.size());
    journals.parts = std::move(*kept);
  } else {
    // sp-disk-init judges a drive that no disk has used, and finishes a cut that was interrupted.
    const bool is_ours =
        std::ranges::any_of(holders, [](const auto& one) { return one.value_or(0) != 0; }) ||
        (!holders.empty() && std::ranges::count(holders, std::optional<DiskId>()) == 0);
    std::string step = "cut", releasing;
    if (is_ours) {
      SP_TRY(const std::set<DiskId> owners, owners_of(computer, node, view));
      disks.insert(owners.begin(), owners.end());
      step = "recut";
      for (const DiskId owner : owners) releasing += fmt::format(" {}", owner);
    }
    journals.drive.part_count = static_cast<uint32_t>(disks.size());
    for (const DiskId disk : disks) journals.parts.emplace(disk, journals.parts.size());
    layout.steps.push_back(
        fmt::format("{} {} {} {}{}", step, node, computer.journal_drive, disks.size(), releasing));
  }
  std::vector<std::string> paths;
  for (const auto& [disk, part] : journals.parts)
    paths.push_back(journals.drive.disk_paths()[part]);
  SP_CHECK(layout.file.add_journals(node, std::move(paths)));
  layout.journals.push_back(std::move(journals));
  return {};
}

}  // namespace sp::setup
