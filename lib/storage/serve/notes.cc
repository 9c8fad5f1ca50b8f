#include "storage/serve/notes.h"

#include "cluster/map/striping.h"
#include "platform/base/probe.h"

namespace sp::serve {

namespace {
constexpr uint32_t notes_fetched_ahead_max = 512;  // of a server
constexpr size_t released_max = 4096;              // keepers find the others in their own time
const stripe::Note no_note;
}  // namespace

Notes::Notes(const BlockSource& source, Callback<void()> loaded)
    : source_(source), loaded_(std::move(loaded)) {
  set_count_ = map::modulus_of(context_.map(), set_);
}

const stripe::Note* Notes::known(ObjectId object) const {
  const auto layer = shown_.find(object.volume);
  if (layer == shown_.end()) return nullptr;
  const auto found = layer->second.find(object.index);
  return found == layer->second.end() ? nullptr : &found->second;
}

bool Notes::is_stored(ObjectId object) const {
  if ((object.volume & map::hole_bit) != 0) return false;
  const stripe::NotePlace at = place(object);
  return source_.present(at.object, at.block, 1).any();
}

const stripe::Note* Notes::shown(ObjectId object) {
  if (!any()) return &no_note;
  if (const stripe::Note* const note = known(object)) return note;
  return is_stored(object) ? nullptr : &no_note;
}

const stripe::Note* Notes::ordered(ObjectId object) {
  const auto found = ordered_.find(object);
  return found == ordered_.end() ? shown(object) : &found->second.note;
}

const Error* Notes::unreadable(ObjectId object) const {
  const auto found = failed_.find(object);
  return found == failed_.end() ? nullptr : &found->second;
}

bool Notes::fetch(ObjectId object, bool at_once) {
  if (shown(object) != nullptr || failed_.contains(object)) return true;
  if (!at_once && context_.notes_fetched >= notes_fetched_ahead_max) return false;
  if (!loading_.insert(object).second) return false;
  SP_PROBE(serve_note_fetched);
  ++context_.notes_fetched;
  Buffer data = Buffer::allocate(limits::block_bytes);
  const MutableBytes into = data.mutable_bytes();
  const stripe::NotePlace at = place(object);
  source_.read(at.object, at.block, 1, into, true, false,
               [weak = weak_from_this(), &context = context_, round = round_, object,
                data = std::move(data)](const BlocksRead& read) {
                 --context.notes_fetched;
                 const auto self = weak.lock();
                 if (!self) return;
                 if (round == self->round_) self->was_read(object, data, read);
                 self->loaded_();
               });
  return false;
}

void Notes::was_read(ObjectId object, const Buffer& data, const BlocksRead& read) {
  if (loading_.erase(object) == 0) return;
  auto note = read.ok() ? stripe::decode_note(data.bytes()) : std::nullopt;
  if (note) {
    lost_.erase(object);
    shown_[object.volume].insert_or_assign(object.index, std::move(*note));
    return;
  }
  SP_PROBE(serve_note_unreadable);
  const Error why = read.ok() ? Error(Code::damaged, "it is malformed") : read.error();
  if (why.code() == Code::damaged) lost_.insert(object);
  failed_.insert_or_assign(
      object, Error(why.code(), "volume " + std::to_string(object.volume) + " object " +
                                    std::to_string(object.index) +
                                    ": the note of its stripes cannot be read: " + why.message()));
}

std::vector<ObjectId> Notes::noted(Version after, ObjectId cursor, size_t count_max,
                                   VolumeId last) const {
  std::vector<ObjectId> objects;
  if ((cursor.volume & map::hole_bit) != 0) return objects;
  const auto before_notes = [](VolumeId layer, uint32_t index) {
    const ObjectId first = stripe::stored(layer, stripe::notes_bits, index);
    return ObjectId{first.volume, first.index - 1};
  };
  const uint32_t span = set_count_ * limits::blocks_per_object;  // of one object of notes
  ObjectId at =
      before_notes(cursor.volume, std::min(cursor.index, stripe::places - 1) / span * set_count_);
  while (objects.size() < count_max) {
    const auto next = disk_.store->changed_objects(set_, after, at, 1);
    if (next.empty() || map::layer_of_holes(next.front().volume) > last) break;
    at = next.front();
    if (stripe::kind_of(at) == stripe::Kind::holes) at = before_notes(at.volume, 0);
    if (at != next.front() || stripe::kind_of(at) != stripe::Kind::notes) continue;
    store::BlockSet present;
    disk_.store->add_present(at, 0, limits::blocks_per_object, present);
    for (uint16_t block = 0; block < present.size() && objects.size() < count_max; ++block) {
      if (!present.test(block)) continue;
      if (const ObjectId object = stripe::noted_by({at, block}, set_count_); object > cursor)
        objects.push_back(object);
    }
  }
  return objects;
}

void Notes::order(ObjectId object, const stripe::Note& note) {
  any_ = true;
  Ordered& ordered = ordered_[object];
  ordered.note = note;
  ++ordered.open;
}

void Notes::decided(ObjectId object, Bytes block) {
  const auto ordered = ordered_.find(object);
  SP_ASSERT(ordered != ordered_.end());
  if (--ordered->second.open == 0) ordered_.erase(ordered);
  loading_.erase(object), lost_.erase(object), failed_.erase(object);  // one that no copy had
  stripe::Note note = block.empty() ? no_note : stripe::decode_note(block).value();
  const stripe::Note* const before = known(object);
  if (before == nullptr && note.parts.empty()) released_.insert(object);
  for (const stripe::Part& part : (before != nullptr ? *before : no_note).parts) {
    const auto same = [&](const stripe::Part& other) { return other.number == part.number; };
    if (std::none_of(note.parts.begin(), note.parts.end(), same) && released_.size() < released_max)
      released_.insert(object);
  }
  if (note.parts.empty())
    shown_[object.volume].erase(object.index);
  else
    shown_[object.volume].insert_or_assign(object.index, std::move(note));
}

void Notes::forget_all() {
  any_.reset();
  shown_.clear();
  loading_.clear();
  lost_.clear();
  ++round_;
}

void Notes::tick() {
  const auto layer = shown_.upper_bound(looked_at_);
  looked_at_ = layer == shown_.end() ? 0 : layer->first;
  if (layer != shown_.end() && context_.map().is_deleted(layer->first)) shown_.erase(layer);
  failed_.clear();
}

}  // namespace sp::serve
