// What sp-setup has found on the computers of its command line. Plain values. sp-setup-plan(8)
// describes their text.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "platform/base/ids.h"
#include "platform/base/result.h"

namespace sp::setup {

enum class Medium : uint8_t { hdd, ssd, nvme };

struct Drive {
  std::string given_path;  // as on the command line
  std::string path;        // the same after a reboot
  uint32_t part_count = 1;
  Medium medium = Medium::ssd;
  std::string whole{};          // equal for partitions and namespaces of one drive; empty: unknown
  uint64_t capacity_bytes = 0;  // for data, of all its parts; 0: unknown

  std::vector<std::string> disk_paths() const;  // one for each part
};

struct Computer {
  std::string name;
  std::vector<std::string> addresses;  // by network; the first is never empty
  uint32_t core_count = 1;
  std::string fault_set;
  std::vector<Drive> drives;
  std::string journal_drive{};  // for the journals of its hard disks; empty: none
  // Whose journal each partition of it is, or the undivided drive. 0: a spare. None: no journal.
  std::vector<std::optional<DiskId>> journal_holders{};
  std::map<DiskId, std::string> found{};  // the disks of the cluster on its drives
  std::string room{};
  bool is_witness = false;
};

// Code::invalid names the line.
Result<std::vector<Computer>> parse_facts(const std::string& text);

// The parts between separators. An empty last part is left out.
std::vector<std::string> split_at(char separator, const std::string& text);

}  // namespace sp::setup
