// Why the machines of a plan could not come up at a site. A switch asks the other site before it
// stops anything, with the verb `obstacles` of a session.
//
// Thread rule: one reactor; callbacks run in a later turn. Home and Caller outlive them.
#pragma once
#include <string>
#include <vector>

#include "backup/sites/caller.h"
#include "backup/sites/dr_ledger.h"
#include "backup/volumecare/estate.h"

namespace sp::sites {

// Of the volume that is made of a snapshot here; empty: it has none.
std::string name_here(const Ledger& ledger, const care::Row& snapshot);
// Why the volumes of these points cannot be created.
std::vector<std::string> obstacles_to(const care::Estate& estate, const Ledger& ledger,
                                      const std::vector<const care::Point*>& points);

struct Objections {
  std::vector<std::string> obstacles;
  std::vector<std::string> concerns;  // an administrator may accept these
  std::vector<std::string> remarks;
};

void ask_obstacles(Caller& caller, const std::string& plan,
                   const std::vector<const care::Entity*>& machines, const Gives<Objections>& give);
// `question`: one of those that ask_obstacles() asks. Gives the answer.
void answer_obstacles(Home& home, const api::Site& site, const api::Value& question,
                      const Gives<std::string>& answer);

}  // namespace sp::sites
