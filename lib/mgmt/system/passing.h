// Passes calls with the prefixes RemoteCommand/ and AllClusters/ on to other members of the system.
//
// The member that runs a call judges it by the role and the tenant of its caller. A call that is
// passed on holds a thread of HTTP, so it counts as a wait, and each member has a share of these.
// A member that gets a call passes it on only to the owner of its volume (routing.h).
// Thread rule: the reactor's.
#pragma once
#include <string_view>

#include "mgmt/requests/context.h"
#include "mgmt/system/peers.h"

namespace sp::mgmt {

// A cloud starts many virtual machines at once, and CloudStack repeats no call. A member that hangs
// must still leave places for the others.
constexpr uint32_t passed_per_member_max = 24, passed_max = 32;
// Members that hang can take all of these places, also with searches for their volumes. Further
// requests get *spare* places. Such a request fails at once if it needs a *loaded* member: one that
// owes so many answers. So a member that hangs holds no spare place, or only a few.
constexpr uint32_t spare_places_max = 8, loaded_from = 3;
static_assert(loaded_from < spare_places_max / 2);  // the share of tenants
struct PassedRequests {                             // beside Core::passed
  uint32_t of_tenants = 0;
  std::map<ClusterId, uint32_t> by_member;
  std::multiset<const Context*> spare_holders;
};
bool has_spare_place(Context& context);
bool is_loaded(Core& core, ClusterId member);
Error loaded_error(const map::Map& map, ClusterId member);  // Reason::too_many_requests

// `call`: the path without its prefixes.
Reply pass_to_member(Context& context, ClusterId member, std::string call);
Reply pass_to_all(Context& context, std::string call);

// The call runs at `owner` with the prefix AtOwner/ (routing.h). `owner` may be this cluster.
// ask_owner() needs a place of wait_for_members(). pass_to_owner() takes its own, or fails.
Task<Response> ask_owner(Context& context, ClusterId owner, std::string call, std::string json);
Task<Result<Response>> pass_to_owner(Context& context, ClusterId owner, std::string call,
                                     std::string json);
// The request counts as waiting for other members while the result lives.
Result<io::AtExit> wait_for_members(Context& context);
Error member_error(Error error);  // an error of peers.h, as the caller of a request gets it
std::string error_name_in(const Response& response);  // empty for a success

// Asks all other active members at once. It fails only if too many requests wait already.
template <class Answer>
using PeerAnswers = std::map<ClusterId, Result<Answer>>;
template <class Question, class Answer = typename Question::Answer>
Task<Result<PeerAnswers<Answer>>> ask_all_peers(Context& context, Question question) {
  const std::vector<ClusterId> peers = active_peers(context.map());
  PeerAnswers<Answer> answers;
  if (peers.empty()) co_return answers;
  SP_CO_TRY(const auto place, wait_for_members(context));
  std::map<ClusterId, Task<Result<Answer>>> asked;
  for (const ClusterId id : peers) asked[id] = ask_peer(context.core(), id, question);
  for (auto& [id, answer] : asked) {
    co_await answer;
    answers.emplace(id, answer.take());
  }
  co_return answers;
}

}  // namespace sp::mgmt
