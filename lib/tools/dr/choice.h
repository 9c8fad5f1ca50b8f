// Which machines a plan means at this site, and from which points they would come up. Pure.
// Results point into the Estate, which outlives them.
#pragma once
#include <set>
#include <string>
#include <vector>

#include "backup/sites/dr_ledger.h"
#include "backup/sites/dr_obstacles.h"
#include "backup/volumecare/estate.h"

namespace sp::dr {

using sites::Ledger;
using sites::name_here;
using sites::Phase;

struct Member {
  std::string entity;
  size_t group = 0;
  const care::Entity* alive = nullptr;
  const care::Point* point = nullptr;
};
using Members = std::vector<Member>;  // in the order in which they start

Members live_members(const care::Estate& estate, const Ledger& ledger);
// Selectors that name one machine or volume, and select none here.
std::set<std::string> unmet_selectors(const care::Estate& estate, const Ledger& ledger);
bool is_of_term(const care::Row& volume, const Ledger& ledger);  // the present one has brought it

struct Choice {
  Members members;                   // each with a point
  std::vector<std::string> missing;  // that the plan means, and of which there is none
  std::vector<std::string> gone;     // that have one, and that the owner does not run any more
  std::vector<std::string> split;    // members whose point has only some of their volumes
};
// Of each entity the newest whole point: of the highest term, and there by serial. So what an old
// site took or sent after it was superseded never wins. `until`: as time_text(); empty: any.
Choice choose(const care::Estate& estate, const Ledger& ledger, const std::string& until = "",
              bool with_gone = false);
std::string split_text(const std::string& entity);
// The points, of here or of the other site, that have a snapshot with this tag.
Members points_tagged(const care::Estate& estate, const Ledger& ledger, const std::string& key,
                      const std::string& value);

// Selectors that name one machine and select several, and points of several machines.
std::vector<std::string> ambiguities(const Ledger& ledger, const Members& members);
// Those of these living members that the other site runs, by what it has said last.
std::set<std::string> running_at_peer(const Ledger& ledger, const Members& members);
// Why the volumes of these members cannot be made.
std::vector<std::string> obstacles(const care::Estate& estate, const Ledger& ledger,
                                   const Members& members);

}  // namespace sp::dr
