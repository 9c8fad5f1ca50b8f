// Disks that were opened and are not used yet: whether they are what they say (serve/strangers.h).
#include <algorithm>

#include "cluster/map/journal.h"
#include "storage/server/server_impl.h"

namespace sp::server {

namespace {

// So long the others are waited for that may carry the same number.
constexpr io::Duration patience = std::chrono::seconds(1);
// The map may be behind for a moment, and another server about to let go of a disk.
constexpr io::Duration doubt = std::chrono::seconds(3);

}  // namespace

DiskIdentity ServerImpl::identity_of(const std::string& path, const OpenedDisk& disk) {
  DiskIdentity identity;
  identity.id = disk.id;
  identity.uuid = disk.uuid;
  identity.path = path;
  if (disk.copy) {
    identity.mark = {disk.copy->incarnation, disk.copy->era, disk.copy->era_id, disk.copy->index};
    identity.marked_ms = disk.copy->written_ms;
    for (const auto& [number, era] : map::eras_of_kept(disk.copy->state))
      identity.eras[number] = era.id;
  }
  identity.keeps_mark = disk.superblock && disk::state_home_bytes(disk.superblock->layout) != 0;
  identity.holds_data = disk.store != nullptr && !disk.store->sets().empty();
  if (!identity.holds_data) return identity;
  for (const auto& record : disk.store->sets())
    if (!map::is_column(record.set))
      identity.splits[record.set.group].note(record.set, record.span);
  return identity;
}

void ServerImpl::refuse_disk(wire::Stranger stranger) {
  host_.log.error("disk is refused",
                  {{"path", stranger.device}, {"disk", stranger.disk}, {"why", stranger.why}});
  strangers_[stranger.device] = std::move(stranger);
}

void ServerImpl::take_candidates() {
  const map::Map& map = context_.map();
  const io::Instant now = context_.now();
  if (candidates_.empty() || map.index == 0) return;
  const auto is_recent = [now](const auto& one) { return now - one.second.since < patience; };
  if (opening_ != 0 && std::ranges::any_of(candidates_, is_recent)) return;
  for (auto at = candidates_.begin(); at != candidates_.end();) {
    const DiskIdentity& identity = at->second.identity;
    const bool behind = std::any_of(candidates_.begin(), candidates_.end(), [&](const auto& other) {
      return other.second.identity.id == identity.id && &other != &*at &&
             is_better(map, other.second.identity, identity);
    });
    if (behind) {  // what becomes of the other one decides
      ++at;
      continue;
    }
    auto stranger = judge(map, identity);
    // Without a lease nobody knows whether this is the newest state that the cluster has.
    const bool is_newest = now < context_.member.lease_until();
    if (stranger && (now - at->second.since < doubt || !is_newest)) {
      ++at;
      continue;
    }
    if (!stranger && context_.disks.contains(identity.id))
      stranger = beside(identity, context_.disks.at(identity.id)->row.device);
    if (stranger && stranger->kind == wire::StrangerKind::newer_state) {
      // Kept open: once the right state is back it goes on as if nothing had been.
      if (!strangers_.contains(at->first)) refuse_disk(std::move(*stranger));
      ++at;
      continue;
    }
    strangers_.erase(at->first);
    auto node = candidates_.extract(at);
    if (stranger)
      refuse_disk(std::move(*stranger));
    else
      take_in(node.key(), std::move(node.mapped().disk));
    at = candidates_.begin();
  }
}

void ServerImpl::report_strangers(member::Report& report) {
  auto& list = report.news.strangers;
  for (const auto& [path, stranger] : strangers_) list.push_back(stranger);
  const io::Instant now = context_.now();
  for (const auto& [id, disk] : context_.disks) {
    if (disk->failed) continue;
    DiskIdentity identity;
    identity.id = id;
    identity.uuid = disk->uuid;
    identity.path = disk->row.device;
    auto stranger = find_double(context_.map(), options_.self.service, identity);
    if (!stranger) {
      doubted_since_.erase(id);
      continue;
    }
    if (now - doubted_since_.try_emplace(id, now).first->second >= doubt)
      list.push_back(std::move(*stranger));
  }
}

}  // namespace sp::server
