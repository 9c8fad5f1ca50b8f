#include "storage/serve/copy_watch.h"

#include "cluster/map/suspension.h"

namespace sp::serve {

CopyWatch::CopyWatch(Context& context) : context_(context) {
  context.exchange.serve<wire::AskDriveState>(
      [&context](const wire::AskDriveState& request, const Buffer&, const auto& reply) {
        const LocalDisk* const disk = context.disk(request.disk);
        if (disk == nullptr || !disk->counts) return reply({}, {});
        const DiskLimits& limits = disk->row.solid_state ? solid_limits : turning_limits;
        reply({disk->gauge.state(*disk->counts, limits, context.now())}, {});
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

void CopyWatch::ask(DiskId disk) {
  const ServiceId server = context_.place(disk).server;
  if (server != context_.self.service &&
      (!context_.peers.ready(server) ||
       context_.peers.protocol(server) < wire::protocol_of(wire::AskDriveState::type)))
    return;
  const auto answered = [this, disk, server, asked = context_.now()](
                            const Result<wire::DriveStateReply>& reply, const Buffer&) {
    if (!reply.ok()) return;
    context_.judge.note_drive(disk, reply->state, asked, context_.now());
    if (reply->state != wire::DriveState::inactive) context_.peers.note_progress(server);
  };
  context_.exchange.ask<wire::AskDriveState>(server, {disk}, {}, lifetime_.guard(answered));
}

void CopyWatch::suspend_sick_disks() {
  const map::Map& map = context_.map();
  // Without a lease, the map may lack the suspension that makes our complaints void.
  const bool may_propose = map.cluster.feature_level >= map::level_of_suspension &&
                           context_.now() < context_.member.lease_until();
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
