// What a new template would get from some hardware: its space, the failures that it survives, and
// its rebuilds. All follows from the placement that the beacons would compute
// (cluster/map/group_placement.h). Pure.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tools/plan/hardware.h"

namespace sp::plan {

struct Assumptions {
  uint64_t drive_bytes_per_second = 500'000'000;      // reads and writes of a rebuild together
  uint64_t network_bytes_per_second = 1'250'000'000;  // of a node, in each direction
  std::optional<uint64_t> data_bytes;  // none: three quarters of each scheme's usable space
  std::optional<uint32_t> set_count;   // a power of two from 8 on; none: set_count_for
};

enum class Service : uint8_t { read_write, read_only, no_quorum, data_loss };  // best first
enum class Rebuild : uint8_t { fits, too_full, too_few_fault_sets, data_loss };

// The loss of one disk, node or rack. `service` is the worst of all. The rebuild is that of the
// largest one, or of the largest in the smallest fault set if that is worse.
struct Outcome {
  Service service = Service::read_write;
  Rebuild rebuild = Rebuild::fits;
  // Both are 0 if no amount of data can be rebuilt.
  uint64_t rebuildable_bytes = 0;  // the most data that fits afterwards
  uint64_t rebuild_s = 0;
};

struct SchemePlan {
  uint32_t data_columns = 0;  // 0: copies
  uint32_t copies = 3;        // 2 on one or two servers, 4 in two rooms
  std::string why_not;        // the scheme is impossible; all below is 0 then
  std::string warning;        // of placement
  uint32_t set_count = 0;
  uint64_t usable_bytes = 0;  // of data, when the first disk refuses writes
  uint64_t data_bytes = 0;    // what the rebuilds are computed for
  Outcome disk, node, rack;
  std::optional<Service> room;              // with two rooms; a lost room is never rebuilt
  uint64_t triples = 0, fatal_triples = 0;  // choices of three disks, and those that lose data
};

// What a template has on so many disks when its sets have been split.
uint32_t set_count_for(size_t disk_count, uint32_t copies = 3);

// For copies, 2+2, 4+2 and 8+2. Code::invalid with fewer than two disks.
Result<std::vector<SchemePlan>> plan_capacity(const Hardware& hardware,
                                              const Assumptions& assumptions);

}  // namespace sp::plan
