// Drills in which disks become full (storage/serve/marks.h).
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "api/fields.h"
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

// Deletes drill.bin shortly before the mark, because the trash may keep an entry only for seconds.
Status Drill::import_until_refused() {
  Visitor importer(cluster_, 3, advance_);
  SP_CHECK(importer.attach("drill.in", map::Rights::read_write, client::Writer::incoming));
  const VolumeId bin = map().find_volume("drill.bin")->id;
  const bool uses_trash = draws_.below(3) != 0;
  uint32_t count = filling_blocks;
  for (uint64_t block = 0;;) {
    const Status written = importer.write(block, 1, count);
    if (is_refused_for_space(written)) {
      if (std::exchange(count, 1) == 1) break;
      continue;
    }
    SP_CHECK(written);
    block += count;
    const store::Store* const store = store_of(disks_[0]);
    if (store == nullptr) continue;
    const uint64_t percent = store->space().blocks_used * 100 / store->space().blocks_total;
    if (percent >= limits::fill_percent_warning && map().trash.contains(bin))
      return Error(Code::invalid,
                   "incoming work has filled a disk so far that the trash is emptied");
    if (uses_trash && percent >= 80 && map().find_volume("drill.bin") != nullptr)
      SP_CHECK(caller_.post("VolumeDelete/drill.bin"));
  }
  if (map().volumes.contains(bin))
    SP_CHECK(unless_refused(
        caller_.post("VolumeDelete/~" + api::global_id(map(), bin), R"({"now":true})")));
  return importer.detach();
}

Status Drill::incoming_work() {
  SP_CHECK(create_volume(3, 8));
  SP_CHECK(writer_.write(0, ++stamp_last_, filling_blocks));
  for (const char* name : {"drill.in", "drill.bin"})
    SP_CHECK(caller_.post(
        "VolumeCreate",
        fmt::format(R"({{"name":"{}","template":"drill","size":{}}})", name, 32 << 20)));
  SP_CHECK(import_until_refused());
  SP_TRY(const uint64_t end, grow_until_refused(filling_blocks));
  if (end < uint64_t{4} * filling_blocks)
    return Error(Code::invalid,
                 fmt::format("incoming work has left only {} blocks to the running volumes",
                             end - filling_blocks));
  SP_CHECK(overwrite_some(end, 200));
  SP_CHECK(caller_.post("VolumeSnapshot/drill", R"({"name":"drill.old"})"));
  for (uint64_t beat = 0; beat < 20; ++beat)
    SP_CHECK(named("a heartbeat after a snapshot", write(beat % 4)));
  stamps_[5] = 0;
  SP_CHECK(named("a discard", writer_.discard(5, 1)));
  return caller_.post("VolumeDelete/drill.in", R"({"now":true})");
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
