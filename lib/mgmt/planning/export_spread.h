// Which export moves next, so that exports return to services that were down (sp-targets(7)). Pure.
//
// A *pin* records the service that an administrator has chosen for an export. Pins are in the
// key-value store.
#pragma once
#include <optional>
#include <set>
#include <string>

#include "cluster/map/target_rules.h"
#include "mgmt/planning/settings.h"
#include "mgmt/planning/target_views.h"

namespace sp::mgmt {

inline constexpr char pins_bucket[] = "sp-export-pins";

// The pair for `pins_bucket` that pins an export to its present owner. Empty for a share.
Pairs pin_to_owner(const map::Map& map, VolumeId key);
ClientId pinned_service(const map::Map& map, const map::Export& row);  // 0: none
// The pairs that delete all pins, or only those of exports that have ended.
Pairs pins_to_delete(const map::Map& map, bool all);

// False while it is turned off, or a node is in maintenance.
bool may_spread_exports(const map::Map& map, int64_t now_ms);

// A pinned export goes to its service. Another one goes to a service that has at least two fewer.
// None goes to a service in `avoided`, or to one that its hosts may be unable to use.
std::optional<map::ExportMove> next_export_move(const map::Map& map, const std::string& group,
                                                const TargetReports& reports,
                                                const std::set<ClientId>& avoided);

}  // namespace sp::mgmt
