// Space: how much the disks of other servers will still take, for the primaries of this one.
//
// A write that a copy has no room for must not be ordered: it could not be decided, nor taken back,
// and a new primary that inherits it would wait for room for ever. Several servers order writes for
// one disk, each by what that disk has told it last. So that all of them together fit:
//  - A disk is full for clients while it still has a reserve R (Room::free), and tells every other
//  server no more than its part of what is free, and of R (Room::for_each).
//  - A server has no more under way to a disk than it was told: what it has ordered counts from
//  then on until that disk has acknowledged it, also while it cannot be sent.
// Whatever was told how long ago, no more than R is under way to a disk that has become full, and
// that much the store still takes (store/bounds.h), even when recovery has filled it meanwhile. On
// disks of which R is less than limits::space_under_way_blocks for each server that would hold up
// large writes: there only what is free is parted, and what was told long ago may be too much.
// A part of R is for holes and notes alone (serve/layers.h, serve/notes.h): discards of volumes
// that stand on snapshots, or are coded, write a block before they free any, and must go on when a
// disk is full for everybody else. Urgent recovery and new stripes may fill a disk beyond the mark
// of clients, so that part lies above theirs. Plain values.
#pragma once
#include <algorithm>
#include <map>

#include "platform/base/assert.h"
#include "platform/base/ids.h"
#include "platform/base/limits.h"
#include "platform/io/clock.h"
#include "storage/store/bounds.h"
#include "storage/store/options.h"

namespace sp::serve {

constexpr uint64_t space_holes_divisor = 4;  // of the reserve: for holes alone

// Of a disk, in blocks, where so many other servers may order writes for it.
struct Room {
  uint64_t free = 0;       // for clients
  uint64_t for_holes = 0;  // and for those
  uint64_t for_each = 0;   // of those servers: to have under way, holes with the rest
};

inline uint64_t room_reserve(uint64_t share, uint64_t servers) {
  return std::max(share / 64, std::min(share / 2, servers * limits::space_reserve_per_server));
}

// What a server leaves for holes of what it was told, on a disk of so many blocks.
inline uint64_t kept_for_holes(uint64_t blocks, uint32_t servers) {
  const uint64_t others = std::max(servers, 1u);
  const uint64_t share = blocks * limits::fill_percent_critical / 100;
  return room_reserve(share, others) / space_holes_divisor / others;
}

// Up to here a rebuild or move fills a disk of so many blocks: a little below the mark of clients.
inline uint64_t rebuild_mark(uint64_t blocks, uint32_t servers) {
  const uint64_t share = blocks * limits::fill_percent_critical / 100;
  return share - room_reserve(share, std::max(servers, 1u)) - blocks / 100;
}

inline Room room_of(const store::Space& space, uint32_t servers) {
  const uint64_t others = std::max(servers, 1u);
  const uint64_t share = space.blocks_total * limits::fill_percent_critical / 100;
  const uint64_t reserve = room_reserve(share, others);
  const uint64_t holes = reserve / space_holes_divisor;
  Room room;
  room.free = share - std::min(share, space.blocks_used + reserve);
  const uint64_t recovery_mark = space.blocks_total * store::share_for_recovery_percent / 100;
  // On a very small disk recovery fills most of the reserve. Holes must be able to follow it there.
  const uint64_t holes_mark = std::clamp(space.blocks_total - (reserve - holes),
                                         recovery_mark - holes, recovery_mark + holes);
  room.for_holes = holes_mark - std::min(holes_mark, space.blocks_used);
  // Who is told takes all but its part of `holes` for clients, and may count the servers otherwise.
  const uint64_t told = std::max(share - std::min(share, space.blocks_used + reserve - holes),
                                 std::min(room.for_holes, holes / 2));
  const uint64_t under_way = std::max(reserve - holes, others * limits::space_under_way_blocks);
  room.for_each = std::min(told, under_way) / others;
  // A write that is ordered has to find room everywhere, also for a new object.
  if (space.objects_used + limits::space_margin_objects >= space.objects_total) {
    room.free = 0;
    room.for_each = std::min(room.for_each, holes / others);
  }
  if (space.objects_used + limits::space_margin_objects / 2 >= space.objects_total)
    room.for_holes = room.for_each = 0;
  return room;
}

class Space {
 public:
  enum class Answer : uint8_t { enough, full, unknown };

  void told(DiskId disk, uint64_t blocks_free, io::Instant now) {
    Disk& d = disks_[disk];
    d.blocks_free = blocks_free;
    d.known = true;
    d.asking = false;
    d.told_at = now;
  }
  void ordered(DiskId disk, uint64_t blocks) { disks_[disk].under_way += blocks; }
  void ended(DiskId disk, uint64_t blocks) {
    Disk& d = disks_[disk];
    SP_ASSERT_OP(d.under_way, >=, blocks);
    d.under_way -= blocks;
  }
  // `unknown`: it has to be asked, as the answer is missing or too old for a refusal, or there may
  // be room once the disk has what is under way. `kept`: what is to be left.
  Answer room(DiskId disk, uint64_t blocks, uint64_t kept, io::Instant now) const {
    const auto found = disks_.find(disk);
    if (found == disks_.end() || !found->second.known) return Answer::unknown;
    const Disk& d = found->second;
    if (d.blocks_free >= d.under_way + blocks + kept) return Answer::enough;
    if (d.blocks_free >= blocks + kept) return Answer::unknown;
    return now - d.told_at < limits::space_known_for ? Answer::full : Answer::unknown;
  }
  // True once until there is an answer, or it does not come.
  bool may_ask(DiskId disk, io::Instant now) {
    Disk& d = disks_[disk];
    if (d.asking && now - d.asked_at < limits::copy_timeout) return false;
    d.asking = true;
    d.asked_at = now;
    return true;
  }
  // Disks with little room, or not heard of for long: others may have filled them meanwhile.
  template <class F>
  void each_doubtful(io::Instant now, F&& visit) const {
    for (const auto& [id, d] : disks_) {
      const auto good_for = d.blocks_free < limits::space_under_way_blocks
                                ? limits::space_low_known_for
                                : limits::space_high_known_for;
      if (d.known && now - d.told_at >= good_for) visit(id);
    }
  }

 private:
  struct Disk {
    uint64_t blocks_free = 0, under_way = 0;
    bool known = false, asking = false;
    io::Instant told_at, asked_at;
  };
  std::map<DiskId, Disk> disks_;
};

}  // namespace sp::serve
