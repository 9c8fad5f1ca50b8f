#include "backup/stream/lenient.h"

#include <algorithm>
#include <optional>

#include "platform/base/limits.h"
#include "platform/base/units.h"

namespace sp::replicate {

// One by one, all at the same time.
struct Lenient::Blocks {
  size_t open = 0;
  std::optional<Error> error;
  Done done;

  void end(const Status& status) {
    if (!status.ok()) error = status.error();
    if (--open > 0) return;
    done.call_once(error ? Status(*error) : Status());
  }
};

void Lenient::read(uint64_t offset, MutableBytes into, Done done) {
  auto blocks = std::make_shared<Blocks>();
  blocks->done = std::move(done);
  device_.read(offset, into, [this, blocks, offset, into](const Status& whole) {
    if (whole.ok() || whole.error().code() != Code::damaged) {
      blocks->open = 1;
      return blocks->end(whole);
    }
    blocks->open = into.size() / limits::block_bytes;
    for (size_t at = 0; at < into.size(); at += limits::block_bytes) {
      const MutableBytes block = into.subspan(at, limits::block_bytes);
      device_.read(offset + at, block,
                   [this, blocks, block, place = offset + at](const Status& one) {
                     if (one.ok() || one.error().code() != Code::damaged) return blocks->end(one);
                     std::fill(block.begin(), block.end(), std::byte{0});
                     note(place);
                     blocks->end(strict_ ? why() : Status());
                   });
    }
  });
}

// The first of them, as far as it is known.
Status Lenient::why() const {
  const auto& [offset, end] = *lost_.begin();
  return Error(Code::damaged, format_size(end - offset) + " at " + std::to_string(offset) +
                                  " are damaged on every copy; --skip-damaged writes zeros there, "
                                  "and --map notes where that is");
}

void Lenient::note(uint64_t offset) {
  uint64_t end = offset + limits::block_bytes;
  auto next = lost_.upper_bound(offset);
  if (next != lost_.begin() && std::prev(next)->second >= offset) {
    next = std::prev(next);
    offset = next->first;
  }
  while (next != lost_.end() && next->first <= end) {
    end = std::max(end, next->second);
    next = lost_.erase(next);
  }
  lost_.emplace(offset, end);
}

// Where nobody can tell what there is, all of it is read.
void Lenient::look_up(uint32_t object, VolumeId since, client::ObjectBlocks& into, Done done) {
  auto box = std::make_shared<Done>(std::move(done));
  inventory_.look_up(object, since, into, [&into, box](const Status& status) {
    const bool damaged = !status.ok() && status.error().code() == Code::damaged;
    if (damaged) {
      into.content.set();
      into.changed.set();
    }
    box->call_once(status.ok() || damaged ? Status() : Status(status.error()));
  });
}

void Lenient::refuse(Done done) {
  auto box = std::make_shared<Done>(std::move(done));
  host_.reactor.post(
      [box] { box->call_once(Error(Code::refused, "it is open for reading only")); });
}

DamageMap Lenient::damage() const {
  DamageMap map;
  uint64_t at = 0;
  for (const auto& [offset, end] : lost_) {
    map.add(DamageMap::Kind::there, offset - at);
    map.add(DamageMap::Kind::lost, end - offset, "no copy has it intact");
    at = end;
  }
  map.add(DamageMap::Kind::there, device_.size_bytes() - std::min(at, device_.size_bytes()));
  return map;
}

}  // namespace sp::replicate
