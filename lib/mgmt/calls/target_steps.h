// Requests that take several commands, and the wait until target services have acted on them.
#pragma once
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "mgmt/planning/target_views.h"
#include "mgmt/requests/context.h"

namespace sp::mgmt {

using Decision = Result<std::optional<map::Command>>;  // no command: it is so already
inline Decision decided(map::Command command) { return std::optional(std::move(command)); }
inline Decision is_so_already() { return std::optional<map::Command>(); }

struct TargetStep {
  // Runs in turn (Context::take_turn), so what it reads still holds when its command is applied.
  std::function<Decision(Context&)> decide;
  std::string what{};  // the context of its errors
};
struct TargetChange {
  std::vector<TargetStep> steps{};
  std::vector<VolumeId> volumes{};     // the exports or shares to wait for
  std::optional<map::Command> undo{};  // of the first step, when a later one is refused
};
TargetStep step_of(const map::Command& command);

// Takes the steps in order. The first refusal ends it, and says whether earlier steps were done.
// Then it waits until the servers have put the change in force. It waits up to ten more seconds
// until the target services that are up know the change, and the owners of the volumes serve them.
Task<Result<Reports>> apply_target_change(Context& context, TargetChange change);
Reply commit_target_change(Context& context, TargetChange change);  // the same, and Context::ok()

// Polls the reports until the condition holds or the time is over, and yields the last ones.
// Reports that are not available count as none.
Task<Result<Reports>> watch_targets(Context& context, io::Duration timeout,
                                    std::function<bool(const TargetReports&)> holds);

// A volume or a snapshot, by its name or id.
Result<const map::Volume*> volume_or_snapshot(Context& context, const std::string& name);
// The key of its export or share (map/remote_export.h), which need not exist yet. The volume is in
// this cluster, or has left an export here.
Result<VolumeId> export_key_named(Context& context, const std::string& name);

}  // namespace sp::mgmt
