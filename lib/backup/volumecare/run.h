// Run: what the timer starts. Under the lock it takes the points that are due, looks again, and
// deletes what retention leaves over. It keeps no state, so it may end anywhere.
//
// A point stays whose snapshots, or the policies or sites, have changed since the run looked.
// What a newer point displaces is deleted for good. Everything else goes by the trash.
// The client and the Process outlive the task.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "backup/volumecare/defining.h"
#include "backup/volumecare/lock.h"
#include "backup/volumecare/look.h"

namespace sp::keeper {

// Beside the lock: how the last run ended, as JSON.
constexpr char last_run_key[] = "last";
// So many points that cannot be taken just now end the taking: each costs a whole timeout.
constexpr size_t stuck_takes_max = 10;

class Hooks;

struct RunOptions {
  io::Duration patience{};  // for the lock
  bool past_brake = false;
  Hooks* hooks = nullptr;  // null: points are taken without freeze hooks
  Inquire inquire{};       // null: definitions are not renewed
};

struct Report {
  struct Action {
    std::string entity, site, slot;
  };
  std::vector<Action> taken, deleted;
  std::vector<care::Problem> problems;  // entities as they are shown
  std::vector<care::Problem> splits;    // see coverage.h; they do not fail the run
  size_t braked = 0;                    // points that it did not delete
  size_t rows = 0;                      // volumes and snapshots of the cluster
  std::optional<Error> ended_by;        // before it was through
};

Task<Report> run_policies(api::AsyncClient& client, Process& process, RunOptions options);

}  // namespace sp::keeper
