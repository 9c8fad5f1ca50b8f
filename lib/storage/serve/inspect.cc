#include "storage/serve/inspect.h"

#include "cluster/map/striping.h"
#include "platform/base/checksum.h"
#include "storage/serve/records.h"
#include "storage/store/damage.h"

namespace sp::serve {

namespace {

void add_summary(const store::Store& store, SetId set, wire::InspectCopyReply& reply) {
  for (const store::WriteRecord& write : store.undecided(set))
    reply.undecided.push_back(to_wire(write));
  if (reply.undecided.size() > limits::set_records_max) {
    reply.undecided.resize(limits::set_records_max);
    reply.is_complete = false;
  }
  if (store.damage() == nullptr) return;
  auto crcs = store.damage()->orphan_crcs();
  if (!crcs || crcs->size() > wire::orphan_crcs_max) return;
  reply.orphan_crcs = std::move(*crcs);
  reply.has_unlisted_orphans = false;
}

}  // namespace

bool can_inspect(Context& context, DiskId disk) {
  const ServiceId server = context.place(disk).server;
  if (server == context.self.service || context.peers.ready(server)) return true;
  if (server.node != 0) context.peers.want(server);
  return false;
}

void inspect(Context& context, DiskId disk, SetId set, wire::Inspection what, ObjectId object,
             Inspected done) {
  const Place place = context.place(disk);
  const bool may_ask = context.row(set) != nullptr && can_inspect(context, disk);
  const uint16_t span_count = may_ask ? map::span_of(context.map(), set).count : uint16_t{0};
  context.exchange.ask<wire::InspectCopy>(
      may_ask ? place.server : ServiceId{}, {what, set, span_count, disk, place.uuid, object}, {},
      [done = std::move(done)](Result<wire::InspectCopyReply> reply, const Buffer&) {
        if (reply.ok() && !reply->ok) return done(Error(Code::transient, "the disk is not open"));
        done(std::move(reply));
      });
}

void answer_inspection(store::Store& store, const wire::InspectCopy& request,
                       const Exchange::Answer<wire::InspectCopy>& answer) {
  const auto head = [&store, request] {
    const auto record = store.set_record(request.set);
    wire::InspectCopyReply reply;
    reply.ok = !store.failure();
    reply.is_complete = record && record->span.count == request.span_count;
    reply.has_many_tombstones = has_many_tombstones(store.space());
    reply.decided_to = store.decided_to(request.set);
    if (record) reply.decided_to = std::max(reply.decided_to, record->complete_to);
    if (record && record->recovering) {
      reply.decided_to = record->complete_to;
      reply.is_complete &=
          request.what != wire::Inspection::summary || store.undecided(request.set).empty();
    }
    reply.has_unlisted_orphans = store.damage() != nullptr && !store.damage()->orphans.empty();
    return reply;
  };
  if (request.what == wire::Inspection::blocks) {
    const std::function listed = [head, answer](const Result<store::ObjectState>& state) {
      if (!state.ok()) return answer({}, {});
      wire::InspectCopyReply reply = head();
      for (const store::BlockState& block : state->blocks)
        reply.blocks.push_back({block.block, block.version, block.crc});
      answer(reply, {});
    };
    return store.object_state(request.object, listed);
  }
  wire::InspectCopyReply reply = head();
  if (request.what == wire::Inspection::summary) {
    add_summary(store, request.set, reply);
  } else {
    for (const ObjectId object :
         store.changed_objects(request.set, {}, request.object, wire::inspected_objects_max))
      reply.objects.push_back({object, presence_hash(present_blocks(store, object))});
  }
  answer(reply, {});
}

store::BlockSet present_blocks(const store::Store& store, ObjectId object) {
  store::BlockSet blocks;
  store.add_present(object, 0, limits::blocks_per_object, blocks);
  return blocks;
}

uint64_t presence_hash(const store::BlockSet& blocks) {
  uint64_t hash = 0;
  for (size_t first = 0; first < blocks.size(); first += 64)
    hash = mix64(hash + 1) ^ (blocks >> first & store::BlockSet(UINT64_MAX)).to_ullong();
  return hash;
}

bool has_many_tombstones(const store::Space& space) {
  return space.tombstone_bytes > space.log_bytes / limits::tombstones_log_divisor ||
         space.objects_discarded > space.objects_total;
}

}  // namespace sp::serve
