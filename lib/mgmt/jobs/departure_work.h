// DepartureWork: drives one move to another member (map/departure.h), one step at a time.
//
// The map and the destination's row say what the next step is, so after any trouble the work reads
// both again. Only the position within one snapshot is in memory. Thread rule: one reactor. The
// Core and the links outlive it.
#pragma once
#include <array>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "api/value.h"
#include "mgmt/core.h"
#include "mgmt/jobs/departure_plan.h"
#include "mgmt/jobs/mover_link.h"
#include "mgmt/jobs/snapshot_copy.h"

namespace sp::replicate {

class DepartureWork {
 public:
  // The link to this cluster, or to a destination. An error says what it waits for.
  using Links = std::function<Result<std::shared_ptr<MoverLink>>(ClusterId cluster)>;

  // What a move keeps while other moves have its place.
  struct Progress {
    // By target, `since`, copy, and era of the destination. A destination that is restored from a
    // backup has lost a part of the copy, and only its new era shows that.
    using Key = std::array<uint64_t, 4>;
    std::map<Key, uint64_t> positions;
    bool is_ready = true;  // the last check found nothing in the way
  };

  DepartureWork(api::Core& core, map::MoveId id, Links links, Progress progress);
  ~DepartureWork();
  void look();
  bool is_stuck() const;  // it has failed several times in a row, or does not get to its end
  Progress progress() const;

 private:
  struct Copying {
    CopyStep step;
    VolumeId copy = 0;
    uint32_t generation = 0;
    std::unique_ptr<SnapshotCopy> work{};
    Progress::Key key{};  // of the work
    uint64_t noted_bytes = 0;
  };
  using Then = std::function<void()>;

  const map::Map& map() const { return core_.member.map(); }
  const map::Departure* row() const;
  map::Manifest manifest() const;  // with all snapshots that are to go along
  map::FindImages find_images() const;

  void step(const map::Departure& now);
  void cancel_undeleted();
  void expect(const map::Departure& now);
  void check(const map::Departure& now, bool with_room,
             std::function<void(const api::Value&)> then);
  void watch_room();
  void note_progress();
  void watch_progress();
  void begin_copies(const map::Departure& now, const std::vector<CopyStep>& steps);
  void open_copies();
  void end_copies();
  void begin_pass(const map::Departure& now);
  void when_ready_to_hold(const map::Departure& now, const Then& then);
  void end_pass(const map::Departure& now);
  void hand_over(const map::Departure& now, std::vector<map::Command> before);
  void not_handed_over(VolumeId hold, const Error& why);
  void announce();
  void settle();
  void give_up(const map::Departure& now);
  void revoke(bool keeps_data);
  void end_doubt();

  void say(const map::Command& command, const Then& then);
  void tell(const std::vector<map::Command>& commands, const std::string& keys,
            std::function<void(const Result<api::Value>&)> then);
  void tell(const std::vector<map::Command>& commands, const Then& then);
  void step_over();
  void wait(const std::string& why, io::Duration length);
  void trouble(const Error& why);

  api::Core& core_;
  const map::MoveId id_;
  const Links links_;
  io::Timer pause_, room_watch_, patience_;
  bool busy_ = false;
  uint32_t troubles_ = 0;  // in a row
  std::optional<map::Arrival> arrival_;
  std::vector<uint32_t> generations_;  // of its copies
  std::shared_ptr<MoverLink> source_, destination_;
  std::vector<Copying> copying_;  // after the links: it goes before them
  bool awaits_attachments_ = false;
  size_t copies_open_ = 0;
  std::optional<uint64_t> watched_position_;  // of these copies together, at the last look
  decltype(Progress::positions) positions_;

  std::optional<io::Instant> pass_begun_;
  uint64_t pass_bytes_ = 0;
  bool may_hold_ = false;  // the last pass was short enough
  bool is_ready_;          // as in Progress
  bool was_held_ = false;  // for the pass that runs
  uint32_t passes_ = 0, slow_rounds_ = 0, hold_ms_;
  bool is_confirmed_ = false;  // no server serves the volumes any more
  std::unique_ptr<Lifetime> step_ = std::make_unique<Lifetime>();
};

}  // namespace sp::replicate
