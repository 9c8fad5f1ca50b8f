// Requests that take several commands, and the wait until target services have acted on them.
#pragma once
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "mgmt/calls.h"
#include "mgmt/target_views.h"

namespace sp::api {

using Decision = Result<std::optional<map::Command>>;  // no command: it is so already
inline Decision decided(map::Command command) { return std::optional(std::move(command)); }
inline Decision is_so_already() { return std::optional<map::Command>(); }

struct Step {
  std::string what;  // in front of its errors; may be empty
  // Runs in turn (Context::in_turn), so what it reads still holds when its command is applied.
  std::function<Decision(Context&)> decide;
};
struct Steps {
  std::vector<Step> list;
  std::optional<map::Command> undo{};  // of the first step, when a later one is refused
};

// One after the other. The first refusal fails the request, and says whether steps before it were
// made. `then` runs when servers have put all of them in force, and await_targets() is over.
// `volumes`: those to wait for.
using WithReports = std::function<void(const TargetReports&)>;
void run_steps(const ContextPtr& context, Steps steps, std::vector<VolumeId> volumes,
               WithReports then);

// Runs `then` when the target services that are up know the map of now, and the owners of these
// exports or shares serve them; after ten seconds in any case.
void await_targets(const ContextPtr& context, std::vector<VolumeId> volumes, WithReports then);

// Looks at the reports again and again, until `over` holds or `patience` has passed. Reports that
// cannot be had count as none.
void watch_targets(const ContextPtr& context, io::Duration patience,
                   std::function<bool(const TargetReports&)> over, WithReports then);

// A volume or a snapshot, by its name or id.
Result<const map::Volume*> volume_or_snapshot(Context& context, const std::string& name);
// The key of its export or share (map/remote_export.h), which need not exist yet. The volume is in
// this cluster, or has left an export here.
Result<VolumeId> export_key_named(Context& context, const std::string& name);

}  // namespace sp::api
