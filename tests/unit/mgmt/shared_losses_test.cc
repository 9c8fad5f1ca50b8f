// Data whose last copies are on several failed disks is in the list of no single disk.
#include "checks.h"

namespace sp::mgmt::test {

namespace {

std::vector<int64_t> disks_in(const Value& answer) {
  std::vector<int64_t> disks;
  for (const Value& disk : answer["disks"].elements()) disks.push_back(disk.integer_or_zero());
  return disks;
}

}  // namespace

TEST_CASE("the preview of a loss has the data whose last copies are on two failed disks") {
  Bench bench;
  map::Map& map = bench.member.row;
  for (auto& [id, set] : map.sets) set.base = {100, 200};
  map.disks.at(100).up = false;
  CHECK(bench.data("GET", "SpDiskSharedLosses/100")["ranges"].elements().empty());

  map.disks.at(200).up = false;
  CHECK(bench.data("GET", "DiskLosses/100").elements().empty());
  CHECK(bench.data("GET", "DiskLosses/200").elements().empty());
  CHECK(bench.data("GET", "SpDiskSharedLosses/300")["ranges"].elements().empty());
  const Value shared = bench.data("GET", "SpDiskSharedLosses/100");
  CHECK(disks_in(shared) == std::vector<int64_t>{200});
  REQUIRE_FALSE(shared["ranges"].elements().empty());

  // Disk 100 is given up.
  for (auto& [id, set] : map.sets) set.base = {200};
  CHECK(to_json(bench.data("GET", "DiskLosses/200")) == to_json(shared["ranges"]));
  CHECK(bench.data("GET", "SpDiskSharedLosses/200")["ranges"].elements().empty());
}

TEST_CASE("the preview of a loss has the coded data that three failed disks take with them") {
  Bench bench;
  map::Map& map = bench.member.row;
  map.disks[400] = {.id = 400, .server = map.disks.at(300).server, .up = true};
  for (auto& [id, set] : map.sets) set.base = {400};
  const std::vector<DiskId> columns{100, 200, 300, 400};
  map.bands[{1, 0}] = {{1, 0}, 90, columns, columns};
  map.disks.at(100).up = map.disks.at(200).up = false;
  CHECK(bench.data("GET", "SpDiskSharedLosses/100")["ranges"].elements().empty());

  map.disks.at(300).up = false;
  CHECK(bench.data("GET", "DiskLosses/300").elements().empty());
  const Value shared = bench.data("GET", "SpDiskSharedLosses/300");
  CHECK(disks_in(shared) == std::vector<int64_t>{100, 200});
  REQUIRE_FALSE(shared["ranges"].elements().empty());

  // Disks 100 and 200 are forgotten.
  map.bands.at({1, 0}).columns = {0, 0, 300, 400};
  CHECK(to_json(bench.data("GET", "DiskLosses/300")) == to_json(shared["ranges"]));
  CHECK(bench.data("GET", "SpDiskSharedLosses/300")["ranges"].elements().empty());
}

}  // namespace sp::mgmt::test
