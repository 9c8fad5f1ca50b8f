#include "storage/upkeep/source_check.h"

#include <algorithm>
#include <utility>

#include "storage/serve/repair.h"

namespace sp::upkeep {

struct SourceCheck::Walk {  // through the blocks of one object
  ObjectId object;
  std::vector<store::BlockState> blocks;
  Buffer data;
  size_t next = 0;
  size_t run = 0;        // number of blocks that are being read
  size_t singly_to = 0;  // a damaged run is read again block by block, up to here
};

SourceCheck::SourceCheck(Context& context, LocalDisk& source, SetId set, DiskId copy,
                         std::function<void(Status)> done)
    : context_(context), source_(source), set_(set), copy_(copy), done_(std::move(done)) {}

void SourceCheck::limit_to(const std::vector<wire::CopyRecord>& records) {
  for (const wire::CopyRecord& record : records)
    for (uint32_t i = 0; i < record.block_count && !record.discard; ++i)
      only_[record.object].set((record.first_block + i) % limits::blocks_per_object);
  for (const auto& [object, blocks] : only_) batch_.push_back(object);
  is_listed_ = true;
}

void SourceCheck::start() {
  const auto keep = shared_from_this();
  last_progress_ = context_.now();
  walks_ = context_.tuning.recovery_objects;
  for (uint32_t left = walks_; left > 0 && done_; --left) next_object();
}

void SourceCheck::next_object() {
  if (batch_.empty() && !is_listed_) {
    const size_t most = context_.tuning.recovery_batch_objects;
    batch_ = source_.store->changed_objects(set_, {}, cursor_, most);
    is_listed_ = batch_.size() < most;
    if (!batch_.empty()) cursor_ = batch_.back();
    std::ranges::reverse(batch_);
  }
  if (batch_.empty()) {
    if (--walks_ == 0) finish({});
    return;
  }
  const auto walk = std::make_shared<Walk>();
  walk->object = batch_.back();
  batch_.pop_back();
  source_.store->object_state(
      walk->object, [weak = weak_from_this(), walk](Result<store::ObjectState> state) {
        const auto self = weak.lock();
        if (!self) return;
        if (!state.ok()) return self->finish(std::move(state).error());
        walk->blocks = std::move(state->blocks);
        std::erase_if(walk->blocks, [&](const auto& block) {
          return !self->only_.empty() && !self->only_.at(walk->object)[block.block];
        });
        self->advance(walk);
      });
}

// Through the reactor, because the store may answer at once for many empty objects in a row.
void SourceCheck::advance(const WalkPtr& walk) {
  last_progress_ = context_.now();
  walk->next += walk->run;
  context_.host.reactor.post([weak = weak_from_this(), walk] {
    if (const auto self = weak.lock()) self->read_run(walk);
  });
}

void SourceCheck::read_run(const WalkPtr& walk) {
  if (walk->next == walk->blocks.size()) return next_object();
  const auto rest = std::span(walk->blocks).subspan(walk->next);
  const size_t most = walk->next < walk->singly_to ? 1 : context_.tuning.recovery_blocks;
  walk->run = 1;
  while (walk->run < std::min(most, rest.size()) &&
         rest[walk->run].block == rest.front().block + walk->run)
    ++walk->run;
  walk->data = Buffer::allocate(walk->run * limits::block_bytes);
  source_.store->read(
      walk->object, rest.front().block, static_cast<uint16_t>(walk->run),
      walk->data.mutable_bytes(),
      [weak = weak_from_this(), walk](const Result<std::vector<store::BlockRead>>& read) {
        if (const auto self = weak.lock())
          self->run_read(walk, read.ok() ? Status() : Status(read.error()));
      });
}

void SourceCheck::run_read(const WalkPtr& walk, const Status& status) {
  if (status.ok()) return advance(walk);
  if (status.error().code() != Code::damaged || source_.failed) return finish(status.error());
  if (walk->run > 1) {
    walk->singly_to = walk->next + walk->run;
    return read_run(walk);
  }
  const store::LostBlock block{
      .object = walk->object, .set = set_, .block = walk->blocks[walk->next].block};
  take_lost_block(context_, source_, context_.place(copy_), block,
                  [weak = weak_from_this(), walk](Status asked) {
                    const auto self = weak.lock();
                    if (!self) return;
                    if (!asked.ok()) return self->finish(std::move(asked));
                    self->advance(walk);
                  });
}

void SourceCheck::finish(Status status) {
  if (const auto done = std::exchange(done_, nullptr)) done(std::move(status));
}

}  // namespace sp::upkeep
