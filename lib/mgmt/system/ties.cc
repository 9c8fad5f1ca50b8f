#include "mgmt/system/ties.h"

#include <fmt/format.h>

#include "cluster/map/departure_rules.h"
#include "cluster/map/system_rules.h"
#include "mgmt/system/passing.h"
#include "mgmt/system/peers.h"

namespace sp::api {

namespace {

Ties ties_of(const map::Map& map) {
  Ties named;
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
    if (named.contains(peer->id)) ties.insert(peer->id);
  return ties;
}

Result<Ties> ties_in(const Result<Value>& answer) {
  if (!answer.ok()) return answer.error();
  const auto ids = unpacked<std::vector<ClusterId>>((*answer)["ties"]);
  if (!ids) return malformed_step();
  return Ties(ids->begin(), ids->end());
}

Status check_ties_of(const map::Map& map, ClusterId member, const Ties& ties, ClusterId leaver) {
  if (member == leaver ? ties.empty() : !ties.contains(leaver)) return {};
  return Error(Code::refused,
               fmt::format("'{}' has volumes that are attached in '{}', or a move between the two "
                           "is not over: detach or move them first",
                           member_name(map, member),
                           member_name(map, member == leaver ? *ties.begin() : leaver)));
}

}  // namespace

void answer_ties(const PeerStep& step) {
  const Ties ties = ties_of(step.map());
  step.done(fmt::format(R"({{"ties":"{}"}})", packed(std::vector(ties.begin(), ties.end()))));
}

void ask_for_ties(const ContextPtr& context, const std::function<void(TiesOfPeers)>& done) {
  ask_all_peers(context, "ties", "{}", [done](const PeerAnswers& answers) {
    TiesOfPeers ties;
    for (const auto& [id, answer] : answers) ties.emplace(id, ties_in(answer));
    done(std::move(ties));
  });
}

Status check_no_ties(const map::Map& map, const TiesOfPeers& peers, ClusterId leaver) {
  SP_CHECK(check_ties_of(map, map.cluster.id, ties_of(map), leaver));
  for (const auto& [id, ties] : peers) {
    if (!ties.ok()) return ties.error();
    SP_CHECK(check_ties_of(map, id, *ties, leaver));
  }
  return {};
}

}  // namespace sp::api
