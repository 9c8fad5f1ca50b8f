// The contract of every BlockDevice that a user can copy from. A test gives the device, and the
// blocks that it has to hold. Thread rule: that of the simulated world.
#pragma once
#include <fmt/format.h>

#include <algorithm>
#include <cstring>
#include <map>

#include "backup/stream/scan.h"
#include "platform/io/sim/world.h"

namespace sp::test {

// By block. A block begins with its stamp, and has zeros behind it. All others are holes.
using Stamps = std::map<uint64_t, uint64_t>;

class BlockSource {
 public:
  BlockSource(io::SimWorld& world, io::Host& host, client::BlockDevice& device)
      : world_(world), host_(host), device_(device) {}

  Status check(uint64_t size_bytes, const Stamps& stamps) {
    if (device_.size_bytes() != size_bytes) return wrong("it has another size");
    if (device_.inventory() == nullptr) return wrong("it reports no holes");
    SP_TRY(const Stamps reported, copy(false));
    const auto block_of = &Stamps::value_type::first;
    if (!std::ranges::equal(reported, stamps, {}, block_of, block_of))
      return wrong(fmt::format("it reports {} blocks of data, which are not its {} ones",
                               reported.size(), stamps.size()));
    SP_TRY(const Stamps copied, copy(true));
    if (copied != stamps) return wrong("its copy differs");
    // Holes are read too, by a program that does not ask for them.
    const uint64_t block_count = size_bytes / limits::block_bytes;
    for (const auto& [block, stamp] : stamps)
      SP_CHECK(
          check_read(std::max<uint64_t>(block, 1) - 1, std::min(block + 2, block_count), stamps));
    SP_CHECK(check_read(block_count - 1, block_count, stamps));
    if (!device_.read_only()) return {};
    const Status discarded =
        await<Status>([this](auto done) { device_.discard(0, limits::block_bytes, done); });
    if (!discarded.ok() && discarded.error().code() != Code::failed) return {};
    return wrong("it is read-only, and does not refuse a discard");
  }

 private:
  static Error wrong(std::string text) { return {Code::failed, std::move(text)}; }

  // `start` gets the completion.
  template <class Answer, class Start>
  Answer await(Start start) {
    const auto answer = std::make_shared<std::optional<Answer>>();
    start([answer](Answer given) { answer->emplace(std::move(given)); });
    if (answer->has_value()) return wrong("it answers inside the call");
    if (!world_.run_until([&answer] { return answer->has_value(); }, std::chrono::seconds(10)))
      return wrong("it does not answer");
    return std::move(**answer);
  }

  // As the commands copy. Without data, only the blocks count.
  Result<Stamps> copy(bool with_data) {
    using Next = Result<std::optional<replicate::Range>>;
    replicate::Scan scan(host_, device_, *device_.inventory(),
                         {.with_data = with_data, .with_zeros = false});
    for (Stamps found;;) {
      SP_TRY(const auto range, await<Next>([&scan](auto done) { scan.next(done); }));
      if (!range) return found;
      for (uint64_t at = 0; range->is_data && at < range->size; at += limits::block_bytes) {
        uint64_t& stamp = found[(range->offset + at) / limits::block_bytes];
        if (with_data) std::memcpy(&stamp, &range->content()[at], sizeof stamp);
      }
    }
  }

  Status check_read(uint64_t first, uint64_t end, const Stamps& stamps) {
    std::vector<std::byte> wanted((end - first) * limits::block_bytes);
    for (auto at = stamps.lower_bound(first); at != stamps.lower_bound(end); ++at)
      std::memcpy(&wanted[(at->first - first) * limits::block_bytes], &at->second,
                  sizeof(uint64_t));
    read_.assign(wanted.size(), std::byte{0xff});
    SP_CHECK(await<Status>(
        [this, first](auto done) { device_.read(first * limits::block_bytes, read_, done); }));
    return read_ == wanted ? Status() : wrong(fmt::format("a read at block {} differs", first));
  }

  io::SimWorld& world_;
  io::Host& host_;
  client::BlockDevice& device_;
  std::vector<std::byte> read_;
};

}  // namespace sp::test
