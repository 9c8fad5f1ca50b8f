#include "backup/stream/scan.h"

#include <algorithm>
#include <utility>

#include "access/client/survey.h"
#include "backup/stream/zeros.h"
#include "platform/base/assert.h"
#include "platform/base/planted.h"

namespace sp::replicate {

namespace {

constexpr uint64_t block = limits::block_bytes;

}  // namespace

// Ranges in order, each known before it is ready. Shared with completions that are on their way.
struct Scan::Work : std::enable_shared_from_this<Scan::Work> {
  struct Object {
    uint32_t index = 0;
    bool known = false;
    client::ObjectBlocks blocks;
  };
  struct Part {
    Range range;
    bool ready = false;
  };

  Work(io::Host& host_, client::BlockDevice& device_, client::Inventory& inventory_,
       const ScanOptions& options_)
      : host(host_), device(device_), inventory(inventory_), options(options_) {
    end = device.size_bytes();
    objects_end = static_cast<uint32_t>((end + limits::object_bytes - 1) / limits::object_bytes);
    next_object = static_cast<uint32_t>(options.start / limits::object_bytes);
    if (options.start >= end) next_object = objects_end;
    survey = std::make_shared<client::Survey>(inventory, next_object, objects_end, options.since);
  }

  void start() {
    if (std::exchange(started, true)) return go_on();
    if (next_object == objects_end) return surveyed({});
    survey->run([weak = weak_from_this()](Status status) {
      if (const auto self = weak.lock()) self->surveyed(std::move(status));
    });
  }
  void surveyed(Status status) {
    if (!status.ok()) fail(std::move(status).error());
    go_on();
  }

  void go_on() {
    ++steps;
    do read_ahead();
    while (!answer());
  }

  // Each object that is taken makes room for another one.
  void read_ahead() {
    while (!error) {
      while (objects.size() < options.objects_ahead_max) {
        next_object = survey->next(next_object);
        if (next_object == objects_end) break;
        ask(next_object++);
      }
      if (objects.empty() || !objects.front()->known) return;
      if (held >= options.bytes_max || parts.size() >= parts_max) return;
      const auto object = std::move(objects.front());
      objects.pop_front();
      split(*object);
    }
  }

  void ask(uint32_t index) {
    auto object = std::make_shared<Object>();
    object->index = index;
    objects.push_back(object);
    inventory.look_up(index, options.since, object->blocks,
                      [weak = weak_from_this(), object](Status status) {
                        const auto self = weak.lock();
                        if (!self) return;
                        object->known = true;
                        if (!status.ok()) self->fail(std::move(status).error());
                        self->go_on();
                      });
  }

  // Into ranges of equal kind, those with content as long as one request may be.
  void split(const Object& object) {
    const uint64_t begin = uint64_t{object.index} * limits::object_bytes;
    const uint64_t first = options.start > begin ? (options.start - begin) / block : 0;
    const uint64_t last = std::min<uint64_t>(limits::object_bytes, end - begin) / block;
    const client::BlockSet &content = object.blocks.content, &changed = object.blocks.changed;
    for (uint64_t at = first; at < last;) {
      const bool is_data = content.test(at);
      const auto same = [&](uint64_t number) {
        return changed.test(number) && content.test(number) == is_data;
      };
      if (!changed.test(at)) {
        ++at;
        continue;
      }
      const uint64_t most =
          is_data && options.with_data ? std::min(last, at + limits::io_blocks_max) : last;
      uint64_t to = at + 1;
      while (to < most && same(to)) ++to;
      if (is_data || options.with_zeros) add(begin + at * block, (to - at) * block, is_data);
      // The classic one: what follows a request of full length is taken for a part of it.
      at = to + (SP_PLANTED_BUG(stream_misses_block_behind_request) && to == most ? 1 : 0);
    }
  }

  void add(uint64_t offset, uint64_t size, bool is_data) {
    const bool reads = is_data && options.with_data;
    if (!reads && !parts.empty() && parts.back()->ready && !parts.back()->range.buffer) {
      Range& before = parts.back()->range;
      if (before.is_data == is_data && before.offset + before.size == offset) {
        before.size += size;
        return;
      }
    }
    auto part = std::make_shared<Part>();
    part->range.offset = offset;
    part->range.size = size;
    part->range.is_data = is_data;
    part->ready = !reads;
    parts.push_back(part);
    if (!reads) return;
    held += size;
    part->range.buffer = Buffer::allocate(size);
    device.read(offset, part->range.buffer.mutable_bytes(),
                [weak = weak_from_this(), part](Status status) {
                  const auto self = weak.lock();
                  if (!self) return;
                  part->ready = true;
                  if (!status.ok()) self->fail(std::move(status).error());
                  self->go_on();
                });
  }

  void fail(Error why) {
    if (!error) error = std::move(why);
  }

  // A range that is not read may go on in the next object, of which nothing is known yet.
  bool may_grow(const Range& range) const {
    const uint64_t next = objects.empty() ? next_object : objects.front()->index;
    return parts.size() == 1 && !range.buffer && range.offset + range.size < end &&
           range.offset + range.size == next * limits::object_bytes;
  }

  // False: what was there is of no interest, and there is room for more.
  bool answer() {
    if (!asked || giving) return true;
    if (error) return give(Error(*error));
    if (parts.empty() && objects.empty() && next_object == objects_end)
      return give(std::optional<Range>());
    if (parts.empty() || !parts.front()->ready || may_grow(parts.front()->range)) return true;
    Range range = cut(*parts.front());
    if (!range.is_data && !options.with_zeros) return false;
    return give(std::optional<Range>(std::move(range)));
  }

  // The first piece of a range that is all content, or all zeros.
  Range cut(Part& part) {
    Range& all = part.range;
    Range piece = all;
    if (all.buffer) {
      const Run run = run_at(all.content(), 0);
      piece.size = run.size;
      piece.is_data = !run.is_zero;
      if (run.is_zero) piece.buffer = Buffer();
    }
    all.offset += piece.size;
    all.at += piece.size;
    all.size -= piece.size;
    if (all.size == 0) {
      held -= all.buffer.size();
      parts.pop_front();
    }
    return piece;
  }

  // In a turn of its own: this may be inside of next().
  bool give(Result<std::optional<Range>> result) {
    giving = true;
    auto box = std::make_shared<Result<std::optional<Range>>>(std::move(result));
    host.reactor.post([weak = weak_from_this(), box] {
      const auto self = weak.lock();
      if (!self) return;
      self->giving = false;
      self->asked.call_once(std::move(*box));
    });
    return true;
  }

  static constexpr size_t parts_max = 4096;
  io::Host& host;
  client::BlockDevice& device;
  client::Inventory& inventory;
  ScanOptions options;
  uint64_t end = 0;
  uint32_t next_object = 0, objects_end = 0;
  std::shared_ptr<client::Survey> survey;
  bool started = false;
  size_t held = 0;  // bytes of buffers
  std::deque<std::shared_ptr<Object>> objects;
  std::deque<std::shared_ptr<Part>> parts;
  std::optional<Error> error;
  Next asked;
  bool giving = false;
  uint64_t steps = 0;
};

Scan::Scan(io::Host& host, client::BlockDevice& device, client::Inventory& inventory,
           const ScanOptions& options)
    : work_(std::make_shared<Work>(host, device, inventory, options)) {}
Scan::~Scan() = default;

uint64_t Scan::steps() const { return work_->steps; }

void Scan::next(Next next) {
  SP_ASSERT(!work_->asked);
  work_->asked = std::move(next);
  work_->start();
}

}  // namespace sp::replicate
