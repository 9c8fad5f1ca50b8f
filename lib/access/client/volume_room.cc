// Writes that disks have no room for: they wait until there is some, and nothing waits with them.
#include "access/client/volume_impl.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::client {

namespace {
constexpr auto said_again_after = std::chrono::seconds(60);
}

// It was not ordered. So it is no operation of the servers any more, or they would have to remember
// all that follows for as long as it waits, and gets a new number when it is sent again. If an
// earlier try of it was applied, it is applied a second time, which does no harm (open_writes.h).
void VolumeImpl::wait_for_room(Piece& piece, const std::string& why) {
  const io::Instant now = host_.clock.now();
  if (!piece.lacks_room) {
    piece.lacks_room = true;
    piece.room_since = now;
    ++counters_.without_room;
  }
  if (room_.is_over(piece.room_since, now)) {
    ++counters_.failed_for_room;
    return finish(piece, Error(Code::no_space, why));
  }
  SP_PROBE(client_write_waits_for_room);
  trace(piece, "has no free space", why);
  ++counters_.retries;
  ++piece.attempts;
  piece.refusal = why;
  piece.state = PieceState::roomless;
  piece.data = {};  // made anew: it may wait for days
  piece.crcs.clear();
  --started_;
  if (!SP_PLANTED_BUG(client_keeps_refused_numbers)) forget_number(std::exchange(piece.number, 0));
  room_.add(piece.id, uint64_t{piece.block_count} * limits::block_bytes, piece.room_since, now);
  say_room(why);
  hurry_oldest(piece.object.index);
  arm();
  start_waiting();
}

// The timer needs no change: it runs within RoomQueue::pause while a write waits.
void VolumeImpl::set_room_wait(io::Duration wait) { room_.set_wait_max(wait); }

// One that had no room has ended.
void VolumeImpl::found_room() {
  room_.hurry(host_.clock.now());
  --counters_.without_room;
  say_room("");
  if (room_.size() > 0) arm();
}

// Once when it begins and once when it is over; where it comes and goes, not each time.
void VolumeImpl::say_room(const std::string& why) {
  const io::Instant now = host_.clock.now();
  if (!why.empty() && !room_said_ && now >= room_say_next_) {
    room_said_ = true;
    room_say_next_ = now + said_again_after;
    host_.log.warning("writes wait for free space", {{"volume", options_.volume}, {"why", why}});
  } else if (room_said_ && counters_.without_room == 0) {
    room_said_ = false;
    host_.log.info("writes no longer wait for free space", {{"volume", options_.volume}});
  }
}

void VolumeImpl::try_roomless() {
  for (const uint64_t id : room_.take(host_.clock.now())) {
    pieces_.at(id).state = PieceState::waiting;
    waiting_.push_back(id);
  }
}

// One that was refused before it was ordered.
void VolumeImpl::number_anew(Piece& piece) {
  piece.number = next_number_++;
  answered_.push_back(false);
  renumbered_.emplace(piece.number, piece.id);
}

}  // namespace sp::client
