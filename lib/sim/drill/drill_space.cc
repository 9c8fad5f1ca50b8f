// Drills in which disks become full (storage/serve/marks.h).
#include <algorithm>
#include <utility>

#include "sim/drill/drill.h"

namespace sp::sim {

namespace {

constexpr uint32_t filling_blocks = 16;  // of one write

bool is_refused_for_space(const Status& status) {
  return !status.ok() && status.error().code() == Code::no_space;
}

Status named(const char* what, Status status) {
  return status.ok() ? status : std::move(status).error().with(what);
}

}  // namespace

Result<uint64_t> Drill::grow_until_refused(uint64_t from) {
  for (const uint32_t count : {filling_blocks, 1U}) {
    for (;; from += count) {
      const Status written = writer_.write(from, ++stamp_last_, count);
      if (is_refused_for_space(written)) break;
      SP_CHECK(written);
      stamps_[from] = stamp_last_;
    }
  }
  return from;
}

Status Drill::overwrite_some(uint64_t end, uint32_t count) {
  for (; count > 0; --count) SP_CHECK(named("an overwrite", write(draws_.below(end))));
  return {};
}

// A full disk fails, and the volume grows until the others are full too. So the disk returns to
// more than it can hold, and serves some sets while the others recover.
Status Drill::full_disks_recover() {
  const DiskId small = disks_[0];
  SP_CHECK(create_volume(3, 8));
  end_server(small);
  cluster_.world.disks().wipe(path_of(small));
  SP_CHECK(format(small, 2600));
  start_servers();
  SP_CHECK(settle());
  SP_TRY(const uint64_t fitted, grow_until_refused(0));
  end_server(small);
  SP_CHECK(overwrite_some(fitted, 50));
  SP_CHECK(await("a failed disk stays in its sets", [&] {
    return all_sets(
        [&](const map::DiskSet& set) { return std::ranges::count(set.acting, small) == 0; });
  }));
  SP_TRY(const uint64_t end, grow_until_refused(fitted));
  start_servers();
  for (int round = 0; round < 40; ++round) {
    SP_CHECK(caller_.wait(std::chrono::milliseconds(100)));
    SP_CHECK(overwrite_some(end, 5));
  }
  SP_CHECK(named("a discard", writer_.discard(fitted, end - fitted + filling_blocks)));
  for (auto at = stamps_.lower_bound(fitted); at != stamps_.end(); ++at) at->second = 0;
  return settle();
}

}  // namespace sp::sim
