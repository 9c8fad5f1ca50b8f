#include "storage/upkeep/former_copies.h"

#include <algorithm>

#include "cluster/map/outdated_disks.h"
#include "platform/base/planted.h"
#include "storage/serve/copies.h"
#include "storage/serve/repair.h"

namespace sp::upkeep {

namespace {

constexpr io::Duration inquiry_pause = std::chrono::seconds(5);
constexpr io::Duration former_copy_remembered = std::chrono::minutes(1);
constexpr uint32_t inquiries_per_tick_max = 1024;
constexpr uint64_t nearly_full_percent = 80;  // below the level at which the trash is emptied

bool is_nearly_full(const LocalDisk& disk) {
  const auto stats = disk.store->stats();
  return stats.blocks_used * 100 >= stats.blocks_total * nearly_full_percent ||
         stats.objects_used * 100 >= stats.objects_total * nearly_full_percent;
}

bool awaits_rebuild(const map::Map& map, const LocalDisk& disk, const map::DiskSet& row) {
  if (SP_PLANTED_BUG(former_copy_goes_before_rebuild)) return false;
  if (row.acting.size() >= map.groups.at(row.id.group).copies) return false;
  return row.acting.size() == 1 || (!row.recovering.empty() && !is_nearly_full(disk));
}

// The first object after `after` with blocks that came as lost, or that no repair could fetch.
std::pair<std::optional<ObjectId>, store::BlockSet> next_lost(const LocalDisk& disk, SetId set,
                                                              ObjectId after) {
  std::vector<store::LostBlock> all = disk.store->lost(0, SIZE_MAX);
  if (disk.scrubber) disk.scrubber->add_lost_blocks(all);
  std::optional<ObjectId> object;
  store::BlockSet blocks;
  for (const store::LostBlock& lost : all) {
    if (lost.set != set || lost.object <= after || (object && lost.object > *object)) continue;
    if (lost.object != object) blocks.reset();
    object = lost.object;
    blocks.set(lost.block);
  }
  return {object, blocks};
}

}  // namespace

// One that meets an error just ends, and the copy stays until the next one.
struct FormerCopies::Inquiry {
  wire::ListLost request;
  std::vector<DiskId> unfinished;              // acting copies; the last one is being asked
  std::vector<wire::RecoverBlock> uncompared;  // of the object request.after
  bool has_lost_block = false;
};

FormerCopies::FormerCopies(Context& context, std::function<void(LocalDisk&, SetId)> remove)
    : context_(context), remove_(std::move(remove)) {
  context.exchange.serve<wire::ListLost>([this](const wire::ListLost& request, const Buffer&,
                                                const auto& reply) { answer(request, reply); });
}

void FormerCopies::tick() {
  started_ = 0;
  const io::Instant now = context_.now();
  std::erase_if(copies_, [now](const auto& entry) {
    return entry.second.inquiry.expired() && now - entry.second.again_at > former_copy_remembered;
  });
  std::erase_if(context_.former_copies, [now](const auto& entry) { return entry.second < now; });
}

void FormerCopies::consider(const LocalDisk& disk, const map::DiskSet& row) {
  Copy& copy = copies_[{disk.id, row.id}];
  if (!copy.inquiry.expired() || started_ == inquiries_per_tick_max) return;
  if (row.revision == copy.kept_revision && context_.now() < copy.again_at) return;
  // It may be the best copy that is left (map/loss.h).
  if (!context_.map().disk_serves(row.acting.front())) return;
  if (map::is_accepted_source(context_.map(), row.id, disk.id)) return;
  bool is_connected = true;
  for (const DiskId id : row.acting) {
    const ServiceId server = context_.place(id).server;
    if (server == context_.self.service || context_.peers.ready(server)) continue;
    context_.peers.want(server);
    is_connected = false;
  }
  if (!is_connected) return;
  ++started_;
  const auto inquiry = std::make_shared<Inquiry>();
  inquiry->request = {.set = row.id, .former = disk.id, .revision = row.revision};
  inquiry->unfinished = row.acting;
  copy.inquiry = inquiry;
  ask(inquiry);
}

void FormerCopies::ask(const InquiryPtr& inquiry) {
  if (inquiry->unfinished.empty()) return conclude(*inquiry);
  inquiry->request.disk = inquiry->unfinished.back();
  const auto answered = [this, inquiry](Result<wire::ListLostReply> reply, const Buffer&) {
    if (!reply.ok() || !reply->ok) return;
    if (!reply->object) inquiry->unfinished.pop_back();
    inquiry->request.after = reply->object.value_or(ObjectId{});
    inquiry->request.offered.clear();
    inquiry->uncompared = std::move(reply->blocks);
    compare(inquiry);
  };
  const ServiceId server = context_.place(inquiry->request.disk).server;
  if (server != context_.self.service && !context_.peers.ready(server)) return;
  context_.exchange.ask<wire::ListLost>(server, inquiry->request, {}, lifetime_.guard(answered));
}

void FormerCopies::compare(const InquiryPtr& inquiry) {
  const wire::ListLost& request = inquiry->request;
  if (inquiry->uncompared.empty() || request.offered.size() == wire::offered_blocks_max)
    return ask(inquiry);
  LocalDisk* const disk = context_.disk(request.former);
  const map::DiskSet* const row = context_.row(request.set);
  if (disk == nullptr || row == nullptr) return;
  const wire::RecoverBlock& lost = inquiry->uncompared.back();
  wire::FetchBlock fetch{
      .set = request.set, .object = request.after, .block = lost.block, .version = lost.version};
  fetch.epoch = row->epoch;
  const auto fetched = [this, inquiry](const wire::FetchBlockReply& own, const Buffer& data, bool) {
    if (own.ok && !data) return;  // the disk cannot be read at present
    if (own.ok && own.crc == inquiry->uncompared.back().crc) {
      inquiry->request.offered.push_back(inquiry->uncompared.back().block);
      inquiry->has_lost_block = true;
    }
    inquiry->uncompared.pop_back();
    context_.host.reactor.post(lifetime_.guard([this, inquiry] { compare(inquiry); }));
  };
  answer_fetch_block(*disk, fetch, lifetime_.guard(fetched));
}

void FormerCopies::conclude(const Inquiry& inquiry) {
  const SetId set = inquiry.request.set;
  const map::DiskSet* const row = context_.row(set);
  LocalDisk* const disk = context_.disk(inquiry.request.former);
  if (disk == nullptr || row == nullptr || row->revision != inquiry.request.revision) return;
  if (!inquiry.has_lost_block && !awaits_rebuild(context_.map(), *disk, *row))
    return remove_(*disk, set);
  Copy& copy = copies_[{disk->id, set}];
  copy.again_at = context_.now() + inquiry_pause;
  if (std::exchange(copy.kept_revision, row->revision) != 0) return;
  context_.host.log.info(inquiry.has_lost_block
                             ? "a former copy stays: it has blocks that its set has lost"
                             : "a former copy stays until its set is rebuilt",
                         {{"disk", disk->id}, {"group", set.group}, {"set", set.index}});
}

void FormerCopies::answer(const wire::ListLost& request,
                          const Exchange::Answer<wire::ListLost>& reply) {
  const map::DiskSet* const row = context_.row(request.set);
  if (row == nullptr || row->revision != request.revision || !row->activated ||
      !context_.serves(request.disk))
    return reply({}, {});
  LocalDisk& disk = *context_.disk(request.disk);
  context_.former_copies[{request.set, request.former}] = context_.now() + former_copy_remembered;
  for (const uint16_t block : request.offered) {
    if (block < limits::blocks_per_object)
      mend_block(context_, disk, request.set, request.after, block);
  }
  const auto [object, lost] = next_lost(disk, request.set, request.after);
  if (!object || SP_PLANTED_BUG(former_copy_goes_with_lost_block)) return reply({.ok = true}, {});
  const std::function listed = [reply, object = object,
                                lost = lost](const Result<store::ObjectState>& state) {
    if (!state.ok()) return reply({}, {});
    wire::ListLostReply list{.ok = true, .object = object};
    for (const store::BlockState& block : state->blocks) {
      if (lost[block.block]) list.blocks.push_back({block.block, block.version, block.crc});
    }
    reply(list, {});
  };
  disk.store->object_state(*object, listed);
}

}  // namespace sp::upkeep
