// Whether a machine ran before its plan moved it, so that one that was off stays off.
//
// A switch asks the hook before it stops anything, and the answer travels with the last points. A
// failover has only what the owner has said in the last talk: which machines had no volume
// attached. Either way the answer waits in a tag of the volumes until the plan runs. Pure.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "backup/sites/dr_ledger.h"

namespace sp::sites {

enum class Was : uint8_t { unknown, on, off, detached };
std::string was_text(Was was);  // as in SP_DR_WAS; empty for Was::unknown

constexpr char was_tag[] = "sp-dr-was";    // of volumes: was_text()
constexpr char last_was_tag[] = "vc-was";  // of the last points of a switch

Was was_of_volume(const care::Row& volume);
Was was_of_volumes(const std::vector<care::Row>& volumes);
// For a point with this Term::mark. A volume that inherits them cannot pass them to another point.
care::Tags tags_of_last_point(const std::string& mark, Was was);
Was was_of_point(const care::Point& point, const Ledger& ledger);

}  // namespace sp::sites
