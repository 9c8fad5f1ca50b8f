// Joiner: brings one recovering copy of a set up to date, under the set's primary.
//
// Steps: the copy promises the epoch and says what it is complete to; from then on it gets every
// live write; every object changed after that point is sent, blocks newer than that point with
// their content, all present blocks by name; then decisions count its acknowledgements, and once it
// has acknowledged all that was decided before, it is told that it is complete and its promotion is
// asked for. Any failure before that last request drops the copy and begins again after a pause.
// After it the copy is counted until the row changes, since it may have been agreed. A copy that is
// still in base is complete: it is asked for its promise only. Owned by SetWork; callbacks find it
// through the primary and a round number.
//
// A full copy may find its room only in the discards that it has missed. So after a failure it gets
// a *freeing* round now and then: all changed objects by name, no content and no live writes. Such
// a round never completes the copy.
//
// A suspended disk *follows* (map/suspension.h). It is outside base and outside `recovering`, gets
// no live writes, and is never counted or promoted. So nothing waits or queues for it. Each
// *catch-up* round sends the changes up to one version, and then tells the copy that it is complete
// to there. A block that has changed again is newer than that, so a later round or the recovery
// sends it. That version was decided a while ago, so the next primary knows of the decision.
//
// The copy is asked which blocks it has, so a rebuild that begins again sends no block twice. A
// copy that has missed discards which are forgotten is compared in full: each object that either
// has.
//
// A copy is cleared and filled again only if it is from before a map::Loss, has diverged, cannot
// remember so many discards, or is too old and has a server that cannot be asked. Before a copy
// drops what may be the last intact content of a block, a SourceCheck runs.
#pragma once
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "storage/serve/leadership.h"
#include "storage/upkeep/copy_difference.h"
#include "storage/upkeep/move_pace.h"
#include "storage/upkeep/rebuild_pace.h"
#include "storage/upkeep/serving.h"

namespace sp::upkeep {

class SourceCheck;

class Joiner {
 public:
  Joiner(Leadership primary, DiskId disk, bool follows);
  ~Joiner();

  DiskId disk() const { return disk_; }
  bool follows() const { return follows_; }
  bool promotion_open() const { return step_ == Step::promoting; }
  void
  row_changed();  // a request for promotion that is open has failed: it was good for one revision
  void tick();
  void progress();  // acknowledgements may have come
  void discards_forgotten();
  void fail(const std::string& why);
  void stop();
  void add_task(member::TaskReport& task) const;

 private:
  enum class Step : uint8_t {
    resting,
    beginning,
    checking,
    sending,
    draining,
    finishing,
    promoting,
    stopped
  };
  struct Parcel;
  struct Chunk;
  static Joiner* find(const std::weak_ptr<Primary>& primary, DiskId disk, uint32_t round,
                      std::shared_ptr<Primary>& keep);

  MovePace& pace() const;
  RebuildPace& disk_pace() const;
  bool lacks_copies() const;
  bool is_urgent() const;
  uint64_t blocks_used_max() const;
  bool is_move() const;
  void resume_parked();
  void next_round();
  bool has_place() const;
  bool gets_live_writes() const { return !is_freeing_ && !follows_; }
  void begin();
  wire::BeginEpoch begin_request() const;
  bool is_in_base() const;
  void ask_undecided();
  void ask_age();
  void start_check(const std::vector<wire::CopyRecord>& only, std::function<void(Joiner&)> then);
  bool is_reserve() const;
  void check_source(bool clear);
  void ask_begin(bool clear);
  bool has_lost(const wire::BeginEpochReply& reply) const;
  void tell_lost();
  void began(Result<wire::BeginEpochReply> reply, bool cleared);
  void take_lost(uint32_t first_slot);
  void send_more();
  void list_objects();
  ObjectBatch own_batch(bool is_short) const;
  void take_batch(ObjectBatch batch);
  void object_done();
  void all_sent();
  void start_object(ObjectId object);
  void compare_object(ObjectId object, wire::InspectCopyReply copy);
  void send_object(const std::shared_ptr<Parcel>& parcel, const wire::InspectCopyReply& copy);
  bool seeks() const;  // one of the two disks is a hard disk
  std::shared_ptr<Chunk> next_chunk(const std::shared_ptr<Parcel>& parcel) const;
  void start_chunk(std::shared_ptr<Chunk> chunk);
  void read_chunk(const std::shared_ptr<Chunk>& chunk);
  void send_read(std::shared_ptr<Chunk> chunk);
  void send_chunk(std::shared_ptr<Chunk> chunk);
  void list_blocks(wire::RecoverObject& request, const store::ObjectState& now) const;
  void send_chunk_as(std::shared_ptr<Chunk> chunk, const store::ObjectState& now);
  void chunk_applied(std::shared_ptr<Chunk> chunk, Result<wire::RecoverObjectReply> reply);
  void drain();
  void finish();
  void end_catch_up();
  bool plan_catch_up();
  bool told_old_row() const;
  bool source_failed();
  bool stands_still() const;
  void promote();
  void start_promotion();
  void promoted(Status status);
  void leave();

  Leadership primary_;
  DiskId disk_;
  bool follows_;
  Version round_to_, caught_up_to_;  // of this catch-up round, and of the last one
  Version sampled_;                  // decided at sampled_at_, for the next round
  io::Instant sampled_at_{INT64_MIN / 2};
  Step step_ = Step::resting;
  uint32_t round_ = 0;
  bool cleared_ = false;  // the copy had nothing when it began
  bool compares_all_ = false, is_listing_ = false;
  bool must_clear_ = false;  // in the next round
  bool is_freeing_ = false;
  bool replaces_old_copy_ = false;              // from its SourceCheck on, also over retries
  bool holds_place_ = false;                    // one of the server's recoveries in flight
  MovePace::Place move_place_;                  // beside that, of a move
  std::vector<std::shared_ptr<Chunk>> parked_;  // wait for the rate of moves
  uint32_t turns_awaited_ = 0;                  // at the RebuildPace
  std::shared_ptr<SourceCheck> check_;
  bool command_open_ = false;
  io::Instant next_;
  io::Duration pause_{};
  io::Instant frees_next_{INT64_MIN / 2};
  io::Instant moved_;  // last answer or acknowledgement of the copy
  Version acked_seen_;
  Version after_;
  std::vector<ObjectId> objects_;  // still to be sent, a batch at a time
  size_t object_next_ = 0;
  ObjectId cursor_;
  std::optional<ObjectId> refused_;  // by the copy, in the last round
  bool scanned_ = false;             // no batch is left
  uint32_t objects_in_flight_ = 0;
  uint64_t objects_all_ = 0, objects_done_ = 0, bytes_moved_ = 0;
  Version drain_to_;
  uint64_t promote_revision_ = 0;
  std::optional<Leadership::ReadHold> read_hold_;  // while its promotion is asked for
};

// For closures: finds the joiner of the same round, or returns from them.
#define SP_JOINER_OR_RETURN(name)                              \
  std::shared_ptr<Primary> keep_;                              \
  Joiner* const name = Joiner::find(weak, disk, round, keep_); \
  if (name == nullptr) return

}  // namespace sp::upkeep
