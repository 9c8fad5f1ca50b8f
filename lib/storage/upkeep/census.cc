#include "storage/upkeep/census.h"

#include <algorithm>

#include "cluster/stripe/worth.h"

namespace sp::upkeep {

namespace {
constexpr io::Duration rest_of_object = std::chrono::milliseconds(20);
constexpr io::Duration census_rest_max = std::chrono::minutes(10);
}  // namespace

void Census::tick() {
  const map::Coding* const coding = set_.coding();
  if (coding == nullptr) running_ = false, counted_ = {};
  if (coding == nullptr || !set_.is_active()) return;
  const uint64_t terms = mix64(mix64(mix64(coding->made) + set_.ending()) + coding->after_ms) +
                         (coding->bytes_per_second > 0 ? 1 : 0);
  if (std::exchange(terms_, terms) != terms) running_ = false, next_ = {}, thawed_to_.reset();
  catch_up();
  if (!running_) {
    if (set_.context().now() < next_) return;
    running_ = true;
    cursor_ = {}, objects_ = 0, counting_ = {};
  }
  uint32_t& looks = set_.pace().looks;
  const uint32_t most = std::min(looks, wire::proposals_max);
  if (most == 0) return;
  const auto objects = set_.content().changed_objects({}, cursor_, most);
  looks -= static_cast<uint32_t>(objects.size());
  for (const ObjectId object : objects) set_.notes().ready_soon(object);  // side by side
  const SetId band = map::column_of_set(set_.id(), coding->data).band;
  wire::Propose message{stripe::coder_set(band, coding->data), {}, set_.disk().fill_percent()};
  for (const ObjectId object : objects) {
    if (!visit(object, *coding, message)) break;
    cursor_ = object;
    ++objects_;
  }
  if (!message.units.empty())
    set_.context().exchange.tell(leader_of(set_.context(), message.set), message);
  if (objects.empty() || (objects.size() < most && cursor_ == objects.back())) end_pass();
}

// False: with the next tick.
bool Census::visit(ObjectId object, const map::Coding& coding, wire::Propose& message) {
  if (set_.context().map().is_deleted(object.volume)) return true;
  const BlockSet plain = set_.content().plain(object);
  if (stripe::kind_of(object) == stripe::Kind::holes) {
    counting_.blocks_noted += plain.count();
    return true;
  }
  if (!set_.notes().ready_soon(object)) return false;
  const stripe::Note* const note = set_.notes().shown(object);
  const size_t parts = note == nullptr ? 0 : note->parts.size();
  const bool moves = coding.bytes_per_second > 0 && set_.is_sure();
  if (moves && set_.content().may_lose_note(object, {})) set_.uncode(object, {});
  if (set_.ending() != 0 && moves && parts > 0 && !thawed_to_ && !thaw_.want(object))
    thawed_to_ = cursor_;
  uint32_t had = 0, counts = 0;
  for (size_t i = 0; i < parts; ++i) {
    had += note->parts[i].had;
    counts += static_cast<uint32_t>((note->parts[i].blocks & ~plain).count());
  }
  const bool quiet = set_.is_quiet(object);
  counting_.blocks_plain += plain.count();
  counting_.blocks_warm += quiet ? 0 : plain.count();
  counting_.blocks_coded += counts;
  counting_.blocks_wasted += had - counts;
  counting_.blocks_noted += parts > 0 ? 1 : 0;
  if (set_.ending() != 0 || !moves) return true;
  const bool is_wasteful = stripe::is_wasteful(had, counts, message.fill_percent);
  const bool has_more = (quiet && plain.any()) || parts >= stripe::shelves - 1;
  // A merge of coded blocks needs free space, so a nearly full disk does not wait for it.
  const bool is_pressed = is_wasteful && message.fill_percent >= limits::fill_percent_warning;
  if (is_pressed || ((is_wasteful || has_more) && !is_merged(object.volume)))
    message.units.push_back({set_.unit(object, coding.data), set_.shift(object),
                             is_wasteful ? stripe::minor_waste_percent(had, counts) : uint8_t{0}});
  return true;
}

void Census::catch_up() {
  if (!thawed_to_ || !thaw_.wants_more()) return;
  uint32_t& looks = set_.pace().looks;
  const uint32_t most = std::min(looks, wire::proposals_max);
  if (most == 0) return;
  const auto objects = set_.content().changed_objects({}, *thawed_to_, most);
  looks -= static_cast<uint32_t>(objects.size());
  for (const ObjectId object : objects) set_.notes().ready_soon(object);  // side by side
  for (const ObjectId object : objects) {
    const bool counts = !set_.context().map().is_deleted(object.volume) &&
                        stripe::kind_of(object) != stripe::Kind::holes;
    if (counts && !set_.notes().ready_soon(object)) return;
    if (counts && set_.notes().shown(object) != nullptr && !thaw_.want(object)) return;
    thawed_to_ = object;
  }
  if (objects.size() < most) thawed_to_.reset();
}

// Its blocks are about to go to another layer.
bool Census::is_merged(VolumeId layer) const {
  const std::vector<map::Merge>& merges = set_.context().facts.merges(set_.context().map());
  const auto found =
      std::lower_bound(merges.begin(), merges.end(), layer,
                       [](const map::Merge& merge, VolumeId id) { return merge.from < id; });
  return found != merges.end() && found->from == layer;
}

void Census::end_pass() {
  running_ = false;
  counted_ = counting_;
  counted_.sets = 1;
  // An undo ends with the last object.
  const io::Duration rest = rest_of_object * objects_ / (set_.ending() != 0 ? 10 : 1);
  next_ = set_.context().now() +
          std::max(set_.context().tuning.walk_rest_least, std::min(rest, census_rest_max));
}

void Census::add_to(wire::CodedNews& news) const {
  news.sets += counted_.sets;
  news.blocks_plain += counted_.blocks_plain;
  news.blocks_warm += counted_.blocks_warm;
  news.blocks_coded += counted_.blocks_coded;
  news.blocks_wasted += counted_.blocks_wasted;
  news.blocks_noted += counted_.blocks_noted;
  if (set_.ending() != 0 && thaw_.lacks_room()) news.trouble = wire::no_room_for_copies;
}

}  // namespace sp::upkeep
