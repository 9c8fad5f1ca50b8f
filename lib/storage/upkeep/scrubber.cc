#include "storage/upkeep/scrubber.h"

#include <algorithm>
#include <set>
#include <utility>

#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "storage/serve/columns.h"
#include "storage/serve/places.h"
#include "storage/serve/repair.h"
#include "storage/store/damage.h"

namespace sp::upkeep {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr uint64_t over = UINT64_MAX;  // DiskNotes::scrub_at: none runs
constexpr uint32_t blocks_least = 8;
// Of a read: what takes longer is made smaller. A drive that has to look for each block has no more
// than a few of them to do when somebody else comes.
constexpr io::Duration read_long = milliseconds(40), read_short = milliseconds(15);
// Times what the read took: beside others, and alone or by hand.
constexpr int64_t rest_beside_others = 19, rest_alone = 1;
// What the server itself reads and writes of an idle disk now and then.
constexpr uint64_t upkeep_max = 2;
constexpr io::Duration rest_max = seconds(10);
constexpr size_t left_max = 1024, changed_looked_max = 64;
constexpr io::Duration changed_pause = std::chrono::milliseconds(500);
constexpr io::Duration again_first = seconds(10), again_last = std::chrono::hours(1);
constexpr io::Duration measured_least = seconds(10);

int64_t ms(io::Duration time) { return std::chrono::duration_cast<milliseconds>(time).count(); }

}  // namespace

struct Scrubber::Reading {
  Piece piece;
  io::Instant begun;
  Buffer data;
  std::shared_ptr<LostBlocks> lost = std::make_shared<LostBlocks>();
};

Scrubber::Scrubber(Context& context, LocalDisk& disk, Encrypter* encrypter)
    : context_(context),
      disk_(disk),
      metadata_(context, disk, encrypter),
      awaits_recovery_(has_outdated_copy()),
      blocks_at_a_time_(limits::io_blocks_max / 4),
      again_pause_(again_first),
      measured_from_(context.now()),
      measured_bytes_(disk.keeper->notes().scrub_bytes),
      rest_(context.host.reactor) {}

int64_t Scrubber::now_ms() const {
  const int64_t agreed = context_.member.time().now_ms;
  return agreed > 0 ? agreed : context_.host.clock.wall_ms();
}

uint64_t Scrubber::bytes_all() const {
  return disk_.store->space().blocks_used * limits::block_bytes;
}

bool Scrubber::runs() const {
  const disk::DiskNotes& notes = disk_.keeper->notes();
  return notes.scrub_begun_ms != 0 && notes.scrub_at != over;
}

bool Scrubber::by_hand() const {
  const disk::DiskNotes& notes = disk_.keeper->notes();
  return runs() && (is_hurried_ || notes.scrubs_begun != notes.scrubs_done);
}

bool Scrubber::has_outdated_copy() const {
  return std::ranges::any_of(disk_.store->sets(), store::is_outdated);
}

void Scrubber::tick() {
  count_errors(disk_, store::take_metadata_errors(*disk_.store));
  look_at_changed();
  if (reading_ || rest_.armed() || !context_.serves(disk_.id)) return;
  const auto found = context_.map().disk_care.find(disk_.id);
  const map::DiskCare* const care =
      found == context_.map().disk_care.end() ? nullptr : &found->second;
  const bool paused = care != nullptr && care->scrub_paused;
  if (std::exchange(paused_, paused) && !paused) {
    measured_from_ = context_.now();
    measured_bytes_ = disk_.keeper->notes().scrub_bytes;
  }
  if (paused) return;
  if (!suspects_.empty()) {
    read(suspects_.front());
    return suspects_.pop_front();
  }
  const int64_t now = now_ms();
  if (next_at_) advance(now);
  if (awaits_recovery_ && !has_outdated_copy()) {
    awaits_recovery_ = false;
    begin(care, now);
    is_hurried_ = true;
  }
  if (is_wanted(care, now)) begin(care, now);
  if (look_again()) return;
  const bool goes_on = context_.tuning.scrub_period > io::Duration::zero() || by_hand();
  if (runs() && goes_on && is_due(now)) go_on();
}

// A new pass: somebody asks for it, or the last one began a period ago, or in a future that a wrong
// clock has shown.
bool Scrubber::is_wanted(const map::DiskCare* care, int64_t now) const {
  const disk::DiskNotes& notes = disk_.keeper->notes();
  if (care != nullptr && care->scrubs != 0 && care->scrubs != notes.scrubs_begun) return true;
  const int64_t period = ms(context_.tuning.scrub_period);
  if (period == 0) return false;
  if (notes.scrub_begun_ms - now > period) return true;
  return !runs() && (notes.scrub_begun_ms == 0 || now - notes.scrub_begun_ms >= period);
}

void Scrubber::begin(const map::DiskCare* care, int64_t now) {
  metadata_.restart();
  disk::DiskNotes notes = disk_.keeper->notes();
  notes.scrub_begun_ms = now;
  notes.scrub_at = 0;
  notes.scrub_bytes = 0;
  if (care != nullptr && care->scrubs != 0) notes.scrubs_begun = care->scrubs;
  disk_.keeper->note(notes);
  measured_from_ = context_.now();
  measured_bytes_ = 0;
  if (by_hand())
    context_.host.log.info("scrubbing begins, as it was asked for", {{"disk", disk_.id}});
}

void Scrubber::end(int64_t now) {
  SP_PROBE(serve_scrub_ended);
  is_hurried_ = false;
  disk::DiskNotes notes = disk_.keeper->notes();
  notes.scrub_ended_ms = now;
  notes.scrub_at = over;
  notes.scrubs_done = notes.scrubs_begun;
  notes.blocks_lost = blocks_lost();
  disk_.keeper->note(notes);
  context_.host.log.info("scrubbing ended", {{"disk", disk_.id},
                                             {"bytes", notes.scrub_bytes},
                                             {"repaired_so_far", notes.blocks_repaired},
                                             {"damaged_on_every_copy", notes.blocks_lost}});
}

// A pass ends a tenth of the period early: there are restarts, and disks that are busy for long.
bool Scrubber::is_due(int64_t now) const {
  if (by_hand()) return true;
  const disk::DiskNotes& notes = disk_.keeper->notes();
  const double time = static_cast<double>(ms(context_.tuning.scrub_period)) * 0.9;
  const auto passed = static_cast<double>(now - notes.scrub_begun_ms);
  // The disk may hold less now than the pass has read already.
  if (passed >= time) return true;
  return static_cast<double>(notes.scrub_bytes) * time <= static_cast<double>(bytes_all()) * passed;
}

void Scrubber::go_on() {
  disk::DiskNotes notes = disk_.keeper->notes();
  if (notes.scrub_at > UINT32_MAX) {  // an object, from a release that went by objects
    notes.scrub_at = notes.scrub_bytes = measured_bytes_ = 0;
    disk_.keeper->note(notes);
  }
  reading_ = true;
  others_ = asked() - asked_last_ > upkeep_max;
  if (notes.scrub_at == 0 && !metadata_.is_done())
    return metadata_.step(blocks_at_a_time_, [this, begun = context_.now()] {
      reading_ = false;
      regulate(context_.now() - begun);
    });
  disk_.store->verify_slots(
      static_cast<uint32_t>(notes.scrub_at), blocks_at_a_time_,
      [this, alive = alive_, begun = context_.now()](const Result<store::VerifiedSlots>& verified) {
        if (!*alive) return;
        reading_ = false;
        if (!verified.ok() || disk_.store->failure()) return;
        take_verified(*verified);
        regulate(context_.now() - begun);
      });
}

void Scrubber::take_verified(const store::VerifiedSlots& verified) {
  suspect(verified.blocks);
  for (const store::StoredBlock& block : verified.blocks) {
    if (block.is_intact) repaired(block.object, block.block);
    if (stripe::kind_of(block.object) == stripe::Kind::parity &&
        block.slot == disk_.store->first_slot(block.object))
      parity_was_read(block.set, block.object);
  }
  next_at_ = verified.next_slot ? *verified.next_slot : over;
  disk::DiskNotes notes = disk_.keeper->notes();
  notes.scrub_bytes += verified.blocks.size() * limits::block_bytes;
  disk_.keeper->note(notes);
}

void Scrubber::advance(int64_t now) {
  disk::DiskNotes notes = disk_.keeper->notes();
  notes.scrub_at = *std::exchange(next_at_, std::nullopt);
  if (notes.scrub_at == over) return end(now);
  disk_.keeper->note(notes);
}

void Scrubber::suspect(const std::vector<store::StoredBlock>& blocks) {
  if (suspects_.size() >= left_max) return;  // while it is paused; the pass finds them again
  for (const store::StoredBlock& block : blocks) {
    if (block.is_intact) continue;
    // The set may not have such a block any more.
    if (const auto own = disk_.store->set_record(block.set); own && store::is_outdated(*own))
      continue;
    const map::DiskSet* const row = context_.row(block.set);
    const bool led_here = row != nullptr && !row->acting.empty() && row->acting.front() == disk_.id;
    if (!led_here && SP_PLANTED_BUG(serve_scrubs_what_it_leads)) continue;
    Piece* const last = suspects_.empty() ? nullptr : &suspects_.back();
    if (last != nullptr && last->object == block.object &&
        last->first + last->count == block.block && last->count < limits::io_blocks_max)
      ++last->count;
    else
      suspects_.push_back({block.set, block.object, block.block, 1});
  }
}

// It is as it was written; whether that was right only its data can tell. Others in each pass.
void Scrubber::parity_was_read(SetId set, ObjectId object) {
  const auto seat = seat_of(context_, disk_, set);
  const Version number = disk_.store->changed(object);
  const uint32_t one_in = context_.tuning.parity_checked_one_in;
  const auto pass = static_cast<uint64_t>(disk_.keeper->notes().scrub_begun_ms);
  if (!seat || number.is_zero() || one_in == 0 ||
      mix64(mix64(pass) ^ number.packed()) % one_in != 0)
    return;
  context_.columns->on_scrubbed(disk_.id, seat->column,
                                stripe::stripe_of(object, number, seat->k()));
}

void Scrubber::read(const Piece& piece) {
  auto reading = std::make_shared<Reading>();
  reading->piece = piece;
  reading->begun = context_.now();
  reading->data = Buffer::allocate(size_t{piece.count} * limits::block_bytes);
  reading->lost->wait_for_absent = false;
  reading_ = true;
  others_ = asked() - asked_last_ > upkeep_max;
  careful_read(context_, disk_, piece.set, piece.object, piece.first, piece.count,
               reading->data.mutable_bytes(), false, reading->lost,
               [this, alive = alive_, reading](const Result<std::vector<store::BlockRead>>& read) {
                 if (!*alive) return;
                 reading_ = false;
                 was_read(*reading, read.ok() ? Status{} : Status(read.error()));
               });
}

void Scrubber::was_read(const Reading& reading, const Status& status) {
  if (disk_.store->failure()) return;
  const Piece& piece = reading.piece;
  if (status.ok()) {
    const auto from = left_.lower_bound({piece.object, piece.first});
    const auto to = left_.lower_bound(
        {piece.object, static_cast<uint16_t>(uint32_t{piece.first} + piece.count)});
    if (from != to && reading.lost->blocks.empty()) again_pause_ = again_first;
    left_.erase(from, to);
    for (const uint16_t block : reading.lost->blocks) found_lost(piece.set, piece.object, block);
  } else {
    leave(piece, false);
  }
  regulate(context_.now() - reading.begun);
}

void Scrubber::leave(const Piece& piece, bool lost) {
  const std::pair place(piece.object, piece.first);
  if (left_.size() >= left_max && !left_.contains(place)) return;
  SP_PROBE(serve_scrub_leaves_damage);
  if (left_.empty()) again_at_ = context_.now() + again_pause_;
  left_[place] = {piece, lost, disk_.store->changed(piece.object)};
}

void Scrubber::found_lost(SetId set, ObjectId object, uint16_t block) {
  leave({set, object, block, 1}, true);
}

void Scrubber::repaired(ObjectId object, uint16_t block) {
  const auto found = left_.find({object, block});
  if (found != left_.end() && found->second.lost) left_.erase(found);
}

void Scrubber::add_lost_blocks(std::vector<store::LostBlock>& blocks) const {
  for (const auto& [at, left] : left_) {
    if (left.lost)
      blocks.push_back({.object = at.first, .set = left.piece.set, .block = at.second});
  }
}

uint64_t Scrubber::blocks_lost() const {
  return static_cast<uint64_t>(
      std::count_if(left_.begin(), left_.end(), [](const auto& row) { return row.second.lost; }));
}

uint64_t Scrubber::asked() const {
  return disk_.counts == nullptr ? 0 : disk_.counts->reads + disk_.counts->writes;
}

void Scrubber::regulate(io::Duration took) {
  if (took > read_long)
    blocks_at_a_time_ = std::max(blocks_at_a_time_ / 2, blocks_least);
  else if (took < read_short)
    blocks_at_a_time_ = std::min(blocks_at_a_time_ * 2, limits::io_blocks_max);
  asked_last_ = asked();
  const io::Duration rest = took * (others_ && !by_hand() ? rest_beside_others : rest_alone);
  rest_.arm(std::min(rest, rest_max), [this] { tick(); });
}

// What could not be mended: a copy that was away may be back. True: something is being read.
bool Scrubber::look_again() {
  if (left_.empty() || context_.now() < again_at_) return false;
  auto next = left_.upper_bound(left_at_);
  if (next == left_.end()) {
    left_at_ = {};
    again_at_ = context_.now() + again_pause_;
    again_pause_ = std::min(again_pause_ * 2, again_last);
    return false;
  }
  left_at_ = next->first;
  read(Piece(next->second.piece));
  return true;
}

// A damaged block that was written anew, discarded or dropped is no finding. The block itself is
// not read: a drive may take seconds over a bad sector.
void Scrubber::look_at_changed() {
  if (left_.empty() || context_.now() < changed_next_ || disk_.store->failure()) return;
  changed_next_ = context_.now() + changed_pause;
  std::set<ObjectId> objects;
  for (const auto& [place, left] : left_)
    if (left.lost && objects.size() < changed_looked_max &&
        disk_.store->changed(place.first) != left.changed)
      objects.insert(place.first);
  for (const ObjectId object : objects) {
    disk_.store->object_state(object, [this, alive = alive_,
                                       object](const Result<store::ObjectState>& state) {
      if (!*alive || !state.ok()) return;
      auto at = left_.lower_bound({object, 0});
      while (at != left_.end() && at->first.first == object) {
        const auto block =
            std::ranges::find(state->blocks, at->first.second, &store::BlockState::block);
        const bool is_over = block == state->blocks.end() || block->version > at->second.changed;
        at->second.changed = state->changed;
        at = at->second.lost && is_over ? left_.erase(at) : std::next(at);
      }
    });
  }
}

uint64_t Scrubber::bytes_per_second() const {
  const io::Duration period = context_.tuning.scrub_period;
  if (!runs() || paused_ || (period == io::Duration::zero() && !by_hand())) return 0;
  const io::Duration time = context_.now() - measured_from_;
  const uint64_t bytes = disk_.keeper->notes().scrub_bytes - measured_bytes_;
  if (by_hand() && time < measured_least) return std::max<uint64_t>(bytes, 1);
  // An even pace shows after a while only.
  if (!by_hand() && time < period / 100)
    return std::max<uint64_t>(bytes_all() * 1000 / static_cast<uint64_t>(ms(period)), 1);
  return std::max<uint64_t>(bytes * 1000 / static_cast<uint64_t>(std::max<int64_t>(ms(time), 1)),
                            1);
}

std::vector<wire::LostRange> Scrubber::lost(size_t count_max) const {
  std::vector<wire::LostRange> ranges;
  for (const auto& [at, left] : left_) {
    const auto place =
        left.lost ? user_place(context_, left.piece.set, at.first, at.second) : std::nullopt;
    if (!place) continue;
    const uint64_t offset = uint64_t{place->object.index} * limits::object_bytes +
                            uint64_t{place->first_block} * limits::block_bytes;
    const uint32_t length = place->block_count * limits::block_bytes;
    const VolumeId layer = map::layer_of_holes(place->object.volume);
    if (!ranges.empty() && ranges.back().layer == layer &&
        ranges.back().offset + ranges.back().length == offset) {
      ranges.back().length += length;
      continue;
    }
    if (ranges.size() == count_max) break;
    ranges.push_back({layer, offset, length});
  }
  return ranges;
}

}  // namespace sp::upkeep
