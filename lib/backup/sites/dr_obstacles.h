// Why the machines of a plan could not come up at a site. A switch asks the other site before it
// stops anything, with the verb `obstacles` of a session.
//
// Thread rule: one reactor. Home and Caller outlive the tasks.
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
  std::string untried_hook{};  // what to do if the hook has had no recent trial; else empty
};

// How the last trial of the hook `vm` has ended at the site that stands by.
struct HookTrial {
  std::string hook;
  int64_t time_s = 0;    // 0: there was none
  bool has_run = false;  // with the action `ready`; otherwise only its file was checked
  std::string fault{};   // empty: it has passed
};
std::string trial_key(const std::string& plan);  // in the bucket "dr"
std::pair<std::string, std::string> trial_pair(const std::string& plan, const HookTrial& trial);
// What the site that stands by says of its hook. `pairs`: of the bucket. `file`: what
// check_hook_file() says on the computer that answers.
void judge_hook(const Ledger& ledger, const care::Tags& pairs, const Status& file, int64_t now_s,
                Objections& found);

Task<Result<Objections>> ask_obstacles(Caller& caller, const std::string& plan,
                                       const std::vector<const care::Entity*>& machines);
// `question`: one of those that ask_obstacles() asks. Yields the answer.
Task<Result<std::string>> answer_obstacles(Home& home, api::Site site, api::Value question);

}  // namespace sp::sites
