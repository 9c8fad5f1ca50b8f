// Merges: when a ghost that is merged (map/merges.h) is taken out of its chain, and when a trim
// (map/trim.h) or the undoing of a coding (map/coding.h) is over, which is known in the same way.
//
// Why nothing is in it any more: of each set of its group the primary that the applied state shows
// has said, under a map that has all changes of sets up to this moment and nothing that this state
// lacks, that the ghost is empty there (upkeep/merger.h). That is a fact about what the set has
// decided, and a set that may decide has no copy outside that could bring anything back. Nothing is
// written to such a ghost ever again, as it stays one until it goes. So it does not matter who
// leads the set or the beacons later, nor when the command is applied. Copies that were away and
// have something of it still drop that, as with everything deleted.
#include <algorithm>

#include "cluster/map/set_rules.h"
#include "consensus/beacon/leader.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::beacon {

namespace {

constexpr auto look_every = std::chrono::milliseconds(200);
constexpr auto propose_again_after = std::chrono::milliseconds(500);

}  // namespace

void Leader::splice_layers() {
  const io::Instant now = host_.clock.now();
  const map::Map& map = consensus_.state().map();
  const bool none = map.layers.empty() && map.trims.empty() && map.codings.empty();
  if (none || now < merges_next_) return;
  merges_next_ = now + io::Duration(look_every);
  if (!layers_) layers_.emplace().build(map);
  if (!merges_) merges_ = layers_->merges(map);
  std::map<GroupId, std::vector<VolumeId>> left;
  for (const map::Merge& merge : *merges_) left[merge.group].push_back(merge.from);
  for (const auto& [volume, trim] : map.trims)
    left[map.volumes.at(volume).group].push_back(trim.id);
  for (const auto& [group, coding] : map.codings)
    if (const VolumeId id = map::awaited_empty(coding); id != 0) left[group].push_back(id);
  map::SpliceLayers command;
  for (auto& [group, layers] : left) {
    if (!SP_PLANTED_BUG(leader_splices_layers_unheard)) keep_empty(group, layers);
    command.layers.insert(command.layers.end(), layers.begin(), layers.end());
  }
  if (command.layers.empty()) return;
  SP_PROBE(leader_splices_layers);
  merges_next_ = now + io::Duration(propose_again_after);
  events_.propose(command);
}

// Those that are empty at all sets of the group.
void Leader::keep_empty(GroupId group, std::vector<VolumeId>& layers) const {
  const map::Map& map = consensus_.state().map();
  const uint32_t min_copies = map.groups.at(group).min_copies;
  std::set<ServiceId> heard;
  for (auto at = map.sets.lower_bound({group, 0});
       at != map.sets.end() && at->first.group == group && !layers.empty(); ++at) {
    const map::DiskSet& row = at->second;
    if (!row.activated || !map::may_decide(row, min_copies)) return layers.clear();
    const DiskId primary = row.acting.front();
    const map::Service* const server = map.disk_serves(primary) ? map.server_of(primary) : nullptr;
    if (server == nullptr) return layers.clear();
    if (!heard.insert(server->id).second) continue;
    const Service* const known = watched(server->id);
    if (known == nullptr || known->start_id != server->start_id) return layers.clear();
    const wire::MergedReport& said = known->report.merged;
    if (said.index < cut_floor_ || said.index > map.index) return layers.clear();
    std::erase_if(layers, [&](VolumeId layer) {
      return !std::binary_search(said.layers.begin(), said.layers.end(), layer);
    });
  }
}

}  // namespace sp::beacon
