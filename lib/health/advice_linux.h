// Advice: what would make the drives of this host faster, as far as sysfs tells. Changes nothing.
#pragma once
#include <filesystem>
#include <string>
#include <vector>

#include "health/drive.h"

namespace sp::health {

struct Advice {
  // "iommu", "iommu-mode", "iommu-group", "cache", "write-size", "link", "governor", "numa",
  // "cores"; or "cpu", where `subject` is a table of sp.toml and `cure` its line.
  std::string topic;
  std::string subject, found, cure;
};

// Of the drives that have disks; of all where none has one. `servers`: those of the node.
// No server gets a core that has one of `block_cpus`.
std::vector<Advice> advise(const std::filesystem::path& sysfs, const std::vector<Drive>& drives,
                           NodeId node, const std::vector<uint8_t>& servers,
                           const std::vector<uint32_t>& block_cpus);

// Valid TOML: all but the lines for sp.toml are comments.
std::string advice_text(const std::vector<Advice>& advice);

}  // namespace sp::health
