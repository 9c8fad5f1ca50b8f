// Formatting in steps, each of which waits for the one before: old superblocks away, regions, first
// superblock, last superblock.
#include <deque>
#include <memory>

#include "platform/base/buffer.h"
#include "platform/base/limits.h"
#include "storage/disk/superblock.h"

namespace sp::disk {

namespace {

constexpr uint64_t chunk_bytes = 1 << 20;

class Formatter : public std::enable_shared_from_this<Formatter> {
 public:
  Formatter(io::Disk& disk, Superblock superblock, const FormatOptions& options,
            Callback<void(Result<Superblock>)> done)
      : disk_(disk),
        superblock_(std::move(superblock)),
        options_(options),
        done_(std::move(done)),
        zeros_(Buffer::zeroed(chunk_bytes)),
        page_(Buffer::copy_of(encode_superblock(superblock_))) {}

  void start() {
    const Layout& layout = superblock_.layout;
    const Step flush{Verb::flush};
    plan_ = {
        {Verb::zeros, 0, superblock_bytes}, {Verb::zeros, last_offset(), superblock_bytes}, flush};
    const uint64_t zero_end =
        options_.write_in_full ? last_offset() : layout.log_offset + layout.log_bytes;
    if (!options_.write_in_full)
      plan_.push_back({Verb::discard, layout.table_offset, last_offset() - layout.table_offset});
    plan_.insert(plan_.end(), {{Verb::zeros, superblock_bytes, zero_end - superblock_bytes},
                               flush,
                               {Verb::superblock, 0, superblock_bytes},
                               flush,
                               {Verb::superblock, last_offset(), superblock_bytes},
                               flush});
    next();
  }

 private:
  enum class Verb : uint8_t { zeros, superblock, discard, flush };
  struct Step {
    Verb verb;
    uint64_t offset = 0, size = 0;
  };

  uint64_t last_offset() const { return superblock_.layout.device_bytes - superblock_bytes; }

  void completed(Status status) {
    if (!status.ok()) {
      done_.call_once(std::move(status).error().with("formatting"));
      return;
    }
    next();
  }

  void next() {
    if (plan_.empty()) {
      done_.call_once(superblock_);
      return;
    }
    const Step step = take_step();
    auto done = [self = shared_from_this()](Status status) { self->completed(std::move(status)); };
    switch (step.verb) {
      case Verb::flush: return disk_.flush(std::move(done));
      case Verb::discard: return disk_.discard(step.offset, step.size, std::move(done));
      case Verb::superblock: return disk_.write(step.offset, page_.bytes(), std::move(done));
      case Verb::zeros:
        zeroed_bytes_ += step.size;
        if (options_.progress) options_.progress(zeroed_bytes_, superblock_.layout.device_bytes);
        return disk_.write(step.offset, zeros_.bytes().first(step.size), std::move(done));
    }
  }

  // Of a long run of zeros, the next chunk.
  Step take_step() {
    Step& first = plan_.front();
    Step step = first;
    if (step.verb == Verb::zeros && step.size > chunk_bytes) {
      step.size = chunk_bytes;
      first.offset += chunk_bytes;
      first.size -= chunk_bytes;
    } else {
      plan_.pop_front();
    }
    return step;
  }

  io::Disk& disk_;
  Superblock superblock_;
  FormatOptions options_;
  Callback<void(Result<Superblock>)> done_;
  Buffer zeros_;
  Buffer page_;
  std::deque<Step> plan_;
  uint64_t zeroed_bytes_ = 0;
};

Result<Superblock> plan_superblock(io::Host& host, const io::Disk& disk,
                                   const FormatOptions& options) {
  if (options.cluster == 0) return Error(Code::invalid, "a cluster id of 0 is no cluster");
  if (options.disk == 0 || options.disk >= limits::disks_max)
    return Error(Code::invalid, "disk ids go from 1 to " + std::to_string(limits::disks_max - 1));
  Superblock superblock;
  superblock.cluster = options.cluster;
  superblock.disk = options.disk;
  superblock.minor = options.minor;
  superblock.journal = options.journal;
  superblock.uuid = host.random.number() | 1;  // never 0
  superblock.created_ms = host.clock.wall_ms();
  if (options.layout)
    superblock.layout = *options.layout;
  else {
    SP_TRY(superblock.layout, plan_layout(disk.size_bytes(), options.minor));
  }
  SP_CHECK(check_layout(superblock.layout));
  if (superblock.layout.device_bytes > disk.size_bytes())
    return Error(Code::invalid, "the layout needs a larger device than this one");
  if (options.encrypt_for) {
    io::Random& random = options.key_random != nullptr ? *options.key_random : host.random;
    SP_CHECK(seal_disk_key(superblock, draw_key(random), *options.encrypt_for, random));
  }
  return superblock;
}

}  // namespace

void format(io::Host& host, io::Disk& disk, const FormatOptions& options,
            Callback<void(Result<Superblock>)> done) {
  Result<Superblock> superblock = plan_superblock(host, disk, options);
  if (!superblock.ok()) {
    struct Refusal {
      Error error;
      Callback<void(Result<Superblock>)> done;
    };
    auto refusal = std::make_unique<Refusal>(Refusal{superblock.error(), std::move(done)});
    host.reactor.post(
        [refusal = std::move(refusal)] { refusal->done.call_once(std::move(refusal->error)); });
    return;
  }
  std::make_shared<Formatter>(disk, *superblock, options, std::move(done))->start();
}

}  // namespace sp::disk
