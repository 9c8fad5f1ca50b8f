// The talk of two sites about their plans (dr_ledger.h): the verb `terms` of a session. Each end
// writes down what it has heard before it goes on.
//
// Thread rule: one reactor; callbacks run in a later turn. Home and Caller outlive them.
#pragma once
#include "backup/sites/caller.h"

namespace sp::sites {

// Why the points of these entities must not go to the site: it runs them itself.
using Superseded = std::map<std::string, std::string>;

// Says nothing to a site with which there is no plan.
void talk_of_terms(Caller& caller, Gives<Superseded> done);
// `question`: what talk_of_terms() asks. Gives the answer.
void answer_terms(Home& home, const api::Site& site, const api::Value& question,
                  Gives<std::string> answer);

}  // namespace sp::sites
