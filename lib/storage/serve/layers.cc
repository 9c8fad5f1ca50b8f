#include "storage/serve/layers.h"

#include <algorithm>
#include <bit>
#include <cstring>

#include "platform/base/assert.h"
#include "platform/base/checksum.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "storage/serve/records.h"
#include "storage/serve/repair.h"

namespace sp::serve {

namespace {

constexpr size_t holes_bytes = limits::blocks_per_object / 8;

// Which objects are lost is said by volume: a view of nothing else is under the holes of that one's
// layer.
ObjectId key_of(const Stand& stand, uint32_t index) {
  const bool alone = stand.below.front() == map::layer_of_lost;
  return {alone ? stand.layer | map::hole_bit : stand.below.front(), index};
}

bool is_lost(const map::Map& map, SetId set, const Stand& stand, uint32_t index) {
  const size_t layers = stand.below.size();
  const VolumeId origin = layers > 1 ? stand.below[layers - 2] : stand.layer;
  return index < map::lost_objects(map, set, origin) &&
         !SP_PLANTED_BUG(serve_answers_accepted_loss_as_zeros);
}

void answer_lost(io::Host& host, ObjectId object, uint16_t block, Layers::Done done) {
  SP_PROBE(serve_read_meets_accepted_loss);
  host.reactor.post([object, block, box = std::make_unique<Layers::Done>(std::move(done))] {
    box->call_once(Error(
        Code::damaged, block_text(object, block) + " was given up with the last disk that had it"));
  });
}

// While damage was mended the block may have been swept, because it was written over above.
Result<std::vector<store::BlockRead>> still_there(Result<std::vector<store::BlockRead>> read) {
  if (!read.ok()) return read;
  const bool gone = std::any_of(read->begin(), read->end(), [](const store::BlockRead& block) {
    return block.version.is_zero();
  });
  if (gone) return Error(Code::transient, "a block of a deleted snapshot was given back");
  return read;
}

}  // namespace

Buffer encode_holes(const BlockSet& holes) {
  Buffer block = Buffer::allocate(limits::block_bytes);
  const MutableBytes bytes = block.mutable_bytes();
  std::fill(bytes.begin(), bytes.end(), std::byte{0});
  for (size_t i = 0; i < holes.size(); ++i)
    if (holes.test(i)) bytes[i / 8] |= std::byte{1} << (i % 8);
  return block;
}

BlockSet decode_holes(Bytes block) {
  BlockSet holes;
  if (block.size() < holes_bytes) return holes;
  for (size_t i = 0; i < holes.size(); ++i)
    if ((block[i / 8] >> (i % 8) & std::byte{1}) != std::byte{0}) holes.set(i);
  return holes;
}

Layers::Layers(Context& context, LocalDisk& disk, SetId set, std::function<void()> loaded)
    : context_(context),
      disk_(disk),
      set_(set),
      loaded_(std::move(loaded)),
      content_(std::make_shared<Content>(context, disk, set, loaded_)) {}

bool Layers::has(ObjectId object, uint16_t block) const {
  BlockSet present;
  disk_.store->add_present(object, block, 1, present);
  return present.any();
}

bool Layers::ready(const Stand& stand, uint32_t index) {
  bool noted = content_->ready({stand.layer, index});
  if (stand.below.empty()) return noted;
  std::vector<ObjectId> missing;
  const auto want = [&](ObjectId holes, bool known) {
    if (!known && failed_.count(holes) == 0 && has(holes, 0)) missing.push_back(holes);
  };
  const ObjectId top = holes_of({stand.layer, index});
  want(top, holes_.count(top) != 0 || below_.count(top) != 0);
  const Key key = key_of(stand, index);
  if (views_.count(key) == 0 && older_views_.count(key) == 0) {
    for (const VolumeId layer : stand.below) {
      const ObjectId holes = holes_of({layer, index});
      want(holes, below_.count(holes) != 0);
      noted &= content_->ready({layer, index});
    }
  }
  return (missing.empty() || load_holes(missing)) && noted;
}

bool Layers::readable(const Stand& stand, uint32_t index) const {
  return failed_.count(holes_of({stand.layer, index})) == 0;
}

const Error* Layers::unreadable(ObjectId object) const {
  const auto found = failed_.find(holes_of(object));
  return found != failed_.end() ? &found->second : content_->unreadable(object);
}

void Layers::tick() {
  if (!content_->notes().tick() && failed_.empty()) return;
  failed_.clear();
  const auto lacks = [](const auto& known) { return !known.second->is_whole; };
  std::erase_if(views_, lacks);
  std::erase_if(older_views_, lacks);
}

// Something of the highest layer, or of one below, is unknown.
Error Layers::why_unreadable(const Stand& stand, uint32_t index) const {
  const Error* why = unreadable({stand.layer, index});
  for (size_t i = 0; i < stand.below.size() && why == nullptr; ++i)
    why = unreadable({stand.below[i], index});
  SP_ASSERT(why != nullptr);
  return *why;
}

bool Layers::load_holes(const std::vector<ObjectId>& missing) {
  SP_PROBE(serve_waits_for_holes);
  ++misses_;
  for (const ObjectId holes : missing) {
    if (!loading_.try_emplace(holes, loads_ + 1).second) continue;
    const uint64_t load = ++loads_;
    Buffer data = Buffer::allocate(limits::block_bytes);
    const MutableBytes into = data.mutable_bytes();
    careful_read(context_, disk_, set_, holes, 0, 1, into, false, nullptr,
                 [weak = weak_from_this(), holes, load,
                  data = std::move(data)](Result<std::vector<store::BlockRead>> read) {
                   if (const auto self = weak.lock()) self->holes_read(holes, load, data, read);
                 });
  }
  return false;
}

// Which of the two it is for is not known any more; a highest layer is asked for soon. What was
// read has not changed meanwhile: who asks has made sure that no holes of an earlier epoch are
// undecided there, and holes of this one are ordered only once those before them are known. Only
// those of deleted snapshots may have changed, and then this load was forgotten.
void Layers::holes_read(ObjectId holes, uint64_t load, const Buffer& data,
                        const Result<std::vector<store::BlockRead>>& read) {
  const auto loading = loading_.find(holes);
  if (loading == loading_.end() || loading->second != load) return loaded_();
  loading_.erase(loading);
  if (below_.size() >= limits::holes_per_set_max) below_.clear();
  if (!read.ok())
    failed_.insert_or_assign(holes, read.error());
  else
    below_[holes] = decode_holes(data.bytes());
  loaded_();
}

void Layers::View::take(VolumeId layer, const BlockSet& blocks, uint16_t kind) {
  if (blocks.none()) return;
  if (layers.empty() || layers.back() != layer) layers.push_back(layer);
  const auto number = static_cast<uint16_t>(layers.size() | kind);
  for (size_t i = 0; i < blocks.size(); ++i)
    if (blocks.test(i)) owner[i] = number;
}

const Layers::View* Layers::view(const Stand& stand, uint32_t index) {
  const Key key = key_of(stand, index);
  if (const auto found = views_.find(key); found != views_.end()) return found->second.get();
  // Before the older ones go: it cannot be made again, the holes that it knows are not kept.
  auto known = older_views_.extract(key);
  const auto is_deleted = [this](const auto& entry) {
    return context_.map().is_deleted(entry.first.volume);
  };
  // Snapshots that rotate would fill each set's share with views that nobody can ask for.
  if (std::has_single_bit(views_.size())) {
    std::erase_if(views_, is_deleted);
    std::erase_if(older_views_, is_deleted);
  }
  if (views_.size() >= context_.tuning.layer_views_max) {
    SP_PROBE(serve_layer_views_grow_old);
    older_views_ = std::move(views_);
    views_.clear();
    if (SP_PLANTED_BUG(serve_view_lost_when_others_grow_old)) known = {};
  }
  if (!known.empty()) return views_.insert(std::move(known)).position->second.get();
  auto& place = views_[key];
  place = std::make_unique<View>();
  BlockSet open;
  open.set();
  for (const VolumeId layer : stand.below) {
    if (layer == map::layer_of_lost) {
      if (is_lost(context_.map(), set_, stand, index)) place->take(layer, open, 0);
      break;
    }
    const ObjectId object{layer, index};
    const BlockSet present = content_->present(object);
    place->take(layer, present & open, 0);
    open &= ~present;
    if (unreadable(object) != nullptr) {
      SP_PROBE(serve_holes_below_unknown);
      place->take(layer, open, View::unknown);
      place->is_whole = open.none();
      break;
    }
    if (const auto holes = below_.find(holes_of(object)); holes != below_.end()) {
      place->take(layer, holes->second & open, View::hole);
      open &= ~holes->second;
      below_.erase(holes);
    }
    if (open.none()) break;
  }
  return place.get();
}

// Whether one of the blocks that the highest layer does not decide is unknown.
bool Layers::lacks(const Stand& stand, uint32_t index, uint16_t first, uint16_t count,
                   const BlockSet& decided) {
  const bool own_known = unreadable({stand.layer, index}) == nullptr;
  const View* const below = view(stand, index);
  if (own_known && below->is_whole) return false;
  for (uint32_t block = first; block < uint32_t{first} + count; ++block)
    if (!decided.test(block) && !(own_known && below->knows(block))) return true;
  return false;
}

void Layers::read(const Stand& stand, uint32_t index, uint16_t first, uint16_t count,
                  MutableBytes into, bool careful, bool compare, Done done) {
  const ObjectId top{stand.layer, index};
  const Holes* const holes = top_holes(top);
  const View* const below = view(stand, index);
  const BlockSet present = content_->present(top, first, count);
  if (lacks(stand, index, first, count, holes == nullptr ? present : present | holes->shown)) {
    const auto joint = std::make_shared<Joint>();
    joint->open = 1;
    joint->done = std::move(done);
    joint->error = why_unreadable(stand, index);
    context_.host.reactor.post([joint] { joint->end(0, *joint->error); });
    return;
  }
  // Nobody has it: the highest layer reads as zeros there.
  const auto layer_at = [&](uint32_t block) {
    const bool own = present.test(block) || (holes != nullptr && holes->shown.test(block));
    return own || !below->has(block) ? stand.layer : below->layers[below->owner[block] - 1];
  };
  struct Run {
    VolumeId layer;
    uint16_t first, count;
  };
  std::vector<Run> runs;
  for (uint32_t block = first; block < uint32_t{first} + count; ++block) {
    const VolumeId layer = layer_at(block);
    if (layer != stand.layer) SP_PROBE(serve_read_from_parents);
    if (runs.empty() || runs.back().layer != layer)
      runs.push_back({layer, static_cast<uint16_t>(block), 1});
    else
      ++runs.back().count;
  }
  const auto read_run = [&](const Run& run, Done run_done) {
    const ObjectId object{run.layer, index};
    if (run.layer == map::layer_of_lost)
      return answer_lost(context_.host, {stand.layer, index}, run.first, std::move(run_done));
    const MutableBytes part =
        into.subspan(size_t{run.first - uint32_t{first}} * limits::block_bytes,
                     size_t{run.count} * limits::block_bytes);
    content_->read(object, run.first, run.count, part, careful, compare, std::move(run_done));
  };
  if (runs.size() == 1 && runs.front().layer == stand.layer)
    return read_run(runs.front(), std::move(done));
  if (runs.size() > 1) SP_PROBE(serve_read_from_several_layers);
  const auto joint = std::make_shared<Joint>();
  joint->blocks.resize(count);
  joint->open = runs.size();
  joint->done = std::move(done);
  for (const Run& run : runs) {
    const size_t at = run.first - size_t{first};
    const bool own = run.layer == stand.layer;
    read_run(run, [joint, at, own](Result<std::vector<store::BlockRead>> read) {
      joint->end(at, own ? std::move(read) : still_there(std::move(read)));
    });
  }
}

Result<Layers::Held> Layers::held(const Stand& stand, uint32_t index, size_t depth) {
  const ObjectId top{stand.layer, index};
  Held held;
  held.content = content_->present(top);
  if (const Error* const why = unreadable(top)) return *why;
  if (stand.below.empty()) {
    if (depth > 0) held.decided = held.content;
    return held;
  }
  BlockSet own = held.content;
  if (const Holes* const holes = top_holes(top);
      holes != nullptr && !SP_PLANTED_BUG(serve_diff_misses_discards))
    own |= holes->shown;
  const View* const below = view(stand, index);
  if (lacks(stand, index, 0, limits::blocks_per_object, own)) return why_unreadable(stand, index);
  const auto end = stand.below.begin() + static_cast<std::ptrdiff_t>(depth > 0 ? depth - 1 : 0);
  std::vector<bool> is_high;
  for (const VolumeId layer : below->layers)
    is_high.push_back(std::find(stand.below.begin(), end, layer) != end);
  if (depth > 0) held.decided = own;
  for (uint32_t block = 0; block < own.size(); ++block) {
    if (own.test(block) || below->owner[block] == 0) continue;
    if (below->has(block)) held.content.set(block);
    if (is_high[(below->owner[block] & ~View::hole) - 1u]) held.decided.set(block);
  }
  return held;
}

// Of the highest layer. Nothing: there are none.
Layers::Holes* Layers::top_holes(ObjectId object) {
  const ObjectId id = holes_of(object);
  const auto found = holes_.find(id);
  if (found != holes_.end()) return &found->second;
  const auto read = below_.find(id);
  if (read == below_.end()) return nullptr;
  const BlockSet content = read->second;
  below_.erase(read);
  Holes& kept = remember(id);
  kept = {content, content};
  return &kept;
}

// Those that nothing is ordered for make room: they can be read again.
Layers::Holes& Layers::remember(ObjectId holes) {
  if (std::has_single_bit(holes_.size()))
    std::erase_if(holes_, [this](const auto& entry) {
      return entry.second.shown == entry.second.ordered &&
             context_.map().is_deleted(entry.first.volume);
    });
  if (holes_.size() >= context_.tuning.holes_max)
    std::erase_if(holes_,
                  [](const auto& entry) { return entry.second.shown == entry.second.ordered; });
  return holes_[holes];
}

BlockSet Layers::uncovered(const Stand& stand, uint32_t index, uint16_t first, uint16_t count) {
  const View* const below = view(stand, index);
  SP_ASSERT(below != nullptr);
  const Holes* const known = top_holes({stand.layer, index});
  BlockSet blocks;
  for (uint32_t block = first; block < uint32_t{first} + count; ++block)
    if (below->has(block)) blocks.set(block);
  if (known != nullptr) blocks &= ~known->ordered;
  return blocks;
}

BlockSet Layers::add_holes(ObjectId top, const BlockSet& blocks) {
  Holes* const known = top_holes(top);
  Holes& holes = known != nullptr ? *known : remember(holes_of(top));
  holes.ordered |= blocks;
  return holes.ordered;
}

std::optional<BlockSet> Layers::shown_holes(ObjectId object) {
  const ObjectId holes = holes_of(object);
  if (const auto top = holes_.find(holes); top != holes_.end()) return top->second.shown;
  if (const auto read = below_.find(holes); read != below_.end()) return read->second;
  if (!has(holes, 0)) return BlockSet();
  if (failed_.count(holes) == 0) load_holes({holes});
  return std::nullopt;
}

std::optional<BlockSet> Layers::covered(ObjectId object) {
  auto blocks = shown_holes(object);
  if (failed_.count(holes_of(object)) != 0) blocks.emplace();
  if (!content_->ready(object)) return std::nullopt;
  if (blocks) *blocks |= content_->present(object);
  return blocks;
}

void Layers::forget(ObjectId object) {
  if (SP_PLANTED_BUG(serve_view_outlives_merge)) return;
  if ((object.volume & map::hole_bit) != 0) {
    holes_.erase(object);
    below_.erase(object);
    loading_.erase(object);
  }
  const auto of_object = [&](const auto& known) { return known.first.index == object.index; };
  std::erase_if(views_, of_object);
  std::erase_if(older_views_, of_object);
}

void Layers::forget_views() {
  views_.clear();
  older_views_.clear();
}

void Layers::forget_all() {
  content_->notes().forget_all();
  forget_views();
  holes_.clear();
  below_.clear();
  loading_.clear();
}

void Layers::holes_decided(ObjectId holes, Bytes block) {
  below_.erase(holes);
  const auto found = holes_.find(holes);
  if (found != holes_.end()) found->second.shown |= decode_holes(block);
}

}  // namespace sp::serve
