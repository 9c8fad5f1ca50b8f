// Apply: puts a plan (rescue/rebuild/rebuild.h) into the place where a beacon keeps its state. The
// beacon then begins with the rebuilt state, and votes alone. What was there is kept under another
// name.
#pragma once
#include <string>
#include <vector>

#include "platform/io/host.h"
#include "rescue/rebuild/look.h"
#include "rescue/rebuild/rebuild.h"

namespace sp::rescue {

// Code::refused: a source has changed since the plan was made, is in use, or `state_dir` holds a
// state that the plan does not know.
void apply_plan(io::Host& host, StateFile plan, const std::string& state_dir,
                Callback<void(Result<std::vector<Remark>>)> done, const disk::Keyring& keys = {});

// The sources of a plan as they are now, behind them the log in the place of the new one: what
// cannot be compared is told, what has changed refused.
Result<std::vector<Remark>> compare_sources(const StateFile& plan, const std::vector<Seen>& now);

// Code::refused: the plan is of another cluster, or for another node.
Status check_place(const StateFile& plan, ClusterId cluster, NodeId node);

// places_linux.cc
Result<StateFile> read_plan(const std::string& path);
// Gives the files in `state_dir` that end in ".new" their names; those that had
// them end in ".before-DATE". Says what was kept.
Result<std::vector<Remark>> put_in_place(const std::string& state_dir, int64_t now_ms);
void remove_unfinished(const std::string& state_dir);

}  // namespace sp::rescue
