// Scrubber: reads and verifies all that one disk holds, again and again, so that damage is found
// while another copy can still mend it: also of copies that nobody reads.
//
// One pass takes Tuning::scrub_period, spread evenly, and goes through the slots in the order of
// the disk. Late or not, it gives way to other work by measuring itself (after Douceur and Bolosky,
// "Progress-based regulation of low-importance processes", 1999): after each read it rests, and as
// long as others use the disk it takes a twentieth of its time; it reads less at a time when a read
// was long. Administrators ask for a pass at once, which rests less, and pause it (map::DiskCare).
// Where it is stands in disk::DiskNotes, so a restart goes on there. A pass begins with the
// metadata (upkeep/metadata_scrub.h).
//
// Damage that no copy can mend now is remembered, and tried again. Thread rule: the server's
// reactor. The disk outlives its Scrubber.
#pragma once
#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "storage/upkeep/metadata_scrub.h"
#include "storage/upkeep/serving.h"

namespace sp::upkeep {

class Scrubber final : public Scrubbing {
 public:
  // The disk has a keeper. `encrypter` may be null.
  Scrubber(Context& context, LocalDisk& disk, Encrypter* encrypter);
  ~Scrubber() override { *alive_ = false; }

  void tick() override;
  uint64_t bytes_per_second() const override;
  void suspect(const std::vector<store::StoredBlock>& blocks) override;
  void found_lost(SetId set, ObjectId object, uint16_t block) override;
  void repaired(ObjectId object, uint16_t block) override;
  std::vector<wire::LostRange> lost(size_t count_max) const override;
  void add_lost_blocks(std::vector<store::LostBlock>& blocks) const override;

 private:
  struct Piece {  // of one object
    SetId set;
    ObjectId object;
    uint16_t first = 0, count = 0;
  };
  struct Reading;
  struct Left {
    Piece piece;        // one block, where it is known which
    bool lost = false;  // no: those who may know do not answer
    Version changed;    // of its object, when it was read last
  };

  bool runs() const;
  bool by_hand() const;
  bool has_outdated_copy() const;
  bool is_wanted(const map::DiskCare* care, int64_t now_ms) const;
  bool is_due(int64_t now_ms) const;
  void begin(const map::DiskCare* care, int64_t now_ms);
  void end(int64_t now_ms);
  void go_on();
  bool look_again();
  void look_at_changed();
  void take_verified(const store::VerifiedSlots& verified);
  void advance(int64_t now_ms);
  void parity_was_read(SetId set, ObjectId object);
  void read(const Piece& piece);
  void was_read(const Reading& reading, const Status& status);
  void leave(const Piece& piece, bool lost);
  uint64_t blocks_lost() const;
  void regulate(io::Duration took);
  uint64_t asked() const;  // of the device, by anybody
  int64_t now_ms() const;
  uint64_t bytes_all() const;

  Context& context_;
  LocalDisk& disk_;
  MetadataScrub metadata_;
  // A lost record may have moved a block, and a comparison of copies reads no content. So a pass
  // follows at once when the outdated copies of the disk have recovered.
  bool awaits_recovery_, is_hurried_ = false;
  std::deque<Piece> suspects_;       // to be read with repair, before the pass goes on
  std::optional<uint64_t> next_at_;  // DiskNotes::scrub_at, once these are done
  uint32_t blocks_at_a_time_;
  bool reading_ = false, paused_ = false;
  bool others_ = false;      // asked something while it rested last
  uint64_t asked_last_ = 0;  // when it began to rest
  std::map<std::pair<ObjectId, uint16_t>, Left> left_;
  std::pair<ObjectId, uint16_t> left_at_;  // behind which the next one is tried again
  io::Instant again_at_, changed_next_;
  io::Duration again_pause_;
  io::Instant measured_from_;  // since then the pass has gone on without a pause
  uint64_t measured_bytes_ = 0;
  io::Timer rest_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace sp::upkeep
