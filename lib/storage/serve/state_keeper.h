// StateKeeper: keeps the copy of the agreed state on one disk up to date (disk/state_copy.h), and
// with it what the server remembers of the disk itself.
//
// Changes are appended to the journal together, once a second; notes alone wait a minute. A whole
// copy is written when the journal is as large as the copy, and when changes were missed. A disk of
// minor 2 has no journal, and gets whole copies only.
//
// A write to a volume waits until the copy on its primary's disk says where that write lies: see
// holds_back(). Data is freed only when the copy says that nobody needs it. Otherwise a state that
// is rebuilt from the disks could list a volume or a snapshot whose blocks are gone.
// Thread rule: the server's reactor.
#pragma once
#include <functional>
#include <memory>
#include <optional>

#include "storage/serve/state_feed.h"
#include "storage/store/store.h"

namespace sp::serve {

class StateKeeper {
 public:
  // `found`: the newest copy on the disk. The feed and the store outlive the keeper.
  StateKeeper(io::Host& host, StateFeed& feed, store::Store& store,
              const disk::Superblock& superblock, const std::optional<disk::StateCopy>& found);
  ~StateKeeper() { *alive_ = false; }

  std::function<void()> on_caught_up;  // what holds_back() has held may be tried again

  const disk::Superblock& superblock() const { return superblock_; }
  const disk::DiskNotes& notes() const { return notes_; }
  void note(const disk::DiskNotes& notes);
  // To be called often, and when the feed has an image. `belongs`: the disk is in service in the
  // cluster that the map is of; otherwise nothing is written.
  void tick(bool belongs);

  // Whether a write to this layer of the volume has to wait, because the copy on the disk would not
  // lead to it. Then the copy is renewed at once. Never where that takes a whole copy of a large
  // state each time, or cannot be done.
  bool holds_back(VolumeId volume, VolumeId layer) {
    return (layer > copy_.volume_last || feed_.has_changed(volume, position_)) && hurry();
  }
  // The same for freeing or replacing blocks of a layer that the map has as deleted, or as a ghost.
  bool holds_back_freeing(VolumeId layer);
  // The same for removing disk sets and columns, and for beginning a disk set after a loss.
  bool holds_back_sets();
  // The same for activating an epoch that the map of this index has. A rebuild that does not know
  // the epoch then refuses the disk, and does not overwrite what was written in that epoch.
  bool holds_back_epoch(uint64_t index) { return copy_.index < index && hurry(); }

  // Reads the copy back. One that is damaged is written again soon.
  void verify(std::function<void(bool is_intact)> done);
  // Writes a page and flushes, to see whether the disk takes it.
  void try_disk(Callback<void(Status)> done);
  // For an orderly end: `done` once the copy is of the newest map, or cannot be.
  void settle(Callback<void(Status)> done);

  // The map that the copy is of; 0: there is none, or the state has outgrown its room.
  uint64_t index() const { return has_stopped() ? 0 : copy_.index; }
  uint64_t needed() const;  // for StateFeed::tick

 private:
  struct Whole {  // a copy on its way to the other home
    disk::StateStamp stamp;
    uint64_t position = 0, bytes = 0;
    StateFeed::Form form = StateFeed::Form::plain;
    bool filled = false;
  };

  StateFeed::Form form() const;
  bool can_write() const;
  bool can_append() const;
  bool is_stuck() const { return outgrown_ && !can_append(); }
  bool has_stopped() const { return is_stuck() && is_behind(); }
  bool is_behind() const { return feed_.map().index != copy_.index; }
  bool is_due() const;
  uint64_t journal_bytes_max() const;
  bool hurry();
  void advance();
  void begin_whole();
  void seal();
  void append();
  io::DiskDone then_keep(const disk::StateStamp& stamp, uint64_t position);
  void release();

  io::Host& host_;
  StateFeed& feed_;
  store::Store& store_;
  disk::Superblock superblock_;
  disk::StateWriter writer_;
  disk::StateStamp copy_;    // as it is on the disk
  uint64_t copy_bytes_ = 0;  // of its whole part
  uint64_t position_ = 0;    // of the feed, that it has; 0: an earlier process wrote it
  disk::DiskNotes notes_;
  std::optional<Whole> whole_;
  io::Instant next_{INT64_MIN / 2}, noted_{INT64_MIN / 2}, retry_{INT64_MIN / 2};
  bool belongs_ = false, notes_changed_ = false;
  bool writing_ = false;   // anything but the bytes of a whole copy
  bool hurried_ = false;   // a write waits
  bool outgrown_ = false;  // the last image did not fit
  bool is_damaged_ = false;
  uint64_t seals_ = 0;
  Callback<void(Status)> settled_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace sp::serve
