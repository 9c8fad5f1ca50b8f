// Where a plan gets in the way of the other plans of its site, as at a site that stands by for
// several. `pairs`: of the bucket "dr". Pure.
#pragma once
#include <string>
#include <vector>

#include "tools/dr/choice.h"

namespace sp::dr {

// Living members that another plan runs here too. With `only_brought`, those that it has brought.
std::vector<std::string> shared_members(const care::Tags& pairs, const Ledger& ledger,
                                        const Members& members, bool only_brought);
// What goes wrong once another plan that stands by here has come up too. `members` have points.
std::vector<std::string> clashes_to_come(const care::Estate& estate, const care::Tags& pairs,
                                         const Ledger& ledger, const Members& members);

}  // namespace sp::dr
