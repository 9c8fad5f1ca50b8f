#include "storage/serve/context.h"

#include "cluster/map/kept_copies.h"
#include "cluster/map/striping.h"
#include "cluster/map/suspension.h"
#include "platform/base/planted.h"
#include "storage/serve/column_reader.h"
#include "storage/serve/columns.h"

namespace sp::serve {

namespace {

wire::DiskFill fill_of(const LocalDisk& disk) {
  const store::Space space = disk.store->space();
  return {space.blocks_total, space.blocks_used, space.blocks_undecided, space.objects_total,
          space.objects_used};
}

// Null unless the cluster knows this very process, and has this very disk with it.
const map::Disk* own_row(const Context& context, DiskId id) {
  const map::Map& map = context.map();
  const auto service = map.services.find(context.self.service);
  if (service == map.services.end() || !service->second.up ||
      service->second.start_id != context.self.start_id)
    return nullptr;
  const auto row = map.disks.find(id);
  if (row == map.disks.end() || row->second.server != context.self.service) return nullptr;
  const auto ours = context.disks.find(id);
  const bool is_same = ours != context.disks.end() && (ours->second->uuid == row->second.uuid ||
                                                       SP_PLANTED_BUG(serve_believes_disk_by_id));
  return is_same ? &row->second : nullptr;
}

}  // namespace

Context::Context(io::Host& host_, member::Member& member_, const wire::ClusterKey& key,
                 const wire::Identity& self_, const Tuning& tuning_)
    : host(host_),
      member(member_),
      self(self_),
      tuning(tuning_),
      links(host_, key, self_),
      peers(host_, links, self_.service),
      decisions(host_, judge, tuning.untold_blocks_max),
      columns(std::make_unique<Columns>(*this)),
      column_reader(std::make_unique<ColumnReader>(*this)) {}

Context::~Context() = default;

int64_t Context::time_ms() const {
  const int64_t agreed = member.time().now_ms;
  return agreed > 0 ? agreed : host.clock.wall_ms();
}

bool Context::holds(DiskId id) const {
  const map::Disk* const row = own_row(*this, id);
  return row != nullptr && row->up;
}

bool Context::keeps_up(DiskId id) const {
  const map::Disk* const row = own_row(*this, id);
  return row != nullptr && (row->up || map::is_suspended(map(), id));
}

bool Context::serves(DiskId id) const {
  return now() < member.lease_until() && holds(id) &&
         (!disks.at(id)->store->failure() || SP_PLANTED_BUG(serve_leads_with_failed_store));
}

Place Context::place(DiskId id) {
  Place place;
  place.disk = id;
  const auto row = map().disks.find(id);
  if (row == map().disks.end()) return place;
  place.server = row->second.server;
  place.uuid = row->second.uuid;
  if (place.server != self.service) return place;
  if (LocalDisk* const ours = disk(id);
      ours != nullptr && (ours->uuid == place.uuid || SP_PLANTED_BUG(serve_believes_disk_by_id)))
    place.local = ours;
  return place;
}

Space::Answer Context::room_on(DiskId id, Use use, uint32_t blocks) {
  if (use == Use::incoming_beside_trash &&
      (!facts.has_trash(map(), id) || SP_PLANTED_BUG(serve_incoming_empties_trash)))
    use = Use::incoming;
  if (use == Use::incoming && SP_PLANTED_BUG(serve_incoming_fills_disk)) use = Use::growth;
  const Space::Wish wish{use, blocks, other_servers};
  if (const LocalDisk* const local = place(id).local)
    return Space::room_on_own(fill_of(*local), wish);
  return space.room(id, wish, host.clock.recent());
}

void Context::tell_space(const LocalDisk& disk, wire::DiskFill& fill, uint64_t& blocks_free) const {
  fill = fill_of(disk);
  blocks_free = Marks(fill.blocks_total, other_servers).room_for_each(fill, Use::growth);
}

void Context::describe_set(wire::BeginEpoch& request) const {
  request.span = map::span_of(map(), request.set);
  const auto loss = map().losses.find(request.set);
  if (loss == map().losses.end()) return;
  request.lost_epoch = loss->second.epoch;
  request.keep = map::keeps_copy(loss->second, request.disk);
}

void Context::note_space(DiskId id, wire::DiskFill fill, uint64_t blocks_free) {
  // The reply of an own disk has no figure. Taken as 0, it would call the disk full once it has
  // failed.
  if (fill.blocks_total == 0) return;
  space.told(id, fill, blocks_free, host.clock.recent());
}

void Context::ask_space(DiskId id) {
  const Place to = place(id);
  if (to.local != nullptr || to.server.node == 0 || !peers.ready(to.server)) return;
  if (!space.may_ask(id, now())) return;
  peers.request(to.server, wire::MessageType::ask_space, encode(wire::AskSpace{id}), {},
                [this, id, server = to.server](const Result<wire::Message>& message) {
                  if (!message.ok()) return;
                  const auto reply =
                      wire::decode<wire::AskSpaceReply>(message->body, peers.protocol(server));
                  if (reply && reply->ok) note_space(id, reply->fill, reply->blocks_free);
                });
}

}  // namespace sp::serve
