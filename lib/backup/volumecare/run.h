// Run: what the timer starts. Under the lock it takes the points that are due, looks again, and
// deletes what retention leaves over. It keeps no state: one that ends anywhere leaves at most,
// below feature level 8, a point that lacks snapshots, which the next one deletes.
//
// A point stays whose snapshots, or the policies or sites, have changed since the run looked.
// What a newer point displaces is deleted for good. Everything else goes by the trash.
// The Line and the Run outlive `done`.
#pragma once
#include <deque>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "backup/volumecare/lock.h"
#include "backup/volumecare/look.h"

namespace sp::keeper {

// Beside the lock: how the last run ended, as JSON.
constexpr char last_run_key[] = "last";
// So many points that cannot be taken just now end the taking: each costs a whole timeout.
constexpr size_t stuck_takes_max = 10;

struct RunOptions {
  io::Duration patience{};  // for the lock
  bool past_brake = false;
};

struct Report {
  struct Action {
    std::string entity, site, slot;
  };
  std::vector<Action> taken, deleted;
  std::vector<care::Problem> problems;  // entities as they are shown
  size_t braked = 0;                    // points that it did not delete
  size_t rows = 0;                      // volumes and snapshots of the cluster
  std::optional<Error> ended_by;        // before it was through
};

class Run {
 public:
  Run(Line& line, RunOptions options) : line_(line), options_(options), lock_(line) {}
  void start(std::function<void(Report)> done);

 private:
  void look_then(void (Run::*next)());
  void change(Call call, std::function<void(Status)> then);
  void note(const std::string& entity, std::string text);
  void begin_taking();
  void take_next();
  void taken(const care::Entity& entity, const std::string& slot, const Status& status);
  void begin_pruning();
  void mark_next(size_t index);
  void delete_next(size_t index);
  void finish(std::optional<Error> error = std::nullopt);

  Line& line_;
  RunOptions options_;
  Lock lock_;
  std::function<void(Report)> done_;
  Report report_;
  View view_;
  std::deque<const care::Entity*> due_;
  size_t stuck_ = 0;
  io::Instant next_take_;
  care::Pruning pruning_;
  // Series of which a mark or a deletion has failed, by the serials of their newest points.
  std::set<uint64_t> unsettled_;
};

}  // namespace sp::keeper
