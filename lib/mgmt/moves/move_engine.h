// MoveEngine: drives one move. It copies pass after pass, and holds the writes for the last one.
// A subclass for each kind of destination supplies the agreed commands: template_move.cc for other
// disk sets, and member_move.cc for another member.
//
// The map says what the next step is. So a move continues in the same way after a failure, after a
// wait for its place, and in another management service. A pass reads a snapshot, so afterwards the
// copy equals that snapshot, however often the pass was begun.
//
// Thread rule: one reactor. The mover (mover.cc) owns it, and destroys it when its row leaves the
// map, before any task continues. So the row exists after each wait, but it may have changed.
// Only while the Member fetches its whole map again does a row that has ended stand in for it.
#pragma once
#include <deque>

#include "mgmt/moves/mover_link.h"
#include "mgmt/moves/pass_policy.h"
#include "mgmt/moves/snapshot_copy.h"
#include "mgmt/requests/job.h"
#include "mgmt/system/move_progress.h"

namespace sp::mgmt {

// What all moves share.
struct MoverShared {
  Job& job;
  io::Wakeup changed{job.core().host.reactor};
  io::Conditions conditions{job.core().host.reactor};  // on the map, the lease and the links
  MoverLinks links{job.core(), changed};
};

class MoveEngine {
 public:
  enum class Stage : uint8_t {
    waiting,  // for the beacons, which take a snapshot or switch the volume
    between_passes,
    in_pass,
    held,    // in the last pass
    ending,  // nothing more is copied: it is handed over, cancelled or in doubt
    over,    // its row is gone
  };

  // `to`: the cluster of the destination, which may be this one.
  MoveEngine(MoverShared& shared, MoveStatus& status, ClusterId to);
  virtual ~MoveEngine() = default;

  virtual Stage stage() const = 0;
  ClusterId to() const { return to_; }
  MoveStatus& status() { return status_; }
  bool is_failing() const { return failures_ > 0; }

  // Ends only when the move is stuck and `others_wait`. Call interrupt() after its end or cancel.
  Task<> run(std::function<bool()> others_wait);
  void interrupt();

 protected:
  using NextStep = std::optional<Task<Status>>;  // nothing: no step is needed

  // The engine asks these in this order before each step.
  virtual NextStep check_destination() = 0;  // also takes all steps of Stage::ending
  virtual Status check_source() const = 0;
  virtual Task<Result<uint64_t>> space_allowed() = 0;  // the bytes to copy before it asks again
  virtual NextStep connect() = 0;
  virtual NextStep copy_missing() = 0;  // fills copies_, and awaits run_copies()

  virtual Task<Status> check_ready_to_hold() { return Status(); }
  virtual map::Command pass_command(uint32_t hold_ms) const = 0;
  virtual Task<Status> complete_pass() = 0;  // switches the volumes if writes are still held
  virtual void save_positions() = 0;         // of copies_
  virtual void forget_destination() = 0;     // after an interruption
  virtual void log_failure(const Error& why) const = 0;
  virtual bool is_urgent() const { return false; }  // the volumes cannot be used meanwhile

  const map::Map& map() const { return core_.map(); }
  Task<Status> propose(map::Command command);
  Task<Status> await_link(ClusterId cluster);
  Task<Status> await_attachments(std::function<bool()> are_known);
  Status check_current(GroupId source, int64_t started_ms) const;
  Task<Status> check_space();
  Task<Status> run_copies();
  // A step returns this to wait for something that is no failure.
  Error retry_after(io::Duration pause, std::string why);
  void back_off();  // after a refusal that will last: writes are not held again soon

  MoverShared& shared_;
  Core& core_;
  std::deque<SnapshotCopy> copies_;
  bool is_ready_ = true;  // check_ready_to_hold() has found nothing in the way since the last pass

 private:
  Task<Status> step();
  io::Duration fail_step(const Error& why);
  void note_no_wait();
  bool is_space_due() const;
  Task<Status> begin_pass();
  Task<Status> end_pass();
  Task<Status> transfer(SnapshotCopy& copy);
  Task<Status> watch_source();
  Task<Status> watch_space();
  Task<> watch_progress();

  MoveStatus& status_;
  const ClusterId to_;
  PassPolicy policy_;
  std::optional<io::Instant> pass_begun_;  // nothing: the pass was interrupted, or is inherited
  bool is_last_pass_ = false;
  // `copied_bytes_` only grows. The others are values of it.
  uint64_t copied_bytes_ = 0, pass_start_bytes_ = 0, allowed_bytes_ = 0;
  io::Instant space_due_;
  uint32_t failures_ = 0;  // since the copying last made progress
  io::Timeout planned_pause_;
};

std::unique_ptr<MoveEngine> make_move(MoverShared& shared, const map::Move& row);
std::unique_ptr<MoveEngine> make_move(MoverShared& shared, const map::Departure& row);

}  // namespace sp::mgmt
