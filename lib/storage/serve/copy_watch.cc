#include "storage/serve/copy_watch.h"

#include "cluster/map/suspension.h"

namespace sp::serve {

namespace {
const DiskLimits& class_limits(const LocalDisk& disk) {
  return disk.row.solid_state ? solid_limits : turning_limits;
}

// Some set takes no writes until this disk has recovered. Giving up the requests of that recovery
// would only start it again. Its Joiner has a time limit of its own.
bool is_awaited(const map::Map& map, DiskId disk) {
  return std::ranges::any_of(map.sets, [&](const auto& row) {
    const map::DiskSet& set = row.second;
    if (std::ranges::count(set.recovering, disk) == 0) return false;
    const auto group = map.groups.find(set.id.group);
    return group != map.groups.end() && set.acting.size() < group->second.min_copies;
  });
}
}  // namespace

CopyWatch::CopyWatch(Context& context) : context_(context) {
  context.exchange.serve<wire::AskDriveState>(
      [&context](const wire::AskDriveState& request, const Buffer&, const auto& reply) {
        const LocalDisk* const disk = context.disk(request.disk);
        if (disk == nullptr || !disk->counts) return reply({}, {});
        reply({disk->gauge.state(*disk->counts, class_limits(*disk), context.now())}, {});
      });
}

void CopyWatch::tick() {
  const io::Instant now = context_.now();
  for (const auto& [id, disk] : context_.disks)
    if (disk->counts) disk->gauge.sample(*disk->counts, now);
  for (const DiskId disk : context_.judge.tick(now)) ask(disk);
  if (now < verdict_next_ || context_.map().index == 0) return;
  verdict_next_ = now + std::chrono::seconds(1);
  suspend_sick_disks();
}

// Each time that a drive hangs, another primary may evict it. Only its own server sees them all.
void CopyWatch::epoch_begins(const map::DiskSet& row) {
  for (const DiskId id : row.recovering) {
    const LocalDisk* const disk = context_.disk(id);
    if (disk != nullptr && disk->counts && std::ranges::count(row.base, id) != 0 &&
        hangs(*disk->counts, class_limits(*disk), context_.now()))
      context_.judge.note_timeout(id, disk->counts->moved);
  }
}

void CopyWatch::ask(DiskId disk) {
  const ServiceId server = context_.place(disk).server;
  if (server != context_.self.service && !context_.peers.ready(server)) return;
  const auto answered = [this, disk, server, asked = context_.now()](
                            const Result<wire::DriveStateReply>& reply, const Buffer&) {
    if (!reply.ok()) return;
    context_.judge.note_drive(disk, reply->state, asked, context_.now());
    if (reply->state != wire::DriveState::inactive || is_awaited(context_.map(), disk))
      context_.peers.note_progress(server);
  };
  context_.exchange.ask<wire::AskDriveState>(server, {disk}, {}, lifetime_.guard(answered));
}

void CopyWatch::suspend_sick_disks() {
  const map::Map& map = context_.map();
  // Without a lease, the map may lack the suspension that makes our complaints void.
  const bool may_propose = context_.now() < context_.member.lease_until();
  int proposals_left = may_propose ? 8 : 0;  // each looks at all sets
  sick_.clear();
  for (const auto& [disk, why] : context_.judge.sick_disks(map, context_.now())) {
    if (sick_.size() < wire::report_disks_max) sick_.push_back(disk);
    if (proposals_left == 0 || !map::why_not_suspended(map, disk).empty()) continue;
    --proposals_left;
    const map::TakeDiskOut command{
        .disk = disk, .why = std::string(why), .now_ms = context_.time_ms(), .suspend = true};
    context_.member.command(command, [](const Result<uint64_t>&) {});
  }
}

}  // namespace sp::serve
