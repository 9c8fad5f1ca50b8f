#include "storage/serve/state_feed.h"

#include <algorithm>

#include "cluster/map/field_codec.h"
#include "platform/base/planted.h"

namespace sp::serve {

namespace {

constexpr size_t slice_bytes = 64 << 10;  // less than a millisecond
constexpr auto slice_pause = std::chrono::microseconds(200);
constexpr uint64_t steps_bytes_max = 32 << 20;  // a disk that is further behind gets a whole copy
constexpr io::Duration image_pause_min = std::chrono::seconds(1);
constexpr uint64_t image_bytes_per_second = 4 << 20;  // on average

// The volume whose writes rely on this change. Without it, a rebuilt state would not find them,
// would let a fenced writer overwrite them, or would not know what the copy of a move holds.
std::optional<VolumeId> volume_that_waits_for(const map::Map& map, const map::Change& change) {
  switch (change.table) {
    case map::Table::volume:
    case map::Table::lineage:
    case map::Table::reservation: return map::decode_value<VolumeId>(change.key);
    case map::Table::attachment: {
      if (SP_PLANTED_BUG(serve_writes_before_fence_is_kept)) return std::nullopt;
      const auto key = map::decode_value<map::AttachmentKey>(change.key);
      return key ? std::optional(key->first) : std::nullopt;
    }
    case map::Table::move: {
      const auto move = map.moves.find(map::decode_value<VolumeId>(change.key).value_or(0));
      return move != map.moves.end() ? std::optional(move->second.copy) : std::nullopt;
    }
    default: return std::nullopt;
  }
}

}  // namespace

StateFeed::StateFeed(io::Host& host, std::function<const map::Map&()> map)
    : host_(host), map_(std::move(map)), slice_timer_(host.reactor) {}

void StateFeed::map_changed(const std::vector<map::Change>& changes) {
  const map::Mark before = std::exchange(mark_, map::mark_of(map()));
  if (changes.empty() && before == mark_) return;  // the same map, from a beacon that is back
  if (changes.empty() || before.index == 0) return begin_anew();
  Writer out;
  for (const map::Change& change : changes) {
    encoder_.add(out, change);
    const bool is_of_group =
        change.table == map::Table::group || change.table == map::Table::coding;
    if ((is_of_group && !change.row) || change.table == map::Table::loss)
      sets_given_up_last_ = position() + 1;
    if (change.table == map::Table::layer) {
      // A splice gives the parent other children, and may leave its row as it is.
      if (const auto id = map::decode_value<VolumeId>(change.key))
        layers_changed_[*id] = layers_changed_[map::parent_of(map(), *id)] = position() + 1;
    }
    if (const auto id = volume_that_waits_for(map(), change))
      volumes_changed_[*id] = volume_changed_last_ = position() + 1;
  }
  const uint64_t size = out.size();
  steps_.push_back({std::move(out).take(), bytes_});
  bytes_ += size;
  while (!steps_.empty() && bytes_ - steps_.front().bytes_before > steps_bytes_max)
    drop_steps_to(first_ + 1);
}

// No position so far leads to this map. Any volume may have grown or moved on the way.
void StateFeed::begin_anew() {
  first_ = position() + 1;
  steps_.clear();
  volumes_changed_.clear();
  layers_changed_.clear();
  volume_changed_last_ = came_whole_last_ = sets_given_up_last_ = first_;
  encoder_.begin_at(map());
  for (Made& made : made_) made.image.reset();
}

void StateFeed::drop_steps_to(uint64_t position) {
  for (; first_ < position && !steps_.empty(); ++first_) steps_.pop_front();
}

void StateFeed::tick(uint64_t needed) {
  // The index also rises without a change.
  if (mark_.index != 0) mark_ = map::mark_of(map());
  for (Made& made : made_) made.image.reset();
  drop_steps_to(making_ ? std::min(needed, making_->from) : needed);
  const auto is_known = [needed](const auto& entry) { return entry.second <= needed; };
  std::erase_if(volumes_changed_, is_known);
  std::erase_if(layers_changed_, is_known);
}

// The first layer of a volume has the id of the volume, and may have no row of its own.
bool StateFeed::has_layer_changed(VolumeId layer, uint64_t position) const {
  if (position < came_whole_last_) return true;
  const auto found = layers_changed_.find(layer);
  if (found != layers_changed_.end() && found->second > position) return true;
  return !map().layers.contains(layer) && has_changed(layer, position);
}

disk::StateStamp StateFeed::stamp() const {
  const map::Mark mark = map::mark_of(map());
  disk::StateStamp stamp;
  stamp.incarnation = mark.incarnation;
  stamp.era = mark.era;
  stamp.era_id = mark.era_id;
  stamp.index = mark.index;
  stamp.written_ms = host_.clock.wall_ms();
  stamp.volume_last = map().cluster.volume_last;
  return stamp;
}

std::optional<uint64_t> StateFeed::bytes_since(uint64_t position) const {
  if (position < first_) return std::nullopt;
  return position == this->position() ? 0 : bytes_ - steps_[position - first_].bytes_before;
}

std::vector<std::byte> StateFeed::changes_since(uint64_t position) const {
  SP_ASSERT_OP(position, >=, first_);
  std::vector<std::byte> changes;
  changes.reserve(bytes_since(position).value_or(0));
  for (size_t i = position - first_; i < steps_.size(); ++i)
    changes.insert(changes.end(), steps_[i].changes.begin(), steps_[i].changes.end());
  return changes;
}

const StateFeed::Image* StateFeed::image(Form form) const {
  const std::optional<Image>& made = made_[static_cast<size_t>(form)].image;
  return made ? &*made : nullptr;
}

void StateFeed::make_image(Form form, bool urgent) {
  if (!urgent && host_.clock.now() < made_[static_cast<size_t>(form)].next) return;
  if (mark_.index == 0) map_changed({});  // the map was there before the server
  if (form == Form::plain) {
    disk::StateImage bytes;
    bytes.append(map::encode(map(), true));
    return finish(form, std::move(bytes));
  }
  if (making_) return;
  making_ = Making{.from = position()};
  if (add_slice()) go_on_slicing();
}

void StateFeed::go_on_slicing() {
  slice_timer_.arm(slice_pause, [this] {
    if (add_slice()) return go_on_slicing();
    if (on_image) on_image();
  });
}

// The rows, then the changes that were made meanwhile. False: the image has ended, or is given up.
bool StateFeed::add_slice() {
  Making& making = *making_;
  if (making.from < first_ || map().index == 0) {
    making_.reset();
    return false;
  }
  Writer out;
  if (!making.has_rows) making.has_rows = !making.slicer.next(map(), out, slice_bytes);
  while (making.has_rows && making.from < position() && out.size() < slice_bytes)
    out.raw(steps_[making.from++ - first_].changes);
  making.bytes.append(out.view());
  if (!making.has_rows || making.from < position()) return true;
  finish(Form::journal, std::move(making.bytes));
  making_.reset();
  return false;
}

void StateFeed::finish(Form form, disk::StateImage bytes) {
  Made& made = made_[static_cast<size_t>(form)];
  const std::chrono::milliseconds rest(bytes.size() * 1000 / image_bytes_per_second);
  made.next = host_.clock.now() + std::max<io::Duration>(image_pause_min, rest);
  made.image = Image{std::move(bytes), stamp(), position()};
}

}  // namespace sp::serve
