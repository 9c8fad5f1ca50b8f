// Clients that use volumes of other members (map/guest.h).
#include <fmt/format.h>

#include <algorithm>

#include "cluster/map/departure_rules.h"
#include "cluster/map/system_rules.h"
#include "consensus/state/apply.h"
#include "consensus/state/system_ties.h"

namespace sp::state {

Status check_other_member(const Draft& draft, ClusterId cluster) {
  const auto peers = map::peers_of(draft.map().system_members, draft.map().cluster.id);
  if (std::ranges::count(peers, cluster, &map::SystemMember::id) != 0) return {};
  return Error(Code::not_found,
               "that cluster is no other member of this system; see 'sp-system list'");
}

Result<ClientId> admit_client(Draft& draft, const map::SystemClient& client) {
  if (const ClientId known = map::number_of(draft.map(), client)) return known;
  if (client.home == draft.map().cluster.id)
    return Error(Code::not_found, fmt::format("client {} does not exist", client.client));
  SP_CHECK(check_other_member(draft, client.home));
  SP_TRY(const NodeId number, number_for_host(draft, 0));
  const std::string& home = draft.map().system_members.at(client.home).name;
  draft.edit<map::ClientHost>(number) = {.id = number,
                                         .name = fmt::format("{}@{}", client.client, home),
                                         .home = client.home,
                                         .home_client = client.client};
  draft.edit<map::NodeKey>(number) = {.node = number, .roles = 0};
  return number;
}

Status apply_one(Draft& draft, const map::AddGuests& command) {
  for (const map::SystemClient& client : command.clients) {
    if (auto admitted = admit_client(draft, client); !admitted.ok())
      return std::move(admitted).error();
  }
  return {};
}

Status apply_one(Draft& draft, const map::SetGuestKeys& command) {
  SP_CHECK(check_other_member(draft, command.home));
  for (const map::SetGuestKeys::Guest& guest : command.guests) {
    const NodeId number = map::number_of(draft.map(), {command.home, guest.client});
    if (number == 0) continue;
    if (guest.is_removed) {
      SP_CHECK(apply_one(draft, map::RemoveHost{number, true}));
      continue;
    }
    const map::NodeKey row{
        .node = number, .key = guest.key, .next_key = guest.next_key, .roles = 0};
    const auto* const known = draft.find<map::NodeKey>(number);
    if (known != nullptr && *known == row) continue;
    draft.edit<map::NodeKey>(number) = row;
    ++draft.edit_cluster().trust_version;
  }
  return {};
}

Status apply_one(Draft& draft, const map::SetVisits& command) {
  if (!command.numbers.empty()) SP_CHECK(check_other_member(draft, command.owner));
  std::vector<ClientId> ended;
  for (const auto& [key, row] : draft.map().visits) {
    if (row.owner == command.owner && !command.numbers.contains(row.client))
      ended.push_back(row.client);
  }
  for (const ClientId client : ended) draft.erase<map::Visit>({client, command.owner});
  for (const auto& [client, number] : command.numbers) {
    if (!map::is_host(number))
      return Error(Code::invalid, fmt::format("{} is not the number of a guest", number));
    draft.edit<map::Visit>({client, command.owner}) = {client, command.owner, number,
                                                       command.beacons, command.trust};
  }
  return {};
}

}  // namespace sp::state
