#include "mgmt/system/ties.h"

#include <fmt/format.h>

#include "cluster/map/departure_rules.h"
#include "cluster/map/system_rules.h"

namespace sp::mgmt {

namespace {

using Ties = std::vector<ClusterId>;

Ties ties_of(const map::Map& map) {
  std::set<ClusterId> named;
  const auto add_home = [&](ClientId client) {
    if (map::is_host(client)) named.insert(map::system_client(map, client).home);
  };
  for (const auto& [id, row] : map.departures) named.insert(row.to);
  for (const auto& [id, row] : map.arrivals)
    if (row.phase == map::ArrivalPhase::expected) named.insert(row.from);
  for (const auto& [key, row] : map.attachments) add_home(row.client);
  // Between the hand-over and the arrival, no member has the attachment.
  for (const auto& [key, row] : map.forwards) add_home(row.client);
  for (const auto& [key, row] : map.remote_exports) named.insert(row.at);
  for (const auto& [volume, mark] : map.export_marks) named.insert(mark.exporter);
  Ties ties;
  for (const auto* const peer : map::peers_of(map.system_members, map.cluster.id))
    if (named.contains(peer->id)) ties.push_back(peer->id);
  return ties;
}

Step::Reply answer_ties(Core& core, ClusterId, TiesStep) {
  return encode(TiesStep::Answer{{ties_of(core.map())}});
}

Status check_ties_of(const map::Map& map, ClusterId member, const Ties& ties, ClusterId leaver) {
  if (member == leaver ? ties.empty() : std::ranges::count(ties, leaver) == 0) return {};
  return Error(Code::refused,
               fmt::format("'{}' has volumes that are attached in '{}', or a move between the two "
                           "is not over: detach or move them first",
                           member_name(map, member),
                           member_name(map, member == leaver ? *ties.begin() : leaver)));
}

}  // namespace

Status check_no_ties(const map::Map& map, const TiesOfPeers& peers, ClusterId leaver) {
  SP_CHECK(check_ties_of(map, map.cluster.id, ties_of(map), leaver));
  for (const auto& [id, answer] : peers) {
    if (!answer.ok()) return answer.error();
    SP_CHECK(check_ties_of(map, id, answer->ties.value, leaver));
  }
  return {};
}

StepRows tie_steps() { return {answer_ties}; }

}  // namespace sp::mgmt
