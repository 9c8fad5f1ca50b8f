#include "consensus/state/draft.h"

namespace sp::state {

std::vector<map::Attachment> Draft::attachments_at(ClientId client) const {
  std::vector<map::Attachment> rows;
  if (attached_ == nullptr) {
    for (const auto& [key, row] : map_.attachments)
      if (key.second == client) rows.push_back(row);
    return rows;
  }
  std::set<VolumeId> volumes;
  for (auto at = attached_->lower_bound({client, 0}); at != attached_->end() && at->first == client;
       ++at)
    volumes.insert(volumes.end(), at->second);
  for (const auto& [key, row] : before<map::Attachment>())
    if (key.second == client) volumes.insert(key.first);
  for (const VolumeId volume : volumes)
    if (const map::Attachment* const row = map_.attachment(volume, client)) rows.push_back(*row);
  return rows;
}

}  // namespace sp::state
