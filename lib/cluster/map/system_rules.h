// How the members of a system agree on their list, without consensus across clusters. Pure.
//
// Members send each other their lists. Only the *recorder*, the oldest member that stays, begins an
// epoch, and only when all others that stay have shown it exactly its own list. The others copy it.
//
// Any member may mark a member as leaving or lost. Marks spread with the lists and are never taken
// back. A member takes nothing from a member that it has marked. So showing a mark is a promise:
// whatever a former recorder has begun is either known to its successor, or reaches nobody who
// stays. Two members that take each other's lists therefore never differ about an epoch.
// tests/model/system checks this.
#pragma once
#include <optional>
#include <string_view>

#include "cluster/map/system.h"
#include "platform/base/result.h"

namespace sp::map {

// What a cluster shows in order to be added.
struct MemberCard {
  ClusterId id = 0;
  std::string name;
  uint64_t membership = 0;  // not 0: it is in a system with others
  MemberContact contact{};
};

// Who sends a list or a call to whom, by the sender's list.
struct MemberLink {
  ClusterId from = 0;
  uint64_t from_membership = 0, to_membership = 0;
};

enum class Standing { member, departed, stranger };

// By member, the checksum of the list that it has shown. It may be old, or get lost.
using ShownLists = std::map<ClusterId, uint64_t>;

std::string_view state_text(MemberState state);
std::optional<MemberState> parse_member_state(std::string_view text);
Status check_member_name(std::string_view name);
Status check_list(const MemberList& list);  // Code::invalid for what no rule here can produce

uint64_t epoch_of(const MemberList& list);
uint64_t checksum_of(const MemberList& list);
ChangeSystem change_between(const MemberList& before, const MemberList& after);

// The members but `self` that stay. `self` is in a system if there are any.
std::vector<const SystemMember*> peers_of(const MemberList& list, ClusterId self);
const SystemMember* recorder_of(const MemberList& list);  // null: nobody stays
// The first member that stays and has not shown this list, or null.
const SystemMember* first_behind(const MemberList& list, ClusterId self, const ShownLists& shown);
Standing standing_of(const MemberList& list, ClusterId self, const MemberLink& link);

// Each of the following returns the new list of `self`.

// `theirs` is from a sender whose standing is Standing::member.
MemberList merged(const MemberList& list, ClusterId self, const MemberList& theirs);
// With the next epoch, if `self` may begin one and there is something to record.
MemberList recorded(const MemberList& list, ClusterId self, const ShownLists& shown);
// `member`, whose standing is Standing::member, has answered Standing::departed.
MemberList dismissed_by(const MemberList& list, ClusterId self, ClusterId member);
// At once and without a word, for a cluster that gives up joining.
MemberList dismissed(const MemberList& list, ClusterId self);
// Marks a listed member, which may be `self`.
MemberList marked(const MemberList& list, ClusterId self, ClusterId member, bool is_lost);
// With the present addresses and keys of `self`.
MemberList with_contact(const MemberList& list, ClusterId self, MemberContact contact);

// A cluster that is in no system founds one. `membership` is fresh and random, and not 0.
MemberList founded(const MemberList& list, const MemberCard& own, uint64_t membership);
// The result is also the invitation. The card of a member renews its contact, and begins no epoch.
// Code::exists: the id or the name is taken. Code::transient: a member is behind. Code::refused.
Result<MemberList> added(const MemberList& list, ClusterId self, const ShownLists& shown,
                         const MemberCard& card, uint64_t membership);
// For a member that does not answer. Its state may have gone back in time, to an older contact or
// to before it joined. So the card counts whatever its version, and the result is also an
// invitation. Nothing if the card is not from an active member.
std::optional<MemberList> with_restored(const MemberList& list, const MemberCard& card);
// Code::refused: `own` is in another system, or the invitation is used up or for another cluster.
Result<MemberList> joined(const MemberList& list, const MemberCard& own,
                          const MemberList& invitation);

}  // namespace sp::map
