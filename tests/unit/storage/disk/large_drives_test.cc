#include "storage/disk/large_drives.h"

#include <doctest/doctest.h>

namespace sp::disk {

TEST_CASE("a layout that would leave room unused is made only on request, and is a valid one") {
  for (const uint64_t size : {uint64_t{17} << 40, uint64_t{20} << 40, uint64_t{128} << 40}) {
    CAPTURE(size);
    CHECK(plan_layout(size).error().code() == Code::refused);
    const auto layout = plan_layout_with_rest(size);
    REQUIRE(layout.ok());
    CHECK(check_layout(*layout).ok());
    CHECK(layout->device_bytes == size);
  }
}

TEST_CASE("the advised parts of a drive are equal, at most 8 TiB, and lose next to nothing") {
  constexpr uint64_t mib = 1 << 20;
  CHECK(parts_advised(uint64_t{8} << 40) == 1);
  CHECK(parts_advised(15'360'000'000'000) == 2);
  CHECK(parts_advised(uint64_t{128} << 40) == 16);
  for (const uint64_t size :
       {(uint64_t{8} << 40) + 512, uint64_t{61'440'000'000'000}, uint64_t{128} << 40}) {
    CAPTURE(size);
    const auto parts = plan_parts(size, static_cast<uint32_t>(parts_advised(size))).value();
    uint64_t end = mib;
    for (const Part& part : parts) {
      CHECK(part == Part{end, parts[0].size_bytes});
      end += part.size_bytes;
    }
    CHECK(parts[0].size_bytes % mib == 0);
    CHECK(parts[0].size_bytes <= disk_bytes_advised);
    CHECK(size - end >= mib);
    CHECK(size - end < (parts.size() + 1) * mib);
  }
  CHECK(plan_parts(66 * mib, 2).ok());
  CHECK(plan_parts(65 * mib, 2).error().code() == Code::invalid);
  CHECK(plan_parts(0, 1).error().code() == Code::invalid);
}

}  // namespace sp::disk
