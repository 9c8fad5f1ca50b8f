// Background work: --wait for what the cluster does by itself once a command has started it.
//
// Each function asks the management service until the work has ended, shows on a terminal how far
// it is, prints a closing line (not with --json) and returns the exit code: exit_done only when the
// work is complete, exit_failed when somebody has cancelled or paused it. There is no limit of
// time; Remote::timeout holds for each request. The work goes on when the command ends early.
#pragma once
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "tools/cli/remote.h"

namespace sp::cli {

// Adds --wait to a verb; `until` completes "Wait until ...".
std::shared_ptr<bool> add_wait_flag(Options& verb, const std::string& until);

// What a volume's move is to bring about.
struct MoveGoal {
  const char* member;  // of the volume, and of its row in SpVolumesMoving
  std::string value;
  std::string shared{};  // the snapshot whose data is not copied; empty: none
};

// `start` begins the work and returns an exit code; nothing is awaited unless that is exit_done.
int await_move(Remote& remote, const std::string& volume, MoveGoal goal,
               const std::function<int()>& start);
int await_move_to_member(Remote& remote, const std::string& volume, const std::string& member,
                         const std::function<int()>& start);
// `disks`: numbers; empty: all that are up. exit_damaged: a disk has blocks that are lost.
int await_scrubs(Remote& remote, const std::vector<std::string>& disks,
                 const std::function<int()>& start);
int await_drain(Remote& remote, const std::string& disk);
// Until no disk set and no column moves, whoever has started that. `plan`: of SpBalanceApply.
int await_balance(Remote& remote, const api::Value& plan);

// await_health() of health.h; a terminal shows the recoveries that it waits for.
Result<api::Value> await_health_with_progress(Remote& remote);

}  // namespace sp::cli
